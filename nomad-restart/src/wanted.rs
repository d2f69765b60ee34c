//! Counts the allocations that a group should have. The default of `--min-running` follows from that number.
//!
//! Only a service states the number. For other jobs, it is that of the live allocations and the vacant slots, where a
//! slot is one of a group's count or a node. A system job wants every node on which it has run. The record remembers
//! those nodes, so that the number does not decrease when Nomad collects a failed allocation.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::model::Group;
use crate::reading::{JobState, Reading};
use crate::record::Record;
use crate::slot::Slot;

pub fn count(group: &Group, state: &JobState, record: &Record) -> usize {
    if state.job.is_service() {
        return group.count;
    }
    let vacant = record.owed_slots().filter(|slot| slot.may_be_in(&group.name) && slot.is_vacant(state));
    let mut without_node: Vec<&Slot> = Vec::new();
    for slot in vacant.filter(|slot| slot.node().is_none()) {
        if !without_node.iter().any(|counted| counted.is_same(slot)) {
            without_node.push(slot);
        }
    }
    // A slot from an earlier release's record may be one of the vacant nodes. Nothing shows that, so both count.
    state.live(&group.name).count() + vacant_nodes(&group.name, state, record).len() + without_node.len()
}

/// Returns the IDs of the nodes on which a group should have a live allocation, and has none.
pub fn vacant_nodes<'r>(group: &str, state: &JobState, record: &'r Record) -> BTreeSet<&'r str> {
    let owed = record.owed_slots().filter(|slot| slot.may_be_in(group)).filter_map(|slot| slot.node());
    let remembered = record.nodes.of_group(group);
    let mut nodes: BTreeSet<_> = owed.chain(remembered).collect();
    for alloc in state.live(group) {
        nodes.remove(&*alloc.node_id);
    }
    nodes
}

/// For each group of a system job, this has the IDs of the nodes that the group wants. Each node has the Unix time at
/// which the group was placed there.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct WantedNodes(BTreeMap<String, BTreeMap<String, i64>>);

impl WantedNodes {
    fn of_group(&self, group: &str) -> impl Iterator<Item = &str> + use<'_> {
        self.0.get(group).into_iter().flat_map(BTreeMap::keys).map(String::as_str)
    }

    /// Adds the nodes that have an allocation. A node is forgotten when its allocation is stopped or lost, or when the
    /// node is down, drained or removed.
    pub fn update(&mut self, reading: &Reading) {
        let state = &reading.state;
        let mut earlier = std::mem::take(&mut self.0);
        if !state.job.is_system() || state.job.stop {
            return;
        }
        for group in state.job.task_groups.iter().filter(|group| group.count > 0) {
            let mut wanted = earlier.remove(&group.name).unwrap_or_default();
            let mut allocs: Vec<_> = state.of_group(&group.name).collect();
            allocs.sort_by_key(|alloc| alloc.create_index);
            for alloc in allocs {
                if alloc.is_live() || alloc.awaits_replacement() {
                    wanted.insert(alloc.node_id.clone(), alloc.create_time / 1_000_000_000);
                } else if !alloc.is_preempted() && alloc.next().is_none() {
                    wanted.remove(&alloc.node_id);
                }
            }
            if let Some(nodes) = &reading.nodes {
                wanted.retain(|id, placed| {
                    nodes.why_unwanted(id, Timestamp::from_second(*placed).unwrap_or_default()).is_none()
                });
            }
            self.0.insert(group.name.clone(), wanted);
        }
    }
}
