//! Counts the room on a node as the scheduler does. Checks, causes and repairs all take their figures from here.

use super::view::{CheckedNode, ClusterView};
use crate::fsm::row::Alloc;
use crate::model::resources::{Resource, ResourceAmounts};

impl ClusterView<'_> {
    /// Returns what an allocation asks of its node.
    pub fn demand_of(&self, alloc: &Alloc) -> ResourceAmounts {
        alloc.job.as_ref().and_then(|job| self.stored.demand(job.origin, &alloc.task_group)).unwrap_or_default()
    }
}

impl<'e> CheckedNode<'e> {
    /// Returns the allocations that take up room. One that was told to stop keeps its room until its tasks have ended,
    /// unless the plan that stopped it has given that room to another.
    pub fn occupants(self) -> impl Iterator<Item = &'e Alloc> {
        let state = self.cluster.state.untraced();
        let has_given_way = move |alloc: &Alloc| {
            let is_replaced_here = state.alloc(&alloc.next).is_some_and(|next| next.node_id == alloc.node_id);
            alloc.is_terminal() && (is_replaced_here || !alloc.preempted_by.is_empty())
        };
        self.cluster.allocs_on(&self.row.id).map(|alloc| alloc.row).filter(move |alloc| !has_given_way(alloc))
    }

    /// The result is negative if the node has become too small for its allocations.
    pub fn free(self, resource: Resource) -> i64 {
        self.free_beside(self.occupants(), resource)
    }

    fn free_beside<'a>(self, allocs: impl IntoIterator<Item = &'a Alloc>, resource: Resource) -> i64 {
        let held = allocs.into_iter().map(|alloc| self.cluster.demand_of(alloc).of(resource));
        held.fold(self.tracked.capacity.of(resource), i64::saturating_sub)
    }

    /// Returns true if the node reports this resource, and has too little of it free for one more allocation.
    pub fn lacks(self, demand: ResourceAmounts, resource: Resource) -> bool {
        let asked = demand.of(resource);
        asked > 0 && self.tracked.capacity.of(resource) > 0 && self.free(resource) < asked
    }

    /// Returns how many allocations with this demand fit beside the `others`.
    pub fn room_for(self, demand: ResourceAmounts, others: &[&Alloc]) -> i64 {
        let mut room = i64::MAX;
        for resource in Resource::ALL {
            // A node that does not report a resource has a capacity of 0.
            if self.tracked.capacity.of(resource) > 0 && demand.of(resource) > 0 {
                room = room.min(self.free_beside(others.iter().copied(), resource).max(0) / demand.of(resource));
            }
        }
        room
    }
}
