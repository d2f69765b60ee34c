//! What the timeline of a job says of the problem that is its outage.
//!
//! The timeline has the job's counts of working allocations. A *depth* sums up a part of it: the lowest count, and the
//! time in each state. A problem can also have depths from an earlier replay, and from before a gap.

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use super::Episode;
use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::{SHORTEST_OUTAGE, TIME_TO_START};
use crate::cluster::health::timeline::{JobMeasure, OutageDepth, ServiceState, TimelinePosition, WorkingCount};
use crate::doctor::checks::CheckRole;
use crate::doctor::cluster::view::ClusterView;
use crate::types::{Index, JobKey};

/// The depths of one problem, which covers several outages of the timeline if a crash loop has long runs.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct OutageReading {
    /// What an earlier replay saw of the same problem.
    pub recorded: OutageDepth,
    /// What this replay saw before a gap or a restore, after which the timeline began anew.
    earlier: OutageDepth,
    /// What the current timeline shows.
    depth: OutageDepth,
    /// This replaces the measure of `depth` while a restarted task has yet to outlast the health check that stopped its
    /// last run.
    with_trials: Option<Box<JobMeasure>>,
    /// How far `depth` reaches. If it is `None`, the next reading begins at the start of the problem.
    pub seen: Option<TimelinePosition>,
    /// When everything last began to work, unless a symptom has outlasted that outage.
    pub recovered: Option<Mark>,
    /// The start of the last outage that a symptom has outlasted.
    outlasted: Option<Index>,
    /// True if `depth` has only brief, planned replacements, which began and ended while the problem went on.
    is_incidental: bool,
}

impl OutageReading {
    /// Returns the part of the current timeline that belongs to the problem.
    fn current_depth(&self) -> Option<&OutageDepth> {
        (!self.is_incidental).then_some(&self.depth)
    }

    pub fn measure(&self) -> Option<JobMeasure> {
        let current = self.with_trials.as_deref().or_else(|| self.current_depth()?.measure.as_ref());
        let of_this_replay = self.earlier.measure.iter().chain(current).cloned().reduce(JobMeasure::and_then);
        JobMeasure::continued(self.recorded.measure.as_ref(), of_this_replay)
    }

    fn fewest(&self) -> Option<WorkingCount> {
        let depths = [&self.recorded, &self.earlier].into_iter().chain(self.current_depth());
        depths.map(|depth| depth.fewest.clone()).fold(None, WorkingCount::worse)
    }

    pub fn omits_first_start(&self) -> bool {
        self.depth.omits_first_start
    }

    /// Returns true if the job was down at most during a time that does not belong to the problem.
    pub fn rules_out_downtime(&self) -> bool {
        (self.is_incidental || self.depth.omits_first_start)
            && self.measure().is_none_or(|measure| measure.job.worst_state() != ServiceState::Down)
    }

    /// Returns true if all shortfalls were planned, began after `since`, and were too brief to be problems themselves.
    fn has_only_routine_shortfalls(&self, since: Mark, now: Mark) -> bool {
        let Some((measure, start)) = self.depth.measure.as_ref().zip(self.depth.planned_since) else { return false };
        start.is_after(since)
            && SignedDuration::from_nanos(measure.job.short_nanos_by(now)) < TIME_TO_START
            && SignedDuration::from_nanos(measure.job.downtime_by(now)) < SHORTEST_OUTAGE
    }

    /// Reads the job's timeline from the problem's start up to the entry `until`.
    fn read(&mut self, job: &JobKey, since: Mark, until: Index, cluster: &ClusterView<'_>) {
        let timeline = &cluster.health.job(job).timeline;
        if self.seen.is_some_and(|seen| !seen.is_of_same_timeline(timeline.position())) {
            self.earlier = std::mem::take(&mut self.earlier).and_then(&self.depth);
        }
        let was_extended = match self.seen {
            Some(seen) => timeline.extend_depth(&mut self.depth, seen),
            None => false,
        };
        if !was_extended {
            self.depth = timeline.depth(since.index, until);
        }
        self.seen = Some(timeline.position());
        self.with_trials = None;
        if until == cluster.now.index
            && let Some(depth) = cluster.health.depth_with_trials(job, since.index, cluster.state.untraced())
        {
            self.with_trials = depth.measure.map(Box::new);
        }
        self.is_incidental &= self.has_only_routine_shortfalls(since, cluster.now);
        for measure in self.depth.measure.iter_mut().chain(self.with_trials.as_deref_mut()) {
            if since.index < cluster.health.replayed_from.index {
                measure.mark_partial();
            }
            if let Some(earlier) = &mut self.earlier.measure {
                earlier.end(timeline.outage().map_or(cluster.now, |outage| outage.since));
            }
        }
    }
}

impl Episode {
    /// Notes how much of the job runs, and how its outage stands.
    pub fn count(&mut self, job: &JobKey, cluster: &ClusterView<'_>) {
        let timeline = &cluster.health.job(job).timeline;
        if timeline.corrected_by(cluster.now.index).is_some() {
            self.correct(job, cluster.now.index, cluster);
        }
        self.working_count = timeline.working_count();
        let has_symptom = self.checks().any(|check| check.info().role != CheckRole::Deployment);
        if let Some(reading) = &mut self.outage {
            reading.read(job, self.since, cluster.now.index, cluster);

            let outage = timeline.outage();
            if let Some(outage) = outage
                && outage.recovery.is_none_or(|recovery| recovery.at.index > self.since.index)
            {
                // If a symptom goes on after the job is whole again, that recovery is not the end of the problem.
                let is_outlasted =
                    outage.is_over(cluster.now) && (has_symptom || reading.outlasted == Some(outage.since.index));
                reading.recovered = if is_outlasted { None } else { outage.recovery.map(|recovery| recovery.at) };
                reading.outlasted = is_outlasted.then_some(outage.since.index);
                reading.is_incidental = is_outlasted && reading.has_only_routine_shortfalls(self.since, cluster.now);
            }
            // Only the reading knows which shortfalls belong to the problem.
            self.fewest_running.take_if(|earlier| earlier.is_short());
            self.fewest_running = WorkingCount::worse(reading.fewest(), self.fewest_running.take());
        } else if self.fewest_running.is_none() && self.working_count.is_some() {
            // A problem can be found after its start, such as a deployment that failed during an outage.
            self.fewest_running = timeline.depth(self.since.index, cluster.now.index).fewest;
        }
        self.fewest_running = WorkingCount::worse(self.fewest_running.take(), self.working_count.clone());
    }

    /// Takes back what a correction of the timeline has refuted. The problem has lasted up to the entry `until`.
    pub fn correct(&mut self, job: &JobKey, until: Index, cluster: &ClusterView<'_>) {
        let Some(reading) = &mut self.outage else { return };
        reading.read(job, self.since, until, cluster);
        let Some(measure) = reading.measure() else { return };
        self.fewest_running = reading.fewest();
        self.was_down = measure.job.worst_state() == ServiceState::Down;
        if cluster.health.job(job).timeline.has_allocs_that_ran_on(self.since.index) {
            for description in self.stages.iter_mut().flat_map(|stage| [&mut stage.latest, &mut stage.worst]) {
                description.finding.symptom.note_allocs_ran_on();
            }
        }
    }
}
