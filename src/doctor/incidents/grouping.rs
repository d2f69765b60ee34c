//! Decides which problems are one incident.
//!
//! Each problem that follows from no other begins as a group, together with its followers. The [`RULES`] then join
//! groups, the strongest evidence first. All rules but the last have the same form: they give groups a key, and join
//! those that have one key and are close enough in time. A group is never split again.
//!
//! Two faults are kept apart in two ways. A group that a proven cause explains has no key for errors, places or onsets,
//! so no similarity can join it with another fault. And suspects come after those, so that an innocent act cannot pull
//! a problem away from the others that share its error or its nodes.

use std::collections::BTreeMap;

use super::group::{Commonality, Group, Timing, join, majority_cause};
use super::members::IncidentMember;
use super::{count_objects, followers, nodes, operations};
use crate::cluster::acts::issue::TaskIssue;
use crate::cluster::acts::operations::OperationKind::{self, Drains, NodeReplacement, NodeUpgrade};
use crate::doctor::checks::Symptom;

type Rule = for<'m> fn(Vec<Group<'m>>) -> Vec<Group<'m>>;

const RULES: [Rule; 8] =
    [by_proven_cause, by_provider, by_error, by_kind_of_refusal, by_place, by_onset, by_suspect, by_rollout];

/// If this many different keys, paths or images are refused at once, the service that has them is at fault.
const MANY_REFUSALS: usize = 4;
/// Fewer jobs or nodes than this can fail at the same time by chance.
const FEWEST_AT_ONSET: usize = 3;
/// Fewer nodes of the default pool than this can miss their heartbeats at the same time by chance.
const MANY_SILENT_NODES: usize = 5;

pub(super) fn group<'m>(members: &'m [IncidentMember<'m>]) -> Vec<Group<'m>> {
    let mut chains = BTreeMap::new();
    for (member, origin) in members.iter().zip(followers::origins(members)) {
        chains.entry(origin.position).or_insert((origin, Vec::new())).1.push(member);
    }
    let groups = chains.into_values().map(|(origin, chain)| Group::new(origin, chain)).collect();
    RULES.iter().fold(groups, |groups, rule| rule(groups))
}

fn merged(groups: Vec<Group<'_>>, commonality: Commonality) -> Vec<Group<'_>> {
    Group::merge(groups, commonality).into_iter().collect()
}

/// Returns true if the group may be joined with others that look like it. A node's own report, such as a missed
/// heartbeat, is a proven cause for its jobs, but it does not say why the node failed.
fn is_unexplained(group: &Group<'_>) -> bool {
    group.lead.explanation.is_none() || (group.lead.is_node() && group.lead.operation.is_none())
}

fn by_proven_cause(groups: Vec<Group<'_>>) -> Vec<Group<'_>> {
    join(groups, Timing::SameDecision, |group| group.lead.explanation, |series| merged(series, Commonality::Cause))
}

/// Joins the jobs that one act has reached through their providers, if no provider has a problem for them to follow.
fn by_provider<'m>(groups: Vec<Group<'m>>) -> Vec<Group<'m>> {
    let key = |group: &Group<'m>| if group.lead.origin?.through.is_some() { group.lead.cause } else { None };
    join(groups, Timing::Overlap, key, |series| merged(series, Commonality::Cause))
}

/// Joins the unexplained problems that have the same distinctive error.
fn by_error<'m>(groups: Vec<Group<'m>>) -> Vec<Group<'m>> {
    let key = |group: &Group<'m>| {
        let lead = group.lead;
        let error = lead.error().filter(|error| error.is_distinctive)?;
        let may_ask_too_much = lead.problem.never_worked && error.is_shortage;
        (is_unexplained(group) && !may_ask_too_much).then(|| (lead.problem.object_kind, error.signature()))
    };
    join(groups, Timing::Overlap, key, merged_by_error)
}

