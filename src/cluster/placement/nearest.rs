//! Explains why a group fits no node: it finds the nodes that come nearest to fitting, and joins equal nodes into sets.
//!
//! Nodes are ranked first by how many of the job's pool, datacenters and constraints exclude them, so a constraint that
//! other nodes meet is not given as the reason. Next comes how much equipment they lack. A node that is only full is as
//! near as one that is only out of service, because the operator can mend either.
//!
//! A node is *of the right kind* if it is at worst full or out of service.

use std::cmp::Reverse;

use serde::{Deserialize, Serialize};

use super::need::{Hurdle, Lack, Need};
use super::reason::{NeedReason, NodeSample, ReasonScope};
use super::request::{NodeFit, UnmetNeed};
use crate::cluster::model::resources::Resource;

const SHOWN_SETS: usize = 2;
/// If a table would have more sets of nodes than this, nodes that differ only in their values are joined too.
const TABLE_SETS: usize = 12;

/// Why a group fits no node. Ledgers store this type, and JSON shows it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NearestNodes {
    /// The list is empty if the cluster has no nodes.
    pub nearest: Vec<NearestSet>,
    /// If the nearest nodes are of the right kind, this is what most other nodes of the pool and the datacenters lack.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub others: Option<OtherNodes>,
}

/// Nodes with the same unmet needs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NearestSet {
    pub nodes: NodeSample,
    pub unmet: Vec<NeedReason>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OtherNodes {
    pub count: usize,
    pub need: Need,
    pub lack: Lack,
}

/// How far a node is from fitting. The fields are compared in this order, and less is nearer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Distance {
    exclusions: usize,
    missing: usize,
    is_full_and_out_of_service: bool,
    is_full_or_out_of_service: bool,
}

/// Nodes that fall short in the same ways.
pub struct EqualNodes<'f> {
    pub example: &'f NodeFit<'f>,
    pub all: Vec<&'f NodeFit<'f>>,
}

impl EqualNodes<'_> {
    fn count(&self) -> usize {
        self.all.iter().map(|fit| fit.weight).sum()
    }
}

impl NodeFit<'_> {
    fn distance(&self) -> Distance {
        let count = |hurdle| self.unmet.iter().filter(|unmet| unmet.hurdle() == hurdle).count();
        let [is_full, is_out] = [Hurdle::Full, Hurdle::OutOfService].map(|hurdle| count(hurdle) > 0);
        Distance {
            exclusions: count(Hurdle::Excluded),
            missing: count(Hurdle::Unequipped),
            is_full_and_out_of_service: is_full && is_out,
            is_full_or_out_of_service: is_full || is_out,
        }
    }

    pub fn has_same_values(&self, other: &NodeFit<'_>) -> bool {
        self.unmet.iter().zip(&other.unmet).all(|(a, b)| a.has.values == b.has.values)
    }
}

/// Joins equal nodes into sets, the nearest first, and of equally near ones the largest. Returns `None` if that gives
/// more than `limit` sets.
fn into_sets<'f>(
    fits: &'f [NodeFit<'f>],
    limit: usize,
    are_equal: impl Fn(&NodeFit<'_>, &NodeFit<'_>) -> bool,
) -> Option<Vec<EqualNodes<'f>>> {
    let mut sets = Vec::<EqualNodes<'f>>::new();
    for fit in fits {
        match sets.iter_mut().find(|set| are_equal(set.example, fit)) {
            Some(set) => set.all.push(fit),
            None => sets.push(EqualNodes { example: fit, all: vec![fit] }),
        }
        if sets.len() > limit {
            return None;
        }
    }
    sets.sort_by_cached_key(|set| {
        let needs: Vec<_> = set.example.unmet.iter().map(UnmetNeed::identity).collect();
        (set.example.distance(), Reverse(set.count()), Reverse(needs), set.all.iter().map(|fit| &fit.node.name).min())
    });
    Some(sets)
}

