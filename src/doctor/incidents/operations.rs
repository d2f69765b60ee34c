//! Operations as the causes of incidents.

use std::sync::Arc;

use foldhash::HashSet;

use super::group::Group;
use crate::acts::operations::{Operation, OperationKind};
use crate::doctor::causes::cause::ProblemCause;
use crate::health::thresholds::ROLLOUT_PAUSE;

/// Returns a suspected cause that stands for all acts of the operation.
pub(super) fn as_cause(operation: &Arc<Operation>) -> ProblemCause {
    let cause = ProblemCause::of_text(operation.first, operation.words());
    ProblemCause { operation: Some(operation.clone()), ..cause.with_sender_of(operation) }
}

/// Whether a wave of drains was part of a replacement or an upgrade of nodes. A replacement knows the sender of its
/// drains. For an upgrade, most nodes on which jobs fail must be among the drained ones.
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
            let drained = HashSet::from_iter(drained);
            let upgraded = HashSet::from_iter(rollout.leads.iter().flat_map(|lead| lead.nodes()));
            2 * upgraded.intersection(&drained).count() > upgraded.len()
        }
    }
}
