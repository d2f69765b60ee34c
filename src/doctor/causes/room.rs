//! How much of a scarce resource was free on the nodes that suit a job, and what held the rest.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::cluster::acts::job_name;
use crate::cluster::health::Mark;
use crate::cluster::model::resources::Resource;
use crate::cluster::placement::need::Need;
use crate::cluster::placement::usage::NodeUsage;
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::refusal::RefusedGroup;
use crate::doctor::cluster::view::{CheckedNode, ClusterView};
use crate::fsm::table::TableName;
use crate::types::JobKey;

const MAX_HOLDERS: usize = 3;

/// How full the nodes were when a job found no room. Ledgers store this type, and JSON shows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FreeRoom {
    /// When the nodes were looked at.
    pub at: Mark,
    pub resource: Resource,
    /// How many nodes suit the job and take work.
    nodes: usize,
    /// What those nodes offer in all.
    capacity: i64,
    /// The node with the most room.
    node: String,
    /// What was free on that node.
    free: i64,
    /// The jobs that held the most. A parent stands for its runs.
    holders: Vec<RoomHolder>,
    /// What all jobs apart from `holders` held together.
    held_by_others: i64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct RoomHolder {
    job: String,
    amount: i64,
}

impl FreeRoom {
    /// Returns `None` unless the scheduler found too little of a resource that the nodes report, and all that they hold
    /// is known.
    pub fn of<'e>(job: &'e CheckedJob<'e>) -> Option<Self> {
        job.cluster.state.known(|| FreeRoom::sum_up(job))?
    }

    fn sum_up<'e>(job: &'e CheckedJob<'e>) -> Option<Self> {
        let group = RefusedGroup::first_of(job)?;
        let resource = group.scarce_resource()?;
        let mut nodes = suitable_nodes(job, &group.name, resource);
        // A system job needs room on each node, so only those that lack it matter.
        nodes.retain(|node| node.lacks_resource || !job.is_on_every_node());
        // A node that could not hold the group even if it were empty matters only if all are like that.
        if nodes.iter().any(|node| !node.is_too_small) {
            nodes.retain(|node| !node.is_too_small);
        }
        let mut amounts_by_node = Vec::new();
        let mut usages = Vec::new();
        for SuitableNode { node, .. } in nodes {
            let usage = node.settled_usage();
            if let Some(amounts) = usage.amounts(resource, node.tracked) {
                amounts_by_node.push((&node.tracked.name, amounts));
                usages.push(usage);
            }
        }
        let (roomiest, most) = *amounts_by_node.iter().min_by_key(|(name, amounts)| (Reverse(amounts.free), *name))?;
        let mut holders = holders(job.cluster, &usages, resource);
        let others = holders.split_off(holders.len().min(MAX_HOLDERS));
        Some(FreeRoom {
            at: job.cluster.now,
            resource,
            nodes: amounts_by_node.len(),
            capacity: amounts_by_node.iter().map(|(_, amounts)| amounts.capacity).fold(0, i64::saturating_add),
            node: roomiest.clone(),
            free: most.free,
            holders,
            held_by_others: others.iter().map(|holder| holder.amount).fold(0, i64::saturating_add),
        })
    }

    /// Returns true if the nodes must be looked at again, because the scheduler has refused the job again or has placed
    /// a part of it since. It reports a refusal before it places the allocations that do fit. Once all of them have a
    /// place, the room no longer explains anything.
    pub fn is_outdated(&self, job: &CheckedJob<'_>) -> bool {
        let is_all_placed = job.short_since().is_some() && job.unplaced_group().is_none();
        job.tracked.unplaced.as_ref().is_some_and(|unplaced| unplaced.last.index > self.at.index)
            || (job.tracked.allocs.last_placed > self.at.index && !is_all_placed)
    }

    /// Returns a clause such as `birch had 200 MB free; of its 2000 MB, hog held 1800 MB`.
    pub fn words(&self) -> String {
        let FreeRoom { resource, node, nodes, .. } = self;
        let [free, capacity] = [self.free, self.capacity].map(|amount| resource.amount(amount));
        let mut held: Vec<_> = self
            .holders
            .iter()
            .map(|holder| format!("{} held {}", holder.job, resource.amount(holder.amount)))
            .collect();
        if self.held_by_others > 0 {
            held.push(format!("and other jobs held {}", resource.amount(self.held_by_others)));
        }
        let held = if held.is_empty() { "nothing was in use".to_owned() } else { held.join(", ") };
        match nodes {
            1 => format!("{node} had {free} free; of its {capacity}, {held}"),
            _ => format!("{node} had {free} free, the most of {nodes} suitable nodes; of their {capacity}, {held}"),
        }
    }
}

/// A node that lacks nothing but room for the group.
struct SuitableNode<'e> {
    node: CheckedNode<'e>,
    /// The node has too little of the resource free.
    lacks_resource: bool,
    /// The node could not hold the group even if it were empty.
    is_too_small: bool,
}

fn suitable_nodes<'e>(job: &'e CheckedJob<'e>, group: &str, resource: Resource) -> Vec<SuitableNode<'e>> {
    job.cluster.state.depend_on(TableName::Allocs);
    let nodes = job.with_next_alloc(job.row.origin, group, |next| {
        job.cluster
            .nodes()
            .filter(|node| next.may_be_wanted_on(*node))
            .filter_map(|node| {
                let fit = next.compare(node);
                let lacks_resource = fit
                    .unmet
                    .iter()
                    .any(|unmet| matches!(unmet.need, Need::Resource { name, .. } if *name == resource));
                fit.is_usable().then_some(SuitableNode { node, lacks_resource, is_too_small: fit.is_too_small() })
            })
            .collect::<Vec<_>>()
    });
    nodes.unwrap_or_default()
}

/// Returns true if no suitable node has enough of the scarce resource now.
pub fn has_no_room<'e>(job: &'e CheckedJob<'e>, group: &RefusedGroup) -> bool {
    let Some(resource) = group.scarce_resource() else { return false };
    suitable_nodes(job, &group.name, resource).iter().all(|node| node.lacks_resource)
}

/// Returns the jobs on these nodes, the largest first.
fn holders(cluster: &ClusterView<'_>, usages: &[Cow<'_, NodeUsage>], resource: Resource) -> Vec<RoomHolder> {
    let mut amounts = BTreeMap::<JobKey, i64>::new();
    for occupant in usages.iter().flat_map(|usage| usage.occupants()) {
        let parent = cluster.state.job(&occupant.job).and_then(|job| job.parent());
        let amount = amounts.entry(parent.unwrap_or_else(|| occupant.job.clone())).or_default();
        *amount = amount.saturating_add(occupant.demand.of(resource));
    }
    amounts.retain(|_, amount| *amount > 0);
    let mut holders: Vec<_> =
        amounts.into_iter().map(|(job, amount)| RoomHolder { job: job_name(&job), amount }).collect();
    holders.sort_by_key(|holder| Reverse(holder.amount));
    holders
}
