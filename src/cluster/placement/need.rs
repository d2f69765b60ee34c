//! What a group can need, and how a node can fall short of it. Ledgers store these types, and JSON shows them.

use std::slice;

use serde::{Deserialize, Serialize};

use crate::cluster::model::derived::JobFeature;
use crate::cluster::model::resources::Resource;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Need {
    Pool {
        name: String,
    },
    Datacenter {
        names: Vec<String>,
    },
    /// A constraint that the job's author wrote. `property` is what it reads of a node, such as `meta.rack`.
    Constraint {
        text: String,
        property: Option<String>,
        value: String,
    },
    /// A constraint that Nomad added.
    Feature {
        name: JobFeature,
        text: String,
        property: String,
        value: String,
    },
    Driver {
        name: String,
    },
    HostVolume {
        name: String,
        per_alloc: bool,
    },
    CsiVolume {
        name: String,
        per_alloc: bool,
    },
    CsiPlugin {
        name: String,
        volume: String,
    },
    Topology {
        volume: String,
        any_of: Vec<String>,
    },
    NetworkMode {
        name: String,
    },
    HostNetwork {
        name: String,
    },
    Device {
        name: String,
        count: usize,
        constraints: Vec<String>,
    },
    /// The node must be ready and eligible.
    ReadyNode,
    DistinctHosts,
    DistinctProperty {
        property: String,
        allowed: usize,
    },
    Port {
        number: i64,
    },
    DynamicPorts {
        count: usize,
    },
    /// A node on which a port is given out twice takes no allocation, not even one without ports.
    NoPortCollision,
    Resource {
        name: Resource,
        amount: i64,
    },
    /// The node must be below its `node_max_allocs`.
    AllocationSlot,
}

/// How a node falls short of a need. Each shortcoming comes with *values*: texts that say what the node has instead.
/// Their meaning depends on the variant.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Lack {
    /// The values are the names of the other things of that kind.
    Missing,
    /// The thing exists with other properties, which are the values.
    Different,
    /// The node has looked for a driver in vain. The value is its message.
    Undetected,
    /// The values are the namespaces that have a volume of that name.
    OtherNamespace,
    ReadOnly,
    /// The group is bound to another sticky volume.
    Unclaimed,
    /// The value is the node's message.
    Unhealthy,
    /// The volume's plugin, which is the value, has no healthy controller.
    NoController,
    /// The value is the state of the node or of the volume.
    Unavailable,
    /// The values say who holds the thing.
    InUse,
    /// The node has too little of a resource left. It has amounts instead of values.
    Exhausted,
}

/// How much it takes to meet an unmet need. The hardest sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Hurdle {
    /// The job's author has excluded the node.
    Excluded,
    /// The node is of the wrong kind.
    Unequipped,
    OutOfService,
    Full,
}

impl Need {
    pub fn hurdle(&self, lack: Lack) -> Hurdle {
        match (self, lack) {
            (Need::Pool { .. } | Need::Datacenter { .. } | Need::Constraint { .. }, _) => Hurdle::Excluded,
            (_, Lack::Unhealthy | Lack::NoController | Lack::Unavailable) => Hurdle::OutOfService,
            (_, Lack::InUse | Lack::Exhausted) => Hurdle::Full,
            _ => Hurdle::Unequipped,
        }
    }

    pub fn is_location(&self) -> bool {
        matches!(self, Need::Pool { .. } | Need::Datacenter { .. })
    }

    /// Returns the property of a node that the need reads, such as `meta.rack`.
    pub(super) fn property(&self) -> Option<&str> {
        match self {
            Need::Constraint { property, .. } => property.as_deref(),
            Need::Feature { property, .. } | Need::DistinctProperty { property, .. } => Some(property),
            _ => None,
        }
    }

    /// Returns the texts that the nodes' values are compared with, to put the most similar first.
    pub(super) fn wanted(&self, lack: Lack) -> &[String] {
        match self {
            Need::Datacenter { names } | Need::Topology { any_of: names, .. } => names,
            Need::Constraint { property: Some(property), .. } if lack == Lack::Missing => slice::from_ref(property),
            Need::Constraint { value, .. } | Need::Feature { value, .. } => slice::from_ref(value),
            Need::Pool { name }
            | Need::Driver { name }
            | Need::HostVolume { name, .. }
            | Need::CsiVolume { name, .. }
            | Need::CsiPlugin { name, .. }
            | Need::NetworkMode { name }
            | Need::HostNetwork { name }
            | Need::Device { name, .. } => slice::from_ref(name),
            _ => &[],
        }
    }

    /// Returns true if the other need adds nothing for a node that does not meet this one.
    pub(super) fn covers(&self, other: &Need) -> bool {
        use JobFeature::{BridgeNetwork, Connect, ConsulPartition, ConsulService};
        match (self, other) {
            (Need::Feature { name: BridgeNetwork, .. }, Need::Feature { name: BridgeNetwork, .. })
            | (
                Need::Feature { name: ConsulService, .. },
                Need::Feature { name: ConsulService | Connect | ConsulPartition, .. },
            ) => true,
            (Need::Feature { name: BridgeNetwork, .. }, Need::NetworkMode { name }) => name == "bridge",
            _ => self == other,
        }
    }
}
