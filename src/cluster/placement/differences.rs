//! Decides whether the changes of nodes in one entry can change how those nodes fit a group.

use std::collections::BTreeSet;

use super::description::may_be_meant;
use crate::cluster::health::nodes::{NodeDriver, TrackedNode};
use crate::cluster::model::needs::GroupNeeds;

#[derive(Default)]
pub struct NodeDifferences {
    /// True if a node has come or gone, or differs in something that every comparison reads.
    affects_all: bool,
    /// The names of the properties that were added, removed or changed.
    properties: BTreeSet<String>,
}

impl NodeDifferences {
    pub const ANY: Self = NodeDifferences { affects_all: true, properties: BTreeSet::new() };

    pub fn add(&mut self, before: Option<&TrackedNode>, after: Option<&TrackedNode>) {
        match (before, after) {
            (Some(before), Some(after)) if differ_only_in_properties(before, after) => {
                let names = before.property_names().chain(after.property_names());
                let changed = names.filter(|name| before.property(name) != after.property(name));
                self.properties.extend(changed.map(str::to_owned));
            }
            _ => self.affects_all = true,
        }
    }

    pub fn is_empty(&self) -> bool {
        !self.affects_all && self.properties.is_empty()
    }

    pub fn affect(&self, needs: &GroupNeeds) -> bool {
        self.affects_all || self.properties.iter().any(|name| may_read(needs, name))
    }
}

fn differ_only_in_properties(a: &TrackedNode, b: &TrackedNode) -> bool {
    (&a.name, &a.datacenter, &a.pool) == (&b.name, &b.datacenter, &b.pool)
        && (a.takes_work, a.is_down, a.is_ineligible) == (b.takes_work, b.is_down, b.is_ineligible)
        && a.status_word == b.status_word
        && a.turns == b.turns
        && a.capacity == b.capacity
        && a.host_volumes == b.host_volumes
        && a.equipment == b.equipment
        && a.drivers.len() == b.drivers.len()
        && a.drivers.iter().zip(&b.drivers).all(|(a, b)| is_same_driver(a, b))
}

fn is_same_driver(a: &NodeDriver, b: &NodeDriver) -> bool {
    (&a.name, a.is_detected, a.is_healthy, &a.description) == (&b.name, b.is_detected, b.is_healthy, &b.description)
}

/// Returns true if a comparison of the group with a node may read this property of the node.
fn may_read(needs: &GroupNeeds, property: &str) -> bool {
    let networks = needs.networks.host_networks.iter().chain(&needs.borrowed_networks.host_networks);
    let operands = needs.constraints.iter().flat_map(|constraint| [&constraint.left, &constraint.right]);
    let mut texts = networks.chain(operands).chain(needs.distinct.iter().map(|rule| &rule.property));
    // If nodes lack a property that a constraint asks for, the explanation names the similar ones that they have.
    let mut asked = needs.constraints.iter().filter_map(|constraint| constraint.property());
    property.starts_with("attr.driver.")
        || texts.any(|text| text.contains(property))
        || asked.any(|asked| may_be_meant(property, asked))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::model::needs::JobNeeds;
    use crate::evidence::msgpack::Reader;

    #[test]
    fn a_group_reads_the_properties_of_its_constraints_and_those_with_similar_names() {
        let constraint = serde_json::json!({"LTarget": "${meta.rack}", "Operand": "=", "RTarget": "r1"});
        let job = serde_json::json!({"TaskGroups": [{"Name": "web", "Constraints": [constraint]}]});
        let bytes = rmp_serde::to_vec(&job).unwrap();
        let needs = JobNeeds::decode(Reader::new(&bytes));
        let group = needs.group("web").unwrap();
        assert!(["meta.rack", "meta.rakc", "attr.driver.exec"].iter().all(|name| may_read(group, name)));
        assert!(!may_read(group, "attr.unique.storage.bytesfree"));
    }
}
