//! The actions of acts on the cluster as a whole, and what a snapshot restore does to its jobs, nodes and other
//! objects. Ledgers store these types, so their names must stay.

use serde::{Deserialize, Serialize};

use super::NodeTarget;
use crate::cluster::acts::object::ClusterObject;
use crate::fsm::id::Word;
use crate::types::{Index, JobKey};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ClusterAction {
    Elected,
    /// The addresses of all servers.
    Servers(Vec<String>),
    ServersChanged {
        added: Vec<String>,
        removed: Vec<String>,
        /// The servers that became voters.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        promoted: Vec<String>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        demoted: Vec<String>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        moved: Vec<ServerMove>,
    },
    /// The log starts over with these servers, as it does after a peers.json recovery.
    Recovered(Vec<String>),
    /// A snapshot was restored. `backup` is the index of its state.
    Restored {
        backup: Option<Index>,
        undone: Vec<Undone>,
    },
    /// The state before or after a restore is not in the evidence.
    RestoreUnexplained,
    /// The log lacks the entries from `first` up to the act's index. If there was an election in that gap, the cluster
    /// may have discarded the last entries before it.
    Missing {
        first: Index,
        spans_election: bool,
    },
    /// The job summaries were reconciled.
    Reconciled,
    EvalsDeleted,
}

/// A server kept its ID, and got another address.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ServerMove {
    pub from: String,
    pub to: String,
}

/// A job, node or object that a restore changed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Undone {
    pub what: UndoneItem,
    pub how: Rollback,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum UndoneItem {
    Job(JobKey),
    Object(ClusterObject),
    Node(NodeTarget),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Rollback {
    BroughtBack,
    Removed,
    RolledBack,
}

/// What a restore did to a node, allocation, evaluation or deployment.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct StatusRollback {
    pub how: Rollback,
    /// The status in the backup; for an allocation, its client status. `None` if the restore removed the object.
    pub status: Option<Word>,
}
