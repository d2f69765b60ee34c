//! Records when and why each allocation was told to stop. Whatever the doctor says about a stop comes from this record.
//!
//! `cluster/acts/stops.rs` has the rules, and this module gives them what came before the stop. The first plan that
//! stops an allocation fixes its reason. A *mark* is a request to migrate the allocation, and counts only if it came
//! before that plan. A snapshot has neither the plan nor the mark, so their order has to be inferred from the rows.

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use super::allocs::TrackedAlloc;
use super::nodes::NodeTransitionKind;
use super::stored::StoredValue;
use super::{HealthRecord, Mark};
use crate::cluster::acts::stops::{MigrationSource, StopReason};
use crate::entry::body::alloc::{AllocBody, DesiredTransitions};
use crate::entry::body::task_events::AllocTasks;
use crate::fsm::id::Id;
use crate::fsm::row::Alloc;
use crate::fsm::state::State;
use crate::types::Index;

/// A drain marks its last allocations as it ends, so their tasks can be killed this much later.
const KILL_AFTER_DRAIN: SignedDuration = SignedDuration::from_secs(10);

/// The first request to migrate an allocation that had not been told to stop.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct MigrationMark {
    pub source: MigrationSource,
    /// The entry of the request. It is `None` if only a snapshot shows the mark.
    pub at: Option<Mark>,
}

impl TrackedAlloc {
    /// Returns true if a drain has stopped the allocation, or has marked it and no plan has stopped it yet.
    pub fn is_drained(&self) -> bool {
        match self.stop_reason {
            Some(reason) => reason == StopReason::Drain,
            None => self.migration_source() == Some(MigrationSource::Drain),
        }
    }

    fn migration_source(&self) -> Option<MigrationSource> {
        self.migration.as_ref().map(|mark| mark.source)
    }

    /// Takes a plan that stops the allocation. `state` is the state after that plan, if it has one.
    pub(super) fn note_stop(&mut self, body: &AllocBody<'_>, now: Mark, state: Option<&State>) {
        if self.stopped.is_some() {
            return;
        }
        self.stopped = Some(now);
        let stated = StopReason::stated(&body.desired_description, !body.preempted_by.is_empty());
        // Without a state, the next snapshot shows how the job had changed.
        let change = state.and_then(|state| {
            StopReason::of_job_change(state.alloc(&Id::new(&body.id))?, self.number(), now.index, state)
        });
        self.stop_reason = Some(stated.narrowed(change, self.migration_source()));
    }
}

impl HealthRecord {
    /// Takes a request that may mark allocations for migration.
    pub(super) fn note_transitions(&mut self, transitions: &DesiredTransitions<'_>) {
        let Some(source) = MigrationSource::of(transitions) else { return };
        for (id, _) in &transitions.allocs.0 {
            if let Some(tracked) = self.allocs.get_mut(&Id::new(id))
                && tracked.stopped.is_none()
            {
                tracked.migration.get_or_insert(Box::new(MigrationMark { source, at: Some(self.now) }));
            }
        }
    }

    /// Completes the mark and the reason of an allocation from its row in a snapshot. `value` is the body of that row.
    pub(super) fn load_stop(&mut self, row: &Alloc, value: &StoredValue, state: &State) {
        let mut stopped = self.alloc(&row.id).stopped;
        let mut source = None;
        let is_marked = row.transition.migrate == Some(true);
        if is_marked {
            let mut drain = self.last_drain_since_placement(row);
            if let (Some(start), Some(stop)) = (drain, stopped)
                && let Some(earlier) = stop_before(start, stop, row, value, state)
            {
                stopped = Some(earlier);
                drain = None;
            }
            let replaced_for = source_of_replacement(row, state);
            if stopped.is_some()
                && replaced_for != Some(MigrationSource::Drain)
                && has_outlived_drain(self.end_of_last_drain(row, state), last_kill(value))
            {
                drain = None;
            }
            source = match (drain.is_some(), replaced_for == Some(MigrationSource::Request)) {
                (true, false) => Some(MigrationSource::Drain),
                (false, true) => Some(MigrationSource::Request),
                // With both, either can have come first.
                _ => None,
            };
        }
        let Some(tracked) = self.allocs.get_mut(&row.id) else { return };
        if let Some(source) = source {
            tracked.migration.get_or_insert(Box::new(MigrationMark { source, at: None }));
        }
        let Some(stopped) = stopped else { return };
        // The ID of a problem can depend on the index of the stop, so only its time is corrected.
        if let Some(recorded) = &mut tracked.stopped {
            recorded.time = stopped.time;
        }
        let stated = tracked.stop_reason.unwrap_or_else(|| StopReason::stated_in(row));
        let number = tracked.number();
        let change_by = |entry: Index| StopReason::of_job_change(row, number, entry, state);
        let change = if is_marked && stopped.or_earlier {
            // A mark moves the index of the stop, so later versions can lie before it. A canary replaces nothing yet.
            let next = state.alloc(&row.next).filter(|next| !next.health.is_some_and(|health| health.canary));
            certain_change(stopped.index, next.map(|next| next.indexes.create), change_by)
        } else {
            change_by(stopped.index)
        };
        tracked.stop_reason = Some(stated.narrowed(change, tracked.migration_source()));
    }

