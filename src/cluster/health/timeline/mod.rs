//! Keeps, for each group of a service or a system job, how many allocations it wanted, had working, and had in an
//! unknown state. Each change of those counts is a [`Step`].
//!
//! This module is pure: it knows steps, and neither the log nor the cluster. Every output takes "down", "degraded", the
//! lowest count and all durations from it.
//!
//! - `counts.rs` has the numbers of one moment, and the state that follows from them. `working_count.rs` prints them.
//! - `history.rs` finds the outages and shortfalls in a sequence of steps.
//! - `measure.rs` says how bad they were for one group or for the job, and `depth.rs` keeps all those measures.
//!
//! A later report can correct the recent steps, which are then read again. Older steps are settled: only what they
//! have shown is kept, so that memory stays bounded.

mod counts;
mod depth;
mod history;
mod measure;
#[cfg(test)]
mod tests;
mod working_count;

use std::sync::Arc;

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use super::Mark;
use super::losses::{Loss, LossKind};
use crate::types::Index;
pub use counts::{AllocAvailability, Capacity, GroupAllocs, ServiceState};
pub use depth::{JobMeasure, OutageDepth};
use history::{GroupHistory, OutageHistory};
pub use history::{GroupOutage, Outage, Recovery, Shortfall};
pub use measure::{OutageMeasure, StateSince, StateTimes};
pub use working_count::WorkingCount;

/// A timeline with more steps than this settles the older half, whether a report could still correct them or not.
const MAX_STEPS: usize = 256;

/// The counts of all groups of a job, from one moment until the next step.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Step {
    pub at: Mark,
    /// The counts of each group. The list is empty while the job is stopped.
    pub groups: Box<[GroupAllocs]>,
    /// The counts are of nodes, as for a system job.
    pub is_by_node: bool,
    /// The job is new at this moment.
    pub is_registration: bool,
    /// What took a working allocation away at this moment.
    pub loss: Option<Loss>,
    /// The loss repeats the one that began the last outage, so that outage had not ended after all.
    pub is_repeat: bool,
    /// A client has reported that an allocation which was lost at this moment ran on.
    #[serde(default)]
    pub has_run_on: bool,
    /// If the job lacks nothing, this is how long after its recovery it must go on working to end an outage.
    pub probation: SignedDuration,
}

/// A report has shown that one allocation was counted wrongly for a time.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Correction {
    pub group: Arc<str>,
    pub from: Mark,
    /// `None` if the allocation was counted wrongly until now.
    pub until: Option<Mark>,
    pub was: AllocAvailability,
    pub is: AllocAvailability,
    /// Set if the job lost the allocation at `from`.
    pub loss: Option<Loss>,
}

/// The counts and the state of a job at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobAvailability {
    pub capacity: Capacity,
    pub state: ServiceState,
}

/// What a new step has changed for somebody who lists shortfalls.
#[derive(Debug, Default)]
pub struct ShortfallNews {
    /// If this is set, `shortfalls` replaces all earlier news of shortfalls that went on after this entry.
    pub corrected_from: Option<Index>,
    /// Each shortfall appears whenever it begins, deepens or ends.
    pub shortfalls: Vec<Shortfall>,
}

/// How much of a timeline a reader has seen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimelinePosition {
    /// The entry of the first step. A timeline begins anew after a gap, and for a new job of the same name.
    origin: Index,
    /// The last entry that changed the past.
    revised: Index,
    /// How many steps have been added in all, including the settled ones.
    steps: usize,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Timeline {
    /// The steps, the oldest first. No correction changes the first one.
    steps: Vec<Step>,
    /// What the steps up to and including the first show.
    settled: OutageHistory,
    /// The entry that ended the last outage that `settled` no longer has.
    forgotten_until: Option<Index>,
    /// What all steps show.
    #[serde(rename = "course")]
    history: OutageHistory,
    position: TimelinePosition,
    /// The start of the earliest correction that the entry `position.revised` has made.
    corrected_from: Option<Mark>,
}

impl Step {
    pub fn is_short(&self) -> bool {
        self.state() != ServiceState::Whole
    }

    /// A job is in the state of its worst group.
    pub fn state(&self) -> ServiceState {
        self.groups.iter().map(GroupAllocs::state).max().unwrap_or_default()
    }

