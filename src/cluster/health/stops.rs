//! Records when and why each allocation was told to stop. Whatever the doctor says about a stop comes from this record.
//!
//! `cluster/acts/stops.rs` has the rules, and this module gives them what came before the stop. The first plan that
//! stops an allocation fixes its reason. A *mark* is a request to migrate the allocation, and counts only if it came
//! before that plan. A snapshot has neither the plan nor the mark, so their order has to be inferred from the rows.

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
        if row.transition.migrate == Some(true) {
            let mut drain = self.last_drain_since_placement(row);
            if let (Some(start), Some(stop)) = (drain, stopped)
                && let Some(earlier) = stop_before(start, stop, row, value, state)
            {
                stopped = Some(earlier);
                drain = None;
            }
            source = match (drain.is_some(), is_replaced_on_request(row, state)) {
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
        let change = StopReason::of_job_change(row, tracked.number(), stopped.index, state);
        tracked.stop_reason = Some(stated.narrowed(change, tracked.migration_source()));
    }

    /// Returns the start of the last drain of the allocation's node, if that can have marked it.
    fn last_drain_since_placement(&self, row: &Alloc) -> Option<Mark> {
        let drain = self.nodes.get(&row.node_id)?.last(&[NodeTransitionKind::DrainStarted])?.at;
        (row.indexes.create..=row.indexes.modify).contains(&drain.index).then_some(drain)
    }
}

/// Returns true if the evaluation of an `alloc stop` has placed the allocation's replacement.
fn is_replaced_on_request(row: &Alloc, state: &State) -> bool {
    let eval = state.alloc(&row.next).and_then(|next| state.eval(&next.eval_id));
    eval.is_some_and(|eval| MigrationSource::of_trigger(eval.triggered_by.as_str()) == Some(MigrationSource::Request))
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
