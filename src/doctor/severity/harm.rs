//! What the record of health shows of the harm to a job, whatever its symptoms are.

use foldhash::HashSet;
use jiff::SignedDuration;

use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::FAIL_AFTER;
use crate::cluster::health::timeline::GroupOutage;
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus, HasJobType, HasStatus, JobStatus};
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};

/// How much of its work a job has lost, and since when. Other objects use the default, which is empty.
#[derive(Clone, Copy, Debug, Default)]
pub struct MeasuredHarm {
    pub has_never_worked: bool,
    /// True if a service or a system job has lost an allocation that nobody meant to stop, and no replacement is
    /// placed.
    pub has_unplanned_loss: bool,
    /// True if a group has nothing working, and a volume or a plugin that it needs has an error.
    pub has_broken_storage: bool,
    /// Since when the job has lacked allocations. Each step of a rolling replacement starts this time anew.
    pub short_since: Option<Mark>,
    /// Since when nothing has been known to work in a group that had been working, and that may still work.
    pub unknown_since: Option<Mark>,
    /// True if most allocations of a group of several have each failed twice or more.
    pub fails_in_most_allocs: bool,
    /// Set if a service of low priority lacks only what batch jobs have taken from it.
    pub yielding: Option<Yielding>,
    /// Since when a group that had been working has been down.
    pub down_since: Option<Mark>,
    /// Since when a group that had been working, and that wants several allocations, has had nothing working.
    pub all_down_since: Option<Mark>,
    /// Set for a run of a periodic or parameterized job, if another run has succeeded.
    pub other_runs: Option<RunProgress>,
}

/// For how long a service of low priority has given its room to batch jobs.
#[derive(Clone, Copy, Debug)]
pub enum Yielding {
    /// A batch job still holds the room.
    Now,
    /// The last of those jobs ended at this moment.
    Until(Mark),
}

/// How a problem has fared, apart from its present symptom.
#[derive(Clone, Copy, Debug)]
pub struct ProblemHistory {
    /// True if the problem has been an error.
    pub has_paged: bool,
    pub has_ended: bool,
    /// True if the problem is an outage or a series of failures, so that its symptom can ease although nothing has been
    /// repaired.
    pub can_relapse: bool,
}

/// What the successful runs of a parent show.
#[derive(Clone, Copy, Debug)]
pub struct RunProgress {
    pub last_success: Mark,
    pub longest_run: SignedDuration,
}

impl MeasuredHarm {
    /// Measures the harm for a symptom of the job's own allocations.
    pub fn of(job: &CheckedJob<'_>, has_never_worked: bool) -> Self {
        if let Some(parent) = job.row.parent() {
            let runs = job.cluster.health.job(&parent).runs();
            let longest_run = runs.longest_success.unwrap_or_default();
            let other_runs = runs.succeeded_at.map(|last_success| RunProgress { last_success, longest_run });
            return MeasuredHarm { has_never_worked, other_runs, ..MeasuredHarm::default() };
        }
        let outages = MeasuredHarm::of_outages(job, job.tracked.timeline.current_group_outages());
        let is_long_running = job.tracked.needs.is_some();
        let has_unplanned_loss = is_long_running && job.unsettled().iter().any(|alloc| is_unplanned_loss(job, *alloc));
        let is_known_to_lack = job.tracked.timeline.capacity().is_none_or(|capacity| capacity.missing() > 0);
        let lacking_since = if is_known_to_lack { short_without_progress(job) } else { None };
        MeasuredHarm {
            has_never_worked,
            has_unplanned_loss,
            short_since: outages.short_since.into_iter().chain(lacking_since).min_by_key(|at| at.time),
            fails_in_most_allocs: fails_in_most_allocs(job),
            ..outages
        }
    }

