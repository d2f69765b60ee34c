//! Which problems belong together. Time alone never joins two of them, but two that never overlap stay apart.

use std::collections::{BTreeMap, BTreeSet};

use foldhash::HashMap;

use super::nodes::{self, SharedPlace};
use super::{objects, rank, telling};
use crate::doctor::checks::{CheckId, CheckRank, CheckRole};
use crate::doctor::{Problem, ProblemObject};
use crate::health::thresholds::REPORT_DELAY;
use crate::types::Index;

/// So many of an object's latest problems are searched for the one that another follows from.
const CANDIDATES: usize = 64;

/// What the leading problems of a group share.
#[derive(Clone, Debug)]
pub(super) enum Bond {
    /// Also for a problem alone.
    Cause,
    Error(Option<SharedPlace>),
    Place(SharedPlace),
}

/// Positions in the list of problems.
pub(super) struct Group {
    pub members: Vec<usize>,
    /// The others follow from these.
    pub leads: Vec<usize>,
    pub bond: Bond,
}

/// A group while it is formed.
struct Unit<'p> {
    members: Vec<usize>,
    leads: Vec<usize>,
    /// Those of `leads`.
    problems: Vec<&'p Problem>,
    lead: &'p Problem,
    bond: Bond,
    from: Index,
    to: Index,
}

fn end(problem: &Problem) -> Index {
    problem.until.map_or(Index(u64::MAX), |until| until.index)
}

fn overlap(a: &Problem, b: &Problem) -> bool {
    a.since.index <= end(b) && b.since.index <= end(a)
}

/// Whether it has no cause, or one that only says who submitted the job.
fn is_open_to_links(problem: &Problem) -> bool {
    problem.cause.as_ref().is_none_or(|cause| cause.version.is_some())
}

/// A version that has worked nowhere explains its failures better than their nodes do.
fn is_open_to_place(problem: &Problem) -> bool {
    problem.cause.is_none()
        || (is_open_to_links(problem) && problem.links.place.as_ref().is_some_and(|place| place.works_elsewhere))
}

pub(super) fn group(problems: &[Problem]) -> Vec<Group> {
    // That one request submitted a job is the weakest link: each fault of the job can have it for a cause.
    let is_submission = |unit: &Unit<'_>| unit.lead.cause.as_ref().is_some_and(|cause| cause.version.is_some());
    let units = by_cause(with_followers(problems), problems, |unit| !is_submission(unit));
    let units =
        by_cause(by_place(by_error(units)), problems, |unit| is_submission(unit) && matches!(unit.bond, Bond::Cause));
    units.into_iter().map(|Unit { members, leads, bond, .. }| Group { members, leads, bond }).collect()
}

/// Each problem that follows from no other, with those that follow from it.
fn with_followers(problems: &[Problem]) -> Vec<Unit<'_>> {
    let leaders = leaders(problems);
    let root =
        |at: usize| std::iter::successors(Some(at), |at| *leaders.get(*at)?).take(CANDIDATES).last().unwrap_or(at);
    let mut followers: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
    (0..problems.len()).for_each(|at| followers.entry(root(at)).or_default().push(at));
    let units = followers.into_iter().filter_map(|(at, members)| {
        let (lead, all) = (problems.get(at)?, || members.iter().filter_map(|at| problems.get(*at)));
        let (from, to) = (all().map(|problem| problem.since.index).min()?, all().map(end).max()?);
        Some(Unit { members, leads: vec![at], problems: vec![lead], lead, bond: Bond::Cause, from, to })
    });
    units.collect()
}

/// Units whose leading problems have one cause.
fn by_cause<'p>(
    units: Vec<Unit<'p>>,
    problems: &'p [Problem],
    is_included: impl Fn(&Unit<'p>) -> bool,
) -> Vec<Unit<'p>> {
    // One entry can do several things. A cause can also go on to say how the act reached its problem.
    let mut texts: HashMap<Index, BTreeSet<&str>> = HashMap::default();
    let direct = problems.iter().filter_map(|problem| problem.cause.as_ref()).filter(|cause| cause.through.is_none());
    direct.for_each(|cause| _ = texts.entry(cause.index).or_default().insert(&cause.text));
    let key = |unit: &Unit<'p>| {
        let cause = unit.lead.cause.as_ref().filter(|_| is_included(unit))?;
        Some((
            cause.index,
            texts.get(&cause.index).into_iter().flatten().copied().find(|act| cause.text.starts_with(act)),
        ))
    };
    regroup(units, key, |run| Vec::from_iter(merge(run, Bond::Cause)))
}

