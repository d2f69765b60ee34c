//! What the timeline of a job says of the problem that is its outage.

use serde::{Deserialize, Serialize};

use super::Episode;
use crate::doctor::checks::{CheckRole, Symptom};
use crate::doctor::cluster::view::ClusterView;
use crate::health::Mark;
use crate::health::timeline::{OutageDepth, OutageMeasure, ServiceState, Supply, TimelinePosition};
use crate::types::{Index, JobKey};

/// A problem covers several outages of the timeline if a crash loop has long runs.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct OutageReading {
    /// What an earlier replay saw of the same problem.
    pub recorded: OutageDepth,
    /// What this replay saw before a gap or a restore, after which the timeline began anew.
    earlier: OutageDepth,
    depth: OutageDepth,
    /// It replaces the measure of `depth` while a run has yet to outlast the check that stopped the run before it.
    with_trials: Option<Box<OutageMeasure>>,
    /// How far `depth` reaches. If it is `None`, the next reading begins at the start of the problem.
    pub seen: Option<TimelinePosition>,
    /// When everything last began to work, unless a symptom has outlasted that outage.
    pub recovered: Option<Mark>,
    /// The start of the last outage that a symptom has outlasted.
    outlasted: Option<Index>,
}

impl OutageReading {
    pub fn measure(&self) -> Option<OutageMeasure> {
        let current = self.with_trials.as_deref().copied().or(self.depth.measure);
        let own = self.earlier.measure.into_iter().chain(current).reduce(OutageMeasure::and_then);
        OutageMeasure::continued(self.recorded.measure, own)
    }

    fn fewest(&self) -> Option<Supply> {
        Supply::worse(self.recorded.fewest.clone(), self.earlier.clone().and_then(&self.depth).fewest)
    }

    fn read(&mut self, job: &JobKey, since: Mark, until: Index, cluster: &ClusterView<'_>) {
        let timeline = &cluster.health.job(job).timeline;
        if self.seen.is_some_and(|seen| !seen.is_of_same_timeline(timeline.position())) {
            self.earlier = std::mem::take(&mut self.earlier).and_then(&self.depth);
        }
        if !self.seen.is_some_and(|seen| timeline.deepen(&mut self.depth, seen)) {
            self.depth = timeline.depth(since.index, until);
        }
        self.seen = Some(timeline.position());
        self.with_trials = None;
        if until == cluster.now.index
            && let Some(depth) = cluster.health.depth_with_trials(job, since.index, cluster.state.untraced())
        {
            self.with_trials = depth.measure.map(Box::new);
        }
        for measure in self.depth.measure.iter_mut().chain(self.with_trials.as_deref_mut()) {
            measure.is_partial |= since.index < cluster.health.replayed_from.index;
        }
        if self.depth.measure.is_some() || self.with_trials.is_some() {
            let resumed = timeline.outage().map_or(cluster.now, |outage| outage.since);
            self.earlier.measure = self.earlier.measure.map(|earlier| earlier.ended(resumed));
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
        self.supply = timeline.supply();
        let has_symptom = self.checks().any(|check| check.info().role != CheckRole::Deployment);
        if let Some(reading) = &mut self.outage {
            reading.read(job, self.since, cluster.now.index, cluster);
            self.fewest_running = Supply::worse(reading.fewest(), self.fewest_running.take());
            let outage = timeline.outage();
            if let Some(outage) = outage.filter(|one| one.recovery.is_none_or(|end| end.at.index > self.since.index)) {
                let is_outlasted =
                    outage.is_over(cluster.now) && (has_symptom || reading.outlasted == Some(outage.since.index));
                reading.recovered = outage.recovery.map(|recovery| recovery.at).filter(|_| !is_outlasted);
                reading.outlasted = is_outlasted.then_some(outage.since.index);
            }
        }
        self.fewest_running = Supply::worse(self.fewest_running.take(), self.supply.clone());
    }

    /// Takes back what a correction of the timeline has refuted. The problem has lasted up to the entry `until`.
    pub fn correct(&mut self, job: &JobKey, until: Index, cluster: &ClusterView<'_>) {
        let Some(reading) = &mut self.outage else { return };
        reading.read(job, self.since, until, cluster);
        let Some(measure) = reading.measure() else { return };
        self.fewest_running = reading.fewest();
        self.was_down = measure.worst_state() == ServiceState::Down;
        if cluster.health.job(job).timeline.has_allocs_that_ran_on(self.since.index) {
            for description in self.stages.iter_mut().flat_map(|stage| [&mut stage.latest, &mut stage.worst]) {
                if let Symptom::AllocsLost(lost) = &mut description.finding.symptom {
                    lost.is_disconnected = true;
                }
            }
        }
    }
}
