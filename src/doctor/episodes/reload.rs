//! Gives the tracker back what a recorded problem shows of the time before the replay.

use crate::cluster::acts::released;
use crate::doctor::checks::{CheckFamily, RecordedSymptom};
use crate::doctor::cluster::tracker::Tracker;
use crate::doctor::problems::facts::{ProblemFacts, StageFacts};
use crate::doctor::problems::record::ProblemRecord;
use crate::fsm::state::State;
use crate::types::Index;

impl Tracker {
    /// Learns from a problem that was open at the entry `known_through`. `state` is that of the replay.
    pub fn reload(&mut self, problem: &ProblemRecord, known_through: Index, state: &State) {
        let Some(facts) = problem.facts_or_older() else { return };
        if facts.is_outage {
            self.reload_outage(problem, &facts, known_through, state);
            return;
        }
        // Only an outage has more than one stage.
        let Some(StageFacts { symptom, .. }) = facts.stages.first() else { return };
        let Some(reload) = symptom.check().continuity().reload else { return };
        let cause = problem.cause.as_ref();
        let sender =
            cause.and_then(|cause| Some(released::sender(cause.by.as_ref()?, cause.accessor.as_deref().unwrap_or(""))));
        let recorded = RecordedSymptom {
            symptom,
            object: problem.object_key(),
            since: problem.since,
            evidence: &problem.evidence,
            act: cause.and_then(|cause| cause.act.as_deref()),
            sender,
            known_through,
            state,
        };
        reload(recorded, self);
    }

    fn reload_outage(&mut self, problem: &ProblemRecord, facts: &ProblemFacts, known_through: Index, state: &State) {
        let Some(job) = state.job(&problem.object_key()) else { return };
        // A version that came after the last sign of a crash loop may be the repair.
        let is_looping = |stage: &StageFacts| {
            stage.symptom.check().info().family == CheckFamily::CrashLoop
                && job.job_modify_index < stage.until.map_or(known_through, |until| until.index)
        };
        self.health.reload_outage(job, problem.since, facts.stages.iter().any(is_looping), state);
    }
}
