//! Decides whether a change of a node made it fit a group, or cease to fit.

use super::NodeNeed;
use crate::cluster::acts::node_changes::{DriverState, NodeChange, NodeField, NodeValue};
use crate::cluster::health::nodes::TrackedNode;
use crate::cluster::model::needs::GroupNeeds;

impl GroupNeeds {
    /// Returns true if the change shows that the node did not fit the group before it.
    pub fn was_unfit_before(&self, change: &NodeChange, node: &TrackedNode) -> bool {
        match change {
            NodeChange::Driver { name, .. } => self.tasks.iter().any(|task| task.driver == *name),
            NodeChange::HostVolume { name, is_added } => {
                *is_added && self.host_volumes.iter().any(|need| need.is_met_by(name))
            }
            _ => self.choices().any(|need| self.was_met_before(need, change, node) == Some(false)),
        }
    }

    /// Returns true if this change of the node is why it does not meet the need `objection`.
    pub fn is_due_to(&self, objection: NodeNeed<'_>, change: &NodeChange, node: &TrackedNode) -> bool {
        match (objection, change) {
            (NodeNeed::Driver(needed), NodeChange::Driver { name, state }) => {
                needed == name && *state != DriverState::Healthy
            }
            (NodeNeed::HostVolume(need), NodeChange::HostVolume { name, is_added }) => {
                !is_added && need.is_met_by(name)
            }
            _ => self.was_met_before(objection, change, node) == Some(true),
        }
    }

    /// Returns whether the node met the need before the change, or `None` if the change does not show that.
    fn was_met_before(&self, need: NodeNeed<'_>, change: &NodeChange, node: &TrackedNode) -> Option<bool> {
        let NodeChange::Value { field, from, .. } = change else { return None };
        let old = match from {
            NodeValue::Text(text) => Some(&**text),
            NodeValue::Unset => None,
            NodeValue::Hidden => return None,
        };
        match (need, field) {
            (NodeNeed::Pool, NodeField::Pool) => Some(old.is_some_and(|pool| self.has_pool(pool))),
            (NodeNeed::Datacenter, NodeField::Datacenter) => Some(old.is_some_and(|old| self.has_datacenter(old))),
            (NodeNeed::Constraint(constraint), _) => {
                let changed = property_name(field);
                constraint.admits(|name| if name == changed { old } else { node.property(name) })
            }
            _ => None,
        }
    }
}

/// Returns the name by which constraints and tasks refer to a field of a node.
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
