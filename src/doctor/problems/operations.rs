//! Tells each problem how large the operation of its cause has become. An *operation* is a series of acts with one
//! purpose, such as the same change to many jobs.

use std::collections::BTreeMap;
use std::sync::Arc;

use foldhash::HashMap;

use super::facts::StageFacts;
use super::record::ProblemRecord;
use crate::cluster::acts::job_changes::JobChange;
use crate::cluster::acts::operations::Operation;
use crate::doctor::causes::cause::ProblemCause;
use crate::types::Index;

/// An update is compared with at most this many earlier operations.
const MAX_OPERATIONS: usize = 50;

/// A problem that ended early knows only the first part of an operation, or not that its act was part of one.
pub fn complete_operations(problems: &mut [ProblemRecord]) {
    let mut largest = HashMap::<Index, Arc<Operation>>::default();
    // These maps have the operation of each act, and one update of a job for each operation.
    let mut of_act = HashMap::default();
    let mut updates = BTreeMap::<Index, ProblemCause>::new();
    for cause in problems.iter().flat_map(ProblemRecord::stage_facts).filter_map(StageFacts::cause) {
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
            let mut earlier = updates.range(..=cause.index).rev().take(MAX_OPERATIONS);
            let (id, _) =
                earlier.find(|(_, other)| other.accessor == cause.accessor && has_common_change(other, cause))?;
            largest.get(id).filter(|operation| cause.index <= operation.last.index)
        };
        let operation = of_act.get(&cause.index).and_then(|id| largest.get(id)).or_else(of_update)?;
        (cause.operation.as_ref() != Some(operation)).then(|| operation.clone())
    };
    for problem in problems {
        problem.revise_stages(&|stage| {
            let cause = stage.cause()?;
            stage.explanation.with_operation(&operation_of(cause)?, |act| act == cause.index)
        });
    }
}

/// Returns true if both updates gave a field the same value, as when two jobs get the same bad image.
pub fn has_common_change(a: &ProblemCause, b: &ProblemCause) -> bool {
    let new_values = |cause: &'_ ProblemCause| {
        let value = |change: &JobChange| match change {
            JobChange::Value { field, to, .. } => Some((*field, to.clone())),
            _ => None,
        };
        cause.job_changes().iter().filter_map(value).collect::<Vec<_>>()
    };
    let others = new_values(b);
    new_values(a).iter().any(|value| others.contains(value))
}