/// Joins errors that differ only in what is missing or forbidden, as when Vault gives no job its secrets.
fn by_kind_of_refusal<'m>(groups: Vec<Group<'m>>) -> Vec<Group<'m>> {
    let key = |group: &Group<'m>| {
        let error = group.lead.error().filter(|error| !error.subject.is_empty())?;
        let may_be_typo = group.lead.problem.never_worked || group.lead.has_submission();
        (is_unexplained(group) && !may_be_typo).then_some((group.lead.problem.object_kind, &error.pattern))
    };
    let combine = |series: Vec<Group<'m>>| if series.len() < MANY_REFUSALS { series } else { merged_by_error(series) };
    join(groups, Timing::Overlap, key, combine)
}

fn merged_by_error(series: Vec<Group<'_>>) -> Vec<Group<'_>> {
    let subjects: Vec<_> = series.iter().flat_map(Group::subjects).copied().collect();
    match count_objects(&subjects) {
        1 => merged(series, Commonality::Cause),
        _ => merged(series, Commonality::Error(nodes::shared(&subjects))),
    }
}

/// Only problems of one kind can share a place.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum PlaceKind<'m> {
    FailingJobs,
    SilentNodes,
    /// Nodes with another problem, such as a drain. Two senders have made two decisions.
    Nodes {
        check: &'m str,
        sender: Option<&'m str>,
    },
}

/// Joins the problems that are confined to one node, or to nodes with a common trait.
fn by_place<'m>(groups: Vec<Group<'m>>) -> Vec<Group<'m>> {
    let key = |group: &Group<'m>| {
        let lead = group.lead;
        let problem = group.lead.problem;
        let place = lead.place().filter(|place| place.node.is_some() || !place.traits.is_empty())?;
        let sender = problem.cause.as_ref().and_then(|cause| cause.by.as_deref());
        if !is_unexplained(group) {
            return None;
        }
        if lead.is_node() {
            if !group.is_plain() {
                return None;
            }
            if lead.is_silence() {
                return Some(PlaceKind::SilentNodes);
            }
            return Some(PlaceKind::Nodes { check: problem.check.name(), sender });
        }
        // A job or a version that has worked nowhere explains its failures better than its nodes do.
        if !place.works_elsewhere && (problem.never_worked || lead.has_submission() || lead.has_better_explanation()) {
            return None;
        }
        if lead.origin.is_some_and(|cause| cause.is_outage_of_provider()) {
            return None;
        }
        Some(PlaceKind::FailingJobs)
    };
    join(groups, Timing::Overlap, key, |series| {
        let found = nodes::explain(&series.iter().map(Group::subjects).collect::<Vec<_>>());
        let mut rest: Vec<_> = series.into_iter().map(Some).collect();
        let mut result = Vec::new();
        for (place, positions) in found {
            let there = positions.into_iter().filter_map(|position| rest.get_mut(position)?.take()).collect();
            result.extend(Group::merge(there, Commonality::Place(place)));
        }
        result.extend(rest.into_iter().flatten());
        result
    })
}

/// The way in which a problem began.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum OnsetKind<'m> {
    Silence,
    Exit { code: i64, signal: i64 },
    OutOfMemory,
    Error { pattern: &'m str },
}

/// Returns how a group's problem began, whatever its symptom is now.
fn onset_kind<'m>(group: &Group<'m>) -> Option<OnsetKind<'m>> {
    let lead = group.lead;
    let first = lead.first_failure().map(|stage| &stage.symptom);
    // A snapshot has the true time of the first failure only if it shows the run before it.
    let is_dated =
        !group.onset().or_earlier || first.and_then(Symptom::scope).is_some_and(|scope| scope.follows_steady_run);
    if !is_unexplained(group)
        || !group.is_plain()
        || lead.problem.never_worked
        || lead.has_better_explanation()
        || !is_dated
    {
        return None;
    }
    match first.and_then(Symptom::failure).map(|failure| &failure.issue) {
        Some(&TaskIssue::Exit { code, signal }) => Some(OnsetKind::Exit { code, signal }),
        Some(TaskIssue::OutOfMemory) => Some(OnsetKind::OutOfMemory),
        _ if lead.is_silence() => Some(OnsetKind::Silence),
        _ if lead.is_job() && lead.place().is_some() => Some(OnsetKind::Error { pattern: &lead.error()?.pattern }),
        _ => None,
    }
}