/// Joins the nodes into the sets that a table shows as one row each.
pub fn equal_nodes<'f>(fits: &'f [NodeFit<'f>]) -> Vec<EqualNodes<'f>> {
    let are_alike =
        |a: &NodeFit<'_>, b: &NodeFit<'_>| a.is_like(b) && a.is_certain == b.is_certain && a.unknown == b.unknown;
    if let Some(sets) = into_sets(fits, TABLE_SETS, |a, b| are_alike(a, b) && a.has_same_values(b)) {
        return sets;
    }
    into_sets(fits, usize::MAX, are_alike).unwrap_or_default()
}

/// Which nodes a comparison is about.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ComparedNodes {
    /// The nodes are all those of the cluster, and the group needs one of them.
    AllForOne,
    /// The nodes are all those of the cluster, and the group belongs on each one of the right kind.
    AllForEach,
    /// The nodes are those on which a system job does not run yet.
    Remaining,
}

impl NearestNodes {
    /// Returns `None` if a node may fit, or if none of the `Remaining` nodes is of the right kind.
    pub fn among<'f>(fits: &'f [NodeFit<'f>], compared: ComparedNodes) -> Option<Self> {
        let has_nothing_left = compared == ComparedNodes::Remaining && !fits.iter().any(NodeFit::is_right_kind);
        if has_nothing_left || fits.iter().any(|fit| fit.unmet.is_empty()) {
            return None;
        }
        let sets = into_sets(fits, usize::MAX, |a, b| a.is_like(b))?;
        let shown = nearest_sets(&sets, compared);
        let nearest = shown.iter().map(|set| NearestSet {
            nodes: NodeSample::of(&set.all),
            unmet: set.example.unmet.iter().map(|unmet| reason(unmet, &shown, &sets, compared)).collect(),
        });
        let mentions_others =
            compared == ComparedNodes::AllForOne && shown.iter().all(|set| set.example.is_right_kind());
        Some(NearestNodes {
            nearest: nearest.collect(),
            others: if mentions_others { other_nodes(&sets) } else { None },
        })
    }

    /// Returns true if some of the nearest nodes lack the resource, and would have enough if they were empty.
    pub fn are_crowded(&self, resource: Resource) -> bool {
        self.nearest.iter().flat_map(|set| &set.unmet).any(|reason| match (&reason.need, reason.capacity) {
            (Need::Resource { name, amount }, Some(capacity)) => *name == resource && *amount <= capacity,
            _ => false,
        })
    }

    /// Returns the unmet needs of the nearest nodes, each once.
    pub fn reasons(&self) -> Vec<&NeedReason> {
        let mut reasons = Vec::new();
        for reason in self.nearest.iter().flat_map(|set| &set.unmet) {
            if !reasons.contains(&reason) {
                reasons.push(reason);
            }
        }
        // A shortage on nodes that are wrong anyway matters least, and a need that no node meets matters most.
        let are_only_full = reasons.first().is_some_and(|first| first.hurdle() == Hurdle::Full);
        if !are_only_full {
            reasons.sort_by_key(|reason| (reason.hurdle() == Hurdle::Full, reason.scope == ReasonScope::Some));
        }
        reasons
    }
}

/// Chooses the few sets to show among those that are equally near. `sets` must be sorted by distance.
fn nearest_sets<'s, 'f>(sets: &'s [EqualNodes<'f>], compared: ComparedNodes) -> Vec<&'s EqualNodes<'f>> {
    let equally_near = sets.chunk_by(|a, b| a.example.distance() == b.example.distance()).next().unwrap_or_default();
    let has_more_unmet_than_another = |fit: &NodeFit<'_>| {
        let mut others = equally_near.iter().map(|set| set.example);
        others.any(|other| other.hurdle() == fit.hurdle() && other.unmet.len() < fit.unmet.len())
    };
    let is_needed_anyway = |fit: &NodeFit<'_>| compared != ComparedNodes::AllForOne && fit.is_usable();
    let nearest =
        equally_near.iter().filter(|set| is_needed_anyway(set.example) || !has_more_unmet_than_another(set.example));
    let mut shown: Vec<_> = nearest.take(SHOWN_SETS).collect();
    // Making room does not help on a node that is too small, so a larger one is shown even if it takes more steps.
    let is_too_small = |set: &EqualNodes<'_>| set.all.iter().all(|fit| fit.is_too_small());
    if compared == ComparedNodes::AllForOne
        && shown.iter().all(|set| is_too_small(set))
        && let Some(large) = sets.iter().find(|set| set.example.is_right_kind() && !is_too_small(set))
    {
        shown.truncate(SHOWN_SETS - 1);
        shown.push(large);
    }
    shown.sort_by_key(|set| Reverse(set.example.hurdle()));
    shown
}

