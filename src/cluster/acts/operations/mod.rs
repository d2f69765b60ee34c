//! An operation is a group of acts that come from one decision, such as the same new image in 30 jobs, or a wave of
//! drains.
//!
//! [`OperationFinder`] reads acts in the order of the log, and nothing else, so a ledger's acts give the same
//! operations as the log's. `steps.rs` says what an act could have in common with others, `series.rs` says how many
//! such acts make an operation, and `dispatches.rs` distinguishes a burst of dispatches from a steady stream.
//! `docs/internals/acts.md` has the limits.
//!
//! Ledgers store these types, so the names of their variants and fields must stay, and a new field needs a default.

mod dispatches;
mod finder;
mod series;
mod steps;
#[cfg(test)]
mod tests;

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use super::hidden_values::HiddenSetting;
use super::job_changes::{JobField, JobMap};
use super::node_changes::NodeSetting;
use super::senders::{Sender, workload_name};
use crate::cluster::acts::Mark;
use crate::types::{Index, JobKey};
pub(crate) use finder::OperationFinder;

/// An operation ends after this time even without a pause, which bounds its memory.
pub(crate) const LONGEST_OPERATION: SignedDuration = SignedDuration::from_hours(24);

/// A group of acts that come from one decision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Operation {
    /// The first act. It stays the same while the operation grows.
    pub first: Mark,
    pub last: Mark,
    /// For a replacement of nodes, this is the sender of the drains that went with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sender: Option<OperationSender>,
    /// The number of distinct jobs, nodes or runs.
    pub objects: usize,
    #[serde(flatten)]
    pub kind: OperationKind,
}

/// The token or workload that sent the acts of an operation.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct OperationSender {
    pub name: String,
    /// A workload has no accessor.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub accessor: Option<String>,
}

/// What all acts of an operation have in common.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(crate) enum OperationKind {
    /// One sender made the same change to many jobs.
    JobChange {
        change: SharedChange,
        /// The task that changed, if it has the same name in every job.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        task: Option<String>,
        /// Every act was a revert to an earlier version.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_revert: bool,
    },
    /// One sender drained many nodes of a pool, and may also have purged them or made them ineligible.
    Drains {
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pool: Option<String>,
    },
    /// Many nodes registered again with the same new values. The most significant value comes first.
    NodeUpgrade { values: Vec<NodeSetting> },
    /// Many new nodes joined a pool with versions that its other nodes lacked. The most significant one comes first.
    NodeReplacement { pool: String, values: Vec<NodeSetting> },
    /// One sender dispatched a job much faster than usual.
    Dispatches { parent: JobKey },
    /// One sender stopped many jobs, in one or more ways.
    Stops { ways: Vec<StopMethod> },
}

/// What an update set in a job, whatever the job had before.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum SharedChange {
    Value {
        field: JobField,
        to: String,
    },
    Task {
        name: String,
        is_added: bool,
    },
    Group {
        name: String,
        is_added: bool,
    },
    KeyRemoved {
        map: JobMap,
        key: String,
    },
    /// The setting got the same value in every job.
    Hidden(HiddenSetting),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum StopMethod {
    Stopped,
    Purged,
    ScaledToZero,
}

impl Operation {
    /// The index of the first act identifies an operation.
    pub fn id(&self) -> Index {
        self.first.index
    }
}

impl OperationSender {
    /// Returns `None` unless the sender is a known token or a workload. All allocations of a job are one sender.
    fn of(sender: &Sender) -> Option<Self> {
        match sender {
            Sender::Token(owner) => {
                Some(OperationSender { name: owner.shown().to_owned(), accessor: Some(owner.accessor.clone()) })
            }
            Sender::Workload { job, .. } => Some(OperationSender { name: workload_name(job), accessor: None }),
            Sender::UnknownToken | Sender::Server | Sender::Client | Sender::Unnamed => None,
        }
    }
}

impl OperationKind {
    /// Merges in the kind of another act of the operation. Only what both have in common is kept, except that the ways
    /// of stopping jobs add up.
    fn include(&mut self, other: &OperationKind) {
        use OperationKind::{JobChange, NodeReplacement, NodeUpgrade, Stops};
        match (self, other) {
            (JobChange { task, is_revert, .. }, JobChange { task: other, is_revert: is_other_revert, .. }) => {
                *is_revert &= is_other_revert;
                if task != other {
                    *task = None;
                }
            }
            (NodeUpgrade { values }, NodeUpgrade { values: others })
            | (NodeReplacement { values, .. }, NodeReplacement { values: others, .. }) => {
                values.retain(|value| others.contains(value));
            }
            (Stops { ways }, Stops { ways: others }) => {
                ways.extend(others);
                ways.sort();
                ways.dedup();
            }
            _ => {}
        }
    }
}
