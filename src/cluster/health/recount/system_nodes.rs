//! Decides which nodes a system job belongs on. A node counts only if Nomad would certainly choose it, or has done so.

use std::cmp::Reverse;

use foldhash::{HashMap, HashSet};

use crate::cluster::health::HealthRecord;
use crate::cluster::health::counts::{AllocPhase, Slot};
use crate::cluster::health::nodes::TrackedNode;
use crate::cluster::model::needs::GroupNeeds;
use crate::cluster::model::statuses::HasAllocStatus;
use crate::cluster::placement::NodeNeed;
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Job};

/// A node, and a group by its position in the job.
#[derive(Clone, PartialEq, Eq, Hash)]
struct GroupOnNode {
    group: usize,
    node: Id,
}

/// The allocations that a `distinct_property` counts together, and how many it allows.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct ValueLimit<'t> {
    /// `None` if all groups of the job share the limit.
    group: Option<usize>,
    property: &'t str,
    value: &'t str,
    allowed: usize,
}

/// A group that runs or could run on a node, and so counts against limits.
struct Contender<'t> {
    group_on_node: GroupOnNode,
    limits: HashSet<ValueLimit<'t>>,
    slot: Option<&'t Slot>,
    is_live: bool,
}

impl HealthRecord {
    /// Decides again after a change of one node, or of the job's allocations on it. Returns true if the doctor should
    /// check the job again.
    pub(super) fn recount_node(&mut self, job: &Job, node: &Id) -> bool {
        let groups = self.job(&job.key).needs.as_ref().and_then(|needs| needs.groups());
        // With `distinct_property`, what happens on one node changes what belongs on others.
        if groups.is_some_and(|groups| groups.iter().any(|group| !group.distinct.is_empty())) {
            return self.recount_all_nodes(job);
        }
        self.recount_groups_on_node(job, node, &HashSet::default())
    }

    pub(super) fn recount_all_nodes(&mut self, job: &Job) -> bool {
        let surplus = self.surplus(job);
        let counted = self.job(&job.key).allocs.groups.iter().flat_map(|group| &group.nodes);
        let removed = counted.filter(|node| !self.nodes.contains_key(*node));
        let mut has_changed = false;
        for node in self.nodes.keys().chain(removed).cloned().collect::<Vec<_>>() {
            has_changed |= self.recount_groups_on_node(job, &node, &surplus);
        }
        has_changed
    }

    /// Decides for each group whether it belongs on one node. The groups in `surplus` do not.
    fn recount_groups_on_node(&mut self, job: &Job, id: &Id, surplus: &HashSet<GroupOnNode>) -> bool {
        let Some(needs) = self.job(&job.key).needs.clone() else { return false };
        let Some(groups) = needs.groups() else { return false };
        let mut has_changed = false;
        for (group, needs) in groups.iter().enumerate() {
            let node = self.nodes.get(id).filter(|node| {
                is_enabled(job, needs)
                    && (surplus.is_empty() || !surplus.contains(&GroupOnNode { group, node: id.clone() }))
                    && (needs.is_decidable(node) || self.has_chosen(job, needs, id))
            });
            if let Some(tracked) = self.jobs.get_mut(&job.key) {
                has_changed |= tracked.allocs.note_node(needs, id, node, self.now);
            }
        }
        has_changed
    }

    /// Counts the node of an allocation as one that the job belongs on, if the evidence lacks that node's row.
    pub(super) fn count_unknown_node(&mut self, job: &Job, alloc: &Alloc) {
        let node = &alloc.node_id;
        let now = self.now;
        let Some(needs) = self.job(&job.key).needs.as_ref().and_then(|needs| needs.group(&alloc.task_group)) else {
            return;
        };
        if self.nodes.contains_key(node)
            || alloc.client_status().is_out_of_contact()
            || alloc.is_server_terminal()
            || !self.has_chosen(job, needs, node)
        {
            return;
        }
        let works = self.slot_of(job, needs, node).is_some_and(|slot| slot.count.working > 0);
        for group in self.job_mut(&job.key).allocs.groups.iter_mut().filter(|group| group.name == alloc.task_group) {
            group.nodes.insert(node.clone());
            if !works {
                group.lacking.entry(node.clone()).or_insert(now);
            }
        }
    }