    pub fn working_count(&self) -> Option<WorkingCount> {
        WorkingCount::of(&self.groups, self.is_by_node)
    }

    fn change(&self) -> StateSince {
        StateSince { at: self.at, state: self.state() }
    }
}

impl JobAvailability {
    /// Returns `None` for a job without counts, such as a batch job or a stopped one.
    pub fn of(timeline: &Timeline) -> Option<Self> {
        Some(JobAvailability { capacity: timeline.capacity()?, state: timeline.state() })
    }
}

impl TimelinePosition {
    pub fn is_of_same_timeline(self, other: Self) -> bool {
        self.origin == other.origin
    }
}

impl Timeline {
    /// Returns the present counts of the groups. A batch job or a stopped one has none.
    pub fn groups(&self) -> &[GroupAllocs] {
        self.steps.last().map_or(&[], |step| &step.groups)
    }

    pub fn state(&self) -> ServiceState {
        self.steps.last().map(Step::state).unwrap_or_default()
    }

    /// Returns `None` for a job without counts, such as a batch job or a stopped one.
    pub fn capacity(&self) -> Option<Capacity> {
        (!self.groups().is_empty()).then(|| Capacity::of(self.groups()))
    }

    /// Returns `None` if the job wants nothing.
    pub fn working_count(&self) -> Option<WorkingCount> {
        self.steps.last()?.working_count()
    }

    /// Returns the current or last outage.
    pub fn outage(&self) -> Option<&Outage> {
        self.history.outage.as_deref()
    }

    /// Returns the outage that is not over, although everything may work at the moment.
    pub fn ongoing_outage(&self, now: Mark) -> Option<&Outage> {
        self.outage().filter(|outage| !outage.is_over(now))
    }

    /// Returns the current or last outage of each group that has had one.
    pub fn group_outages(&self) -> impl Iterator<Item = &GroupOutage> {
        self.history.groups.iter().filter_map(|group| group.outage.as_deref())
    }

    pub fn current_group_outages(&self) -> impl Iterator<Item = &GroupOutage> {
        self.group_outages().filter(|outage| outage.until.is_none())
    }

    /// Returns the outages of groups that ended at this moment, and that were long enough to be listed.
    pub fn group_outages_ended_at(&self, now: Mark) -> impl Iterator<Item = &GroupOutage> {
        self.group_outages().filter(move |outage| outage.until == Some(now) && outage.was_long())
    }

    pub fn position(&self) -> TimelinePosition {
        self.position
    }

    /// Returns the moment from which this entry has corrected the past, if it has.
    pub fn corrected_by(&self, entry: Index) -> Option<Mark> {
        if self.position.revised == entry { self.corrected_from } else { None }
    }

    /// Returns true if some allocations of a node that the job lost from this entry on may have gone on working.
    pub fn has_allocs_that_ran_on(&self, since: Index) -> bool {
        self.steps.iter().any(|step| step.has_run_on && step.at.index >= since)
    }

    /// Returns the states from a moment on.
    pub fn states_from(&self, from: Mark) -> Vec<StateSince> {
        let first = self.steps.iter().position(|step| step.at == from).unwrap_or(self.steps.len());
        let mut changes: Vec<_> = self.steps.iter().skip(first).map(Step::change).collect();
        changes.dedup_by_key(|change| change.state);
        changes
    }

    /// Measures the shortfalls that went on after `from`, up to the entry `until`.
    pub fn depth(&self, from: Index, until: Index) -> OutageDepth {
        // The measure begins with the step that holds at `from`, or with the start of the shortfall that it is part of.
        let mut first = self.steps.iter().rposition(|step| step.at.index <= from).unwrap_or(0);
        while first > 0 && self.steps[first - 1..=first].iter().all(Step::is_short) {
            first -= 1;
        }
        let goes_on = |outage: &Outage| outage.recovery.is_none_or(|recovery| recovery.at.index > from);
        let mut depth = match &self.settled.outage {
            Some(outage) if first == 0 && goes_on(outage) => outage.depth.clone(),
            _ => OutageDepth::default(),
        };
        for step in self.steps.iter().skip(first.max(1)).take_while(|step| step.at.index <= until) {
            depth.follow(step);
        }
        // Of the settled outages, only the last is kept.
        if self.forgotten_until.is_some_and(|until| until > from) {
            depth.mark_partial();
        }
        depth
    }

