//! Corrects causes with what only the other problems show: how large an operation became, and whether jobs that an update
//! did not touch share its failure.
//!
//! The doctor gives each symptom its cause when the symptom appears, and no other job may have failed by then. This
//! review needs only the problems, so a ledger gives the same causes as its log.

use std::collections::BTreeMap;
use std::sync::Arc;

use foldhash::{HashMap, HashSet};
use jiff::SignedDuration;

use super::problem::Problem;
use crate::acts::job_changes::JobChange;
use crate::acts::operations::Operation;
use crate::doctor::causes::cause::{CauseLink, ProblemCause};
use crate::doctor::checks::support::terms::ProblemObject;
use crate::health::thresholds::{REPORT_DELAY, UNRELATED_FAILURES};
use crate::types::Index;

/// Each problem is compared with at most so many that began before it, and as many that began after it.
const NEIGHBOURS: usize = 50;
/// An update is innocent if the other jobs that share its failure have this weight in all.
const CONCLUSIVE: usize = 2;
/// If so many other jobs fail alike after updates of their own, those updates are hardly all bad.
const TOO_MANY_BAD_UPDATES: usize = 3;

/// What takes the place of the update at an entry.
struct Correction {
    position: usize,
    update: Index,
    cause: Option<ProblemCause>,
}

/// Returns the entries of the updates that an open problem had blamed, and that are innocent.
pub fn review(problems: &mut [Problem]) -> HashSet<Index> {
    complete_operations(problems);
    withdraw_innocent_updates(problems)
}

/// A problem that ended early knows only the first part of an operation, or not that its act was part of one.
fn complete_operations(problems: &mut [Problem]) {
    let mut largest = HashMap::<Index, Arc<Operation>>::default();
    let (mut of_act, mut updates) = (HashMap::default(), BTreeMap::<Index, ProblemCause>::new());
    for cause in problems.iter().flat_map(Problem::causes) {
        let Some(operation) = &cause.operation else { continue };
        let known = largest.entry(operation.id()).or_insert_with(|| operation.clone());
        if operation.last.index > known.last.index {
            *known = operation.clone();
        }
        of_act.extend([(cause.index, operation.id()), (operation.id(), operation.id())]);
        if cause.version.is_some() {
            updates.entry(operation.id()).or_insert_with(|| cause.clone());
        }
    }
    let operation_of = |cause: &ProblemCause| {
        let of_update = || {
            let mut earlier = updates.range(..=cause.index).rev().take(NEIGHBOURS);
            let (id, _) =
                earlier.find(|(_, other)| other.accessor == cause.accessor && has_common_change(other, cause))?;
            largest.get(id).filter(|operation| cause.index <= operation.last.index)
        };
        let operation = of_act.get(&cause.index).and_then(|id| largest.get(id)).or_else(of_update)?;
        (cause.operation.as_ref() != Some(operation)).then(|| operation.clone())
    };
    for problem in problems {
        if problem.causes().any(|cause| operation_of(cause).is_some()) {
            for cause in problem.causes_mut().flatten() {
                if let Some(operation) = operation_of(cause) {
                    cause.set_operation(operation);
                }
            }
        }
    }
}

fn withdraw_innocent_updates(problems: &mut [Problem]) -> HashSet<Index> {
    let mut by_error = HashMap::<_, Vec<(usize, &Problem)>>::default();
    for (position, problem) in problems.iter().enumerate().filter(|(_, one)| one.object_kind == ProblemObject::Job) {
        if let Some(error) = &problem.links.error {
            by_error.entry(error.signature()).or_default().push((position, problem));
        }
    }
    let mut corrections = Vec::new();
    for mut alike in by_error.into_values() {
        alike.sort_by_key(|(_, problem)| (problem.since.index, &problem.id));
        for (rank, &(position, problem)) in alike.iter().enumerate() {
            let Some(update) = problem.cause.as_ref().filter(|cause| is_open_to_doubt(cause)) else { continue };
            let near = alike.iter().skip(rank.saturating_sub(NEIGHBOURS)).take(2 * NEIGHBOURS + 1);
            let others =
                Vec::from_iter(near.map(|(_, other)| *other).filter(|other| is_untouched(other, problem, update)));
            let cause = corrected(problem, update, &others);
            corrections.extend((cause.as_ref() != Some(update)).then_some(Correction {
                position,
                update: update.index,
                cause,
            }));
        }
    }
    let mut cleared = HashSet::default();
    for Correction { position, update, cause } in corrections {
        if let Some(problem) = problems.get_mut(position) {
            if problem.open && cause.as_ref().is_none_or(|cause| cause.index != update) {
                cleared.insert(update);
            }
            problem.replace_cause(update, cause);
        }
    }
    cleared
}

/// An error that names what the update changed proves it, whatever other jobs do.
fn is_open_to_doubt(cause: &ProblemCause) -> bool {
    cause.version.is_some() && cause.act.is_some() && !cause.links.contains(&CauseLink::NamedInError)
}

