//! What the nodes that have a problem have in common.

use std::collections::BTreeSet;

use super::checked_job::CheckedJob;
use super::links::{NodeTrait, Place};
use super::view::ClusterView;
use crate::fsm::id::Id;
use crate::health::counts::AllocPhase;
use crate::health::nodes::TrackedNode;

impl ClusterView<'_> {
    pub(super) fn place_of_node(&self, node: &TrackedNode) -> Place {
        let counted = node
            .traits
            .iter()
            .filter_map(|text| Some(NodeTrait { text: text.to_string(), nodes: *self.health.traits.get(text)? }));
        Place {
            traits: counted.filter(|shared| shared.nodes > 1).collect(),
            cluster_size: self.health.nodes.len(),
            ..Place::default()
        }
    }

    fn is_failing(&self, node: &Id) -> bool {
        let (mut working, mut failing) = (0, 0);
        for alloc in self.health.allocs_on(node).map(|id| self.health.alloc(id)) {
            let is_fine =
                alloc.phase == Some(AllocPhase::Working) && !alloc.tasks.iter().any(|task| task.has_trouble(self.now));
            *(if is_fine { &mut working } else { &mut failing }) += 1;
        }
        working == 0 || 3 * working <= failing
    }
}

impl CheckedJob<'_> {
    /// `nodes` are those of the allocations that do not work.
    pub(super) fn place(&self, nodes: &BTreeSet<&Id>) -> Option<Place> {
        let known = &self.cluster.health.nodes;
        let (first, others) = (*nodes.first()?, nodes.iter().skip(1));
        let mut place = self.cluster.place_of_node(known.get(first)?);
        let has = |node: &Id, shared: &NodeTrait| {
            known.get(node).is_some_and(|node| node.traits.iter().any(|own| **own == shared.text))
        };
        others.for_each(|node| place.traits.retain(|shared| has(node, shared)));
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
            .filter(|(node, count)| unsteady.get(node).is_none_or(|bad| bad < count));
        for (node, _) in working {
            place.works_elsewhere = is_current_working;
            place.traits.retain(|shared| !has(node, shared));
            if place.traits.is_empty() {
                break;
            }
        }
        let working_here = self.tracked.allocs.working_on.get(first);
        if nodes.len() == 1 && working_here.is_none_or(|count| unsteady.get(first) >= Some(count)) {
            place.node = known.get(first).map(|node| node.name.clone());
            place.is_node_failing = self.cluster.is_failing(first);
        }
        (place.node.is_some() || !place.traits.is_empty()).then_some(place)
    }
}