    /// Adds the steps after `seen` to a measure. Returns false, and adds nothing, if the earlier steps have changed.
    pub fn extend_depth(&self, depth: &mut OutageDepth, seen: TimelinePosition) -> bool {
        let is_unchanged = seen == TimelinePosition { steps: seen.steps, ..self.position };
        if is_unchanged {
            let first = self.steps.len().saturating_sub(self.position.steps.saturating_sub(seen.steps));
            for step in self.steps.iter().skip(first) {
                depth.follow(step);
            }
        }
        is_unchanged
    }

    /// Corrects the past, and then adds the step if it says anything new.
    pub fn advance(&mut self, step: Step, corrections: &[Correction]) -> ShortfallNews {
        let mut news = ShortfallNews::default();
        let mut starts = Vec::new();
        for correction in corrections {
            if let Some(start) = self.correct(correction) {
                starts.push(start);
            }
        }
        if let Some(from) = starts.into_iter().min_by_key(|from| (from.index, from.time)) {
            self.position.revised = step.at.index;
            self.corrected_from = Some(from);
            self.history = self.settled.clone();
            if let Some(shortfall) = self.history.outage.as_ref().and_then(|outage| outage.shortfall.clone()) {
                news.shortfalls.push(shortfall);
            }
            for step in self.steps.iter().skip(1) {
                self.history.follow(step, &mut news.shortfalls);
            }
            news.corrected_from = Some(from.index);
        }
        let probation = self.steps.last().map(|last| last.probation).unwrap_or_default();
        let is_new = self.groups() != &*step.groups
            || (step.loss.is_some() && step.is_short())
            || (step.probation != probation && self.ongoing_outage(step.at).is_some());
        if is_new {
            self.history.follow(&step, &mut news.shortfalls);
            if self.steps.is_empty() {
                self.position.origin = step.at.index;
                self.settled = self.history.clone();
            }
            self.steps.push(step);
            self.position.steps += 1;
        }
        if self.steps.len() > MAX_STEPS {
            self.settle(MAX_STEPS / 2);
        }
        news
    }

    /// Measures the shortfalls that went on after `from`, as if these corrections had been made.
    pub fn depth_supposing(&self, from: Index, corrections: &[Correction]) -> OutageDepth {
        let mut copy = self.clone();
        for correction in corrections {
            copy.correct(correction);
        }
        copy.depth(from, Index(u64::MAX))
    }

    /// Applies a correction to the steps, and returns the moment of the first step that it has changed.
    fn correct(&mut self, correction: &Correction) -> Option<Mark> {
        let first = self.split_at(correction.from)?;
        let end = correction.until.and_then(|until| self.split_at(until)).unwrap_or(self.steps.len());
        let steps = self.steps.get_mut(first..end)?;
        let groups = steps.iter_mut().flat_map(|step| &mut step.groups).filter(|group| group.name == correction.group);
        let has_exited = correction.loss.as_ref().is_some_and(|loss| loss.kind != LossKind::FailedChecks);
        for group in groups {
            group.recount(correction.was, correction.is);
            group.running -= i64::from(has_exited);
        }
        let first = steps.first_mut()?;
        first.loss = correction.loss.clone().or(first.loss.take());
        first.has_run_on |=
            correction.was == AllocAvailability::NotWorking && correction.is == AllocAvailability::Unknown;
        Some(first.at)
    }

    /// Returns the position of the step that begins at a moment, and splits a step in two if none does. A moment that
    /// is older than the first step counts as the moment of that step, of which a correctable copy is made.
    fn split_at(&mut self, at: Mark) -> Option<usize> {
        let is_later = |step: &Step| match step.at.elapsed(at) {
            Some(later) if !later.is_zero() => later.is_positive(),
            _ => step.at.index > at.index,
        };
        let next = self.steps.iter().skip(1).position(is_later).map_or(self.steps.len(), |position| position + 1);
        let before = self.steps.get(next.checked_sub(1)?)?;
        let at = if is_later(before) { before.at } else { at };
        if next > 1 && before.at == at {
            return Some(next - 1);
        }
        // A client dates an event by its clock, and the entry that reports it can be later than the next step.
        let index = self.steps.get(next).map_or(at.index, |next| at.index.min(next.at.index)).max(before.at.index);
        self.steps.insert(
            next,
            Step {
                at: Mark { index, ..at },
                loss: None,
                is_repeat: false,
                has_run_on: false,
                is_registration: false,
                ..before.clone()
            },
        );
        Some(next)
    }