/// For each problem, the one that it follows from: of its own object, or of one that its object needs.
fn leaders(problems: &[Problem]) -> Vec<Option<usize>> {
    let mut of_object: HashMap<(ProblemObject, String), Vec<(usize, &Problem)>> = HashMap::default();
    for (at, problem) in problems.iter().enumerate() {
        of_object.entry((problem.object_kind, problem.object_name())).or_default().push((at, problem));
    }
    of_object.values_mut().for_each(|list| list.sort_by_key(|(_, problem)| (problem.since.index, &problem.id)));
    let leader = |problem: &Problem| {
        let candidates = |kind, name: String| {
            let list = of_object.get(&(kind, name)).map(Vec::as_slice).unwrap_or_default();
            let begun = list.partition_point(|(_, other)| other.since.index <= end(problem));
            list.iter().take(begun).rev().take(CANDIDATES).filter(|(_, other)| overlap(problem, other))
        };
        let has_same_cause =
            |other: &Problem| other.cause.as_ref().zip(problem.cause.as_ref()).is_some_and(|(a, b)| a.index == b.index);
        let provider = problem.cause.as_ref().and_then(|cause| cause.through.clone()).and_then(|job| {
            let earlier = candidates(ProblemObject::Job, job).filter(|(_, other)| problem.since.is_after(other.since));
            earlier
                .filter(|(_, other)| other.cause.is_none() || has_same_cause(other))
                .min_by_key(|(_, other)| telling(other))
        });
        let needed = || {
            let needed = problem.links.needs.as_ref().filter(|_| is_open_to_links(problem))?;
            let broken = candidates(needed.kind, needed.name.clone()).filter(|(_, other)| {
                CheckId::named(&other.check)
                    .map(CheckId::info)
                    .is_some_and(|info| info.blocks_others || info.role != CheckRole::Other)
            });
            broken.min_by_key(|(_, other)| telling(other))
        };
        let own = || {
            let earlier_stages =
                candidates(problem.object_kind, problem.object_name()).filter(|(_, other)| rank(other) < rank(problem));
            let related = earlier_stages.filter(|(_, other)| has_same_cause(other) || results_from(problem, other));
            related.min_by_key(|(_, other)| {
                (!has_same_cause(other), !has_same_error(problem, other), !other.open, telling(other))
            })
        };
        provider.or_else(needed).or_else(own).map(|(at, _)| *at)
    };
    problems.iter().map(leader).collect()
}

fn has_same_error(a: &Problem, b: &Problem) -> bool {
    a.links.error.as_ref().zip(b.links.error.as_ref()).is_some_and(|(a, b)| a.pattern == b.pattern)
}

/// Both are problems of one object, and `other` has the earlier rank.
fn results_from(problem: &Problem, other: &Problem) -> bool {
    let was_there = (other.since.index..=end(other)).contains(&problem.since.index)
        || other.since.elapsed(problem.since).is_some_and(|delay| !delay.is_negative() && delay < REPORT_DELAY);
    match rank(problem) {
        // Each time that a node goes down has a cause of its own.
        _ if problem.object_kind == ProblemObject::Node => other.check == CheckId::NodeFlapping.name(),
        _ if !is_open_to_links(problem) => false,
        CheckRank::SideEffect => true,
        _ if problem.links.error.is_some() && other.links.error.is_some() => has_same_error(problem, other),
        CheckRank::Result => was_there && (other.outage || other.severity <= problem.severity),
        CheckRank::Fault | CheckRank::Stage => false,
    }
}

/// Units whose leading problems have one telling error.
fn by_error(units: Vec<Unit<'_>>) -> Vec<Unit<'_>> {
    let key = |unit: &Unit<'_>| {
        let error = unit.lead.links.error.as_ref().filter(|error| error.is_telling)?;
        // The cause of a broken driver is the node's own report of it.
        (is_open_to_links(unit.lead) || unit.lead.object_kind == ProblemObject::Node)
            .then(|| (unit.lead.object_kind, error.pattern.clone()))
    };
    regroup(units, key, |run| {
        if objects(run.iter().map(|unit| &unit.lead)).len() < 2 {
            return Vec::from_iter(merge(run, Bond::Cause));
        }
        let place = nodes::shared(&Vec::from_iter(run.iter().map(|unit| unit.lead)));
        Vec::from_iter(merge_leads(run, Bond::Error(place)))
    })
}

