//! Operations as the causes of incidents. An *operation* is a series of acts with one purpose, such as a wave of drains
//! or the same change to many jobs.

use std::collections::BTreeMap;
use std::sync::Arc;

use foldhash::{HashMap, HashSet};

use super::group::Group;
use crate::cluster::acts::operations::{Operation, OperationKind};
use crate::cluster::health::thresholds::ROLLOUT_PAUSE;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::cluster::acts::{ActChange, CauseIdentity};
use crate::doctor::problems::problem::Problem;
use crate::doctor::problems::record::ProblemRecord;
use crate::types::Index;

/// An act is compared with at most this many operations that began before it.
const MAX_CANDIDATES: usize = 16;

/// Returns a suspected cause that stands for all acts of the operation.
pub(super) fn as_cause(operation: &Arc<Operation>) -> ProblemCause {
    let cause = ProblemCause::of_text(operation.first, operation.words());
    ProblemCause { operation: Some(operation.clone()), ..cause.with_sender_of(operation) }
}

/// The operations that the causes of some problems are part of. The one for an act can differ from the cause's own
/// `operation`, and the IDs of stored incidents depend on it.
pub(super) struct KnownOperations<'p> {
    /// A problem has an operation as the doctor last knew it, so one that ended early has too small a copy.
    largest: BTreeMap<Index, &'p Arc<Operation>>,
    /// The ID of each act's operation. A cause lacks it if its problem ended before there were enough acts for one.
    of_acts: HashMap<CauseIdentity, Index>,
}

impl<'p> KnownOperations<'p> {
    pub fn of(problems: &'p [Problem]) -> Self {
        let caused = || problems.iter().filter_map(|problem| Some((&problem.record, problem.record.cause.as_ref()?)));
        let size = |operation: &Operation| (operation.objects, operation.last.index, operation.sender.is_some());
        let mut largest = BTreeMap::new();
        for operation in caused().filter_map(|(_, cause)| cause.operation.as_ref()) {
            let known = largest.entry(operation.id()).or_insert(operation);
            if size(operation) > size(known) {
                *known = operation;
            }
        }
        let of_acts = caused().filter_map(|(problem, cause)| {
            let mut candidates = largest.range(..=cause.index).rev().take(MAX_CANDIDATES).map(|(_, known)| *known);
            let operation =
                cause.operation.as_ref().or_else(|| candidates.find(|known| is_part_of(problem, cause, known)))?;
            Some((cause.identity_of_act(), operation.id()))
        });
        KnownOperations { of_acts: of_acts.collect(), largest }
    }

    /// Returns the operation that the act of this cause is part of.
    pub fn with_act(&self, cause: &ProblemCause) -> Option<&'p Arc<Operation>> {
        let id = match cause.identity() {
            CauseIdentity::Operation(id) => id,
            act => *self.of_acts.get(&act)?,
        };
        self.largest.get(&id).copied()
    }
}

fn is_part_of(problem: &ProblemRecord, cause: &ProblemCause, operation: &Operation) -> bool {
    let Some(act) = &cause.act else { return false };
    if cause.index > operation.last.index {
        return false;
    }
    let sender = operation.sender.as_ref();
    let has_sender = cause.by.is_some() == sender.is_some()
        && cause.accessor.as_ref() == sender.and_then(|sender| sender.accessor.as_ref());
    let pool_of_problem = problem.links.clues.place.as_ref().and_then(|place| place.pool.as_ref());
    match (&operation.kind, &act.change) {
        _ if cause.index == operation.id() => true,
        (OperationKind::NodeReplacement { pool, .. }, ActChange::Joined { .. }) => pool_of_problem == Some(pool),
        (OperationKind::NodeUpgrade { values }, ActChange::Reregistered { changes }) => {
            changes.iter().any(|change| values.iter().any(|value| value.is_set_by(change)))
        }
        _ if !has_sender => false,
        (OperationKind::Drains { pool }, ActChange::DrainStarted { .. }) => {
            pool.is_some() && pool.as_ref() == pool_of_problem
        }
        (OperationKind::JobChange { change, .. }, _) => cause.job_changes().iter().any(|made| change.is_made_by(made)),
        _ => false,
    }
}

/// Returns true if a wave of drains was part of a replacement or an upgrade of nodes. A replacement knows the sender of
/// its drains. For an upgrade, most nodes on which jobs fail must be among the drained ones.
pub(super) fn serves(wave: &Group<'_>, rollout: &Group<'_>) -> bool {
    let Some((drains, change)) = wave.operation().zip(rollout.operation()) else { return false };
    if !change.first.is_within(ROLLOUT_PAUSE, drains.last) || !drains.first.is_within(ROLLOUT_PAUSE, change.last) {
        return false;
    }
    match (&drains.kind, &change.kind) {
        (OperationKind::Drains { pool }, OperationKind::NodeReplacement { pool: replaced, .. }) => {
            pool.as_ref() == Some(replaced) && change.sender.is_some() && change.sender == drains.sender
        }
        _ => {
            let drained = wave.members.iter().filter(|member| member.is_node()).flat_map(|member| member.nodes());
            let drained: HashSet<_> = drained.collect();
            let upgraded: HashSet<_> = rollout.leads.iter().flat_map(|lead| lead.nodes()).collect();
            2 * upgraded.intersection(&drained).count() > upgraded.len()
        }
    }
}