    fn slot_of(&self, job: &Job, needs: &GroupNeeds, node: &Id) -> Option<&Slot> {
        let allocs = &self.job(&job.key).allocs;
        allocs.slot_on(allocs.group(&needs.name)?, node)
    }

    fn is_live(&self, slot: &Slot) -> bool {
        slot.allocs.iter().any(|id| self.alloc(id).phase != Some(AllocPhase::Ended))
    }

    /// Returns true if an allocation shows that Nomad wants the group on the node. One that the scheduler stopped does
    /// not, because the node may no longer fit. Nor does one that ended before the job's current version.
    fn has_chosen(&self, job: &Job, needs: &GroupNeeds, node: &Id) -> bool {
        self.slot_of(job, needs, node).is_some_and(|slot| {
            let last = slot.allocs.last().map(|id| self.alloc(id));
            self.is_live(slot)
                || last.is_some_and(|last| last.stopped.is_none() && last.changed.index > job.job_modify_index)
        })
    }

    /// Returns a contender for each node on which the group runs or could run.
    fn contenders<'t>(&'t self, job: &Job, group: usize, needs: &'t GroupNeeds) -> Vec<Contender<'t>> {
        let mut contenders = Vec::new();
        for (id, node) in &self.nodes {
            let slot = self.slot_of(job, needs, id);
            let is_live = slot.is_some_and(|slot| self.is_live(slot));
            // A node with a broken driver can still be expected to run the group.
            let fits = || needs.objections(node).all(|objection| matches!(objection, NodeNeed::Driver(_)));
            if is_live || (is_enabled(job, needs) && node.takes_work && fits()) {
                let group_on_node = GroupOnNode { group, node: id.clone() };
                contenders.push(Contender { group_on_node, limits: limits_on(node, group, needs), slot, is_live });
            }
        }
        contenders
    }

    /// Returns where `distinct_property` may keep a group from running. If more nodes fit than it allows, Nomad chooses
    /// among them. The job then belongs where it runs and, as far as the limit has room, where it ran last.
    fn surplus(&self, job: &Job) -> HashSet<GroupOnNode> {
        let groups = self.job(&job.key).needs.iter().filter_map(|needs| needs.groups()).flatten().enumerate();
        let limited = groups.filter(|(_, needs)| !needs.distinct.is_empty());
        let mut contenders: Vec<_> = limited.flat_map(|(group, needs)| self.contenders(job, group, needs)).collect();
        // The live contenders come first, then those that ran most recently, and last those that never ran.
        contenders.sort_by_key(|contender| {
            let GroupOnNode { group, node } = contender.group_on_node.clone();
            (!contender.is_live, Reverse(contender.slot.map(|slot| slot.placed)), group, node)
        });
        let mut demand: HashMap<ValueLimit<'_>, usize> = HashMap::default();
        for limit in contenders.iter().flat_map(|contender| &contender.limits) {
            *demand.entry(*limit).or_default() += 1;
        }
        let mut used: HashMap<ValueLimit<'_>, usize> = HashMap::default();
        let mut surplus = HashSet::default();
        for Contender { group_on_node, limits, slot, is_live } in contenders {
            let is_contested = limits.iter().any(|limit| demand.get(limit).is_some_and(|count| *count > limit.allowed));
            let has_room = limits.iter().all(|limit| used.get(limit).copied().unwrap_or(0) < limit.allowed);
            if is_live || !is_contested || (slot.is_some() && has_room) {
                for limit in limits {
                    *used.entry(limit).or_default() += 1;
                }
            } else {
                surplus.insert(group_on_node);
            }
        }
        surplus
    }
}

/// Returns the limits of `distinct_property` that an allocation of the group counts against on this node.
fn limits_on<'t>(node: &'t TrackedNode, group: usize, needs: &'t GroupNeeds) -> HashSet<ValueLimit<'t>> {
    let limits = needs.distinct.iter().filter_map(|rule| {
        Some(ValueLimit {
            group: (!rule.is_for_job).then_some(group),
            property: &rule.property,
            value: node.resolve(&rule.property)?,
            allowed: rule.allowed,
        })
    });
    limits.collect()
}

/// A count of 0 switches a group off.
fn is_enabled(job: &Job, needs: &GroupNeeds) -> bool {
    job.groups.iter().any(|group| *group.name == *needs.name && group.count > 0)
}
