//! Reads the events of each parent from an entry that the state machine has applied.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Balance, ChildCounts, ChildMove, CountEvent, Miscount};
use crate::entry::body::job::JobRegister;
use crate::entry::message::Message;
use crate::fsm::id::Word;
use crate::fsm::outcome::CountMove;
use crate::fsm::row::{Children, Job, Summary};
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::replay::net::NetRow;
use crate::types::JobKey;

/// Returns the events of each parent whose counts or children the entry changed. Each list ends with the stored counts.
pub fn count_events(entry: &Replayed<'_>) -> BTreeMap<JobKey, Vec<CountEvent>> {
    let mut parents: BTreeMap<JobKey, Vec<CountEvent>> = BTreeMap::new();
    for row in &entry.net.summaries {
        let before = counts_in(row.before);
        let after = counts_in(row.after);
        // Every job's summary has counts of children, but most jobs have nothing to count.
        let has_same_numbers = before.unwrap_or_default() == after.unwrap_or_default();
        if before == after || (has_same_numbers && entry.state.children(row.key).next().is_none()) {
            continue;
        }
        let events = parents.entry(row.key.clone()).or_default();
        if before.is_none() {
            events.push(CountEvent::ParentCreated);
        }
        if let Some(Ok(Message::ReconcileJobSummaries(_))) = entry.message {
            events.push(reconcile(row.key, entry.state));
        }
    }
    for child in changed_children(entry) {
        let moved = child.to_move();
        parents.entry(child.parent).or_default().push(CountEvent::ChildMoved(moved));
    }
    for row in &entry.net.jobs {
        if let (Some(job), None) = (row.before, row.after)
            && let Some(events) = parents.get_mut(row.key)
        {
            events.push(CountEvent::ParentRemoved { stopped_at: job.stop.then_some(job.job_modify_index) });
        }
    }
    for (parent, events) in &mut parents {
        events.push(CountEvent::Stored(counts_in(entry.state.summary(parent))));
    }
    parents
}

fn counts_in(summary: Option<&Arc<Summary>>) -> Option<Children> {
    summary?.children
}

fn reconcile(parent: &JobKey, state: &State) -> CountEvent {
    let foreign_children = Balance::in_state(parent, state).error;
    let mut foreign_namespace = None;
    if foreign_children != ChildCounts::ZERO {
        let foreign = state.jobs().filter(|job| job.parent_id == parent.id && job.key.namespace != parent.namespace);
        foreign_namespace = foreign.map(|job| job.key.namespace.clone()).min();
    }
    CountEvent::Reconciled { foreign_children, foreign_namespace }
}

/// A job that an entry wrote, and that was a child of `parent` before the entry or after it.
struct ChangedChild<'e> {
    parent: JobKey,
    row: &'e NetRow<'e, JobKey, Job>,
    entry: &'e Replayed<'e>,
}

fn changed_children<'e>(entry: &'e Replayed<'e>) -> Vec<ChangedChild<'e>> {
    let mut children = Vec::new();
    for row in &entry.net.jobs {
        let has_same_parent = row.before.map(|job| &job.parent_id) == row.after.map(|job| &job.parent_id);
        if !has_same_parent && let Some(parent) = row.before.and_then(|job| job.parent()) {
            children.push(ChangedChild { parent, row, entry });
        }
        if let Some(parent) = row.after.and_then(|job| job.parent()) {
            children.push(ChangedChild { parent, row, entry });
        }
    }
    children
}

impl ChangedChild<'_> {
    fn to_move(&self) -> ChildMove {
        let stored = self.counter_moves().map(|step| ChildCounts::one(&step.new) - ChildCounts::one(&step.old)).sum();
        let actual = self.count(self.row.after) - self.count(self.row.before);
        let error = stored - actual;
        ChildMove {
            child: self.row.key.clone(),
            before: self.row.before.into(),
            after: self.row.after.into(),
            stored,
            actual,
            error,
            miscount: self.miscount(error),
        }
    }

    fn counter_moves(&self) -> impl Iterator<Item = &CountMove> {
        self.entry.step.moves.iter().filter(|step| step.child == *self.row.key && step.parent == self.parent)
    }

    fn count(&self, job: Option<&Arc<Job>>) -> ChildCounts {
        match job {
            Some(job) if job.parent_id == self.parent.id => ChildCounts::one(&job.status),
            _ => ChildCounts::ZERO,
        }
    }

    /// Returns the request, if the entry registers this child.
    fn registration(&self) -> Option<&JobRegister<'_>> {
        let Some(Ok(Message::JobRegister(request))) = self.entry.message else { return None };
        (*request.job.as_ref()?.id == *self.row.key.id).then_some(request)
    }

    fn miscount(&self, error: ChildCounts) -> Option<Miscount> {
        if error == ChildCounts::ZERO {
            return None;
        }
        let after = self.row.after?;
        let Some(before) = self.row.before else { return self.miscount_of_new_child(error) };
        if before.parent_id != self.parent.id {
            return None;
        }
        if after.parent_id != self.parent.id {
            return Some(Miscount::LostParent { status: before.status.clone(), version: self.entry.rules.version });
        }
        // The entry's own evaluation can change the status once more, and Nomad does count that change.
        let to = self.counter_moves().next().map_or(&after.status, |step| &step.old).clone();
        if self.registration().is_some() && before.status == Word::DEAD && !self.has_older_evals() {
            return Some(Miscount::Reregistered { to });
        }
        Some(Miscount::UncountedChange { from: before.status.clone(), to })
    }

    fn miscount_of_new_child(&self, error: ChildCounts) -> Option<Miscount> {
        let request = self.registration()?;
        let carried = Word::new(&request.job.as_ref()?.status);
        if self.entry.rules.new_job_status_kept {
            (error == -ChildCounts::one(&carried)).then_some(Miscount::ArrivedWithStatus { carried })
        } else {
            (request.eval.is_some() && error.pending.min > 0).then_some(Miscount::PendingTwice { carried })
        }
    }

    fn has_older_evals(&self) -> bool {
        self.entry.state.evals_of(self.row.key).any(|eval| eval.indexes.create != self.entry.record.index)
    }
}
