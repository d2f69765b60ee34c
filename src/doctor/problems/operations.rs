//! Tells each problem how large the operation of its cause has become.

use std::collections::BTreeMap;
use std::sync::Arc;

use foldhash::HashMap;

use super::facts::StageFacts;
use super::problem::Problem;
use crate::acts::job_changes::JobChange;
use crate::acts::operations::{Operation, OperationKind};
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::cluster::acts::ActChange;

/// An act is compared with at most this many earlier operations.
const MAX_OPERATIONS: usize = 50;

/// A problem that ended early knows only the first part of an operation, or not that its act was part of one.
pub fn complete_operations(problems: &mut [Problem]) {
    let causes = Vec::from_iter(problems.iter().flat_map(|problem| {
        let of_stages = problem.stage_facts().filter_map(StageFacts::cause);
        problem.cause.iter().chain(of_stages).map(move |cause| (problem, cause))
    }));
    let size = |operation: &Operation| (operation.objects, operation.last.index, operation.sender.is_some());
    let mut largest = BTreeMap::new();
    for operation in causes.iter().filter_map(|(_, cause)| cause.operation.as_ref()) {
        let known = largest.entry(operation.id()).or_insert(operation);
        if size(operation) > size(known) {
            *known = operation;
        }
    }
    let of_acts = HashMap::from_iter(causes.iter().filter_map(|(problem, cause)| {
        let mut earlier = largest.range(..=cause.index).rev().take(MAX_OPERATIONS).map(|(_, known)| *known);
        let operation = cause.operation.as_ref().or_else(|| earlier.find(|one| is_part_of(problem, cause, one)))?;
        Some((cause.identity_of_act(), Arc::clone(largest.get(&operation.id())?)))
    }));
    for problem in problems {
        problem.revise_stages(&|stage| {
            let cause = stage.cause()?;
            stage.explanation.with_operation(of_acts.get(&cause.identity_of_act())?, |act| act == cause.index)
        });
        // The problems of an older ledger have a cause without stages or candidates.
        if let Some(cause) = &mut problem.cause
            && let Some(operation) = of_acts.get(&cause.identity_of_act())
        {
            cause.operation = Some(operation.clone());
        }
    }
}

fn is_part_of(problem: &Problem, cause: &ProblemCause, operation: &Operation) -> bool {
    let Some(act) = cause.act.as_ref().filter(|_| cause.index <= operation.last.index) else { return false };
    let sender = operation.sender.as_ref();
    let has_sender = cause.by.is_some() == sender.is_some()
        && cause.accessor.as_ref() == sender.and_then(|one| one.accessor.as_ref());
    let own_pool = problem.links.clues.place.as_ref().and_then(|place| place.pool.as_ref());
    match (&operation.kind, &act.change) {
        _ if cause.index == operation.id() => true,
        (OperationKind::NodeReplacement { pool, .. }, ActChange::Joined { .. }) => own_pool == Some(pool),
        (OperationKind::NodeUpgrade { values }, ActChange::Reregistered { changes }) => {
            changes.iter().any(|change| values.iter().any(|value| value.is_set_by(change)))
        }
        _ if !has_sender => false,
        (OperationKind::Drains { pool }, ActChange::DrainStarted { .. }) => pool.is_some() && pool.as_ref() == own_pool,
        (OperationKind::JobChange { change, .. }, _) => cause.job_changes().iter().any(|own| change.is_made_by(own)),
        _ => false,
    }
}

/// Two people can give two jobs the same bad image.
pub fn has_common_change(a: &ProblemCause, b: &ProblemCause) -> bool {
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
