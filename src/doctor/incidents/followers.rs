//! Finds the problem that another one follows from, as a failed deployment follows from a crash loop, and a lost
//! allocation from a dead node.

use foldhash::HashMap;

use super::members::{CauseKey, IncidentMember};
use super::prominence;
use crate::cluster::health::thresholds::{JOINT_EXIT, REPORT_DELAY};
use crate::doctor::causes::cause::CauseLink;
use crate::doctor::checks::{CheckId, CheckRank, CheckRole};
use crate::doctor::types::terms::ProblemObject;
use crate::types::JobKey;

/// The search for the problem that another follows from considers only this many of an object's latest problems.
const MAX_CANDIDATES: usize = 64;
/// Ends the search for the start of a chain, in case problems follow from each other in a circle.
const MAX_CHAIN: usize = 64;

/// Returns for each member the one at the start of its chain, which is the member itself if it follows from no other.
pub(super) fn origins<'m>(members: &'m [IncidentMember<'m>]) -> Vec<&'m IncidentMember<'m>> {
    let search = LeaderSearch::new(members);
    let leaders: Vec<_> = members.iter().map(|member| search.leader(member)).collect();
    let origin = |member: &'m IncidentMember<'m>| {
        let chain = std::iter::successors(Some(member), |member| *leaders.get(member.position)?);
        chain.take(MAX_CHAIN).last().unwrap_or(member)
    };
    members.iter().map(origin).collect()
}

/// Finds the *leader* of a problem, which is the problem that it directly follows from.
#[derive(Default)]
struct LeaderSearch<'m> {
    /// The problems of each object, by start.
    of_object: HashMap<(ProblemObject, String), Vec<&'m IncidentMember<'m>>>,
    /// The problem of a dead node, by the missed heartbeat that is its cause.
    dead_nodes: HashMap<CauseKey, &'m IncidentMember<'m>>,
    /// The problems of nodes whose tasks ended together, by each job that had such a task.
    joint_exits: HashMap<JobKey, Vec<&'m IncidentMember<'m>>>,
}

