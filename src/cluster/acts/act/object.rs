//! What can happen to a variable, a token, a volume or another object of the cluster.

use serde::{Deserialize, Serialize};

use super::{Changes, JobPart, NodeTarget, Rollback};
use crate::cluster::acts::object_changes::ObjectChange;
use crate::cluster::acts::storage::{ClaimState, PluginHealth, PluginRole};
use crate::fsm::id::Word;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ObjectAction {
    Created,
    /// A token or role was created, and grants these.
    CreatedWith(Grants),
    /// A node registered in a pool that did not exist.
    CreatedForNode(NodeTarget),
    Changed(Changes<ObjectChange>),
    /// One of those two.
    Written,
    Deleted,
    DeletedWithNode,
    /// The leader deleted a token that had expired.
    Expired,
    /// A write or deletion that had no effect, with the reason if it is known.
    Unchanged(Option<String>),
    /// The servers copied the action from the authoritative region.
    Replicated(Box<ObjectAction>),
    Locked {
        is_new: bool,
    },
    Unlocked,
    LoggedIn,
    Rotated {
        is_full: bool,
        is_prepublished: bool,
    },
    /// The activation of the key `by` made this one `inactive` or `rekeying`.
    Superseded {
        by: String,
        state: Word,
    },
    /// With the paths of the variables that are still encrypted with the key.
    KeyRemoved {
        unreadable: Vec<String>,
    },
    Serving {
        alloc: JobPart,
        address: String,
    },
    NotServing {
        alloc: JobPart,
    },
    Claimed {
        alloc: JobPart,
        is_release: bool,
        #[serde(default)]
        node: Option<NodeTarget>,
    },
    /// A step between the two. The leader writes it again each time that it retries the next step.
    Releasing {
        alloc: JobPart,
        node: Option<NodeTarget>,
        state: ClaimState,
    },
    /// A node reports another health of a CSI plugin.
    PluginReported {
        node: NodeTarget,
        role: PluginRole,
        health: PluginHealth,
    },
    Restored(Rollback),
}

/// The names of policies and roles.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Grants {
    pub policies: Vec<String>,
    pub roles: Vec<String>,
}
