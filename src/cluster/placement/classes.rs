//! Sorts the nodes into classes that fall short of a group in the same way, and keeps those classes between entries.
//!
//! When a thousand nodes go down, a blocked job gets a new description after each of them. Only the changed nodes and
//! the first few nodes of each class are compared again.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::rc::Rc;

use foldhash::{HashMap, HashSet};

use super::reason::SHOWN;
use super::request::NodeFit;
use crate::cluster::health::nodes::TrackedNode;
use crate::fsm::id::Id;
use crate::fsm::row::Origin;
use crate::types::Index;

/// The classes of all groups together hold at most this many nodes. Further groups are compared with every node.
const MAX_MEMBERS: usize = 100_000;
const MAX_GROUPS: usize = 1024;

/// All classes are forgotten once the list of changes has this many for each node of the cluster, which bounds that
/// list.
const CHANGES_PER_NODE: usize = 16;

/// Everything that a comparison depends on, apart from the node and its allocations.
#[derive(PartialEq, Eq, Hash)]
pub struct ComparisonKey {
    pub version: Origin,
    pub group: String,
    pub job_modify_index: Index,
    pub is_canary: bool,
}

/// The classes of nodes for each group that has been compared with all nodes.
#[derive(Default)]
pub struct NodeClasses {
    by_group: RefCell<HashMap<ComparisonKey, GroupClasses>>,
    /// The nodes that have changed, or whose allocations have, in the order of the changes.
    changes: Vec<Id>,
}

#[derive(Default)]
struct GroupClasses {
    /// How many of the changes these classes include. It is `None` until all nodes have been compared.
    known_changes: Option<usize>,
    members: HashMap<Id, Rc<Member>>,
    /// The members of each class, by the hash from [`class_of`].
    classes: HashMap<u64, BTreeSet<Rc<Member>>>,
}

/// A node in a class. The members of a class sort by their names.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Member {
    name: String,
    id: Id,
    class: u64,
}

impl NodeClasses {
    pub fn note_change(&mut self, node: &Id, cluster_size: usize) {
        if self.changes.len() > CHANGES_PER_NODE * cluster_size {
            *self = NodeClasses::default();
        } else if !self.by_group.get_mut().is_empty() {
            self.changes.push(node.clone());
        }
    }

    /// Returns the comparisons with the first few nodes of each class, weighted so that they stand for all `nodes`.
    /// `compare` returns `None` for a node that is left out.
    pub fn sample<'n>(
        &self,
        key: ComparisonKey,
        nodes: &HashMap<Id, TrackedNode>,
        compare: &dyn Fn(&Id) -> Option<NodeFit<'n>>,
    ) -> Vec<NodeFit<'n>> {
        let mut by_group = self.by_group.borrow_mut();
        let limit = MAX_GROUPS.min(MAX_MEMBERS / nodes.len().max(1));
        if by_group.len() > limit {
            by_group.clear();
        } else if by_group.len() == limit {
            // A group that has missed this many changes is probably no longer blocked.
            let oldest = self.changes.len().saturating_sub(nodes.len());
            by_group.retain(|_, group| group.known_changes.is_some_and(|included| included >= oldest));
        }
        if by_group.len() == limit && !by_group.contains_key(&key) {
            return nodes.keys().filter_map(compare).collect();
        }
        let group = by_group.entry(key).or_default();
        let changed: HashSet<&Id> = match group.known_changes.replace(self.changes.len()) {
            Some(included) => self.changes.iter().skip(included).collect(),
            None => nodes.keys().collect(),
        };
        for id in changed {
            group.update(id, compare(id));
        }
        let mut fits = Vec::new();
        for members in group.classes.values() {
            // A reason can name any of these nodes. The first of them also counts for those that are left out.
            let mut shown = members.iter().take(SHOWN).filter_map(|member| compare(&member.id));
            let weight = 1 + members.len().saturating_sub(SHOWN);
            if let Some(first) = shown.next() {
                fits.push(NodeFit { weight, ..first });
            }
            fits.extend(shown);
        }
        fits
    }
}

impl GroupClasses {
    fn update(&mut self, id: &Id, fit: Option<NodeFit<'_>>) {
        let new = fit.map(|fit| Member { name: fit.node.name.clone(), id: id.clone(), class: class_of(&fit) });
        if self.members.get(id).map(|old| &**old) == new.as_ref() {
            return;
        }
        if let Some(old) = self.members.remove(id)
            && let Some(members) = self.classes.get_mut(&old.class)
        {
            members.remove(&old);
            if members.is_empty() {
                self.classes.remove(&old.class);
            }
        }
        if let Some(new) = new.map(Rc::new) {
            self.classes.entry(new.class).or_default().insert(new.clone());
            self.members.insert(id.clone(), new);
        }
    }
}

/// Returns a hash of everything that `NearestNodes` and the doctor's `broken_node` read, apart from the node's name.
fn class_of(fit: &NodeFit<'_>) -> u64 {
    let mut hasher = DefaultHasher::new();
    (fit.node.is_down, fit.node.lacks_every_driver(), &fit.unknown).hash(&mut hasher);
    for unmet in &fit.unmet {
        let capacity = unmet.has.amounts.map(|amounts| amounts.capacity);
        (unmet.position, unmet.has.lack, &unmet.has.values, capacity).hash(&mut hasher);
    }
    hasher.finish()
}
