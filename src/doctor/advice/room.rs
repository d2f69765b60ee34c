//! Estimates how many allocations of a group fit on a node.

use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::view::CheckedNode;
use crate::fsm::table::TableName;
use crate::health::needs::GroupNeeds;
use crate::health::resources::{Resource, ResourceAmounts};
use crate::health::stored::named;
use crate::rows::Row;

/// What one allocation of a group takes, in some version of its job.
pub struct Footprint<'f, 'e> {
    job: &'e CheckedJob<'e>,
    needs: &'f GroupNeeds,
    demand: ResourceAmounts,
    is_one_for_each_node: bool,
}

impl<'f, 'e> Footprint<'f, 'e> {
    /// `spec` and `needs` are of the same version.
    pub fn new(job: &'e CheckedJob<'e>, spec: &Row, needs: &'f GroupNeeds) -> Self {
        let group = named(spec, "TaskGroups", &needs.name);
        let mut constraints = spec.list("Constraints").iter().chain(group.list("Constraints"));
        let is_one_for_each_node = constraints.any(|constraint| constraint.text("Operand") == "distinct_hosts")
            || group.list("Networks").iter().any(|network| !network.list("ReservedPorts").is_empty());
        Footprint { job, needs, demand: ResourceAmounts::of_group(group), is_one_for_each_node }
    }

    /// Returns how many allocations the node could hold, including those of the group that it holds already.
    pub fn room_on(&self, node: CheckedNode<'_>) -> i64 {
        if !self.needs.may_fit(node.tracked) {
            return 0;
        }
        let cluster = self.job.cluster;
        let mut held = Vec::new();
        for alloc in cluster.allocs_on(&node.row.id) {
            let is_own = alloc.row.job_key == self.job.row.key && *alloc.row.task_group == *self.needs.name;
            if !is_own && !alloc.row.is_terminal() {
                held.push(cluster.demand_of(alloc.row));
            }
        }
        let mut room = if self.is_one_for_each_node { 1 } else { i64::MAX };
        for resource in Resource::ALL {
            let capacity = node.tracked.capacity.of(resource);
            let demand = self.demand.of(resource);
            // A node that does not report a resource has a capacity of 0.
            if capacity > 0 && demand > 0 {
                let free = held.iter().fold(capacity, |free, amounts| free.saturating_sub(amounts.of(resource)));
                room = room.min(free.max(0) / demand);
            }
        }
        room
    }

    /// Returns true if the nodes that take work can hold `count` allocations. Unknown nodes may have room.
    pub fn fits(&self, count: i64) -> bool {
        let mut missing = count;
        for node in self.job.cluster.nodes().filter(CheckedNode::takes_work) {
            if missing <= 0 {
                break;
            }
            missing = missing.saturating_sub(self.room_on(node));
        }
        missing <= 0 || !self.job.cluster.state.has_all(TableName::Nodes)
    }
}
