//! The actions of acts on a variable, a token, a volume or another object of the cluster. Ledgers store these types, so
//! their names must stay.

use serde::{Deserialize, Serialize};

use super::{Changes, JobPart, NodeTarget, Rollback};
use crate::cluster::acts::object_changes::ObjectChange;
use crate::cluster::acts::storage::{ClaimState, PluginHealth, PluginRole};
use crate::fsm::id::Word;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ObjectAction {
    Created,
    /// A token or role was created with these policies and roles.
    CreatedWith(Grants),
    /// A node registered in a pool that did not exist.
    CreatedForNode(NodeTarget),
    Changed(Changes<ObjectChange>),
    /// The object was created or changed; the evidence does not show which.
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
    /// The activation of the root key `by` made this root key `inactive` or `rekeying`.
    Superseded {
        by: String,
        state: Word,
    },
    /// A root key was removed. `unreadable` has the paths of the variables that are still encrypted with it.
    KeyRemoved {
        unreadable: Vec<String>,
    },
    /// An allocation registered the service.
    Serving {
        alloc: JobPart,
        address: String,
    },
    /// The service was deregistered for an allocation.
    NotServing {
        alloc: JobPart,
    },
    /// An allocation claimed the volume, or its claim was released.
    Claimed {
        alloc: JobPart,
        is_release: bool,
        #[serde(default)]
        node: Option<NodeTarget>,
    },
    /// The release of a claim is under way. The leader writes this step again each time that it retries the next step.
    Releasing {
        alloc: JobPart,
        node: Option<NodeTarget>,
        state: ClaimState,
    },
    /// A node reports that the health of a CSI plugin has changed.
    PluginReported {
        node: NodeTarget,
        role: PluginRole,
        health: PluginHealth,
    },
    Restored(Rollback),
}

/// The names of the policies and roles that a token or role grants.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Grants {
    pub policies: Vec<String>,
    pub roles: Vec<String>,
}