/// Joins the problems that began in the same way within seconds of each other.
fn by_onset(groups: Vec<Group<'_>>) -> Vec<Group<'_>> {
    join(groups, Timing::SameOnset, onset_kind, |series| {
        if nodes::are_related(&series.iter().map(|group| group.lead).collect::<Vec<_>>()) {
            return merged_by_onset(series);
        }
        // Different pools stay apart. 0.4.0 stored no place for a failed deployment, so that joins the first pool.
        let pool_of = |group: &Group<'_>| group.lead.place().and_then(|place| place.pool.clone());
        let first_pool = series.iter().find_map(pool_of);
        // Nodes share nothing by being in the default pool, so only many of them go silent together beyond chance.
        let are_few = series.len() < MANY_SILENT_NODES;
        let key = |group: &Group<'_>| match group.lead.place() {
            _ if are_few && group.lead.is_down() => {
                pool_of(group).filter(|pool| !["", "default"].contains(&&**pool)).map(Some)
            }
            Some(place) if !group.lead.is_node() || place.pool.is_some() => pool_of(group).map(Some),
            _ => Some(first_pool.clone()),
        };
        join(series, Timing::SameOnset, key, merged_by_onset)
    })
}

/// Jobs that were just deployed can each have their own fault, so they do not count. Two flapping nodes are enough.
fn merged_by_onset(series: Vec<Group<'_>>) -> Vec<Group<'_>> {
    let surprising: Vec<_> = series.iter().map(|group| group.lead).filter(|lead| !lead.has_submission()).collect();
    let flapping = surprising.iter().filter(|lead| lead.is_flapping()).count();
    if count_objects(&surprising) >= FEWEST_AT_ONSET || flapping > 1 {
        merged(series, Commonality::Onset)
    } else {
        series
    }
}

/// Joins groups in which most leading problems have one cause, even if it is only suspected.
fn by_suspect<'m>(groups: Vec<Group<'m>>) -> Vec<Group<'m>> {
    let key = |group: &Group<'m>| {
        let is_apart = group.lead.problem.never_worked && group.lead.explanation.is_none() && group.is_plain();
        Some((majority_cause(group.subjects())?, is_apart))
    };
    join(groups, Timing::SameDecision, key, |mut series| {
        // An error or a place that most of the jobs share says more about the incident than a suspect does.
        let jobs = |group: &Group<'_>| group.leads.iter().filter(|lead| lead.is_job()).count();
        let all_jobs = series.iter().map(jobs).sum::<usize>();
        let Some(main) = series.iter().position(|group| !group.is_plain() && 2 * jobs(group) > all_jobs) else {
            return merged(series, Commonality::Cause);
        };
        let mut main = series.swap_remove(main);
        for group in series {
            main.absorb(group);
        }
        vec![main]
    })
}

/// Adds a wave of drains to the incident of the upgrade or replacement of nodes that it served. The drains become an
/// operation only after the first jobs have failed, and another ID would then send a second page.
fn by_rollout(groups: Vec<Group<'_>>) -> Vec<Group<'_>> {
    let has_kind = |group: &Group<'_>, is_wanted: fn(&OperationKind) -> bool| {
        group.operation().is_some_and(|operation| is_wanted(&operation.kind))
    };
    let (waves, others): (Vec<_>, Vec<_>) =
        groups.into_iter().partition(|group| has_kind(group, |kind| matches!(kind, Drains { .. })));
    let (mut rollouts, mut others): (Vec<_>, Vec<_>) = others
        .into_iter()
        .partition(|group| has_kind(group, |kind| matches!(kind, NodeUpgrade { .. } | NodeReplacement { .. })));
    for wave in waves {
        match rollouts.iter_mut().find(|rollout| operations::serves(&wave, rollout)) {
            Some(rollout) => rollout.attach(wave),
            None => others.push(wave),
        }
    }
    others.extend(rollouts);
    others
}

#[cfg(test)]
mod tests;
