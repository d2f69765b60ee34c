//! Words what one entry did, for `why` and for the report. The words are the same for a log and for a ledger.

use jiff::Timestamp;

use crate::cluster::words::entry_and_term;
use crate::cluster::words::times::TimeStyle;
use crate::fsm::outcome::OutcomeKind;
use crate::fsm::row::Children;
use crate::types::{Index, Term};

/// An output lists at most this many events of one entry, and counts the others.
pub const MAX_EVENTS: usize = 8;

/// What is known of one entry, apart from the rows that it changed. No clause has a full stop.
#[derive(Clone, Debug)]
pub struct EntryWords {
    pub index: Index,
    /// The term is 0 if it is unknown.
    pub term: Term,
    /// The short name of the entry's type, such as `JobRegister`.
    pub entry_type: String,
    pub time: Option<Timestamp>,
    /// The name is empty if the sender is unknown.
    pub sender: String,
    /// What happened, as `history` says it.
    pub events: Vec<String>,
    /// A predicate such as `had no effect`. It is set if the entry has no events, and its outcome is certain.
    pub outcome: Option<String>,
    /// Says that a new child arrived with a status, which is the sign of nomad#10145.
    pub preset_status: Option<String>,
    /// The counts of each parent after a child has moved between them.
    pub counts: Vec<String>,
    /// Says that the entry changed nothing, or what is unknown about its changes.
    pub remarks: Vec<String>,
}

impl EntryWords {
    /// Returns all the words as lines without labels.
    pub(super) fn lines(&self) -> Vec<String> {
        let mut lines: Vec<String> = self.events.iter().take(MAX_EVENTS).cloned().collect();
        if self.events.len() > MAX_EVENTS {
            lines.push(format!("and {} more", self.events.len() - MAX_EVENTS));
        }
        if let Some(outcome) = &self.outcome {
            lines.push(format!("the entry {outcome}"));
        }
        let time = self.time.map(|time| format!("{}, ", TimeStyle::Full.of(time))).unwrap_or_default();
        let by = if self.sender.is_empty() { String::new() } else { format!(", sent by {}", self.sender) };
        lines.push(format!("{time}{}: {}{by}", entry_and_term(self.index, self.term), self.entry_type));
        lines.extend(self.preset_status.iter().chain(&self.counts).chain(&self.remarks).cloned());
        lines
    }
}

/// Returns the predicate for an outcome, which is given by its name in JSON and in ledgers.
pub fn outcome_predicate(outcome: &str, detail: Option<&str>) -> String {
    let predicate = match OutcomeKind::named(outcome) {
        Some(OutcomeKind::Applied) => "was applied",
        Some(OutcomeKind::NoEffect) => "had no effect",
        Some(OutcomeKind::Refused) => "was refused",
        Some(OutcomeKind::PartiallyApplied) => "was partially applied",
        Some(OutcomeKind::Crashed) => "crashed the server",
        Some(OutcomeKind::Empty) => "is empty",
        Some(OutcomeKind::Undecodable) => "is undecodable",
        Some(OutcomeKind::UnknownType) => "was not applied",
        // The replay has put an empty entry in place of one that `--skip` leaves out.
        Some(OutcomeKind::NotForFsm) if detail.is_some() => "was not applied",
        Some(OutcomeKind::NotForFsm) => "is only for raft, and does not reach Nomad's state",
        None => "has an unknown outcome",
    };
    match detail {
        Some(detail) => format!("{predicate}: {detail}"),
        None => predicate.to_owned(),
    }
}

/// A child's move from one counter of its parent to another.
pub struct ChildMove<'m> {
    pub parent: &'m str,
    pub child: &'m str,
    /// The status is empty for a new child.
    pub from: &'m str,
    pub to: &'m str,
    pub after: Children,
}

impl ChildMove<'_> {
    pub fn words(&self) -> String {
        let ChildMove { parent, child, from, to, after: Children { pending, running, dead } } = self;
        let from = if from.is_empty() { String::new() } else { format!(" from {from}") };
        format!("{parent} now has Pending {pending}, Running {running}, Dead {dead}: {child} went{from} to {to}")
    }
}
