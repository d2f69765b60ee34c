//! Estimates how many allocations of a group fit on a node.

use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::view::CheckedNode;
use crate::fsm::row::Alloc;
use crate::fsm::table::TableName;
use crate::model::JobModel;
use crate::model::needs::GroupNeeds;
use crate::model::resources::ResourceAmounts;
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
        let is_one_for_each_node =
            JobModel::of(spec).group(&needs.name).is_some_and(|group| group.is_one_for_each_node());
        Footprint { job, needs, demand: job.cluster.stored.demand_in(spec, &needs.name), is_one_for_each_node }
    }

    /// Returns how many allocations the node could hold, including those of the group that it holds already.
    pub fn room_on(&self, node: CheckedNode<'_>) -> i64 {
        if !self.needs.may_fit(node.tracked) {
            return 0;
        }
        // An allocation that was told to stop only delays a placement.
        let is_own = |alloc: &Alloc| alloc.job_key == self.job.row.key && *alloc.task_group == *self.needs.name;
        let others = Vec::from_iter(node.occupants().filter(|alloc| !is_own(alloc) && !alloc.is_terminal()));
        node.room_for(self.demand, &others).min(if self.is_one_for_each_node { 1 } else { i64::MAX })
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
