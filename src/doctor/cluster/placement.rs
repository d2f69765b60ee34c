//! Asks whether the next allocation of a group would fit on each node. This module gathers the cluster's nodes,
//! allocations and volumes for that question, and `cluster/placement` compares them with what the group needs.
//!
//! The *usage* of a node is what its allocations hold. Each of those allocations is an *occupant*.

use std::borrow::Cow;
use std::sync::Arc;

use foldhash::{HashMap, HashSet};

use super::job::CheckedJob;
use super::view::CheckedNode;
use super::volumes;
use crate::cluster::model::JobModel;
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus, HasJobType};
use crate::cluster::placement::classes::ComparisonKey;
use crate::cluster::placement::differences::NodeDifferences;
use crate::cluster::placement::nearest::{ComparedNodes, NearestNodes};
use crate::cluster::placement::request::{NodeFit, PlacedPeer, PlacementContext, PlacementRequest};
use crate::cluster::placement::usage::{NodeUsage, Occupant};
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Origin};
use crate::fsm::table::TableName;

/// The next allocation of a group, in one version of its job.
pub struct NextAlloc<'p, 'e> {
    job: &'p CheckedJob<'e>,
    /// Where that version of the job is stored.
    version: Origin,
    group: &'p str,
    is_canary: bool,
    request: PlacementRequest<'p>,
    /// For each node, an allocation of the group that would make room for the next one.
    replaced: HashMap<&'p Id, &'p Id>,
    /// The nodes on which a system job needs no further allocation.
    served: HashSet<&'p Id>,
}