    /// Measures the harm that these outages of the job's groups have done by now.
    pub fn of_outages<'o>(job: &CheckedJob<'_>, outages: impl Iterator<Item = &'o GroupOutage>) -> Self {
        let outages: Vec<_> = outages.into_iter().collect();
        let earliest = |since: fn(&GroupOutage) -> Option<Mark>| {
            outages.iter().filter_map(|outage| since(outage)).min_by_key(|since| since.time)
        };
        let down_since = earliest(|outage| outage.down_since);
        MeasuredHarm {
            short_since: down_since,
            unknown_since: earliest(|outage| outage.down_since.is_none().then_some(outage.since)),
            down_since,
            all_down_since: earliest(|outage| if outage.wanted > 1 { outage.down_since } else { None }),
            yielding: yielding(job),
            ..MeasuredHarm::default()
        }
    }
}

fn fails_in_most_allocs(job: &CheckedJob<'_>) -> bool {
    let repeated = || job.failing_tasks().iter().filter(|failing| failing.run.count > 1);
    job.tracked.timeline.groups().iter().filter(|group| group.wanted > 1).any(|group| {
        let of_group = repeated().filter(|failing| failing.alloc.row.task_group == group.name);
        of_group.map(|failing| &failing.alloc.row.id).collect::<HashSet<_>>().len() as i64 > group.wanted / 2
    })
}

/// Returns `None` unless a service of low priority lacks only what batch jobs have preempted.
fn yielding(job: &CheckedJob<'_>) -> Option<Yielding> {
    let preemptors = &job.tracked.allocs.preemptors;
    if preemptors.is_empty() || !job.is_service() || !job.model()?.has_low_priority() {
        return None;
    }
    if job.unsettled().iter().any(|alloc| alloc.row.preempted_by.is_empty() && is_unplanned_loss(job, *alloc)) {
        return None;
    }
    let cluster = job.cluster;
    let mut ends = Vec::new();
    // A job that Nomad has collected had ended.
    for batch in preemptors.iter().filter_map(|key| cluster.state.job(key)) {
        if !batch.job_type().is_batch() {
            return None;
        }
        let changes = cluster.state.allocs_of(&batch.key).map(|row| cluster.health.alloc(&row.id).changed);
        ends.push(if batch.status() == JobStatus::Dead { changes.max_by_key(|at| at.entry_order()) } else { None });
    }
    match ends.into_iter().collect::<Option<Vec<_>>>() {
        Some(ends) => ends.into_iter().reduce(Mark::max_by_entry).map(Yielding::Until),
        None => {
            // The end of the batch job need not touch this one, so it is examined again from time to time.
            cluster.has_passed(FAIL_AFTER, cluster.now);
            Some(Yielding::Now)
        }
    }
}

fn is_unplanned_loss<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>) -> bool {
    let row = alloc.row;
    let is_taken =
        matches!(row.client_status(), ClientStatus::Failed | ClientStatus::Lost | ClientStatus::Disconnected)
            || !row.preempted_by.is_empty();
    is_taken && !alloc.tracked.is_drained() && job.is_missed(alloc) && !job.is_replaced(alloc)
}

/// Returns since when the job has been short without a step of its deployment or of a drain.
fn short_without_progress(job: &CheckedJob<'_>) -> Option<Mark> {
    let since = job.short_since()?;
    let of_deployment = job.active_deployment().map(|_| job.tracked.rollout.progressed);
    let migrating = job.starting().filter(|alloc| job.cluster.health.alloc(&alloc.row.previous).is_drained());
    let of_drain = migrating.map(|alloc| alloc.tracked.placed).next();
    let progress = of_deployment.into_iter().chain(of_drain).chain([since]).max_by_key(|at| at.time);
    // The progress of a rollout does not restart the clock for an allocation that was lost unplanned.
    let lost = job.unsettled().iter().filter(|alloc| is_unplanned_loss(job, **alloc));
    lost.map(|alloc| alloc.tracked.changed.max_by_entry(since)).chain(progress).min_by_key(|at| at.time)
}
