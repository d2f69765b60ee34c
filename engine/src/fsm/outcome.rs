//! Describes what happened to an entry, and which rows it changed.

use std::borrow::Cow;
use std::sync::Arc;

use super::id::{Id, Word};
use super::row::{Alloc, Children, Deployment, Eval, Job, Node, Summary};
use super::rules::Rules;
use super::table::{RowKey, TableName, TableRow};
use crate::evidence::msgpack::DecodeError;
use crate::types::{Index, JobKey};

/// Why Nomad refuses an entry or a part of it. Where a recording has the server's error, the text begins with it, so
/// that a user can find the entry by a line from a server's log.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Refusal(pub String);

/// The result of work that Nomad can refuse.
pub(super) type TxnResult<T = ()> = Result<T, Refusal>;

/// What became of an entry. Every entry has an outcome, so none is skipped silently.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    Applied,
    /// The entry was applied, but Nomad dropped a part of it without an error. The text gives the reason.
    AppliedWithout(String),
    /// The entry was accepted, but changed nothing. The text gives the reason.
    NoEffect(String),
    Refused(Refusal),
    /// The state machine returned an error after an earlier transaction of the entry had been written.
    PartiallyApplied(Refusal),
    /// The entry is valid, but the server has a bug that makes it crash on it. Nothing of the entry takes effect.
    Crashed(String),
    /// A command without data.
    Empty,
    Undecodable(DecodeError),
    /// The version of Nomad that is replayed does not know the message type.
    UnknownType {
        /// The entry has the flag that tells servers to ignore it if they do not know its type.
        ignored: bool,
    },
    /// A noop, barrier or configuration, which raft handles itself.
    NotForFsm,
}

impl Outcome {
    pub(super) fn applied_if(applied: bool, why_not: &str) -> Self {
        if applied { Outcome::Applied } else { Outcome::NoEffect(why_not.into()) }
    }

    /// Returns the outcome as one word, for tables and the ledger.
    pub fn word(&self) -> &'static str {
        self.kind().word()
    }

    fn kind(&self) -> OutcomeKind {
        match self {
            Outcome::Applied | Outcome::AppliedWithout(_) => OutcomeKind::Applied,
            Outcome::NoEffect(_) => OutcomeKind::NoEffect,
            Outcome::Refused(_) => OutcomeKind::Refused,
            Outcome::PartiallyApplied(_) => OutcomeKind::PartiallyApplied,
            Outcome::Crashed(_) => OutcomeKind::Crashed,
            Outcome::Empty => OutcomeKind::Empty,
            Outcome::Undecodable(_) => OutcomeKind::Undecodable,
            Outcome::UnknownType { .. } => OutcomeKind::UnknownType,
            Outcome::NotForFsm => OutcomeKind::NotForFsm,
        }
    }

    /// Returns true if a server crashes on the entry, each time that it replays its log (docs/nomad/fsm.md 1).
    pub fn crashes(&self) -> bool {
        matches!(
            self,
            Outcome::Crashed(_) | Outcome::Empty | Outcome::Undecodable(_) | Outcome::UnknownType { ignored: false }
        )
    }

    /// Returns the reason for the outcome, if it has one. The text also says if a server with these rules crashes.
    pub fn detail(&self, rules: &Rules) -> Option<String> {
        let reason = self.reason()?;
        if !self.crashes() {
            return Some(reason);
        }
        let advice =
            if matches!(self, Outcome::UnknownType { .. }) { ": run a version that knows the type" } else { "" };
        Some(format!("{reason}; a Nomad {} server crashes on it{advice}", rules.version))
    }

    fn reason(&self) -> Option<String> {
        match self {
            Outcome::NoEffect(why) | Outcome::AppliedWithout(why) | Outcome::Crashed(why) => Some(why.clone()),
            Outcome::Refused(why) | Outcome::PartiallyApplied(why) => Some(why.to_string()),
            Outcome::Empty => Some("the command has no byte".into()),
            Outcome::Undecodable(why) => Some(why.to_string()),
            Outcome::UnknownType { ignored: true } => Some("unknown type, to be ignored".into()),
            Outcome::UnknownType { ignored: false } => Some("unknown type".into()),
            Outcome::Applied | Outcome::NotForFsm => None,
        }
    }
}

/// An [`Outcome`] without its reason. A ledger stores the kind as a word.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OutcomeKind {
    Applied,
    NoEffect,
    Refused,
    PartiallyApplied,
    Crashed,
    Empty,
    Undecodable,
    UnknownType,
    NotForFsm,
}

impl OutcomeKind {
    const ALL: [OutcomeKind; 9] = [
        OutcomeKind::Applied,
        OutcomeKind::NoEffect,
        OutcomeKind::Refused,
        OutcomeKind::PartiallyApplied,
        OutcomeKind::Crashed,
        OutcomeKind::Empty,
        OutcomeKind::Undecodable,
        OutcomeKind::UnknownType,
        OutcomeKind::NotForFsm,
    ];

    /// Returns the kind for a result of [`Outcome::word`], or `None` for any other word.
    pub fn named(word: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.word() == word)
    }

    fn word(self) -> &'static str {
        match self {
            OutcomeKind::Applied => "applied",
            OutcomeKind::NoEffect => "no_effect",
            OutcomeKind::Refused => "refused",
            OutcomeKind::PartiallyApplied => "partially_applied",
            OutcomeKind::Crashed => "crashed",
            OutcomeKind::Empty => "empty",
            OutcomeKind::Undecodable => "undecodable",
            OutcomeKind::UnknownType => "unknown_type",
            OutcomeKind::NotForFsm => "raft",
        }
    }
}

/// One row as it was before a write. The state has the row as it is now.
///
/// `Row` stands for all tables without a variant of their own. The key of a `Version` has the job ID in lower case, as
/// Nomad's index does (docs/nomad/fsm.md 2.0). If an entry writes a row more than once, the first change has the row
/// from before the entry.
#[derive(Clone, Debug)]
pub enum RowChange {
    Job { key: JobKey, before: Option<Arc<Job>> },
    Version { key: JobKey, version: u64, before: Option<Arc<Job>> },
    Summary { key: JobKey, before: Option<Arc<Summary>> },
    Eval { id: Id, before: Option<Arc<Eval>> },
    Alloc { id: Id, before: Option<Arc<Alloc>> },
    Deployment { id: Id, before: Option<Arc<Deployment>> },
    Node { id: Id, before: Option<Arc<Node>> },
    Row { table: TableName, key: RowKey, before: Option<Arc<TableRow>> },
    TableIndex { table: Cow<'static, str>, before: Option<Index> },
}

/// A change of a parent's counters: one child moved from one status to another.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CountMove {
    pub parent: JobKey,
    pub child: JobKey,
    /// The status whose counter went down. It is empty if no counter did.
    pub old: Word,
    pub new: Word,
    /// The child was purged, which counts it as dead (docs/nomad/fsm.md 2.7).
    pub purged: bool,
    pub after: Children,
}

impl CountMove {
    /// Returns true if the counter that went down is below zero after this move.
    #[doc(hidden)]
    pub fn is_below_zero(&self) -> bool {
        let mut after = self.after;
        after.counter_mut(&self.old).is_some_and(|count| *count < 0)
    }
}

/// What one entry did.
#[derive(Clone, Debug)]
pub struct FsmStep {
    pub outcome: Outcome,
    /// The changes are in the order in which they were written.
    pub changes: Vec<RowChange>,
    pub moves: Vec<CountMove>,
}
