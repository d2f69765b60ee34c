//! Decides whether a change of a node made it fit a group, or cease to fit.

use super::NodeNeed;
use crate::acts::node_changes::{DriverState, NodeChange, NodeField, NodeValue};
use crate::health::nodes::TrackedNode;
use crate::model::needs::GroupNeeds;

impl GroupNeeds {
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
    pub fn is_due_to(&self, objection: NodeNeed<'_>, change: &NodeChange, node: &TrackedNode) -> bool {
        match (objection, change) {
            (NodeNeed::Driver(needed), NodeChange::Driver { name, state }) => {
                needed == name && *state != DriverState::Healthy
            }
            (NodeNeed::HostVolume(need), NodeChange::HostVolume { name, is_added }) => {
                !is_added && need.is_met_by(name)
            }
            (_, NodeChange::Value { field, from, .. }) => {
                let old = match from {
                    NodeValue::Text(text) => Some(&**text),
                    NodeValue::Unset => None,
                    NodeValue::Hidden => return false,
                };
                match (objection, field) {
                    (NodeNeed::Pool, NodeField::Pool) => old.is_some_and(|pool| self.has_pool(pool)),
                    (NodeNeed::Datacenter, NodeField::Datacenter) => old.is_some_and(|old| self.has_datacenter(old)),
                    (NodeNeed::Constraint(constraint), _) => {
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
