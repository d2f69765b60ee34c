//! Adds the evidence that only other problems give: jobs that share a failure, an outside system that fails for others
//! too, and a node that reports a broken driver after its effects.
//!
//! No other job may have failed yet when a symptom gets its candidates. The review needs only the problems, so a ledger
//! gives the same causes as its log. A ledger's rows hold the result of an earlier review for the sake of SQL queries,
//! so the review first takes that back.

mod drivers;
mod nodes;
mod systems;

use std::sync::Arc;

use foldhash::{HashMap, HashSet};
use jiff::SignedDuration;

use super::facts::StageFacts;
use super::operations::has_common_change;
use super::record::ProblemRecord;
use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::{REPORT_DELAY, TRIAL_RUN, UNRELATED_FAILURES};
use crate::doctor::causes::cause::{CauseLink, ProblemCause};
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::causes::explanation::CauseExplanation;
use crate::doctor::types::terms::ProblemObject;
use drivers::add_late_reports;
use systems::weigh_failing_systems;

/// Each problem is compared with at most so many that began before it, and as many that began after it.
const NEIGHBOURS: usize = 50;
/// An update is innocent if the other jobs that share its failure have this weight in all.
const CONCLUSIVE: usize = 2;
/// If so many other jobs fail alike after updates of their own, those updates are hardly all bad.
const TOO_MANY_BAD_UPDATES: usize = 3;

/// Only the review gives evidence of these kinds.
const REVIEW_EVIDENCE: [CauseEvidence; 5] = [
    CauseEvidence::OtherJobFails,
    CauseEvidence::OtherJobsFail,
    CauseEvidence::NeighboursFail,
    CauseEvidence::SystemFails,
    CauseEvidence::ReportedLate,
];

pub fn review(problems: &mut [ProblemRecord]) {
    for problem in problems.iter_mut() {
        problem.revise_stages(&|stage| without_review(&stage.explanation));
    }
    add_late_reports(problems);
    weigh_shared_failures(problems);
    weigh_failing_systems(problems);
    nodes::withdraw_all_clears(problems);
}

/// Takes back the evidence of an earlier review. It returns `None` if there is none.
fn without_review(explanation: &CauseExplanation) -> Option<CauseExplanation> {
    if !explanation.candidates().iter().any(|candidate| REVIEW_EVIDENCE.iter().any(|kind| candidate.has(*kind))) {
        return None;
    }
    explanation.revised(|candidates| {
        for candidate in candidates.iter_mut() {
            candidate.evidence.retain(|evidence| !REVIEW_EVIDENCE.contains(evidence));
        }
        candidates.retain(|candidate| !candidate.evidence.is_empty());
    })
}

/// Casts doubt on the update that a job's problem blames, if other jobs have the same error without that update.
fn weigh_shared_failures(problems: &mut [ProblemRecord]) {
    let mut by_error = HashMap::<_, Vec<(usize, &ProblemRecord)>>::default();
    for (position, problem) in
        problems.iter().enumerate().filter(|(_, problem)| problem.object_kind == ProblemObject::Job)
    {
        if let Some(error) = &problem.links.clues.error {
            by_error.entry(error.signature()).or_default().push((position, problem));
        }
    }
    let mut found = Vec::new();
    for mut alike in by_error.into_values() {
        alike.sort_by_key(|(_, problem)| (problem.since.index, &problem.id));
        for (rank, &(position, problem)) in alike.iter().enumerate() {
            let Some(update) = problem.cause.as_ref().filter(|cause| is_open_to_doubt(cause)) else { continue };
            let near = alike.iter().skip(rank.saturating_sub(NEIGHBOURS)).take(2 * NEIGHBOURS + 1);
            let others: Vec<_> =
                near.map(|(_, other)| *other).filter(|other| is_untouched(other, problem, update)).collect();
            if let Some(evidence) = evidence_of_others(problem, update, &others) {
                found.push((position, evidence));
            }
        }
    }
    for (position, evidence) in found {
        let Some(problem) = problems.get_mut(position) else { continue };
        let blamed = problem.cause.as_ref().map(|cause| cause.index);
        problem.revise_stages(&|stage| {
            let is_blamed = stage.cause().is_some_and(|cause| Some(cause.index) == blamed && is_open_to_doubt(cause));
            if is_blamed { against_updates(stage, evidence) } else { None }
        });
    }
}