impl CheckedJob<'_> {
    /// Calls `read` with the next allocation of a group. Returns `None` if that version is unknown, or lacks the group.
    pub fn with_next_alloc<T>(
        &self,
        version: Origin,
        group: &str,
        read: impl FnOnce(&NextAlloc<'_, '_>) -> T,
    ) -> Option<T> {
        // `visit` takes a closure that may be called many times, so the one call has to take `read` out of an option.
        let mut read = Some(read);
        let mut answer = None;
        self.visit_next_alloc(version, group, &mut |next| answer = read.take().map(|read| read(next)))?;
        answer
    }

    /// Builds the next allocation of a group. It is not generic, so that it is compiled only once.
    fn visit_next_alloc(&self, version: Origin, group: &str, visit: &mut dyn FnMut(&NextAlloc<'_, '_>)) -> Option<()> {
        let cluster = self.cluster;
        let needs = if version == self.row.origin { self.needs() } else { cluster.stored.needs(version) };
        let needs = needs.group(group)?;
        let spec = cluster.stored.job(version)?;
        let is_canary = self.lacks_canary(group);
        let mut live: Vec<_> =
            self.rows().filter(|alloc| !alloc.is_terminal() || self.has_done_its_work(alloc)).collect();
        live.sort_by_key(|alloc| &alloc.id);
        // An allocation of the group is about to leave if it is outdated, on a dead node or marked for migration.
        let (leaving, staying): (Vec<_>, Vec<_>) = live.into_iter().partition(|alloc| {
            let is_outdated = !is_canary && alloc.job.as_ref().is_some_and(|job| job.version < self.row.version);
            let is_lost = cluster.health.nodes.get(&alloc.node_id).is_some_and(|node| node.is_down);
            *alloc.task_group == *group && (is_outdated || is_lost || alloc.transition.migrate == Some(true))
        });
        let in_group: Vec<_> = staying.iter().copied().filter(|alloc| *alloc.task_group == *group).collect();
        let numbers: HashSet<_> =
            in_group.iter().filter_map(|alloc| cluster.health.alloc(&alloc.id).number()).collect();
        let peers = staying.iter().filter(|alloc| !alloc.is_terminal()).filter_map(|alloc| {
            Some(PlacedPeer { group: &alloc.task_group, node: cluster.health.nodes.get(&alloc.node_id)? })
        });
        let is_on_every_node = self.is_on_every_node();
        let count = self.group(group).map_or(0, |spec| spec.count);
        let context = PlacementContext {
            job: &self.row.key,
            number: volumes::deciding_number(self, needs, (0..count).filter(|number| !numbers.contains(number))),
            demand: cluster.stored.demand(version, &group.into())?,
            rules: cluster.stored.scheduler,
            peers: peers.collect(),
            volumes: volumes::known_to(self, needs, &in_group),
            is_on_every_node,
            knows_all_allocs: cluster.state.has_all(TableName::Allocs),
        };
        let next = NextAlloc {
            job: self,
            version,
            group,
            is_canary,
            request: PlacementRequest::new(JobModel::of(&spec).group(group)?, needs, &context),
            replaced: leaving.iter().map(|alloc| (&alloc.node_id, &alloc.id)).collect(),
            served: if is_on_every_node {
                in_group.iter().map(|alloc| &alloc.node_id).collect()
            } else {
                HashSet::default()
            },
        };
        visit(&next);
        Some(())
    }

    /// Returns false if an entry with these differences certainly leaves the comparison of every group as it was.
    pub fn is_affected_by_nodes(&self, differences: &NodeDifferences) -> bool {
        // The comparison can be about an older version, whose needs differ.
        if self.tracked.unplaced.as_ref().is_none_or(|unplaced| unplaced.last.index < self.row.job_modify_index) {
            return true;
        }
        let needs = self.needs();
        let Some(groups) = needs.groups() else { return true };
        // The state of a volume is not part of any node.
        groups
            .iter()
            .any(|group| differences.affect(group) || !group.csi_volumes.is_empty() || !group.host_volumes.is_empty())
    }

    /// Returns true if one of the changes makes a difference to the comparison of a group with its node.
    pub fn is_affected_by(&self, changes: &[UsageChange<'_>]) -> bool {
        let needs = self.needs();
        let version = self.row.origin;
        let rules = self.cluster.stored.scheduler;
        self.row.groups.iter().any(|group| {
            let (Some(needs), Some(demand)) =
                (needs.group(&group.name), self.cluster.stored.demand(version, &group.name))
            else {
                return false;
            };
            let mut crowded = changes
                .iter()
                .filter(|change| {
                    // The job's own allocation can make room for its successor.
                    let has_alloc_of_job = change.most.occupants().any(|occupant| occupant.job == self.row.key);
                    let least = if has_alloc_of_job { &NodeUsage::default() } else { &*change.least };
                    needs.may_depend_on_usage(demand, rules, change.node.tracked, least, &change.most)
                })
                .peekable();
            crowded.peek().is_some()
                && self.with_next_alloc(version, &group.name, |next| crowded.any(|change| next.is_affected_by(change)))
                    == Some(true)
        })
    }

    /// A batch job does not replace an allocation that has completed.
    fn has_done_its_work(&self, alloc: &Alloc) -> bool {
        self.row.job_type().is_batch() && !alloc.is_server_terminal() && alloc.client_status() == ClientStatus::Complete
    }
}

