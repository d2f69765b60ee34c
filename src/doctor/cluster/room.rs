//! Counts the room on a node as the scheduler does. Checks, causes and repairs all take their figures from here.

use super::view::{CheckedNode, ClusterView};
use crate::fsm::row::Alloc;
use crate::fsm::table::TableName;
use crate::health::fit::usage::{NodeUsage, Occupant};
use crate::model::resources::{Resource, ResourceAmounts};

impl ClusterView<'_> {
    /// Returns what an allocation asks of its node.
    pub fn demand_of(&self, alloc: &Alloc) -> ResourceAmounts {
        alloc.job.as_ref().and_then(|job| self.stored.demand(job.origin, &alloc.task_group)).unwrap_or_default()
    }

    pub(super) fn occupant(&self, alloc: &Alloc) -> Occupant {
        let tracked = self.health.alloc(&alloc.id);
        Occupant {
            id: alloc.id.clone(),
            job: alloc.job_key.clone(),
            group: alloc.task_group.clone(),
            demand: self.demand_of(alloc),
            ports: tracked.ports.clone(),
            devices: tracked.devices.clone(),
            is_stopping: alloc.is_terminal(),
        }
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

    /// The scheduler counts every allocation until its client reports that it has ended.
    pub fn usage(self) -> &'e NodeUsage {
        self.cluster.state.depend_on(TableName::Allocs);
        self.tracked.usage.get_or_init(|| {
            NodeUsage::new(
                self.tracked,
                self.cluster.allocs_on(&self.row.id).map(|alloc| self.cluster.occupant(alloc.row)).collect(),
            )
        })
    }

    /// The result is negative if the node has become too small for its allocations.
    pub fn free(self, resource: Resource) -> i64 {
        let held = self.occupants().map(|alloc| self.cluster.demand_of(alloc).of(resource));
        held.fold(self.tracked.capacity.of(resource), i64::saturating_sub)
    }
}