/// Whether another job had the failure at about the same time, without this change and without a proof of its own.
fn is_untouched(other: &Problem, problem: &Problem, update: &ProblemCause) -> bool {
    let has_ended_before = |a: &Problem, b: &Problem| {
        a.until.is_some_and(|until| b.since.is_after(until) && !b.since.is_within(UNRELATED_FAILURES, until))
    };
    let is_explained = other.cause.as_ref().is_some_and(|cause| {
        cause.identity() == update.identity()
            || has_common_change(cause, update)
            || (cause.is_proven() && !is_open_to_doubt(cause))
    });
    (&other.namespace, &other.object) != (&problem.namespace, &problem.object)
        && !has_ended_before(other, problem)
        && !has_ended_before(problem, other)
        && !is_explained
}

/// Two people can give two jobs the same bad image.
fn has_common_change(a: &ProblemCause, b: &ProblemCause) -> bool {
    let new_values = |cause: &'_ ProblemCause| {
        let value = |change: &JobChange| match change {
            JobChange::Value { field, to, .. } => Some((*field, to.clone())),
            _ => None,
        };
        Vec::from_iter(cause.job_changes().iter().filter_map(value))
    };
    let others = new_values(b);
    new_values(a).iter().any(|value| others.contains(value))
}

/// Returns the cause that the problem should have, given the `others` that have its error.
fn corrected(problem: &Problem, update: &ProblemCause, others: &[&Problem]) -> Option<ProblemCause> {
    let mut weights = HashMap::<_, usize>::default();
    for other in others {
        let known = weights.entry((&other.namespace, &other.object)).or_default();
        *known = weight(other, problem, update).max(*known);
    }
    let recent = others.iter().filter(|other| !other.never_worked && begin_within(UNRELATED_FAILURES, other, problem));
    let recent = HashSet::from_iter(recent.map(|other| (&other.namespace, &other.object)));
    match weights.values().sum() {
        CONCLUSIVE.. => update.alternative.as_deref().cloned(),
        0 if recent.len() < TOO_MANY_BAD_UPDATES => Some(update.clone()),
        _ => Some(update.clone().suspected()),
    }
}

/// How much the same error in another job speaks for the update. Unrelated jobs often end with the same exit code, so
/// that counts only if the jobs have more in common.
fn weight(other: &Problem, problem: &Problem, update: &ProblemCause) -> usize {
    let mut suspects = other.cause.iter().flat_map(|cause| [Some(cause), cause.alternative.as_deref()]).flatten();
    let shares_suspect =
        update.alternative.as_ref().is_some_and(|own| suspects.any(|suspect| suspect.identity() == own.identity()));
    let shares_node = other.evidence.nodes.iter().any(|node| problem.evidence.nodes.contains(node));
    let has_own_update = other.cause.as_ref().is_some_and(|cause| cause.version.is_some() && !has_worked(cause));
    if problem.links.error.as_ref().is_some_and(|error| error.is_distinctive) {
        let is_related = shares_node || begin_within(UNRELATED_FAILURES, other, problem);
        return if shares_suspect || (is_related && !has_own_update) { CONCLUSIVE } else { 1 };
    }
    let is_beside = shares_node && !has_own_update && begin_within(REPORT_DELAY, other, problem);
    usize::from(!other.never_worked && (shares_suspect || is_beside))
}

fn begin_within(limit: SignedDuration, a: &Problem, b: &Problem) -> bool {
    a.since.is_within(limit, b.since) && b.since.is_within(limit, a.since)
}

fn has_worked(update: &ProblemCause) -> bool {
    update.links.iter().any(|link| matches!(link, CauseLink::FailedSoonAfter { .. }))
}

impl Problem {
    /// The causes of the problem and of its stages.
    fn causes(&self) -> impl Iterator<Item = &ProblemCause> {
        self.cause.iter().chain(self.stages.iter().filter_map(|stage| stage.cause.as_ref()))
    }

    /// Each place that has a cause, including the facts from which the stages are worded.
    fn causes_mut(&mut self) -> impl Iterator<Item = &mut Option<ProblemCause>> {
        let facts = self.links.facts.as_mut().map(Arc::make_mut).into_iter().flat_map(|facts| &mut facts.stages);
        let stages = self.stages.iter_mut().map(|stage| &mut stage.cause).chain(facts.map(|stage| &mut stage.cause));
        stages.chain([&mut self.cause])
    }

    /// Replaces the act at an entry wherever it is the cause of the problem or of one of its stages.
    fn replace_cause(&mut self, act: Index, replacement: Option<ProblemCause>) {
        for cause in self.causes_mut().filter(|cause| cause.as_ref().is_some_and(|cause| cause.index == act)) {
            cause.clone_from(&replacement);
        }
        self.outside_log = self.links.external.filter(|_| self.cause.is_none());
    }
}

#[cfg(test)]
mod tests;