    /// Settles the steps that no correction from `horizon` on can change.
    pub fn settle_before(&mut self, horizon: Mark) {
        let older = self.steps.iter().take_while(|step| horizon.elapsed(step.at).is_none_or(|age| age.is_positive()));
        self.settle(older.count().saturating_sub(1));
    }

    pub fn has_unsettled_steps(&self) -> bool {
        self.steps.len() > 1
    }

    /// Folds the `count` steps after the first into `settled`. The last of them becomes the first step.
    fn settle(&mut self, count: usize) {
        if count == 0 {
            return;
        }
        for step in self.steps.iter().skip(1).take(count) {
            let recovery = self.settled.outage.as_ref().and_then(|outage| outage.recovery);
            self.settled.follow(step, &mut Vec::new());
            let begins_outage = self.settled.outage.as_ref().is_some_and(|outage| outage.since == step.at);
            if begins_outage && let Some(recovery) = recovery {
                self.forgotten_until = Some(recovery.at.index);
            }
        }
        self.steps.drain(..count);
        self.steps.shrink_to_fit();
    }

    /// Settles all steps, and then lets `change` add knowledge that no step holds. `change` also gets the last step.
    fn amend(&mut self, now: Mark, change: impl FnOnce(&mut OutageHistory, &Step)) {
        self.settle(self.steps.len().saturating_sub(1));
        let Some(last) = self.steps.last() else { return };
        change(&mut self.history, last);
        self.settled = self.history.clone();
        self.position.revised = now.index;
        self.corrected_from = None;
    }

    /// Dates an outage that a snapshot shows by the earliest time that the evidence supports. The job has had its
    /// present counts since `counts_since`.
    pub fn backdate_outage(&mut self, since: Mark, counts_since: Mark, now: Mark) {
        self.amend(now, |history, last| {
            let Some(outage) = &mut history.outage else { return };
            outage.since = since;
            outage.began_with_loss = false;
            outage.depth = OutageDepth::default();
            outage.depth.follow(&Step { at: counts_since, ..last.clone() });
            outage.depth.mark_partial();
        });
    }

    /// Notes that a group which is down in a snapshot had been working, and lost its last allocation by `since`.
    pub fn backdate_group(&mut self, name: &str, since: Mark, now: Mark) {
        self.amend(now, |history, last| {
            if let Some(group) = last.groups.iter().find(|group| *group.name == *name) {
                history.groups.push(GroupHistory::in_outage(group, since, None));
            }
        });
    }

    /// Returns true if the job wants allocations of this group, and no step has shown that one of them worked.
    pub fn has_never_seen_working(&self, name: &str) -> bool {
        self.groups().iter().any(|group| *group.name == *name && group.wanted > 0)
            && self.history.groups.iter().all(|group| *group.name != *name)
    }

    /// Continues an outage that an earlier replay saw begin at `since`. If the steps show no outage, it goes on only if
    /// `doubted` is a recovery whose probation is not over.
    pub fn reload_outage(&mut self, since: Mark, doubted: Option<Recovery>, now: Mark) {
        let is_open = self.ongoing_outage(now).is_some();
        if is_open && self.outage().is_some_and(|outage| outage.since.index <= since.index) {
            return;
        }
        if !is_open && doubted.is_none_or(|recovery| !now.is_within(recovery.probation, recovery.at)) {
            return;
        }
        self.amend(now, |history, _| {
            let outage = match &mut history.outage {
                Some(outage) if is_open => outage,
                ended => ended.insert(Box::new(Outage { recovery: doubted, ..*Outage::begin(since, false) })),
            };
            outage.since = since;
            outage.depth.mark_partial();
        });
    }
}
