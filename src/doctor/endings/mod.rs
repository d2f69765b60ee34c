//! How a problem ended: after which act, or by itself.
//!
//! The search runs once, when the doctor closes the problem. `recovery.rs` finds the allocations whose work ended it.
//! `jobs.rs`, `versions.rs` and `objects.rs` propose the acts that can have led to those, each with its evidence, and
//! `decision.rs` chooses among them.

mod decision;
mod jobs;
mod objects;
mod recovery;
mod versions;

use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::TIME_TO_PLACE;
use crate::doctor::checks::CheckId;
use crate::doctor::cluster::acts::{ActChange, ChangedObject};
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::view::{ChangeSource, ClusterView};
use crate::doctor::problems::ending::ProblemEnding;
use crate::doctor::problems::record::ProblemRecord;
use decision::{EndingCandidate, EndingEvidence, EndingSituation, decide};

/// A problem that the doctor is closing.
#[derive(Clone, Copy)]
struct EndedProblem<'e> {
    problem: &'e ProblemRecord,
    /// When the problem ended.
    until: Mark,
    cluster: &'e ClusterView<'e>,
}

impl EndedProblem<'_> {
    /// Returns the check of each symptom that the problem has had.
    fn checks(self) -> impl Iterator<Item = CheckId> {
        self.problem.stage_facts().map(|stage| stage.symptom.check())
    }

    fn has_stage(self, check: CheckId) -> bool {
        self.checks().any(|stage| stage == check)
    }

    /// Returns true if a moment is after the problem's start and its cause, and not after its end.
    fn covers(self, at: Mark) -> bool {
        let is_after_cause = self.problem.cause.as_ref().is_none_or(|cause| cause.index < at.index);
        is_after_cause && at.is_after(self.problem.since) && at.index <= self.until.index
    }
}

impl CheckedJob<'_> {
    fn was_placed_right_after(&self, act: Mark) -> bool {
        self.allocs().map(|alloc| alloc.tracked.placed).any(|at| at.is_after(act) && at.is_within(TIME_TO_PLACE, act))
    }
}

/// Returns `None` if the evidence does not show how the problem ended. `target` is the last object that had it.
pub fn ending_of<'e>(
    problem: &'e ProblemRecord,
    target: &CheckTarget,
    cluster: &'e ClusterView<'e>,
) -> Option<ProblemEnding> {
    let ended = EndedProblem { problem, until: problem.until?, cluster };
    let mut situation = EndingSituation::default();
    match (cluster.change_source, target) {
        (ChangeSource::Snapshot, _) => return None,
        (ChangeSource::Restore, _) => {
            let restore = cluster.event(cluster.now, ChangedObject::Cluster, ActChange::Restored);
            if ended.covers(restore.at()) {
                situation.candidates.push(EndingCandidate::new(restore, EndingEvidence::SetState));
            }
        }
        (_, CheckTarget::Job(key)) => match objects::last_removal(cluster, key) {
            Some(removal)
                if removal.index > problem.since.index && (problem.is_outage() || ended.covers(removal.at())) =>
            {
                situation.candidates.push(EndingCandidate::new(removal, EndingEvidence::WantsLess));
            }
            Some(_) => return None,
            None => situation = jobs::situation(ended, &CheckedJob::new(cluster, cluster.state.job(key)?)),
        },
        _ => situation.candidates.extend(objects::of_target(ended, target)),
    }
    decide(situation)
}