impl NextAlloc<'_, '_> {
    /// Returns what would be held on the node when the next allocation is placed.
    fn usage_of<'n>(&self, node: CheckedNode<'n>) -> Cow<'n, NodeUsage> {
        match self.replaced.get(&node.row.id) {
            // The allocations of a node that is down are about to be marked as lost.
            _ if node.is_down() => Cow::Owned(NodeUsage::default()),
            Some(replaced) => node.usage().without(node.tracked, |occupant| occupant.id == **replaced),
            None => Cow::Borrowed(node.usage()),
        }
    }

    /// Compares the allocation with one node. An allocation that the evidence lacks could only add to the node's usage,
    /// so it is not recorded as a gap.
    pub fn compare<'n>(&'n self, node: CheckedNode<'n>) -> NodeFit<'n> {
        let usage = node.cluster.state.as_far_as_known(|| self.usage_of(node));
        self.request.compare(node.tracked, &usage)
    }

    /// Returns false for a node on which a system job already has its allocation.
    pub fn may_be_wanted_on(&self, node: CheckedNode<'_>) -> bool {
        !self.served.contains(&node.row.id)
    }

    pub fn compare_all(&self) -> Vec<NodeFit<'_>> {
        self.job.cluster.state.as_far_as_known(|| {
            self.job
                .cluster
                .nodes()
                .filter(|node| self.may_be_wanted_on(*node))
                .map(|node| self.compare(node))
                .collect()
        })
    }

    /// Returns a weighted sample of the comparisons, which gives the same nearest nodes and reasons as all of them. It
    /// cannot be used to count nodes or their free room.
    pub fn compare_sample(&self) -> Vec<NodeFit<'_>> {
        if !self.request.depends_only_on_node() {
            return self.compare_all();
        }
        let cluster = self.job.cluster;
        let key = ComparisonKey {
            version: self.version,
            group: self.group.to_owned(),
            job_modify_index: self.job.row.job_modify_index,
            is_canary: self.is_canary,
        };
        let compare = |id: &Id| Some(self.compare(cluster.node(id).filter(|node| self.may_be_wanted_on(*node))?));
        cluster.state.as_far_as_known(|| cluster.health.node_classes.sample(key, &cluster.health.nodes, &compare))
    }

    /// Returns the nodes that come closest to fitting. It returns `None` if a node may fit, or if the evidence may lack
    /// a node.
    pub fn nearest(&self, fits: &[NodeFit<'_>]) -> Option<NearestNodes> {
        if !self.job.cluster.state.has_all(TableName::Nodes) {
            return None;
        }
        let compared = if !self.served.is_empty() {
            ComparedNodes::Remaining
        } else if self.job.is_on_every_node() {
            ComparedNodes::AllForEach
        } else {
            ComparedNodes::AllForOne
        };
        NearestNodes::among(fits, compared)
    }

    /// Returns how many allocations of the group the node could hold, including those that it holds already.
    pub fn room_on(&self, node: CheckedNode<'_>) -> i64 {
        // An allocation that was told to stop only delays a placement.
        let is_left_out = |occupant: &Occupant| {
            occupant.is_stopping || (occupant.job == self.job.row.key && *occupant.group == *self.group)
        };
        self.request.room_on(node.tracked, || node.usage().without(node.tracked, is_left_out))
    }

    /// Returns true if the nodes that take work can hold `count` allocations. Unknown nodes may have room.
    pub fn has_room_for(&self, count: i64) -> bool {
        let mut missing = count;
        for node in self.job.cluster.nodes().filter(CheckedNode::takes_work) {
            if missing <= 0 {
                break;
            }
            missing = missing.saturating_sub(self.room_on(node));
        }
        missing <= 0 || !self.job.cluster.state.has_all(TableName::Nodes)
    }

    fn is_affected_by(&self, change: &UsageChange<'_>) -> bool {
        let [least, most] =
            [&*change.least, &change.most].map(|usage| self.request.compare(change.node.tracked, usage));
        self.replaced.contains_key(&change.node.row.id) || !least.is_like(&most) || !least.has_same_values(&most)
    }
}

/// The usage of a node without and with the allocations that an entry has placed or ended there.
pub struct UsageChange<'e> {
    node: CheckedNode<'e>,
    /// The usage without those allocations.
    least: Cow<'e, NodeUsage>,
    /// The usage with all of them.
    most: NodeUsage,
}

impl<'e> UsageChange<'e> {
    pub fn new(node: CheckedNode<'e>, changed: &[Arc<Alloc>]) -> Self {
        let least = node.usage().without(node.tracked, |occupant| changed.iter().any(|alloc| alloc.id == occupant.id));
        let most = least.with(node.tracked, changed.iter().map(|alloc| node.cluster.occupant(alloc)));
        UsageChange { node, least, most }
    }
}