    /// Returns the start of the last drain of the allocation's node, if that can have marked it.
    fn last_drain_since_placement(&self, row: &Alloc) -> Option<Mark> {
        let drain = self.nodes.get(&row.node_id)?.last(&[NodeTransitionKind::DrainStarted])?.at;
        (row.indexes.create..=row.indexes.modify).contains(&drain.index).then_some(drain)
    }

    /// Returns when the last drain of the allocation's node was completed or disabled, or `None` if it goes on.
    fn end_of_last_drain(&self, row: &Alloc, state: &State) -> Option<Mark> {
        use NodeTransitionKind::{DrainChanged, DrainFinished};
        if state.node(&row.node_id)?.drain.is_some() {
            return None;
        }
        Some(self.nodes.get(&row.node_id)?.last(&[DrainFinished, DrainChanged])?.at)
    }
}

/// Returns what made the evaluation that has placed the allocation's replacement.
fn source_of_replacement(row: &Alloc, state: &State) -> Option<MigrationSource> {
    let eval = state.eval(&state.alloc(&row.next)?.eval_id)?;
    MigrationSource::of_trigger(eval.triggered_by.as_str())
}

/// Returns true if the tasks were killed too long after the end of a drain. `killed` is in nanoseconds.
fn has_outlived_drain(end: Option<Mark>, killed: Option<i64>) -> bool {
    let (Some(end), Some(killed)) = (end, killed) else { return false };
    Mark::at(end.index, killed).elapsed(end).is_some_and(|lag| lag > KILL_AFTER_DRAIN)
}

/// Returns the change of the job behind a stop that came at the entry `bound` or earlier, or `None` if two versions can
/// have caused it. `replaced` is the entry that placed the replacement, and `change_by` finds the change by an entry.
fn certain_change(
    bound: Index,
    replaced: Option<Index>,
    change_by: impl Fn(Index) -> Option<StopReason>,
) -> Option<StopReason> {
    let change = change_by(replaced.unwrap_or(bound).min(bound))?;
    match change {
        StopReason::JobStop(Some(entry)) | StopReason::ScaleDown(entry) if change_by(entry.prev()).is_some() => None,
        _ => Some(change),
    }
}

/// Returns the moment of a stop if it came before the drain began, and otherwise `None`.
///
/// A snapshot dates a stop by the last change of its row, which can be the mark of this very drain. The placement of
/// the replacement and the kill of the tasks are then better bounds.
fn stop_before(drain: Mark, stopped: Mark, row: &Alloc, value: &StoredValue, state: &State) -> Option<Mark> {
    if stopped.index < drain.index {
        return Some(stopped);
    }
    if !stopped.or_earlier {
        return None;
    }
    let is_replaced = state.alloc(&row.next).is_some_and(|next| next.indexes.create < drain.index);
    let killed = Mark::at(drain.index.prev(), last_kill(value).unwrap_or(0)).as_upper_bound();
    if row.is_client_terminal() && killed.time.is_some() && drain.time.is_some() && drain.is_after(killed) {
        return Some(killed);
    }
    is_replaced.then_some(Mark { index: drain.index.prev(), ..stopped })
}

/// Returns when the client last began to kill a task of the allocation, in nanoseconds by its own clock.
fn last_kill(value: &StoredValue) -> Option<i64> {
    let tasks = value.read::<AllocTasks<'_>>().tasks.0;
    let events = tasks.iter().flat_map(|(_, task)| &task.events);
    events.filter(|event| event.kind == "Killing").map(|event| event.time).max()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_version_is_not_blamed_for_a_stop_whose_entry_is_only_a_bound() {
        for later in [StopReason::JobStop(Some(Index(20))), StopReason::ScaleDown(Index(20))] {
            let only_later = |entry: Index| (entry >= Index(20)).then_some(later);
            let after_update = |entry: Index| only_later(entry).or((entry >= Index(10)).then_some(StopReason::Update));
            assert_eq!(certain_change(Index(30), Some(Index(12)), after_update), Some(StopReason::Update));
            assert_eq!(certain_change(Index(30), None, after_update), None);
            assert_eq!(certain_change(Index(30), None, only_later), Some(later));
        }
    }

    #[test]
    fn a_drain_is_not_blamed_for_a_kill_long_after_its_end() {
        const SECOND: i64 = 1_000_000_000;
        let end = Some(Mark::at(Index(10), 100 * SECOND));
        assert_eq!([90, 102, 120].map(|killed| has_outlived_drain(end, Some(killed * SECOND))), [false, false, true]);
        assert!(!has_outlived_drain(None, Some(120 * SECOND)));
        assert!(!has_outlived_drain(end, None));
    }
}
