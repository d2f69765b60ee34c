//! Traces each unit of a parent's counters to the entry that added it.
//!
//! A counter of 3 has three *units*. Each counter has an *account* that lists its units: a child that enters the status
//! adds one, and a child that leaves it removes its unit again, or else adds a unit of -1.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftscope::audit::finding::Counter;
use raftscope::entry::message::Message;
use raftscope::entry::message_type::MessageTypes;
use raftscope::fsm::state::State;
use raftscope::replay::clock::EntryRef;
use raftscope::replay::{Rebased, Replayed, Subscriber};
use raftscope::types::{Index, JobKey, Term};
use serde::Serialize;

/// The status that each counter counts, in the order of [`Counter::ALL`].
const STATUSES: [&str; 3] = ["pending", "running", "dead"];

/// Bounds the memory that a damaged snapshot can ask for with a huge counter.
const MAX_UNITS: u64 = 1_000_000;

/// An increment that still counts, or a decrement that had no increment.
#[derive(Serialize)]
pub struct CountUnit {
    counter: Counter,
    /// This is 1 or -1.
    pub change: i64,
    #[serde(flatten)]
    pub at: EntryRef,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub child: Option<Arc<str>>,
    /// The child's status at the end of the replay, or `None` if the child is gone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub child_status: Option<String>,
}

/// The units of one counter, in order of index.
struct Account {
    counter: Counter,
    status: &'static str,
    units: Vec<CountUnit>,
    sum: i64,
}

impl Account {
    fn push(&mut self, change: i64, at: &EntryRef, child: Option<&Arc<str>>) {
        self.units.push(CountUnit {
            counter: self.counter,
            change,
            at: at.clone(),
            child: child.cloned(),
            child_status: None,
        });
        self.sum += change;
    }

    fn decrement(&mut self, at: &EntryRef, child: &Arc<str>) {
        match self.units.iter().rposition(|unit| unit.change > 0 && unit.child.as_ref() == Some(child)) {
            Some(position) => self.sum -= self.units.remove(position).change,
            None => self.push(-1, at, Some(child)),
        }
    }
}

/// The accounts of one parent's Pending, Running and Dead.
pub struct ParentAccounts([Account; 3]);

impl Default for ParentAccounts {
    fn default() -> Self {
        Self(std::array::from_fn(|i| Account {
            counter: Counter::ALL[i],
            status: STATUSES[i],
            units: Vec::new(),
            sum: 0,
        }))
    }
}

impl ParentAccounts {
    pub fn into_units(self, parent: &JobKey, end: &State) -> Vec<CountUnit> {
        let with_status = |unit: CountUnit| {
            let child = unit.child.clone().map(|id| JobKey::new(parent.namespace.clone(), id));
            let child_status = child.and_then(|child| Some(end.job(&child)?.status.as_str().to_owned()));
            CountUnit { child_status, ..unit }
        };
        self.0.into_iter().flat_map(|account| account.units).map(with_status).collect()
    }

    fn apply(&mut self, parent: &JobKey, entry: &Replayed<'_>, at: &EntryRef) {
        if self.starts_over(parent, entry) {
            *self = Self::default();
        }
        for moved in entry.step.moves.iter().filter(|moved| moved.parent == *parent) {
            for account in &mut self.0 {
                if account.status == moved.old.as_str() {
                    account.decrement(at, &moved.child.id);
                }
                if account.status == moved.new.as_str() {
                    account.push(1, at, Some(&moved.child.id));
                }
            }
        }
        self.match_stored_counters(parent, entry.state, at);
    }

    /// Returns true if the entry created or removed the summary, or is a reconcile that cancels unmatched decrements.
    fn starts_over(&self, parent: &JobKey, entry: &Replayed<'_>) -> bool {
        let Some(row) = entry.net.summaries.iter().find(|row| row.key == parent) else { return false };
        let is_reconcile = matches!(entry.message, Some(Ok(Message::ReconcileJobSummaries(_))));
        let mut units = self.0.iter().flat_map(|account| &account.units);
        row.before.is_none() || row.after.is_none() || (is_reconcile && units.any(|unit| unit.change < 0))
    }

    /// Rebuilds the accounts if they differ from the stored counters, and attributes every unit to the entry `at`. The
    /// units go to the existing children of the right status, and no child gets more than one.
    fn match_stored_counters(&mut self, parent: &JobKey, state: &State, at: &EntryRef) {
        let stored = state.summary(parent).and_then(|summary| summary.children).unwrap_or_default().as_array();
        if self.0.each_ref().map(|account| account.sum) == stored {
            return;
        }
        for (account, value) in self.0.iter_mut().zip(stored) {
            let children = state.children(parent).filter(|job| value > 0 && job.status.as_str() == account.status);
            let mut children: Vec<&Arc<str>> = children.map(|job| &job.key.id).collect();
            children.sort();
            let mut children = children.into_iter();
            account.units.clear();
            account.sum = 0;
            for _ in 0..value.unsigned_abs().min(MAX_UNITS) {
                account.push(value.signum(), at, children.next());
            }
        }
    }
}

/// Follows the jobs with one ID in every namespace.
pub struct UnitTracer<'t> {
    pub id: &'t str,
    pub types: &'t MessageTypes,
    pub parents: BTreeMap<JobKey, ParentAccounts>,
}

impl UnitTracer<'_> {
    fn track_if_wanted(&mut self, key: &JobKey) {
        if *key.id == *self.id {
            self.parents.entry(key.clone()).or_default();
        }
    }
}

impl Subscriber for UnitTracer<'_> {
    fn base(&mut self, state: &State, index: Index, term: Term) {
        for job in state.jobs() {
            self.track_if_wanted(&job.key);
        }
        for (parent, accounts) in &mut self.parents {
            accounts.match_stored_counters(parent, state, &EntryRef::snapshot(index, term));
        }
    }

    fn rebase(&mut self, rebased: Rebased<'_>) {
        self.base(rebased.state, rebased.index, rebased.term);
    }

    fn entry(&mut self, entry: Replayed<'_>) {
        for row in &entry.net.summaries {
            self.track_if_wanted(row.key);
        }
        for (parent, accounts) in &mut self.parents {
            let has_moved = entry.step.moves.iter().any(|moved| moved.parent == *parent);
            if has_moved || entry.net.summaries.iter().any(|row| row.key == parent) {
                accounts.apply(parent, &entry, &EntryRef::of(entry.record, self.types));
            }
        }
    }
}