/// Adds the evidence to each update that is a suspect of the stage.
fn against_updates(stage: &StageFacts, evidence: CauseEvidence) -> Option<CauseExplanation> {
    stage.explanation.revised(|candidates| {
        for update in candidates.iter_mut().filter(|candidate| candidate.version.is_some() && candidate.is_suspect()) {
            update.add(evidence);
        }
    })
}

/// Returns true if the cause is an update that other jobs can clear. They cannot if the error names what that update
/// changed.
fn is_open_to_doubt(cause: &ProblemCause) -> bool {
    cause.version.is_some() && cause.act.is_some() && !cause.links.contains(&CauseLink::NamedInError)
}

/// Returns true if another job had the failure at about the same time, without this change and without an explanation.
fn is_untouched(other: &ProblemRecord, problem: &ProblemRecord, update: &ProblemCause) -> bool {
    let has_ended_before = |a: &ProblemRecord, b: &ProblemRecord| {
        a.until.is_some_and(|until| b.since.is_after(until) && !b.since.is_within(UNRELATED_FAILURES, until))
    };
    let is_explained = other.cause.as_ref().is_some_and(|cause| {
        cause.identity() == update.identity()
            || cause.is_outage_of_provider()
            || has_common_change(cause, update)
            || (cause.is_proven() && !is_open_to_doubt(cause))
    });
    (&other.namespace, &other.object) != (&problem.namespace, &problem.object)
        && !has_ended_before(other, problem)
        && !has_ended_before(problem, other)
        && !is_explained
}

/// Returns what speaks against an update, given the `others` that have the problem's error.
fn evidence_of_others(
    problem: &ProblemRecord,
    update: &ProblemCause,
    others: &[&ProblemRecord],
) -> Option<CauseEvidence> {
    let is_distinctive = problem.links.clues.error.as_ref().is_some_and(|error| error.is_distinctive);
    let mut weights = HashMap::<_, usize>::default();
    // A job that has never found room may simply ask for too much.
    let may_ask_too_much = |other: &ProblemRecord| {
        other.never_worked && other.links.clues.error.as_ref().is_some_and(|error| error.is_shortage)
    };
    for other in others.iter().filter(|other| !blames_update(other) && !may_ask_too_much(other)) {
        let known = weights.entry(other.object_key()).or_default();
        *known = weight(other, problem, update, is_distinctive).max(*known);
    }
    let weight: usize = weights.values().sum();
    if weight >= CONCLUSIVE {
        return Some(CauseEvidence::OtherJobsFail);
    }
    let recent: Vec<_> =
        others.iter().filter(|other| !other.never_worked && begin_within(UNRELATED_FAILURES, other, problem)).collect();
    let works_elsewhere =
        |other: &ProblemRecord| other.links.clues.place.as_ref().is_some_and(|place| place.works_elsewhere);
    let neighbours = recent.iter().filter(|other| !blames_update(other) || works_elsewhere(other));
    let nodes: HashSet<_> = problem.failing_nodes().collect();
    if neighbours.flat_map(|other| other.failing_nodes()).any(|node| nodes.contains(node)) {
        let may_be_chance = problem.has_only_generic_exits();
        return Some(if may_be_chance { CauseEvidence::OtherJobFails } else { CauseEvidence::NeighboursFail });
    }
    let jobs: HashSet<_> = recent.iter().map(|other| other.object_key()).collect();
    let is_doubtful = weight > 0
        || jobs.len() >= TOO_MANY_BAD_UPDATES
        || others.iter().any(|other| is_distinctive || shares_suspect(other, update));
    is_doubtful.then_some(CauseEvidence::OtherJobFails)
}

