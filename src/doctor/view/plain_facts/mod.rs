//! What `nomad alloc status` would show of a named job, for when no rule explains it. Nothing here is a diagnosis.
//!
//! The facts are read from the state when somebody asks, so a ledger does not have them.

mod stops;
mod tasks;

use super::clock::ViewClock;
use crate::cluster::acts::short;
use crate::cluster::health::Mark;
use crate::cluster::health::recount::belongs_to;
use crate::cluster::health::thresholds::RECENT_CHANGE;
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus, HasJobType, HasStatus, JobStatus};
use crate::cluster::words::times;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::view::ClusterView;
use crate::doctor::problems::problem::Problem;
use crate::fsm::row::Alloc;
use crate::types::{Index, JobKey};

/// A fact about one allocation of a job or of its runs.
pub(super) struct PlainFact {
    pub text: String,
    pub kind: PlainFactKind,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum PlainFactKind {
    /// The fact says what Nomad waits for.
    Wait,
    /// Nomad has stopped an allocation that had not failed. `update` is the entry of the version that it made way for.
    Stop {
        update: Option<Index>,
        /// The allocation has ended, and its replacement has become healthy.
        is_over: bool,
    },
    Other,
}

impl PlainFact {
    pub fn of_job<'e>(key: &JobKey, cluster: &'e ClusterView<'e>) -> Vec<Self> {
        let Some(row) = cluster.state.job(key) else { return Vec::new() };
        // The oldest run that goes on is the one that can hold up the others.
        let runs = || cluster.state.children(key).filter(|run| !run.is_parent());
        let unfinished = runs().filter(|run| run.status() != JobStatus::Dead).min_by_key(|run| run.indexes.create);
        let run = unfinished.or_else(|| runs().max_by_key(|run| run.indexes.create));
        let job = CheckedJob::new(cluster, run.unwrap_or(row));
        // The allocations of such a run show only what was true at the time of the backup.
        if job.only_revived().is_some() {
            return Vec::new();
        }
        let facts = [of_tasks(&job), last_stop(&job), delay(&job)];
        facts.into_iter().flatten().collect()
    }

    /// Returns true for a stop that has no bearing on the problem, or whose update the problem gives as its cause.
    pub fn adds_nothing_to(&self, problem: &Problem) -> bool {
        let PlainFactKind::Stop { update, is_over } = self.kind else { return false };
        is_over || problem.all_causes().any(|cause| Some(cause.index) == update)
    }
}

/// Returns words such as `allocation 0a1b2c3d on birch`.
fn alloc_words(job: &CheckedJob<'_>, alloc: &Alloc) -> String {
    format!("allocation {} on {}", short(&alloc.id), job.cluster.host_of(alloc))
}

/// Returns words such as ` at 11:09:21`, or nothing if the time is unknown.
fn timed(preposition: &str, at: Mark, now: Mark) -> String {
    at.time.map(|time| format!(" {preposition} {}", times::beside(time, now.time))).unwrap_or_default()
}

/// Describes the newest allocation whose tasks are worth describing. One that has yet to end comes first.
fn of_tasks<'e>(job: &CheckedJob<'e>) -> Option<PlainFact> {
    let is_current = |alloc: &CheckedAlloc<'e>| {
        if alloc.row.is_client_terminal() {
            !alloc.row.is_server_terminal() && alloc.version() == job.row.version && !job.is_replaced(*alloc)
        } else {
            !alloc.row.client_status().is_out_of_contact()
        }
    };
    let mut allocs: Vec<_> = job.allocs().filter(is_current).collect();
    allocs.sort_by_key(|alloc| (!alloc.row.is_client_terminal(), alloc.row.indexes.create, &alloc.row.id));
    allocs.into_iter().rev().find_map(|alloc| tasks::overview(job, alloc))
}

/// Describes the last allocation that Nomad has stopped or replaced, if that is recent or still matters.
fn last_stop<'e>(job: &CheckedJob<'e>) -> Option<PlainFact> {
    let stops = job.allocs().filter_map(|alloc| {
        let replaced = job.cluster.replacement_of(alloc.row).map(|next| next.tracked.placed);
        let at = alloc.tracked.stopped.into_iter().chain(replaced).reduce(Mark::earliest)?;
        let is_recent = job.cluster.now.is_within(RECENT_CHANGE, at) || job.row.job_type().is_batch();
        let is_running = alloc.row.client_status() == ClientStatus::Running;
        (is_running || (!job.row.stop && (is_recent || job.is_short()))).then_some((alloc, at))
    });
    let (alloc, at) = stops.max_by_key(|(alloc, at)| (at.time, &alloc.row.id))?;
    let clock = ViewClock { now: job.cluster.now, today: job.cluster.now.time, cites_entries: false };
    let when = clock.moment(at).map(|time| format!(" at {time}")).unwrap_or_default();
    stops::explain(job, alloc, &(alloc_words(job, alloc.row) + &when))
}

/// Describes the delay before Nomad replaces a failed allocation. Some versions of Nomad even make a job wait for the
/// allocation of a purged job that had the same ID.
fn delay(job: &CheckedJob<'_>) -> Option<PlainFact> {
    let cluster = job.cluster;
    job.unplaced_group()?;
    let evals = job.pending_evals().filter_map(|eval| Some((eval, cluster.delay_of(eval)?)));
    let (eval, until) = evals.filter(|(_, due)| !cluster.has_come(*due)).min_by_key(|(_, due)| due.time)?;
    let waiting = cluster
        .state
        .allocs_of(&job.row.key)
        .filter(|row| row.followup_eval == eval.id && !cluster.has_replacement(row));
    let row = waiting.min_by_key(|row| &row.id)?;
    let purge = if belongs_to(row, job.row) { "" } else { ", and is left over from before the job was purged" };
    let text = format!(
        "Nomad waits{} before it replaces {}, which has the status {}{purge}.",
        timed("until", until, cluster.now),
        alloc_words(job, row),
        row.client_status
    );
    Some(PlainFact { text, kind: PlainFactKind::Wait })
}