impl<'m> LeaderSearch<'m> {
    fn new(members: &'m [IncidentMember<'m>]) -> Self {
        let mut search = LeaderSearch::default();
        for member in members {
            let problem = member.problem;
            search.of_object.entry((problem.object_kind, problem.object_name())).or_default().push(member);
            if member.is_down()
                && member.operation.is_none()
                && let Some(cause) = member.cause
            {
                search.dead_nodes.insert(cause, member);
            }
            if let Some(stage) = problem.stage_facts().next() {
                for job in stage.symptom.jobs_in_joint_exit() {
                    search.joint_exits.entry(job.clone()).or_default().push(member);
                }
            }
        }
        for list in search.of_object.values_mut() {
            list.sort_by_key(|member| (member.problem.since.index, &member.problem.id));
        }
        search
    }

    /// Tries the kinds of leaders in the order of their strength.
    fn leader(&self, member: &IncidentMember<'_>) -> Option<&'m IncidentMember<'m>> {
        self.earlier_stage(member)
            .or_else(|| self.provider(member))
            .or_else(|| self.needed_object(member))
            .or_else(|| self.fault_of_same_object(member))
            .or_else(|| self.dead_node(member))
            .or_else(|| self.joint_exit(member))
    }

    /// Returns the problem of the node on which the job's outage began, together with those of other jobs.
    fn joint_exit(&self, member: &IncidentMember<'_>) -> Option<&'m IncidentMember<'m>> {
        let problem = member.problem;
        if !problem.is_outage() || member.explanation.is_some() || member.has_better_explanation() {
            return None;
        }
        let mut nodes = self.joint_exits.get(&problem.object_key())?.iter().copied();
        nodes.find(|node| {
            node.problem.since.index <= problem.since.index && problem.since.is_within(JOINT_EXIT, node.problem.since)
        })
    }

    /// Returns the problems of an object that overlap with `member` in time.
    fn candidates(
        &self,
        member: &IncidentMember<'_>,
        kind: ProblemObject,
        name: String,
    ) -> impl Iterator<Item = &'m IncidentMember<'m>> {
        let list = self.of_object.get(&(kind, name)).map(Vec::as_slice).unwrap_or_default();
        let begun = list.partition_point(|other| other.problem.since.index <= member.end());
        list.iter().take(begun).rev().take(MAX_CANDIDATES).copied().filter(|other| member.overlaps(other))
    }

    /// An older release recorded a failed deployment apart from the fault that led to it. If the doctor has continued
    /// the deployment's problem after an upgrade, that problem stays in the incident of the fault.
    fn earlier_stage(&self, member: &IncidentMember<'_>) -> Option<&'m IncidentMember<'m>> {
        let recorded_as = |other: &IncidentMember<'_>| {
            other.problem.links.facts.as_ref().map_or(other.check, |facts| facts.older_check)
        };
        let problem = member.problem;
        let check =
            problem.links.facts.as_ref()?.older_check.filter(|check| check.info().role == CheckRole::Deployment)?;
        self.candidates(member, problem.object_kind, problem.object_name())
            .filter(|other| recorded_as(other).is_some_and(|recorded| recorded.info().rank < check.info().rank))
            .filter(|other| (other.problem.since.index..=other.end()).contains(&problem.since.index))
            .min_by_key(|other| prominence(other.problem))
    }

    /// Returns the outage of the job that passed the effect on, such as that of a database.
    fn provider(&self, member: &IncidentMember<'_>) -> Option<&'m IncidentMember<'m>> {
        let cause = member.origin?;
        let since = member.problem.since;
        // The provider's own problem may have got a better cause since this one was explained.
        let may_differ = |other: &IncidentMember<'_>| {
            cause.is_outage_of_provider()
                && (other.cause.is_none()
                    || precedes_dead_node(other)
                    || (other.problem.is_outage() && !cause.is_proven()))
        };
        self.candidates(member, ProblemObject::Job, cause.through.clone()?)
            .filter(|other| {
                since.is_after(other.problem.since)
                    || (since.or_earlier && !other.problem.since.is_after(since))
                    || (precedes_dead_node(member) && other.cause == member.cause)
            })
            .filter(|other| other.cause == member.cause || may_differ(other))
            .min_by_key(|other| prominence(other.problem))
    }

    /// Returns the problem of a node, a volume or the like that the object needs.
    fn needed_object(&self, member: &IncidentMember<'_>) -> Option<&'m IncidentMember<'m>> {
        let problem = member.problem;
        if member.explanation.is_some() {
            return None;
        }
        let needed = problem.links.clues.needs.as_ref()?;
        let blocks = |check: CheckId| check.info().blocks_others || check.info().role != CheckRole::Other;
        self.candidates(member, needed.kind, needed.name.clone())
            .filter(|other| other.check.is_some_and(blocks))
            .filter(|other| may_have_begun_with(member, other))
            .min_by_key(|other| prominence(other.problem))
    }

    /// Returns a problem of the same object that is closer to the fault.
    fn fault_of_same_object(&self, member: &IncidentMember<'_>) -> Option<&'m IncidentMember<'m>> {
        let has_same_cause = |other: &IncidentMember<'_>| member.cause.is_some() && member.cause == other.cause;
        self.candidates(member, member.problem.object_kind, member.problem.object_name())
            .filter(|other| other.rank < member.rank && (has_same_cause(other) || results_from(member, other)))
            .min_by_key(|other| {
                (!has_same_cause(other), !has_same_error(member, other), !other.problem.open, prominence(other.problem))
            })
    }

    /// Returns the problem of the node whose missed heartbeat is the cause. Through it, the jobs that a flapping node
    /// hurts reach that node's incident.
    fn dead_node(&self, member: &IncidentMember<'_>) -> Option<&'m IncidentMember<'m>> {
        let cause = if precedes_dead_node(member) { member.likely_cause() } else { member.explanation };
        let node = *self.dead_nodes.get(&cause?)?;
        (!member.is_node() && member.overlaps(node)).then_some(node)
    }
}

/// Returns true if the suspect is a node that may have been dead for some time before Nomad noticed.
fn precedes_dead_node(member: &IncidentMember<'_>) -> bool {
    member.origin.is_some_and(|cause| cause.links.contains(&CauseLink::NoticedLate))
}

/// Returns false if the member already had a problem of its own before the object that it needs broke.
fn may_have_begun_with(member: &IncidentMember<'_>, needed: &IncidentMember<'_>) -> bool {
    let since = member.problem.since;
    let broken = needed.problem.since;
    let may_be_late = broken.or_earlier || broken.is_within(REPORT_DELAY, since);
    let has_other_cause = member.has_submission() && member.cause != needed.cause;
    !broken.is_after(since) || (may_be_late && !member.problem.never_worked && !has_other_cause)
}

fn has_same_error(a: &IncidentMember<'_>, b: &IncidentMember<'_>) -> bool {
    a.error().zip(b.error()).is_some_and(|(a, b)| a.signature() == b.signature())
}

/// Returns true if `member` results from `other`. Both are problems of one object, and `other` has the earlier rank.
fn results_from(member: &IncidentMember<'_>, other: &IncidentMember<'_>) -> bool {
    let problem = member.problem;
    let fault = other.problem;
    let was_there = (fault.since.index..=other.end()).contains(&problem.since.index)
        || fault.since.elapsed(problem.since).is_some_and(|delay| !delay.is_negative() && delay < REPORT_DELAY);
    match member.rank {
        // Each time that a node goes down has a cause of its own.
        _ if member.is_node() => other.is_flapping(),
        _ if member.explanation.is_some() => false,
        CheckRank::SideEffect => true,
        _ if member.error().is_some() && other.error().is_some() => has_same_error(member, other),
        CheckRank::Result => was_there && (fault.outage || fault.links.is_fault || fault.severity <= problem.severity),
        CheckRank::Fault | CheckRank::Stage => false,
    }
}
