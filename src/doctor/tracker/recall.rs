//! Gives the tracker back what a recorded problem shows of the time before the replay.

use super::Tracker;
use crate::doctor::Problem;
use crate::doctor::checks::{CheckId, Symptom};
use crate::fsm::id::Id;
use crate::fsm::state::State;
use crate::health::runs::{ChildRun, FailedRuns, RunEnd, RunOutcome};
use crate::types::{Index, JobKey};

impl Tracker {
    /// Garbage collection removes failed runs, but they still count. The problem was open at the entry `known_through`.
    pub fn recall(&mut self, problem: &Problem, known_through: Index, state: &State) {
        let Some(facts) = problem.facts_or_older() else { return };
        let (count, outcome) = match facts.stages.first().map(|stage| &stage.symptom) {
            Some(Symptom::RunsFailing(runs)) => (runs.count, runs.outcome.clone()),
            Some(Symptom::Older(older)) if older.check == CheckId::RunsFailing => {
                (older.failed_runs(), RunOutcome::Failed(None))
            }
            _ => return,
        };
        let parent = problem.object_key();
        let (Some(child), Some(alloc)) = (problem.evidence.jobs.first(), problem.evidence.allocations.first()) else {
            return;
        };
        let (since, child) = (problem.since, JobKey::new(parent.namespace.clone(), &**child));
        let end = RunEnd { outcome, at: since, alloc: Id::new(alloc) };
        // The launches have been collected, and the first failure is the closest entry that is known.
        let last = ChildRun { child, launch: since.index, group: Box::default(), end };
        let runs = FailedRuns { since, first_launch: since.index, count, last };
        self.health.recall_failed_runs(&parent, runs, known_through, state);
    }
}
