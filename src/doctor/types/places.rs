//! What the nodes that have a problem have in common. A *trait* is a property that several nodes can share, such as
//! their datacenter or a version of a driver.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::cluster::health::counts::AllocPhase;
use crate::cluster::health::nodes::TrackedNode;
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::view::ClusterView;
use crate::fsm::id::Id;
use crate::fsm::table::TableName;

/// The nodes that have the problem.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Place {
    /// The traits that all these nodes have, and that the nodes on which the job works lack.
    pub traits: Vec<NodeTrait>,
    /// The IDs of the nodes on which a job has failed, also in its earlier attempts. It is empty without `traits`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
    /// The pool of these nodes, if they are all in one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pool: Option<String>,
    /// The name of the node, if there is only one and the job does not also work on it.
    pub node: Option<String>,
    /// True if most allocations on `node` do not work.
    pub is_node_failing: bool,
    /// True if the job's current version works on another node.
    pub works_elsewhere: bool,
    /// How many nodes the cluster has.
    pub cluster_size: usize,
}

impl Place {
    /// Keeps only the pool, for a symptom that does not depend on the node, such as a missing key.
    pub fn only_pool(self) -> Self {
        Place { pool: self.pool, ..Place::default() }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NodeTrait {
    /// The trait in words, such as `meta.rack = r7`.
    pub text: String,
    /// How many nodes had the trait when the problem was last described.
    pub nodes: usize,
}

impl ClusterView<'_> {
    /// Returns the place of a node's own problem, with the traits that another node has too.
    pub(crate) fn place_of_node(&self, node: &TrackedNode) -> Place {
        if !self.state.has_all(TableName::Nodes) {
            return Place::default();
        }
        let mut place = self.place_with_all_traits(node);
        place.traits.retain(|shared| shared.nodes > 1);
        place
    }

    /// Keeps even the traits that no other node has yet, because the node may be the first of many to be upgraded.
    fn place_with_all_traits(&self, node: &TrackedNode) -> Place {
        let counted = node
            .traits
            .iter()
            .filter_map(|text| Some(NodeTrait { text: text.to_string(), nodes: *self.health.traits.get(text)? }));
        Place {
            traits: counted.collect(),
            pool: Some(node.pool.to_string()),
            cluster_size: self.health.nodes.len(),
            ..Place::default()
        }
    }

    /// Returns true if at most a quarter of the node's allocations work.
    fn is_failing(&self, node: &Id) -> bool {
        let mut working = 0;
        let mut failing = 0;
        for alloc in self.allocs_on(node).map(|alloc| alloc.tracked) {
            let is_fine =
                alloc.phase == Some(AllocPhase::Working) && !alloc.tasks.iter().any(|task| task.has_issue(self.now));
            if is_fine {
                working += 1;
            } else {
                failing += 1;
            }
        }
        working == 0 || 3 * working <= failing
    }
}

impl CheckedJob<'_> {
    /// Returns the place of the allocations that do not work, which are on these nodes.
    pub(crate) fn place(&self, nodes: &BTreeSet<&Id>) -> Option<Place> {
        if !self.cluster.state.has_all(TableName::Nodes) {
            return None;
        }
        let all_nodes = &self.cluster.health.nodes;
        let first = *nodes.first()?;
        let mut place = self.cluster.place_with_all_traits(all_nodes.get(first)?);
        let has_trait = |node: &Id, shared: &NodeTrait| {
            all_nodes.get(node).is_some_and(|node| node.traits.iter().any(|text| **text == shared.text))
        };
        for node in nodes.iter().skip(1) {
            place.traits.retain(|shared| has_trait(node, shared));
            place.pool.take_if(|pool| all_nodes.get(*node).is_some_and(|node| *node.pool != **pool));
        }
        // An allocation that runs between two crashes does not show that the job works on its node.
        let unsteady = self.unsteady_on_nodes();
        // That an older version works says nothing about this one.
        let steady = self.tracked.allocs.groups.iter().map(|group| group.count.working).sum::<i64>()
            - unsteady.values().sum::<usize>() as i64;
        let is_current_working = steady > self.tracked.allocs.outdated.len() as i64;
        let working = self
            .tracked
            .allocs
            .working_on
            .iter()
            .filter(|(node, count)| unsteady.get(node).is_none_or(|unsteady_here| unsteady_here < count));
        for (node, _) in working {
            place.works_elsewhere = is_current_working;
            place.traits.retain(|shared| !has_trait(node, shared));
            if place.traits.is_empty() {
                break;
            }
        }
        let working_here = self.tracked.allocs.working_on.get(first);
        let fails_here = working_here.is_none_or(|count| unsteady.get(first).is_some_and(|unsteady| unsteady >= count));
        if nodes.len() == 1 && fails_here {
            place.node = all_nodes.get(first).map(|node| node.name.clone());
            place.is_node_failing = self.cluster.state.known(|| self.cluster.is_failing(first)) == Some(true);
        }
        if !place.traits.is_empty() {
            place.nodes = nodes.iter().map(ToString::to_string).collect();
        } else if place.node.is_none() {
            // The size would only make a ledger store the problem again whenever a node joins.
            place.cluster_size = 0;
        }
        Some(place)
    }
}
