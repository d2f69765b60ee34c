//! Adds up the resources, ports and devices that the allocations on a node hold, and caches the result.

use std::borrow::Cow;
use std::cell::{Cell, OnceCell};
use std::rc::Rc;
use std::sync::Arc;

use foldhash::HashSet;

use crate::cluster::health::allocs::HeldPort;
use crate::cluster::health::nodes::TrackedNode;
use crate::cluster::model::resources::{Resource, ResourceAmounts};
use crate::fsm::id::Id;
use crate::types::JobKey;

/// An allocation that takes up room.
pub struct Occupant {
    pub id: Id,
    pub job: JobKey,
    pub group: Arc<str>,
    pub demand: ResourceAmounts,
    pub ports: Box<[HeldPort]>,
    pub devices: Box<[String]>,
    pub is_stopping: bool,
}

#[derive(Clone, Default)]
pub struct NodeUsage {
    occupants: Vec<Rc<Occupant>>,
    held: ResourceAmounts,
    pub(super) port_count: usize,
    /// A port that two allocations hold, or that one holds although the node reserves it.
    pub(super) collision: Option<HeldPort>,
}

impl NodeUsage {
    pub fn new(node: &TrackedNode, occupants: Vec<Rc<Occupant>>) -> Self {
        let [memory, cpu, cores, disk] = [Resource::Memory, Resource::Cpu, Resource::Cores, Resource::Disk]
            .map(|resource| occupants.iter().map(|occupant| occupant.demand.of(resource)).fold(0, i64::saturating_add));
        let mut ports: Vec<_> = occupants.iter().flat_map(|occupant| &occupant.ports).collect();
        ports.sort_unstable();
        let collision = ports.chunk_by(|a, b| a == b).find_map(|holders| {
            let port = *holders.first()?;
            (holders.len() > 1 || node.equipment.reserves(port.number, &port.address)).then(|| port.clone())
        });
        let port_count = ports.len();
        NodeUsage { occupants, held: ResourceAmounts { memory, cpu, cores, disk }, port_count, collision }
    }

    pub fn with(&self, node: &TrackedNode, added: impl Iterator<Item = Rc<Occupant>>) -> Self {
        NodeUsage::new(node, self.occupants.iter().cloned().chain(added).collect())
    }

    pub fn without(&self, node: &TrackedNode, is_left_out: impl Fn(&Occupant) -> bool) -> Cow<'_, Self> {
        if !self.occupants.iter().any(|occupant| is_left_out(occupant)) {
            return Cow::Borrowed(self);
        }
        Cow::Owned(NodeUsage::new(
            node,
            self.occupants.iter().filter(|occupant| !is_left_out(occupant)).cloned().collect(),
        ))
    }

    pub fn occupants(&self) -> impl ExactSizeIterator<Item = &Occupant> {
        self.occupants.iter().map(|occupant| &**occupant)
    }

    pub fn held(&self, resource: Resource) -> i64 {
        self.held.of(resource)
    }

    pub(super) fn has(&self, alloc: &Id) -> bool {
        self.occupants.iter().any(|occupant| occupant.id == *alloc)
    }
}

/// Keeps the usage of a node. After a few of its allocations have changed, only those are read again.
#[derive(Default)]
pub struct UsageCache {
    current: OnceCell<NodeUsage>,
    outdated: Cell<Option<OutdatedUsage>>,
}

struct OutdatedUsage {
    occupants: Vec<Rc<Occupant>>,
    changed: HashSet<Id>,
}

impl UsageCache {
    pub fn note_change(&mut self, alloc: &Id) {
        let outdated = self.outdated.get_mut();
        if let Some(NodeUsage { occupants, .. }) = self.current.take() {
            *outdated = Some(OutdatedUsage { occupants, changed: HashSet::default() });
        }
        if let Some(usage) = outdated {
            usage.changed.insert(alloc.clone());
        }
        // With more changes than occupants, reading all allocations again is cheaper.
        outdated.take_if(|usage| usage.changed.len() > usage.occupants.len());
    }

    /// Returns the usage of `node`, which has these allocations. `read` returns `None` for one that holds no room
    /// there.
    pub fn get<'i, I: Iterator<Item = &'i Id>>(
        &self,
        node: &TrackedNode,
        allocs: impl FnOnce() -> I,
        read: impl Fn(&Id) -> Option<Rc<Occupant>>,
    ) -> &NodeUsage {
        self.current.get_or_init(|| {
            let Some(OutdatedUsage { mut occupants, changed }) = self.outdated.take() else {
                return NodeUsage::new(node, allocs().filter_map(read).collect());
            };
            occupants.retain(|occupant| !changed.contains(&occupant.id));
            occupants.extend(changed.iter().filter_map(read));
            NodeUsage::new(node, occupants)
        })
    }
}
