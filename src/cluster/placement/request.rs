//! Lists everything that one more allocation of a group needs, and compares that list with a node.

use std::borrow::Cow;

use super::need::{Hurdle, Lack, Need};
use super::usage::NodeUsage;
use super::volumes::KnownVolumes;
use crate::cluster::health::nodes::TrackedNode;
use crate::cluster::model::GroupModel;
use crate::cluster::model::needs::GroupNeeds;
use crate::cluster::model::resources::ResourceAmounts;
use crate::cluster::model::scheduler::SchedulerRules;
use crate::types::JobKey;

/// What the cluster adds to the needs of a group.
pub struct PlacementContext<'c> {
    pub job: &'c JobKey,
    /// The number of the allocation, which chooses its `per_alloc` volumes.
    pub number: i64,
    pub demand: ResourceAmounts,
    pub rules: SchedulerRules,
    /// The allocations of the job that count against its `distinct_property`.
    pub peers: Vec<PlacedPeer<'c>>,
    pub volumes: KnownVolumes<'c>,
    pub is_on_every_node: bool,
    /// False if the nodes can have allocations that the evidence lacks.
    pub knows_all_allocs: bool,
}

pub struct PlacedPeer<'c> {
    pub group: &'c str,
    pub node: &'c TrackedNode,
}

pub struct PlacementRequest<'r> {
    pub(super) needs: &'r GroupNeeds,
    pub(super) context: &'r PlacementContext<'r>,
    requirements: Vec<Requirement<'r>>,
}

type NeedTest<'r> = Box<dyn for<'n> Fn(&'n TrackedNode, &NodeUsage) -> NeedAnswer<'n> + 'r>;

struct Requirement<'r> {
    need: Need,
    test: NeedTest<'r>,
}

#[derive(Clone)]
pub(super) enum NeedAnswer<'n> {
    Met,
    Unknown,
    Unmet(Shortcoming<'n>),
}

/// What a node has instead of a need. The values can still contain secrets.
#[derive(Clone)]
pub struct Shortcoming<'n> {
    pub lack: Lack,
    pub(super) values: Vec<Cow<'n, str>>,
    pub amounts: Option<NodeResource>,
}

/// How much of a resource a node has.
#[derive(Clone, Copy)]
pub struct NodeResource {
    pub capacity: i64,
    pub free: i64,
}

pub struct UnmetNeed<'n> {
    pub need: &'n Need,
    /// The position of the need in its request.
    pub(super) position: usize,
    pub has: Shortcoming<'n>,
}

/// The comparison of a request with one node. The node fits if nothing is unmet and the result is certain.
pub struct NodeFit<'n> {
    pub node: &'n TrackedNode,
    /// The unmet needs, the hardest to meet first.
    pub unmet: Vec<UnmetNeed<'n>>,
    /// The needs that could not be judged.
    pub unknown: Vec<&'n Need>,
    pub is_certain: bool,
    /// The number of nodes that this comparison stands for. It is more than 1 only in a sample.
    pub(super) weight: usize,
}

impl<'n> NeedAnswer<'n> {
    pub(super) fn unmet<V: Into<Cow<'n, str>>>(lack: Lack, values: impl IntoIterator<Item = V>) -> Self {
        let mut values: Vec<_> = values.into_iter().map(Into::into).collect();
        values.sort_unstable();
        values.dedup();
        NeedAnswer::Unmet(Shortcoming { lack, values, amounts: None })
    }

    pub(super) fn lacking(lack: Lack) -> Self {
        NeedAnswer::Unmet(Shortcoming { lack, values: Vec::new(), amounts: None })
    }

    /// Compares the wanted `amount` with what is left of a `capacity` of which `held` is in use.
    pub(super) fn if_enough(amount: i64, capacity: i64, held: i64) -> Self {
        let free = capacity.saturating_sub(held).max(0);
        if free >= amount {
            return NeedAnswer::Met;
        }
        NeedAnswer::Unmet(Shortcoming {
            lack: Lack::Exhausted,
            values: Vec::new(),
            amounts: Some(NodeResource { capacity, free }),
        })
    }
}

impl<'r> PlacementRequest<'r> {
    /// `group` and `needs` must be from the same version of the job.
    pub fn new(group: GroupModel<'_>, needs: &'r GroupNeeds, context: &'r PlacementContext<'r>) -> Self {
        let mut request = PlacementRequest { needs, context, requirements: Vec::new() };
        request.require_description(group);
        request.require_csi_volumes();
        request.require_room();
        request
    }

