//! What `nomad alloc status` would show of a named job, for when no rule explains it. Nothing here is a diagnosis.
//!
//! The facts are read from the state when somebody asks, so a ledger does not have them.

mod tasks;

use super::incident::ViewClock;
use crate::acts::short;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::view::ClusterView;
use crate::health::Mark;
use crate::health::recount::belongs_to;
use crate::health::thresholds::RECENT_CHANGE;
use crate::model::statuses::{ClientStatus, HasAllocStatus, HasStatus, JobStatus};
use crate::types::JobKey;
use crate::words::times;
use tasks::TaskFacts;

/// A fact about one allocation of a job or of its runs.
pub(super) struct PlainFact {
    /// `allocation 0a1b2c3d on birch`.
    alloc: String,
    kind: PlainFactKind,
}

enum PlainFactKind {
    Tasks(TaskFacts),
    /// The scheduler has stopped the allocation, and gave this reason.
    Stopped {
        at: Mark,
        reason: String,
        is_drained: bool,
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

    /// Returns one or two sentences.
    pub fn words(&self, clock: ViewClock) -> String {
        let alloc = &self.alloc;
        match &self.kind {
            PlainFactKind::Tasks(tasks) => format!("In {alloc}, {}", tasks.words(clock)),
            PlainFactKind::Stopped { at, reason, is_drained } => {
                let drain = if *is_drained { ", for a drain of that node" } else { "" };
                let when = timed(if at.or_earlier { "by" } else { "at" }, *at, clock);
                format!("Nomad stopped {alloc}{when}{drain}: \"{reason}\".")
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
    newest_first.find_map(|alloc| Some(PlainFact::new(job, alloc, PlainFactKind::Tasks(TaskFacts::of(job, alloc)?))))
}

/// Describes the last stop that the job's own updates do not explain, if it is recent or still matters.
fn last_stop(job: &CheckedJob<'_>) -> Option<PlainFact> {
    let is_news = |alloc: &CheckedAlloc<'_>| {
        let is_recent = alloc.tracked.stopped.is_some_and(|at| job.cluster.now.is_within(RECENT_CHANGE, at));
        let is_unrequested = alloc.version() == job.row.version && !job.row.stop;
        alloc.row.is_server_terminal()
            && !alloc.row.desired_description.is_empty()
            && (alloc.row.client_status() == ClientStatus::Running || (is_unrequested && (is_recent || job.is_short())))
    };
    let alloc = job.allocs().filter(is_news).max_by_key(|alloc| (alloc.row.alloc_modify_index, &alloc.row.id))?;
    let reason = alloc.row.desired_description.to_string();
    let kind = PlainFactKind::Stopped { at: alloc.tracked.stopped?, reason, is_drained: alloc.tracked.is_drained };
    Some(PlainFact::new(job, alloc, kind))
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
