//! Lists the operations of a history, and builds the line that sums up each. An operation is a series of related acts,
//! such as the replacement of many nodes or many dispatches of one job.

use std::ops::RangeInclusive;

use crate::cluster::acts::operations::{Operation, OperationFinder, OperationKind};
use crate::cluster::acts::senders::{Namesakes, Sender};
use crate::cluster::acts::{Act, ActValidity, Action, NodeAction};
use crate::cluster::words::Event;
use crate::replay::clock::EntryTime;
use crate::types::Index;

/// Every operation in a log or a ledger.
pub struct OperationList {
    finder: OperationFinder,
}

impl Default for OperationList {
    fn default() -> Self {
        OperationList { finder: OperationFinder::without_forgetting() }
    }
}

impl OperationList {
    pub(crate) fn note(&mut self, act: &Act) {
        self.finder.note(act);
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &Operation> {
        self.finder.all()
    }

    /// The operation that the request in this entry is part of.
    pub(crate) fn of_entry(&self, index: Index) -> Option<&Operation> {
        self.finder.of(index)
    }

    /// Returns the operation that a request is part of. The other acts of its entry, such as its effects, have none.
    pub(crate) fn of(&self, act: &Act) -> Option<&Operation> {
        let is_request = matches!(act.action, Action::Job(..) | Action::Node(..)) && act.sender != Sender::Server;
        if is_request && act.validity <= ActValidity::Unproven { self.of_entry(act.index()) } else { None }
    }

    /// The index of the first act of the operation that the act is part of.
    pub fn id_of(&self, act: &Act) -> Option<Index> {
        self.of(act).map(Operation::id)
    }

    /// The first entry that later acts can still make part of an operation.
    pub fn first_undecided(&self) -> Option<Index> {
        self.finder.first_undecided()
    }

    /// True if the line of an operation says all that the act's own line would. It does not say that an act is
    /// unproven, or that a lost node is back.
    pub fn sums_up(&self, act: &Act) -> bool {
        let is_return = matches!(act.action, Action::Node(_, NodeAction::Rejoined { is_back: true, .. }));
        act.validity == ActValidity::Current && !is_return && self.of(act).is_some()
    }

    /// One line for each operation that overlaps the entries, in order of index.
    pub fn lines(&self, entries: &RangeInclusive<Index>, namesakes: &Namesakes) -> Vec<Event> {
        let listed = self
            .all()
            .filter(|operation| operation.first.index <= *entries.end() && operation.last.index >= *entries.start());
        listed.map(|operation| self.line(operation, namesakes)).collect()
    }

    fn line(&self, operation: &Operation, namesakes: &Namesakes) -> Event {
        let mut event = Event {
            index: operation.id(),
            time: operation.first.time.map(|time| EntryTime { time, time_from: None }),
            kind: "operation".into(),
            text: self.summary(operation, namesakes),
            ..Event::default()
        };
        match (&operation.kind, &operation.sender) {
            (OperationKind::NodeReplacement { .. }, _) | (OperationKind::NodeUpgrade { .. }, None) => {
                event.by = Sender::Client.to_string();
            }
            (_, Some(sender)) => {
                event.by.clone_from(&sender.name);
                event.accessor = sender.accessor.clone().unwrap_or_default();
            }
            _ => {}
        }
        if let OperationKind::Dispatches { parent } = &operation.kind {
            event.namespace = parent.namespace.to_string();
            event.job = parent.id.to_string();
        }
        event
    }

    /// The operation's clause, its first objects and its last entry.
    pub(crate) fn summary(&self, operation: &Operation, namesakes: &Namesakes) -> String {
        operation.summary(self.finder.first_objects(operation), namesakes)
    }

    /// Returns the remark that follows the text of an act in an operation. If `is_repeated`, it does not describe the
    /// operation again.
    pub fn remark(&self, act: &Act, is_repeated: bool, namesakes: &Namesakes) -> Option<String> {
        Some(self.of(act)?.remark(is_repeated, namesakes))
    }
}
