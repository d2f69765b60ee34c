//! Decides whether problems are confined to one node, or to nodes with a trait that healthy nodes lack. A *trait* is a
//! property that several nodes can share, such as their rack or a version of a driver.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::count_objects;
use super::members::IncidentMember;
use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::health::thresholds::JOINT_ONSET;

use crate::doctor::types::places::Place;

/// Failures on this many nodes can show a trait although most nodes with it run none of the jobs.
const FEWEST_NODES: usize = 3;
/// How likely it may be that failures on random nodes all have the trait.
const MAX_CHANCE: f64 = 0.002;

#[derive(Clone, Debug)]
pub(super) enum SharedPlace {
    Node(String),
    Trait {
        /// The first trait, and any other that the same number of nodes have.
        texts: Vec<String>,
        spread: TraitSpread,
    },
}

/// How far some problems have spread among the nodes with one trait.
#[derive(Clone, Copy, Debug)]
pub(super) struct TraitSpread {
    /// The nodes that have had one of the problems, as far as the problems show.
    pub affected: usize,
    /// The nodes with the trait. Their number grows during an upgrade, so this is the most that any problem has seen.
    pub nodes: usize,
    cluster_size: usize,
}

impl TraitSpread {
    fn of(members: &[&IncidentMember<'_>], text: &str) -> Self {
        let affected = members.iter().flat_map(|member| member.nodes()).collect::<BTreeSet<_>>().len();
        let traits = places(members).flat_map(|place| &place.traits).filter(|node_trait| node_trait.text == text);
        let nodes = traits.map(|node_trait| node_trait.nodes).fold(affected, usize::max);
        let cluster_size = places(members).map(|place| place.cluster_size).max().unwrap_or_default();
        TraitSpread { affected, nodes, cluster_size }
    }

    pub fn is_all(self) -> bool {
        self.affected == self.nodes
    }

    /// Returns true if all nodes with the trait are affected, or at least three quarters of several.
    fn is_nearly_all(self) -> bool {
        self.is_all() || (self.affected >= FEWEST_NODES && 4 * self.affected >= 3 * self.nodes)
    }

    /// Returns true if as many random nodes would hardly all have the trait.
    fn is_beyond_chance(self) -> bool {
        let share = self.nodes as f64 / self.cluster_size.max(1) as f64;
        self.affected >= FEWEST_NODES && share.powi(self.affected.try_into().unwrap_or(i32::MAX)) < MAX_CHANCE
    }
}

fn places<'p>(members: &[&IncidentMember<'p>]) -> impl Iterator<Item = &'p Place> {
    members.iter().filter_map(|member| member.place())
}

/// Returns the traits that all members have, in the order of the first.
fn common_traits<'p>(members: &[&IncidentMember<'p>]) -> Vec<&'p str> {
    let texts = |member: &IncidentMember<'p>| {
        member.place().into_iter().flat_map(|place| &place.traits).map(|node_trait| &*node_trait.text)
    };
    let Some((first, others)) = members.split_first() else { return Vec::new() };
    texts(first).filter(|text| others.iter().all(|other| texts(other).any(|other_text| other_text == *text))).collect()
}

fn common_node<'p>(members: &[&IncidentMember<'p>]) -> Option<&'p str> {
    let node = |member: &IncidentMember<'p>| member.place()?.node.as_deref();
    node(members.first()?).filter(|first| members.iter().all(|member| node(member) == Some(first)))
}

