//! Counts the room on a node as the scheduler does. Checks, causes and repairs all take their figures from here.
//!
//! The *usage* of a node is what its allocations hold. Each of those allocations is an *occupant*.

use std::borrow::Cow;
use std::rc::Rc;

use super::view::{CheckedNode, ClusterView};
use crate::cluster::placement::usage::{NodeUsage, Occupant};
use crate::fsm::row::Alloc;
use crate::fsm::table::TableName;

impl ClusterView<'_> {
    pub(super) fn occupant(&self, alloc: &Alloc) -> Rc<Occupant> {
        let tracked = self.health.alloc(&alloc.id);
        let demand = alloc.job.as_ref().and_then(|job| self.stored.demand(job.origin, &alloc.task_group));
        Rc::new(Occupant {
            id: alloc.id.clone(),
            job: alloc.job_key.clone(),
            group: alloc.task_group.clone(),
            demand: demand.unwrap_or_default(),
            ports: tracked.ports.clone(),
            devices: tracked.devices.clone(),
            is_stopping: alloc.is_terminal(),
        })
    }
}

impl<'e> CheckedNode<'e> {
    /// Returns the usage without the stopping allocations whose room a plan has given to others, so that no room is
    /// held twice.
    pub fn settled_usage(self) -> Cow<'e, NodeUsage> {
        let state = self.cluster.state.untraced();
        let has_given_way = |alloc: &Alloc| {
            !alloc.preempted_by.is_empty() || state.alloc(&alloc.next).is_some_and(|next| next.node_id == alloc.node_id)
        };
        self.usage().without(self.tracked, |occupant| {
            occupant.is_stopping && state.alloc(&occupant.id).is_some_and(|alloc| has_given_way(alloc))
        })
    }

    /// Returns what the node's allocations hold. The scheduler counts each until its client reports that it has ended.
    pub fn usage(self) -> &'e NodeUsage {
        let cluster = self.cluster;
        cluster.state.depend_on(TableName::Allocs);
        let allocs = || cluster.health.allocs_on(&self.row.id);
        self.tracked.usage.get(self.tracked, allocs, |id| {
            let alloc = cluster.state.untraced().alloc(id)?;
            (!alloc.is_client_terminal()).then(|| cluster.occupant(alloc))
        })
    }
}
