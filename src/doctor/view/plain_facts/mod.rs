//! What `nomad alloc status` would show of a named job, for when no rule explains it. Nothing here is a diagnosis.
//!
//! The facts are read from the state when somebody asks, so a ledger does not have them.

mod stops;
mod tasks;

use super::incident::ViewClock;
use crate::acts::short;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::view::ClusterView;
use crate::doctor::problems::problem::Problem;
use crate::health::Mark;
use crate::health::recount::belongs_to;
use crate::health::thresholds::RECENT_CHANGE;
use crate::model::statuses::{ClientStatus, HasAllocStatus, HasJobType, HasStatus, JobStatus};
use crate::types::JobKey;
use crate::words::times;
use stops::StopReason;
use tasks::TaskOverview;

/// A fact about one allocation of a job or of its runs.
pub(super) struct PlainFact {
    /// `allocation 0a1b2c3d on birch`.
    alloc: String,
    kind: PlainFactKind,
}

enum PlainFactKind {
    Tasks(TaskOverview),
    Stopped {
        at: Mark,
        reason: StopReason,
    },
    /// The evaluation that will replace the allocation is not due yet.
    Delayed {
        until: Mark,
        status: String,
        is_of_purged_job: bool,
    },
}

impl PlainFact {
    pub fn of_job<'e>(key: &JobKey, cluster: &'e ClusterView<'e>) -> Vec<Self> {
        let Some(row) = cluster.state.job(key) else { return Vec::new() };
        // The oldest run that goes on is the one that can hold up the others.
        let runs = || cluster.state.children(key).filter(|run| !run.is_parent());
        let unfinished = runs().filter(|run| run.status() != JobStatus::Dead).min_by_key(|run| run.indexes.create);
        let run = unfinished.or_else(|| runs().max_by_key(|run| run.indexes.create));
        let job = CheckedJob::new(cluster, run.unwrap_or(row));
        let facts = [of_tasks(&job), last_stop(&job), delay(&job)];
        facts.into_iter().flatten().collect()
    }

    fn new(job: &CheckedJob<'_>, alloc: CheckedAlloc<'_>, kind: PlainFactKind) -> Self {
        PlainFact { alloc: format!("allocation {} on {}", short(&alloc.row.id), job.cluster.host_of(alloc.row)), kind }
    }

    /// Returns true if the fact is an update that the problem already gives as its cause.
    pub fn repeats(&self, problem: &Problem) -> bool {
        let PlainFactKind::Stopped { reason: StopReason::Update(act), .. } = &self.kind else { return false };
        problem.all_causes().any(|cause| cause.index == act.index)
    }

    /// Returns true if the fact says what Nomad waits for.
    pub fn shows_wait(&self) -> bool {
        matches!(
            self.kind,
            PlainFactKind::Delayed { .. } | PlainFactKind::Tasks(TaskOverview { is_held_open: true, .. })
        )
    }

    /// Returns one or two sentences.
    pub fn words(&self, clock: ViewClock) -> String {
        let alloc = &self.alloc;
        match &self.kind {
            PlainFactKind::Tasks(tasks) => format!("In {alloc}, {}", tasks.words(clock)),
            PlainFactKind::Stopped { at, reason } => {
                let when = ViewClock { cites_entries: false, ..clock }.moment(*at).map(|time| format!(" at {time}"));
                reason.words(&format!("{alloc}{}", when.unwrap_or_default()))
            }
            PlainFactKind::Delayed { until, status, is_of_purged_job } => {
                let purge = if *is_of_purged_job { ", and is left over from before the job was purged" } else { "" };
                let until = timed("until", *until, clock);
                format!("Nomad waits{until} before it replaces {alloc}, which has the status {status}{purge}.")
            }
        }
    }
}

/// ` at 11:09:21`, or nothing if the time is unknown.
fn timed(preposition: &str, at: Mark, clock: ViewClock) -> String {
    at.time.map(|time| format!(" {preposition} {}", times::beside(time, clock.today))).unwrap_or_default()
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
    let mut allocs = Vec::from_iter(job.allocs().filter(is_current));
    allocs.sort_by_key(|alloc| (!alloc.row.is_client_terminal(), alloc.row.indexes.create, &alloc.row.id));
    let mut newest_first = allocs.into_iter().rev();
    newest_first.find_map(|alloc| Some(PlainFact::new(job, alloc, PlainFactKind::Tasks(TaskOverview::of(job, alloc)?))))
}

/// Describes the last allocation that Nomad has stopped or replaced, if that is recent or still matters.
fn last_stop<'e>(job: &CheckedJob<'e>) -> Option<PlainFact> {
    let stops = job.allocs().filter_map(|alloc| {
        let replaced = job.cluster.alloc(&alloc.row.next).map(|next| next.tracked.placed);
        let at = alloc.tracked.stopped.into_iter().chain(replaced).reduce(Mark::earliest)?;
        let is_recent = job.cluster.now.is_within(RECENT_CHANGE, at) || job.row.job_type().is_batch();
        let is_running = alloc.row.client_status() == ClientStatus::Running;
        (is_running || (!job.row.stop && (is_recent || job.is_short()))).then_some((alloc, at))
    });
    let (alloc, at) = stops.max_by_key(|(alloc, at)| (at.time, &alloc.row.id))?;
    Some(PlainFact::new(job, alloc, PlainFactKind::Stopped { at, reason: StopReason::of(job, alloc)? }))
}

/// Some versions of Nomad make a job wait for the failed allocation of a purged job that had the same ID.
fn delay(job: &CheckedJob<'_>) -> Option<PlainFact> {
    let cluster = job.cluster;
    job.unplaced_group()?;
    let evals = job.pending_evals().filter_map(|eval| Some((eval, cluster.delay_of(eval)?)));
    let (eval, until) = evals.filter(|(_, due)| !cluster.has_come(*due)).min_by_key(|(_, due)| due.time)?;
    let waiting =
        cluster.state.allocs_of(&job.row.key).filter(|row| row.followup_eval == eval.id && row.next.is_empty());
    let row = waiting.min_by_key(|row| &row.id)?;
    let status = row.client_status.to_string();
    let kind = PlainFactKind::Delayed { until, status, is_of_purged_job: !belongs_to(row, job.row) };
    Some(PlainFact::new(job, cluster.alloc(&row.id)?, kind))
}
