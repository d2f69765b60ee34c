//! The actions of acts on a node. Ledgers store these types, so their names must stay.

use serde::{Deserialize, Serialize};

use super::StatusRollback;
use crate::cluster::acts::node_changes::NodeChange;
use crate::fsm::id::{Id, Word};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct NodeTarget {
    pub id: Id,
    /// The node's name, or its short ID if the name is unknown.
    pub name: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum NodeAction {
    Joined,
    Rejoined {
        changes: Vec<NodeChange>,
        /// The node is ready, after it was down or disconnected.
        is_back: bool,
    },
    /// The node had joined before, but the evidence lacks its earlier registration, so any change is unknown.
    RejoinedUncompared,
    /// The node joined or rejoined; the log does not show which.
    Registered,
    Status(Word),
    /// A snapshot shows this event, but not whether the node was then down or disconnected.
    MissedHeartbeat,
    /// The node is ready, after it was down or disconnected.
    Back,
    DrainStarted {
        message: Option<String>,
    },
    DrainDisabled {
        is_eligible: bool,
        message: Option<String>,
    },
    DrainFinished,
    Eligibility(Word),
    /// The leader made the node ineligible, after rejecting too many plans for it.
    PlansRejected,
    Purged,
    /// Garbage collection removed the node.
    Collected,
    Restored(StatusRollback),
}
