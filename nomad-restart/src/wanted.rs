//! Counts the slots that a group should have filled. The default of `--min-running` follows from that number.
//!
//! Only a service states it. A system job wants every node on which it has run, and the record remembers those, so that
//! the number does not sink when Nomad collects a failed allocation.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::model::Group;
use crate::reading::{JobNow, Reading};
use crate::record::Record;
use crate::slot::Slot;

pub fn count(group: &Group, now: &JobNow, record: &Record) -> usize {
    if now.job.is_service() {
        return group.count;
    }
    let vacant = record.owed_slots().filter(|slot| slot.may_be_in(&group.name) && slot.is_vacant(now));
    let mut without_node: Vec<&Slot> = Vec::new();
    for slot in vacant.filter(|slot| slot.node().is_none()) {
        if !without_node.iter().any(|counted| counted.is_same(slot)) {
            without_node.push(slot);
        }
    }
    // A slot from an earlier release's record may be one of the vacant nodes. Nothing shows that, so both count.
    now.live(&group.name).count() + vacant_nodes(&group.name, now, record).len() + without_node.len()
}

/// Returns the IDs of the nodes on which a group should have a live allocation, and has none.
pub fn vacant_nodes<'r>(group: &str, now: &JobNow, record: &'r Record) -> BTreeSet<&'r str> {
    let owed = record.owed_slots().filter(|slot| slot.may_be_in(group)).filter_map(|slot| slot.node());
    let remembered = record.nodes.0.get(group).into_iter().flat_map(BTreeMap::keys).map(String::as_str);
    let mut nodes: BTreeSet<_> = owed.chain(remembered).collect();
    for alloc in now.live(group) {
        nodes.remove(&*alloc.node_id);
    }
    nodes
}

/// The IDs of the nodes that each group of a system job wants, each with the second in which the group was placed there.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct WantedNodes(BTreeMap<String, BTreeMap<String, i64>>);

impl WantedNodes {
    /// A node is forgotten when its allocation is stopped or lost, or when the node is down, drained or removed.
    pub fn update(&mut self, reading: &Reading) {
        let now = &reading.now;
        let mut earlier = std::mem::take(&mut self.0);
        if !now.job.is_system() || now.job.stop {
            return;
        }
        for group in now.job.task_groups.iter().filter(|group| group.count > 0) {
            let mut wanted = earlier.remove(&group.name).unwrap_or_default();
            let mut allocs: Vec<_> = now.of_group(&group.name).collect();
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
