//! Whether problems are confined to one node, or to nodes with a trait that healthy nodes lack.

use std::collections::{BTreeMap, BTreeSet};

use super::objects;
use crate::doctor::links::{NodeTrait, Place};
use crate::doctor::{Problem, ProblemObject};

/// Failures on this many nodes can show a trait although most nodes with it run none of the jobs.
const WITNESSES: usize = 3;
/// How likely it may be that failures on random nodes all have the trait.
const CHANCE: f64 = 0.002;

#[derive(Clone, Debug)]
pub(super) enum SharedPlace {
    Node(String),
    Trait {
        /// The first, and any other that exactly the same nodes have.
        texts: Vec<String>,
        /// How many nodes have it.
        nodes: usize,
    },
}

fn nodes_of<'p>(problems: &[&'p Problem]) -> BTreeSet<&'p String> {
    problems.iter().flat_map(|problem| &problem.evidence.nodes).collect()
}

fn places<'p>(problems: &[&'p Problem]) -> Option<Vec<&'p Place>> {
    problems.iter().map(|problem| problem.links.place.as_ref()).collect()
}

/// Those that all have, the most telling first.
fn common_traits<'p>(problems: &[&'p Problem]) -> Vec<&'p NodeTrait> {
    let Some((first, others)) = places(problems).and_then(|places| Some((*places.first()?, places))) else {
        return Vec::new();
    };
    first
        .traits
        .iter()
        .filter(|shared| others.iter().all(|place| place.traits.iter().any(|own| own.text == shared.text)))
        .collect()
}

fn common_node<'p>(problems: &[&'p Problem]) -> Option<&'p String> {
    let places = places(problems)?;
    places.first()?.node.as_ref().filter(|node| places.iter().all(|place| place.node.as_ref() == Some(node)))
}

/// How many of the jobs work on other nodes.
fn witnesses(problems: &[&Problem]) -> usize {
    objects(problems.iter().filter(|problem| problem.links.place.as_ref().is_some_and(|place| place.works_elsewhere)))
        .len()
}

/// In a small cluster, unrelated jobs often fail on one node.
fn is_node_at_fault(problems: &[&Problem]) -> bool {
    let is_failing = |place: &&Place| place.is_node_failing && place.cluster_size > 1;
    witnesses(problems) >= 2
        || (objects(problems).len() > 2 && places(problems).is_some_and(|places| places.iter().any(is_failing)))
}

fn is_trait_at_fault(problems: &[&Problem], shared: &NodeTrait) -> bool {
    let (affected, size) =
        (nodes_of(problems).len(), places(problems).and_then(|places| Some(places.first()?.cluster_size)).unwrap_or(0));
    let is_nearly_all = affected >= shared.nodes || (affected >= WITNESSES && 4 * affected >= 3 * shared.nodes);
    if problems.iter().all(|problem| problem.object_kind == ProblemObject::Node) {
        return affected > 1 && is_nearly_all;
    }
    let chance = (shared.nodes as f64 / size.max(1) as f64).powi(affected.try_into().unwrap_or(i32::MAX));
    affected > 1
        && shared.nodes < size
        && (witnesses(problems) >= 2 || (witnesses(problems) == 1 && affected >= WITNESSES))
        && (is_nearly_all || (affected >= WITNESSES && chance < CHANCE))
}

/// What all these problems share, if the evidence blames it.
pub(super) fn shared(problems: &[&Problem]) -> Option<SharedPlace> {
    if let Some(node) = common_node(problems)
        .filter(|_| places(problems).is_some_and(|places| places.iter().any(|place| place.cluster_size > 1)))
    {
        return Some(SharedPlace::Node(node.clone()));
    }
    let mut traits = common_traits(problems);
    traits.retain(|shared| is_trait_at_fault(problems, shared));
    let nodes = traits.iter().map(|shared| shared.nodes).min()?;
    let texts = traits.iter().filter(|shared| shared.nodes == nodes).map(|shared| shared.text.clone());
    Some(SharedPlace::Trait { texts: texts.collect(), nodes })
}

/// The place that explains most of these units, each a list of problems, and which of them it explains.
pub(super) fn best(units: &[Vec<&Problem>]) -> Option<(SharedPlace, Vec<bool>)> {
    let (mut by_node, mut by_trait) =
        (BTreeMap::<_, Vec<usize>>::new(), BTreeMap::<_, (&NodeTrait, Vec<usize>)>::new());
    for (at, unit) in units.iter().enumerate() {
        common_node(unit).into_iter().for_each(|node| by_node.entry(node).or_default().push(at));
        common_traits(unit)
            .into_iter()
            .for_each(|shared| by_trait.entry(&shared.text).or_insert((shared, Vec::new())).1.push(at));
    }
    let problems =
        |members: &[usize]| Vec::from_iter(members.iter().filter_map(|at| units.get(*at)).flatten().copied());
    let is_several = |members: &[usize]| members.len() > 1 && objects(&problems(members)).len() > 1;
    let traits = by_trait
        .into_values()
        .filter(|(shared, members)| is_several(members) && is_trait_at_fault(&problems(members), shared));
    // A trait that no healthy node has comes before one that a few have.
    let by_trait = traits
        .max_by_key(|(shared, members)| (nodes_of(&problems(members)).len() >= shared.nodes, members.len()))
        .map(|(_, members)| members);
    let by_node = || {
        by_node
            .into_values()
            .filter(|members| is_several(members) && is_node_at_fault(&problems(members)))
            .max_by_key(Vec::len)
    };
    let members = by_trait.or_else(by_node)?;
    Some((shared(&problems(&members))?, (0..units.len()).map(|at| members.binary_search(&at).is_ok()).collect()))
}
