//! Gives the tracker back what a recorded problem shows of the time before the replay.

use crate::cluster::acts::operations::StopMethod;
use crate::cluster::acts::released;
use crate::cluster::health::parent_runs::{ChildRun, FailedRuns, RunCountCertainty};
use crate::cluster::health::runs::{RunEnd, RunOutcome};
use crate::doctor::checks::{CheckId, Symptom};
use crate::doctor::cluster::acts::ActChange;
use crate::doctor::cluster::tracker::Tracker;
use crate::doctor::cluster::tracker::stops::ServiceStop;
use crate::doctor::problems::facts::{ProblemFacts, StageFacts};
use crate::doctor::problems::problem::Problem;
use crate::fsm::id::Id;
use crate::fsm::state::State;
use crate::types::{Index, JobKey};

impl Tracker {
    /// The problem was open at the entry `known_through`.
    pub fn reload(&mut self, problem: &Problem, known_through: Index, state: &State) {
        let Some(facts) = problem.facts_or_older() else { return };
        match facts.stages.last().map(|stage| &stage.symptom) {
            Some(Symptom::VoterLost(lost)) => self.voters.reload(lost.loss(problem.since)),
            Some(Symptom::StoppedInBulk(stopped)) => {
                self.stops.reload(
                    problem.object_key(),
                    recorded_stop(problem, stopped.method, stopped.is_unconfirmed),
                    state,
                );
            }
            _ => self.reload_failures(problem, &facts, known_through, state),
        }
    }

    fn reload_failures(&mut self, problem: &Problem, facts: &ProblemFacts, known_through: Index, state: &State) {
        let Some(job) = state.job(&problem.object_key()) else { return };
        if facts.is_outage {
            // A version that came after the last sign of the loop may be the repair.
            let is_looping = |stage: &StageFacts| {
                stage.symptom.check() == CheckId::CrashLoop
                    && job.job_modify_index < stage.until.map_or(known_through, |until| until.index)
            };
            self.health.reload_outage(job, problem.since, facts.stages.iter().any(is_looping), state);
        } else {
            self.reload_failed_runs(problem, facts, known_through, state);
        }
    }

    /// Garbage collection removes failed runs, but they still count.
    fn reload_failed_runs(&mut self, problem: &Problem, facts: &ProblemFacts, known_through: Index, state: &State) {
        let (count, certainty, outcome) = match facts.stages.first().map(|stage| &stage.symptom) {
            Some(Symptom::RunsFailing(runs)) => (runs.count, runs.certainty, runs.outcome.clone()),
            Some(Symptom::Older(older)) if older.check == CheckId::RunsFailing => {
                (older.failed_runs(), RunCountCertainty::Exact, RunOutcome::Failed(None))
            }
            _ => return,
        };
        let parent = problem.object_key();
        let (Some(child), Some(alloc)) = (problem.evidence.jobs.first(), problem.evidence.allocations.first()) else {
            return;
        };
        let since = problem.since;
        let child = JobKey::new(parent.namespace.clone(), &**child);
        let end = RunEnd::new(outcome, since, Id::new(alloc));
        // The launches have been collected, and the first failure is the closest entry that is known.
        let last = ChildRun { child, launch: since.index, group: Box::default(), end };
        let runs = FailedRuns { since, first_launch: since.index, count, certainty, last };
        self.health.reload_failed_runs(&parent, runs, known_through, state);
    }
}

fn recorded_stop(problem: &Problem, method: StopMethod, is_unconfirmed: bool) -> ServiceStop {
    let cause = problem.cause.as_ref();
    let by =
        cause.and_then(|cause| Some(released::sender(cause.by.as_ref()?, cause.accessor.as_deref().unwrap_or(""))));
    let changes = match cause.and_then(|cause| Some(&cause.act.as_ref()?.change)) {
        Some(ActChange::Scaled { changes }) => changes.clone(),
        _ => Vec::new(),
    };
    ServiceStop { at: problem.since, by, method, changes, is_in_burst: true, is_unconfirmed }
}
