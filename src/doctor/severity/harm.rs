//! What the record of health shows of the harm to a job, whatever its symptoms are.

use jiff::SignedDuration;

use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::health::Mark;
use crate::health::availability::GroupOutage;

/// How much of its work a job has lost, and since when. Other objects use the default, which is empty.
#[derive(Clone, Copy, Debug, Default)]
pub struct MeasuredHarm {
    pub has_never_worked: bool,
    /// A service or a system job has lost an allocation that nobody meant to stop, and no replacement is placed.
    pub has_unplanned_loss: bool,
    /// Since when the job has lacked allocations. Each step of a rolling replacement starts this time anew.
    pub short_since: Option<Mark>,
    /// A group that had been working has nothing working.
    pub is_down: bool,
    /// Since when a group that had been working, and that wants several allocations, has had nothing working.
    pub all_down_since: Option<Mark>,
    /// Set for a run of a periodic or parameterized job, if another run has succeeded.
    pub other_runs: Option<RunProgress>,
}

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
        let outages = MeasuredHarm::of_outages(job.tracked.availability.current_outages());
        let is_long_running = job.tracked.needs.is_some();
        let has_unplanned_loss = is_long_running && job.unsettled.iter().any(|alloc| is_unplanned_loss(job, *alloc));
        MeasuredHarm {
            has_never_worked,
            has_unplanned_loss,
            short_since: outages.short_since.into_iter().chain(short_without_progress(job)).min_by_key(|at| at.time),
            ..outages
        }
    }

    /// Measures the harm that these outages have done by now.
    pub fn of_outages<'o>(outages: impl Iterator<Item = &'o GroupOutage>) -> Self {
        let mut outages = Vec::from_iter(outages);
        outages.sort_by_key(|outage| outage.since.time);
        MeasuredHarm {
            short_since: outages.first().map(|outage| outage.since),
            is_down: !outages.is_empty(),
            all_down_since: outages.iter().find(|outage| outage.wanted > 1).map(|outage| outage.since),
            ..MeasuredHarm::default()
        }
    }
}

fn is_unplanned_loss<'e>(job: &CheckedJob<'e>, alloc: CheckedAlloc<'e>) -> bool {
    let row = alloc.row;
    let is_taken = ["failed", "lost", "unknown"].contains(&row.client_status.as_str()) || !row.preempted_by.is_empty();
    is_taken && !alloc.tracked.is_drained && job.is_missed(alloc) && !job.is_replaced(alloc)
}

fn short_without_progress(job: &CheckedJob<'_>) -> Option<Mark> {
    let since = job.short_since()?;
    let of_deployment = job.active_deployment().map(|_| job.tracked.rollout.progressed);
    let migrating = job.starting().filter(|alloc| job.cluster.health.alloc(&alloc.row.previous).is_drained);
    let of_drain = migrating.map(|alloc| alloc.tracked.placed).next();
    let progress = of_deployment.into_iter().chain(of_drain).chain([since]).max_by_key(|at| at.time);
    // The progress of a rollout does not restart the clock for an allocation that was lost unplanned.
    let lost = job.unsettled.iter().filter(|alloc| is_unplanned_loss(job, **alloc));
    lost.map(|alloc| alloc.tracked.changed.max_by_entry(since)).chain(progress).min_by_key(|at| at.time)
}