/// Units whose leading problems are confined to one node, or to the nodes with one trait.
fn by_place(units: Vec<Unit<'_>>) -> Vec<Unit<'_>> {
    let key = |unit: &Unit<'_>| {
        let is_node = unit.lead.object_kind == ProblemObject::Node;
        let is_free = if is_node { matches!(unit.bond, Bond::Cause) } else { is_open_to_place(unit.lead) };
        (is_free && unit.lead.links.place.is_some()).then(|| is_node.then(|| unit.lead.check.clone()))
    };
    regroup(units, key, |mut run| {
        let mut found = Vec::new();
        while let Some((place, mut is_member)) = nodes::best(&Vec::from_iter(run.iter().map(Unit::subjects)))
            .map(|(place, members)| (place, members.into_iter()))
        {
            let (members, rest) = run.into_iter().partition(|_| is_member.next() == Some(true));
            run = rest;
            found.extend(merge_leads(members, Bond::Place(place)));
        }
        found.extend(run);
        found
    })
}

impl<'p> Unit<'p> {
    /// The problems that say where the unit is.
    fn subjects(&self) -> Vec<&'p Problem> {
        if let Bond::Cause = self.bond { vec![self.lead] } else { self.problems.clone() }
    }
}

/// Hands `combine` each run of two or more units that have one key and overlap in time.
fn regroup<'p, K: Ord>(
    units: Vec<Unit<'p>>,
    key: impl Fn(&Unit<'p>) -> Option<K>,
    combine: impl Fn(Vec<Unit<'p>>) -> Vec<Unit<'p>>,
) -> Vec<Unit<'p>> {
    let (mut result, mut by_key) = (Vec::new(), BTreeMap::<K, Vec<Unit<'p>>>::new());
    for unit in units {
        match key(&unit) {
            Some(key) => by_key.entry(key).or_default().push(unit),
            None => result.push(unit),
        }
    }
    for mut units in by_key.into_values() {
        units.sort_by_key(|unit| (unit.from, &unit.lead.id));
        let (mut runs, mut reach) = (Vec::<Vec<Unit<'p>>>::new(), Index(0));
        for unit in units {
            let (from, to) = (unit.from, unit.to);
            match runs.last_mut().filter(|_| from <= reach) {
                Some(run) => run.push(unit),
                None => runs.push(vec![unit]),
            }
            reach = reach.max(to);
        }
        result.extend(runs.into_iter().flat_map(|run| if run.len() > 1 { combine(run) } else { run }));
    }
    result
}

fn merge<'p>(units: Vec<Unit<'p>>, bond: Bond) -> Option<Unit<'p>> {
    let mut unit = units.into_iter().reduce(|mut all, unit| {
        all.members.extend(unit.members);
        all.leads.extend(unit.leads);
        all.problems.extend(unit.problems);
        Unit { from: all.from.min(unit.from), to: all.to.max(unit.to), ..all }
    })?;
    // Whether a problem is an error changes with time, and the group must not change with it.
    let lead = *unit.problems.iter().min_by_key(|problem| {
        (
            problem.object_kind == ProblemObject::Job,
            problem.links.error.is_none(),
            rank(problem),
            problem.since.index,
            &problem.id,
        )
    })?;
    (unit.lead, unit.bond) = (lead, bond);
    Some(unit)
}

/// Of a unit that a cause holds together, only the leading problem has the new bond.
fn merge_leads<'p>(mut units: Vec<Unit<'p>>, bond: Bond) -> Option<Unit<'p>> {
    for unit in units.iter_mut().filter(|unit| matches!(unit.bond, Bond::Cause)) {
        let at = unit.problems.iter().position(|problem| std::ptr::eq(*problem, unit.lead));
        (unit.leads, unit.problems) = (Vec::from_iter(at.and_then(|at| unit.leads.get(at).copied())), vec![unit.lead]);
    }
    merge(units, bond)
}