/// Counts the jobs that work on other nodes.
fn count_working_elsewhere(members: &[&IncidentMember<'_>]) -> usize {
    let working = members.iter().filter(|member| member.place().is_some_and(|place| place.works_elsewhere));
    count_objects(&working.copied().collect::<Vec<_>>())
}

/// In a small cluster, unrelated jobs often fail on one node, so that alone does not blame the node.
fn is_node_at_fault(members: &[&IncidentMember<'_>]) -> bool {
    if count_working_elsewhere(members) >= 2 {
        return true;
    }
    let is_node_failing = places(members).any(|place| place.is_node_failing && place.cluster_size > 1);
    is_node_failing && count_objects(members) > 2 && !have_different_exit_codes(members)
}

/// Returns true if each task has exited by itself, and no two with the same code. That suggests a separate fault in
/// each job.
fn have_different_exit_codes(members: &[&IncidentMember<'_>]) -> bool {
    let codes = members.iter().filter_map(|member| match member.first_failure()?.symptom.failure()?.issue {
        TaskIssue::Exit { code, signal: 0 } => Some(code),
        _ => None,
    });
    codes.collect::<BTreeSet<_>>().len() == members.len()
}

fn is_trait_at_fault(members: &[&IncidentMember<'_>], spread: TraitSpread) -> bool {
    if spread.affected < 2 {
        return false;
    }
    if members.iter().all(|member| member.is_node()) {
        // Nodes of some classes vanish one by one in the normal course of things, but they do not flap.
        let flapping = members.iter().filter(|member| member.is_flapping()).count();
        return spread.is_nearly_all() || (flapping > 1 && spread.is_beyond_chance());
    }
    // The trait is only to blame if the same jobs work on nodes that lack it.
    let has_contrast = match count_working_elsewhere(members) {
        0 => false,
        1 => spread.affected >= FEWEST_NODES,
        _ => true,
    };
    has_contrast && spread.nodes < spread.cluster_size && (spread.is_nearly_all() || spread.is_beyond_chance())
}

/// Returns true if these problems are of nodes that have more in common than their time: they are most of the cluster,
/// or they share a trait that most nodes lack.
pub(super) fn are_related(members: &[&IncidentMember<'_>]) -> bool {
    let cluster_size = places(members).map(|place| place.cluster_size).max().unwrap_or_default();
    let is_rare = |text: &&str| 2 * TraitSpread::of(members, text).nodes <= cluster_size;
    members.iter().all(|member| member.is_node())
        && (2 * count_objects(members) > cluster_size || common_traits(members).iter().any(is_rare))
}

/// Returns the place that all these problems share, if the evidence blames it.
pub(super) fn shared(members: &[&IncidentMember<'_>]) -> Option<SharedPlace> {
    if let Some(node) = common_node(members)
        && places(members).any(|place| place.cluster_size > 1)
    {
        return Some(SharedPlace::Node(node.to_owned()));
    }
    let mut traits: Vec<_> =
        common_traits(members).into_iter().map(|text| (text, TraitSpread::of(members, text))).collect();
    traits.retain(|(_, spread)| is_trait_at_fault(members, *spread));
    let spread = traits.iter().map(|(_, spread)| *spread).min_by_key(|spread| spread.nodes)?;
    let texts = traits.iter().filter(|(_, other)| other.nodes == spread.nodes).map(|(text, _)| (*text).to_owned());
    Some(SharedPlace::Trait { texts: texts.collect(), spread })
}

/// A place at which several groups have their problems.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum PlaceCandidate<'p> {
    Trait(&'p str),
    Node(&'p str),
}

/// Returns the places that explain several of these groups, each with the positions of its groups. A group is a list of
/// problems, and goes to the best place that all of them share.
pub(super) fn explain(groups: &[&[&IncidentMember<'_>]]) -> Vec<(SharedPlace, Vec<usize>)> {
    let mut candidates = BTreeMap::<PlaceCandidate<'_>, Vec<usize>>::new();
    for (position, group) in groups.iter().enumerate() {
        let traits = common_traits(group).into_iter().map(PlaceCandidate::Trait);
        for candidate in traits.chain(common_node(group).map(PlaceCandidate::Node)) {
            candidates.entry(candidate).or_default().push(position);
        }
    }
    let mut candidates: Vec<_> = candidates.into_iter().collect();
    candidates.retain(|(candidate, positions)| candidate.explains(groups, positions));
    candidates.sort_by_cached_key(|(candidate, positions)| Reverse(candidate.merit(&members_at(groups, positions))));
    let mut taken = BTreeSet::new();
    let mut found = Vec::new();
    for (candidate, mut positions) in candidates {
        positions.retain(|position| !taken.contains(position));
        let recent = without_old_losses(groups, &positions);
        // Nodes that failed earlier, for reasons of their own, must not make three quarters of a trait's nodes.
        let all =
            (recent.is_empty() || candidate.has_no_healthy_node(&members_at(groups, &positions))).then_some(positions);
        let chosen = std::iter::once(recent).chain(all).find(|positions| candidate.explains(groups, positions));
        if let Some(positions) = chosen
            && let Some(place) = shared(&members_at(groups, &positions))
        {
            taken.extend(positions.iter().copied());
            found.push((place, positions));
        }
    }
    found
}

fn members_at<'m>(groups: &[&[&'m IncidentMember<'m>]], positions: &[usize]) -> Vec<&'m IncidentMember<'m>> {
    positions.iter().filter_map(|position| groups.get(*position)).flat_map(|group| group.iter().copied()).collect()
}

/// Leaves out the nodes that were already dead when most of the others went silent together, and returns nothing if
/// there was no such moment. `positions` are in order of time.
fn without_old_losses(groups: &[&[&IncidentMember<'_>]], positions: &[usize]) -> Vec<usize> {
    let silence = |position: &usize| {
        groups.get(*position)?.first().filter(|lead| lead.is_silence()).map(|lead| lead.problem.since)
    };
    let is_one_wave =
        |a: &usize, b: &usize| silence(a).zip(silence(b)).is_none_or(|(a, b)| b.is_within(JOINT_ONSET, a));
    let waves = positions.chunk_by(is_one_wave).skip_while(|wave| 2 * wave.len() <= positions.len());
    waves.flatten().copied().collect()
}

impl PlaceCandidate<'_> {
    fn explains(self, groups: &[&[&IncidentMember<'_>]], positions: &[usize]) -> bool {
        let members = members_at(groups, positions);
        positions.len() > 1
            && count_objects(&members) > 1
            && match self {
                PlaceCandidate::Trait(text) => is_trait_at_fault(&members, TraitSpread::of(&members, text)),
                PlaceCandidate::Node(_) => is_node_at_fault(&members),
            }
    }

    fn has_no_healthy_node(self, members: &[&IncidentMember<'_>]) -> bool {
        matches!(self, PlaceCandidate::Trait(text) if TraitSpread::of(members, text).is_all())
    }

    /// The better place has the greater merit. A trait is better than a single node.
    fn merit(self, members: &[&IncidentMember<'_>]) -> impl Ord + use<> {
        let PlaceCandidate::Trait(text) = self else { return (false, false, members.len(), Reverse(0)) };
        let spread = TraitSpread::of(members, text);
        // Jobs fail for many reasons, so for them a trait that no healthy node has is best. But a datacenter that lost
        // nearly all its nodes must not be taken apart into the racks that lost all of theirs.
        let is_clear =
            if members.iter().all(|member| member.is_node()) { spread.is_nearly_all() } else { spread.is_all() };
        (true, is_clear, members.len(), Reverse(spread.nodes))
    }
}