/// Returns true if an update of the job bears on its error. Such a job can raise doubts, but it clears no other update.
fn blames_update(problem: &ProblemRecord) -> bool {
    problem.cause.as_ref().is_some_and(|cause| cause.version.is_some() && !has_worked(cause))
}

/// Returns true if the second suspect beside the update is also a suspect of the other job.
fn shares_suspect(other: &ProblemRecord, update: &ProblemCause) -> bool {
    let mut suspects = other.cause.iter().flat_map(|cause| [Some(cause), cause.alternative.as_deref()]).flatten();
    let second = update.alternative.as_ref().filter(|second| second.through.is_none());
    second.is_some_and(|second| suspects.any(|suspect| suspect.identity() == second.identity()))
}

/// Returns how much the same error in another job speaks for the update's innocence. Unrelated jobs often end with the
/// same exit code or fail a health check, so that counts only if the jobs have more in common. For exit code 1, a node
/// is not enough.
fn weight(other: &ProblemRecord, problem: &ProblemRecord, update: &ProblemCause, is_distinctive: bool) -> usize {
    // Crashing tasks visit many nodes by chance, so only their present ones count here.
    let shares_node = other.evidence.nodes.iter().any(|node| problem.evidence.nodes.contains(node));
    if is_distinctive {
        let is_related = shares_node || begin_within(UNRELATED_FAILURES, other, problem);
        return if is_related || shares_suspect(other, update) { CONCLUSIVE } else { 1 };
    }
    let is_beside = shares_node && !problem.has_only_generic_exits() && begin_within(REPORT_DELAY, other, problem);
    usize::from(!other.never_worked && (is_beside || shares_suspect(other, update)))
}

fn begin_within(limit: SignedDuration, a: &ProblemRecord, b: &ProblemRecord) -> bool {
    are_within(limit, a.since, b.since)
}

/// Returns true if the version ran well for some time. One that crashes within its first minute may be bad, even if it
/// passed its health checks.
fn has_worked(update: &ProblemCause) -> bool {
    update.links.iter().filter_map(CauseLink::time_to_failure).any(|time| time >= TRIAL_RUN)
}

fn are_within(limit: SignedDuration, a: Mark, b: Mark) -> bool {
    a.is_within(limit, b) && b.is_within(limit, a)
}

impl ProblemRecord {
    /// Returns false if the review does not compare the problem with those that have ended.
    pub(crate) fn bears_on_others(&self) -> bool {
        self.links.clues.error.is_some()
    }

    pub(crate) fn has_cause_from_earlier_release(&self) -> bool {
        self.stage_facts().any(|stage| stage.explanation.is_from_earlier_release())
    }

    /// Returns the IDs of the nodes that have the problem, and of those on which earlier attempts are known to have
    /// failed.
    fn failing_nodes(&self) -> impl Iterator<Item = &String> {
        self.evidence.nodes.iter().chain(self.links.clues.place.iter().flat_map(|place| &place.nodes))
    }

    /// Replaces the explanation of each stage for which `revise` returns one. The problem's cause follows its stage.
    pub(super) fn revise_stages(&mut self, revise: &dyn Fn(&StageFacts) -> Option<CauseExplanation>) {
        let revised: Vec<_> =
            self.stage_facts().enumerate().filter_map(|(position, stage)| Some((position, revise(stage)?))).collect();
        if revised.is_empty() {
            return;
        }
        let leading = self
            .stage_facts()
            .position(|stage| self.check == stage.symptom.check() && stage.cause() == self.cause.as_ref());
        let leading = leading.or_else(|| self.stage_facts().position(|stage| stage.cause() == self.cause.as_ref()));
        for (position, explanation) in revised {
            if Some(position) == leading {
                self.set_cause(explanation.cause().cloned());
            }
            if let Some(stage) =
                self.links.facts.as_mut().and_then(|facts| Arc::make_mut(facts).stages.get_mut(position))
            {
                stage.explanation = Arc::new(explanation);
            }
        }
    }
}

#[cfg(test)]
mod tests;
