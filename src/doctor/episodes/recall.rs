//! Gives the tracker back what a recorded problem shows of the time before the replay.

use crate::doctor::checks::{CheckId, Symptom};
use crate::doctor::cluster::tracker::Tracker;
use crate::doctor::problems::facts::{ProblemFacts, StageFacts};
use crate::doctor::problems::problem::Problem;
use crate::fsm::id::Id;
use crate::fsm::state::State;
use crate::health::runs::{ChildRun, FailedRuns, RunEnd, RunOutcome};
use crate::types::{Index, JobKey};

impl Tracker {
    /// The problem was open at the entry `known_through`.
    pub fn recall(&mut self, problem: &Problem, known_through: Index, state: &State) {
        let Some((job, facts)) = state.job(&problem.object_key()).zip(problem.facts_or_older()) else { return };
        if facts.is_outage {
            // A version that came after the last sign of the loop may be the repair.
            let is_looping = |stage: &StageFacts| {
                stage.symptom.check() == CheckId::CrashLoop
                    && job.job_modify_index < stage.until.map_or(known_through, |until| until.index)
            };
            self.health.recall_outage(job, problem.since, facts.stages.iter().any(is_looping), state);
        } else {
            self.recall_failed_runs(problem, &facts, known_through, state);
        }
    }

    /// Garbage collection removes failed runs, but they still count.
    fn recall_failed_runs(&mut self, problem: &Problem, facts: &ProblemFacts, known_through: Index, state: &State) {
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
        let end = RunEnd::new(outcome, since, Id::new(alloc));
        // The launches have been collected, and the first failure is the closest entry that is known.
        let last = ChildRun { child, launch: since.index, group: Box::default(), end };
        let runs = FailedRuns { since, first_launch: since.index, count, last };
        self.health.recall_failed_runs(&parent, runs, known_through, state);
    }
}
