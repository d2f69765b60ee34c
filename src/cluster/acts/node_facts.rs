//! The pool and the versions of a node, which an act on that node keeps. Ledgers store these types.

use serde::{Deserialize, Serialize};

use super::node_changes::NodeSetting;

/// The facts by which acts on different nodes can be recognised as one operation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct NodeFacts {
    pub pool: String,
    /// This is set if the act is the node's first registration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub arrival: Option<NodeArrival>,
}

/// How a new node compares with the other nodes of its pool.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct NodeArrival {
    /// The versions that no other node of the pool has.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub new_versions: Vec<NodeSetting>,
    /// The versions that another node of the pool has, or may have.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub known_versions: Vec<NodeSetting>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_first_in_pool: bool,
}
