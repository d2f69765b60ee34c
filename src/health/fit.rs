//! Compares what a group needs with what a node has, apart from room.

use super::nodes::TrackedNode;
use crate::acts::node_changes::{DriverState, NodeChange, NodeField, NodeValue};
use crate::model::constraints::Constraint;
use crate::model::needs::{GroupNeeds, VolumeNeed};
use crate::model::networks::NetworkNeeds;

/// One reason for which a node does not fit a group.
#[derive(Clone, Copy, Debug)]
pub enum Objection<'n> {
    Pool,
    Datacenter,
    Constraint(&'n Constraint),
    Driver(&'n str),
    HostVolume(&'n VolumeNeed),
    Network(&'n str),
}

impl VolumeNeed {
    /// The name and ID of each host volume of the node that has the right name.
    pub fn offers<'s>(&'s self, node: &'s TrackedNode) -> impl Iterator<Item = (&'s str, &'s str)> {
        node.host_volumes.iter().map(|(name, id)| (&**name, &**id)).filter(|(name, _)| self.is_met_by(name))
    }

    pub fn is_met_on(&self, node: &TrackedNode) -> bool {
        self.offers(node).any(|(name, _)| self.is_read_only || !node.read_only_volumes.iter().any(|own| own == name))
    }
}

impl NetworkNeeds {
    /// The modes and host networks that the node lacks.
    fn missing_on<'s>(&'s self, node: &'s TrackedNode) -> impl Iterator<Item = &'s str> {
        let modes = self.modes.iter().filter(|mode| !node.network_modes.contains(mode));
        let is_offered = |name: &str| node.host_networks.iter().any(|own| own == name);
        let host_networks = self.host_networks.iter().filter(move |name| !node.resolve(name).is_some_and(is_offered));
        modes.chain(host_networks).map(String::as_str)
    }
}

impl GroupNeeds {
    /// Whether the node is in the job's datacenters and pool.
    pub fn reaches(&self, node: &TrackedNode) -> bool {
        self.has_pool(&node.pool) && self.has_datacenter(&node.datacenter)
    }

    /// Those that are certain.
    pub fn objections<'s>(&'s self, node: &'s TrackedNode) -> impl Iterator<Item = Objection<'s>> {
        let pool = (!self.has_pool(&node.pool)).then_some(Objection::Pool);
        let datacenter = (!self.has_datacenter(&node.datacenter)).then_some(Objection::Datacenter);
        let constraints = self.constraints.iter().filter(|c| c.admits(|name| node.property(name)) == Some(false));
        let drivers = self.tasks.iter().map(|task| &*task.driver).filter(|driver| !node.can_run(driver));
        let volumes = self.host_volumes.iter().filter(|need| !need.is_met_on(node));
        (pool.into_iter().chain(datacenter).chain(constraints.map(Objection::Constraint)))
            .chain(drivers.map(Objection::Driver))
            .chain(volumes.map(Objection::HostVolume))
            .chain(self.networks.missing_on(node).map(Objection::Network))
    }

    /// Whether a node without objections certainly fits, as long as `distinct_property` has room.
    pub fn is_decidable(&self, node: &TrackedNode) -> bool {
        // Only a dynamic host volume has an ID. Whether it fits also depends on its state and its other users.
        let has_dynamic_volume =
            self.host_volumes.iter().flat_map(|need| need.offers(node)).any(|(_, id)| !id.is_empty());
        !self.has_other_needs
            && !has_dynamic_volume
            && self.borrowed_networks.missing_on(node).next().is_none()
            && self.has_known_constraints(node)
    }

    /// False if only Nomad can judge one of them.
    pub fn has_known_constraints(&self, node: &TrackedNode) -> bool {
        self.constraints.iter().all(|c| c.admits(|name| node.property(name)).is_some())
    }

    /// Whether no objection is known.
    pub fn may_fit(&self, node: &TrackedNode) -> bool {
        self.objections(node).next().is_none()
    }

    /// The pool, datacenter or constraint that excludes the node.
    pub fn exclusion<'s>(&'s self, node: &'s TrackedNode) -> Option<Objection<'s>> {
        self.objections(node)
            .find(|objection| matches!(objection, Objection::Pool | Objection::Datacenter | Objection::Constraint(_)))
    }

    /// Whether the node did not fit before this change.
    pub fn was_unfit_before(&self, change: &NodeChange, node: &TrackedNode) -> bool {
        match change {
            NodeChange::Driver { name, .. } => self.tasks.iter().any(|task| task.driver == *name),
            NodeChange::HostVolume { name, is_added } => {
                *is_added && self.host_volumes.iter().any(|need| need.is_met_by(name))
            }
            NodeChange::Value { from: NodeValue::Hidden, .. } | NodeChange::Capacity { .. } => false,
            NodeChange::Value { field, from, .. } => {
                let (changed, old) =
                    (property_name(field), if let NodeValue::Text(text) = from { Some(&**text) } else { None });
                let property = |name: &str| if name == changed { old } else { node.property(name) };
                (*field == NodeField::Pool && !old.is_some_and(|pool| self.has_pool(pool)))
                    || (*field == NodeField::Datacenter && !old.is_some_and(|old| self.has_datacenter(old)))
                    || self.constraints.iter().any(|constraint| constraint.admits(property) == Some(false))
            }
        }
    }

    /// Whether this change of the node raised the objection.
    pub fn is_due_to(&self, objection: Objection<'_>, change: &NodeChange, node: &TrackedNode) -> bool {
        match (objection, change) {
            (Objection::Driver(needed), NodeChange::Driver { name, state }) => {
                needed == name && *state != DriverState::Healthy
            }
            (Objection::HostVolume(need), NodeChange::HostVolume { name, is_added }) => {
                !is_added && need.is_met_by(name)
            }
            (_, NodeChange::Value { field, from, .. }) => {
                let old = match from {
                    NodeValue::Text(text) => Some(&**text),
                    NodeValue::Unset => None,
                    NodeValue::Hidden => return false,
                };
                match (objection, field) {
                    (Objection::Pool, NodeField::Pool) => old.is_some_and(|pool| self.has_pool(pool)),
                    (Objection::Datacenter, NodeField::Datacenter) => old.is_some_and(|old| self.has_datacenter(old)),
                    (Objection::Constraint(constraint), _) => {
                        let changed = property_name(field);
                        constraint.admits(|name| if name == changed { old } else { node.property(name) }) == Some(true)
                    }
                    _ => false,
                }
            }
            _ => false,
        }
    }
}

/// As constraints and tasks write it.
pub fn property_name(field: &NodeField) -> String {
    match field {
        NodeField::Name => "node.unique.name".to_owned(),
        NodeField::Pool => "node.pool".to_owned(),
        NodeField::Class => "node.class".to_owned(),
        NodeField::Datacenter => "node.datacenter".to_owned(),
        NodeField::Meta(key) => format!("meta.{key}"),
        NodeField::Attribute(key) => format!("attr.{key}"),
    }
}
