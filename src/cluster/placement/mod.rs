//! Compares what a group needs with what a node has. `docs/nomad/scheduler.md` has the rules.
//!
//! - This file judges the needs that a node's description alone decides. That is cheap enough for every entry of a log.
//! - [`request::PlacementRequest`] adds the needs that depend on volumes and on other allocations, and says what a node
//!   has instead. `description.rs`, `volumes.rs`, `devices.rs` and `room.rs` judge one kind of need each.
//! - `nearest.rs` chooses the nodes that come nearest to fitting, and `reason.rs` sums up what several nodes have.
//! - `differences.rs` decides whether a change of a node calls for a new comparison. It must know every field that a
//!   comparison reads.
//! - `classes.rs` keeps a new comparison from visiting every node.

mod changes;
pub mod classes;
mod description;
mod devices;
pub mod differences;
pub mod equipment;
pub mod nearest;
pub mod need;
pub mod reason;
pub mod request;
mod room;
pub mod usage;
pub mod volumes;
mod words;

pub use changes::property_name;

use super::health::nodes::TrackedNode;
use crate::cluster::model::constraints::Constraint;
use crate::cluster::model::devices::DeviceNeed;
use crate::cluster::model::needs::{GroupNeeds, VolumeNeed};
use crate::cluster::model::networks::NetworkNeeds;

/// A need that a node's description alone decides. A need that a node does not meet is an *objection* to that node.
#[derive(Clone, Copy, Debug)]
pub enum NodeNeed<'n> {
    Pool,
    Datacenter,
    Constraint(&'n Constraint),
    Driver(&'n str),
    HostVolume(&'n VolumeNeed),
    NetworkMode(&'n str),
    HostNetwork(&'n str),
    Device(&'n DeviceNeed),
}

impl VolumeNeed {
    /// Returns the name and the ID of each host volume of the node that has the right name.
    pub fn offers<'s>(&'s self, node: &'s TrackedNode) -> impl Iterator<Item = (&'s str, &'s str)> {
        node.host_volumes.iter().map(|(name, id)| (&**name, &**id)).filter(|(name, _)| self.is_met_by(name))
    }

    fn has_access(&self, name: &str, node: &TrackedNode) -> bool {
        self.is_read_only || !node.equipment.read_only_volumes.iter().any(|read_only| read_only == name)
    }
}

impl NetworkNeeds {
    fn node_needs(&self) -> impl Iterator<Item = NodeNeed<'_>> {
        let modes = self.modes.iter().map(|mode| NodeNeed::NetworkMode(mode));
        modes.chain(self.host_networks.iter().map(|name| NodeNeed::HostNetwork(name)))
    }
}

impl GroupNeeds {
    /// Returns the needs by which the job's author chooses its nodes: the pool, the datacenters and the constraints.
    fn choices(&self) -> impl Iterator<Item = NodeNeed<'_>> {
        [NodeNeed::Pool, NodeNeed::Datacenter].into_iter().chain(self.constraints.iter().map(NodeNeed::Constraint))
    }

    fn node_needs(&self) -> impl Iterator<Item = NodeNeed<'_>> {
        self.choices()
            .chain(self.tasks.iter().map(|task| NodeNeed::Driver(&task.driver)))
            .chain(self.host_volumes.iter().map(NodeNeed::HostVolume))
            .chain(self.networks.node_needs())
            .chain(self.devices.iter().map(NodeNeed::Device))
    }

    /// Returns `None` if only Nomad can judge the need.
    fn is_met(&self, need: NodeNeed<'_>, node: &TrackedNode) -> Option<bool> {
        Some(match need {
            NodeNeed::Pool => self.has_pool(&node.pool),
            NodeNeed::Datacenter => self.has_datacenter(&node.datacenter),
            NodeNeed::Constraint(constraint) => constraint.admits(|name| node.property(name))?,
            NodeNeed::Driver(name) => node.can_run(name),
            NodeNeed::HostVolume(volume) => volume.offers(node).any(|(name, _)| volume.has_access(name, node)),
            NodeNeed::NetworkMode(mode) => node.equipment.network_modes.iter().any(|offered| offered == mode),
            NodeNeed::HostNetwork(name) => {
                node.resolve(name).and_then(|name| node.equipment.addresses_in(name).next()).is_some()
            }
            NodeNeed::Device(device) => devices::is_installed(device, node)?,
        })
    }

    /// Returns true if the node is in the job's datacenters and pool.
    pub fn reaches(&self, node: &TrackedNode) -> bool {
        self.has_pool(&node.pool) && self.has_datacenter(&node.datacenter)
    }

    /// Returns the needs that the node certainly does not meet.
    pub fn objections<'s>(&'s self, node: &'s TrackedNode) -> impl Iterator<Item = NodeNeed<'s>> {
        self.node_needs().filter(|need| self.is_met(*need, node) == Some(false))
    }

    /// Returns true if the lack of objections proves that the node is of the right kind, apart from the limits of
    /// `distinct_property`.
    pub fn is_decidable(&self, node: &TrackedNode) -> bool {
        self.csi_volumes.is_empty()
            && self.devices.is_empty()
            && !self.has_dynamic_volume(node)
            && self.has_borrowed_networks(node)
            && self.has_known_constraints(node)
    }

    /// Returns true if the group would use a dynamic host volume, which is one with an ID. Whether that fits also
    /// depends on its state and its other users.
    fn has_dynamic_volume(&self, node: &TrackedNode) -> bool {
        self.host_volumes.iter().flat_map(|need| need.offers(node)).any(|(_, id)| !id.is_empty())
    }

    /// Nomad may judge a group without a network by the network of another group. Returns true if the node has all
    /// networks that can be applied in that way.
    fn has_borrowed_networks(&self, node: &TrackedNode) -> bool {
        self.borrowed_networks.node_needs().all(|need| self.is_met(need, node) == Some(true))
    }

    /// Returns false if only Nomad can judge one of the constraints.
    pub fn has_known_constraints(&self, node: &TrackedNode) -> bool {
        self.constraints.iter().all(|constraint| constraint.admits(|name| node.property(name)).is_some())
    }

    /// Returns true if no objection to the node is known.
    pub fn may_fit(&self, node: &TrackedNode) -> bool {
        self.objections(node).next().is_none()
    }

    /// Returns the pool, the datacenter or the constraint that excludes the node.
    pub fn exclusion<'s>(&'s self, node: &'s TrackedNode) -> Option<NodeNeed<'s>> {
        self.choices().find(|need| self.is_met(*need, node) == Some(false))
    }
}
