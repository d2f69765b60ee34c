//! Keeps the worst counts in a part of a timeline, for the job and for each of its groups.
//!
//! Output that gives a count together with a time must take both from the same [`OutageMeasure`] of a [`JobMeasure`].

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Capacity, GroupAllocs, OutageMeasure, StateSince, Step, WorkingCount};
use crate::cluster::health::Mark;
use crate::cluster::health::losses::LossKind;
use crate::cluster::health::thresholds::WARN_AFTER;

/// The measures of an outage for a whole job and for its groups. Ledgers store this type.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobMeasure {
    /// The measure of the whole job. Its counts are the sums of the groups, and its state is that of the worst group.
    #[serde(flatten)]
    pub job: OutageMeasure,
    /// Each group that was short, if the job has several. A ledger of schema 14 or older has none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub groups: BTreeMap<Arc<str>, OutageMeasure>,
}

/// How bad a sequence of steps was.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct OutageDepth {
    /// `None` unless the job was short.
    pub measure: Option<JobMeasure>,
    /// The worst count, which can be that of a single group.
    pub fewest: Option<WorkingCount>,
    /// The start of the first shortfall, as long as the job has lacked only allocations that were stopped on purpose.
    pub planned_since: Option<Mark>,
    /// True if the measure leaves out the time that a new job needed to start.
    pub omits_first_start: bool,
    first_start: Option<FirstStart>,
}

/// A new job is starting, and has lost no allocation yet.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct FirstStart {
    since: Mark,
    working: i64,
}

impl JobMeasure {
    /// Adds the counts of a step. The result is `None` until the job has been short.
    fn follow(earlier: Option<Self>, step: &Step) -> Option<Self> {
        let earlier_job = earlier.as_ref().map(|earlier| earlier.job);
        let job = OutageMeasure::follow(earlier_job, Capacity::of(&step.groups), step.change())?;
        let mut before = earlier.map(|earlier| earlier.groups).unwrap_or_default();
        let mut groups = BTreeMap::new();
        if step.groups.len() > 1 {
            for group @ GroupAllocs { name, .. } in &step.groups {
                let change = StateSince { at: step.at, state: group.state() };
                if let Some(measure) = OutageMeasure::follow(before.remove(name), group.capacity(), change) {
                    groups.insert(name.clone(), measure);
                }
            }
        }
        groups.extend(before.into_iter().map(|(removed, measure)| (removed, measure.ended(step.at))));
        Some(JobMeasure { job, groups })
    }

    /// Returns the measure of a group, or that of the job for `None`.
    pub fn part(&self, group: Option<&str>) -> Option<OutageMeasure> {
        match group {
            Some(name) => self.groups.get(name).copied(),
            None => Some(self.job),
        }
    }

    fn parts_mut(&mut self) -> impl Iterator<Item = &mut OutageMeasure> {
        self.groups.values_mut().chain([&mut self.job])
    }

    pub fn end(&mut self, at: Mark) {
        for part in self.parts_mut() {
            *part = part.ended(at);
        }
    }

    /// Notes that the evidence does not show the whole outage.
    pub fn mark_partial(&mut self) {
        for part in self.parts_mut() {
            part.is_partial = true;
        }
    }

    /// Adds the measure of a later period to this one, which has ended.
    pub fn and_then(mut self, later: Self) -> Self {
        self.job = self.job.and_then(later.job);
        for (name, later) in later.groups {
            self.groups.entry(name).and_modify(|earlier| *earlier = earlier.and_then(later)).or_insert(later);
        }
        self
    }

    /// Joins what two replays have seen of one problem.
    pub fn continued(earlier: Option<&Self>, later: Option<Self>) -> Option<Self> {
        let Some(earlier) = earlier else { return later };
        let job = earlier.job.continued(later.as_ref().map(|later| later.job));
        let mut groups = later.map(|later| later.groups).unwrap_or_default();
        for (name, measure) in &earlier.groups {
            groups.insert(name.clone(), measure.continued(groups.get(name).copied()));
        }
        Some(JobMeasure { job, groups })
    }
}

impl OutageDepth {
    /// Adds the depth of a later period to this one, which has ended.
    pub fn and_then(self, later: &Self) -> Self {
        let measure = self.measure.into_iter().chain(later.measure.clone()).reduce(JobMeasure::and_then);
        OutageDepth {
            measure,
            fewest: WorkingCount::worse(self.fewest, later.fewest.clone()),
            ..OutageDepth::default()
        }
    }

    pub(super) fn mark_partial(&mut self) {
        if let Some(measure) = &mut self.measure {
            measure.mark_partial();
        }
    }

    pub(super) fn follow(&mut self, step: &Step) {
        self.follow_first_start(step);
        if step.is_short() {
            self.fewest = WorkingCount::worse(self.fewest.take(), step.working_count());
            match &step.loss {
                Some(loss) if !loss.kind.is_planned() => self.planned_since = None,
                Some(_) if self.measure.is_none() => self.planned_since = Some(step.at),
                _ => {}
            }
        }
        self.measure = JobMeasure::follow(self.measure.take(), step);
        if let (Some(fewest), Some(loss)) = (&mut self.fewest, &step.loss) {
            fewest.counts_working |= loss.kind == LossKind::FailedChecks;
        }
    }

    /// Begins the measure anew whenever a new job gets more allocations working, because the low counts of a quick
    /// first start are not an outage.
    fn follow_first_start(&mut self, step: &Step) {
        let working = Capacity::of(&step.groups).working;
        if step.is_registration {
            self.first_start = Some(FirstStart { since: step.at, working });
        }
        self.first_start.take_if(|start| step.loss.is_some() || !step.at.is_within(WARN_AFTER, start.since));
        if let Some(start) = self.first_start.filter(|start| start.working < working) {
            let first_start = step.is_short().then_some(FirstStart { working, ..start });
            *self = OutageDepth { first_start, omits_first_start: true, ..OutageDepth::default() };
        }
    }
}