/// Describes a need for the whole cluster or pool if it is unmet in all of that, and otherwise for the `shown` nodes.
fn reason<'f>(
    unmet: &UnmetNeed<'_>,
    shown: &[&EqualNodes<'f>],
    sets: &[EqualNodes<'f>],
    compared: ComparedNodes,
) -> NeedReason {
    let is_in_pool =
        |set: &&EqualNodes<'_>| !set.example.unmet.iter().any(|other| matches!(other.need, Need::Pool { .. }));
    let shares = |set: &EqualNodes<'_>| set.example.find(unmet).is_some();
    let is_unmet_in_whole_pool =
        || shown.iter().filter(|set| shares(set)).all(is_in_pool) && sets.iter().filter(is_in_pool).all(shares);
    let (scope, described) = if compared == ComparedNodes::Remaining || unmet.hurdle() == Hurdle::Full {
        (ReasonScope::Some, shown.to_vec())
    } else if sets.iter().all(shares) {
        (ReasonScope::Cluster, sets.iter().collect())
    } else if is_unmet_in_whole_pool() {
        (ReasonScope::Pool, sets.iter().filter(is_in_pool).collect())
    } else {
        (ReasonScope::Some, shown.to_vec())
    };
    let reason = NeedReason::of(unmet, described.iter().flat_map(|set| set.all.iter().copied()), scope);
    let elsewhere = if shown.iter().all(|set| shares(set)) { elsewhere(unmet, sets) } else { None };
    NeedReason { elsewhere: elsewhere.map(Box::new), ..reason }
}

/// Returns what keeps the group from the nearest nodes that do have the missing thing. That is worth saying only if
/// they are in another pool or datacenter, or if the thing is one that few nodes have.
fn elsewhere(unmet: &UnmetNeed<'_>, sets: &[EqualNodes<'_>]) -> Option<NeedReason> {
    // A node without the plugin is not asked for its topology.
    if !matches!(unmet.has.lack, Lack::Missing | Lack::Different) || matches!(unmet.need, Need::Topology { .. }) {
        return None;
    }
    let meets = |fit: &NodeFit<'_>| {
        !fit.unknown.contains(&unmet.need) && !fit.unmet.iter().any(|other| other.need.covers(unmet.need))
    };
    let set = sets.iter().find(|set| set.all.iter().all(|fit| meets(fit)))?;
    let obstacle = set.example.unmet.first()?;
    let is_rare =
        unmet.hurdle() == Hurdle::Excluded || matches!(unmet.need, Need::HostVolume { .. } | Need::Device { .. });
    (is_rare || obstacle.need.is_location())
        .then(|| NeedReason::of(obstacle, set.all.iter().copied(), ReasonScope::Some))
}

/// Returns the most common first obstacle among the nodes in the job's pool and datacenters that are of the wrong kind.
fn other_nodes(sets: &[EqualNodes<'_>]) -> Option<OtherNodes> {
    let others = sets.iter().filter(|set| set.example.is_reached() && !set.example.is_right_kind());
    let count = |unmet: &UnmetNeed<'_>| -> usize {
        others.clone().filter(|set| set.example.find(unmet).is_some()).map(EqualNodes::count).sum()
    };
    let needs = others.clone().filter_map(|set| set.example.unmet.first());
    let commonest = needs.max_by_key(|unmet| (count(unmet), Reverse(unmet.identity())))?;
    Some(OtherNodes { count: count(commonest), lack: commonest.common_lack(), need: commonest.need.clone() })
}