    pub(super) fn require(
        &mut self,
        need: Need,
        test: impl for<'n> Fn(&'n TrackedNode, &NodeUsage) -> NeedAnswer<'n> + 'r,
    ) {
        self.requirements.push(Requirement { need, test: Box::new(test) });
    }

    /// Returns true if only a change of a node or of its allocations can change the comparison with that node.
    pub fn depends_only_on_node(&self) -> bool {
        self.needs.distinct.is_empty() && self.needs.csi_volumes.is_empty() && self.needs.host_volumes.is_empty()
    }

    pub fn compare<'n>(&'n self, node: &'n TrackedNode, usage: &NodeUsage) -> NodeFit<'n> {
        let mut unknown = Vec::new();
        let mut unmet = Vec::<UnmetNeed<'n>>::new();
        for (position, Requirement { need, test }) in self.requirements.iter().enumerate() {
            match test(node, usage) {
                NeedAnswer::Met => {}
                NeedAnswer::Unknown => unknown.push(need),
                NeedAnswer::Unmet(_) if unmet.iter().any(|earlier| earlier.need.covers(need)) => {}
                NeedAnswer::Unmet(has) => unmet.push(UnmetNeed { need, position, has }),
            }
        }
        // An allocation shares its ports with its successor while it stops, which matters only if nothing else does.
        if unmet.len() > 1
            && usage.collision.is_some()
            && usage.without(node, |occupant| occupant.is_stopping).collision.is_none()
        {
            unmet.retain(|unmet| *unmet.need != Need::NoPortCollision);
        }
        unmet.sort_by_key(UnmetNeed::hurdle);
        let is_certain = unknown.is_empty() && self.context.knows_all_allocs && self.needs.has_borrowed_networks(node);
        NodeFit { node, unmet, unknown, is_certain, weight: 1 }
    }
}

impl UnmetNeed<'_> {
    pub fn hurdle(&self) -> Hurdle {
        self.need.hurdle(self.has.lack)
    }

    /// Returns a key that is equal for two nodes if they fall short of the same need in the same way.
    pub(super) fn identity(&self) -> impl Ord + Copy + use<> {
        (self.position, self.common_lack())
    }

    /// Returns the lack by which nodes are grouped. It is the same whether the property that a constraint reads has
    /// another value or none.
    pub(super) fn common_lack(&self) -> Lack {
        if let Need::Constraint { .. } = self.need { Lack::Different } else { self.has.lack }
    }
}

impl<'n> NodeFit<'n> {
    /// Returns the hurdle of the hardest unmet need, or `None` if no need is known to be unmet.
    pub fn hurdle(&self) -> Option<Hurdle> {
        self.unmet.first().map(UnmetNeed::hurdle)
    }

    /// Returns true if the node is at worst full or out of service.
    pub fn is_right_kind(&self) -> bool {
        self.hurdle().is_none_or(|hurdle| hurdle >= Hurdle::OutOfService)
    }

    /// Returns true if the node is at worst full.
    pub fn is_usable(&self) -> bool {
        self.hurdle().is_none_or(|hurdle| hurdle == Hurdle::Full)
    }

    /// Returns true if the node would lack a resource for one allocation even if it were empty.
    pub fn is_too_small(&self) -> bool {
        self.unmet.iter().any(|unmet| match (unmet.need, unmet.has.amounts) {
            (Need::Resource { amount, .. }, Some(amounts)) => amounts.capacity < *amount,
            _ => false,
        })
    }

    pub fn is_certainly_right_kind(&self) -> bool {
        let decides_kind = |need: &&Need| {
            matches!(need, Need::Constraint { .. } | Need::Feature { .. } | Need::Device { .. } | Need::Topology { .. })
        };
        self.is_right_kind() && !self.unknown.iter().any(decides_kind)
    }

    /// Returns true if the node is in the job's pool and datacenters.
    pub fn is_reached(&self) -> bool {
        !self.unmet.iter().any(|unmet| unmet.need.is_location())
    }

    /// Returns true if both nodes fall short of the same needs in the same ways, whatever their values are.
    pub fn is_like(&self, other: &NodeFit<'_>) -> bool {
        self.unmet.iter().map(UnmetNeed::identity).eq(other.unmet.iter().map(UnmetNeed::identity))
    }

    /// Returns the unmet need in which this node falls short in the same way as the example.
    pub fn find(&self, example: &UnmetNeed<'_>) -> Option<&UnmetNeed<'n>> {
        self.unmet.iter().find(|unmet| unmet.identity() == example.identity())
    }
}
