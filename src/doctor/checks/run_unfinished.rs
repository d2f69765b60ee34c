//! A batch job was killed or timed out, and nothing will run it again. Nomad calls its allocation complete.

use super::*;
use crate::health::runs::{RunEnd, RunOutcome};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunUnfinished {
    outcome: RunOutcome,
}

impl Check for RunUnfinished {
    const INFO: CheckInfo = CheckInfo {
        role: CheckRole::ExplainsShortfall,
        plural: Some(PluralPhrase { present: "did not complete", past: "did not complete" }),
        noun: Some("unfinished run"),
        ..CheckInfo::new("run_unfinished")
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let is_unfinished = |end: &&RunEnd| matches!(end.outcome, RunOutcome::Killed(_) | RunOutcome::TimedOut);
        let end = job.tracked.ended.as_deref().filter(|_| !job.row.stop).filter(is_unfinished)?;
        found(move || {
            let alloc = job.cluster.alloc(&end.alloc);
            Diagnosis::new(end.at, RunUnfinished { outcome: end.outcome.clone() })
                .effect_if(!job.is_on_every_node(), SymptomEffect::Stuck)
                .about(job, kill_of(job.cluster, end))
                .in_allocs(alloc.map(|alloc| alloc.row))
                .next_why(&end.alloc)
        })
    }

    fn words(&self, _: Tense) -> String {
        "did not complete".to_owned()
    }

    fn reason(&self, Wording { tense, .. }: Wording) -> Option<String> {
        let again = tense.pick("will not run it again", "did not run it again");
        Some(format!("it {}, and Nomad {again}", self.outcome.words()))
    }
}

/// Asks for the drain, preemption or node failure that ended a run, if the run was killed.
pub fn kill_of<'e>(cluster: &'e ClusterView<'e>, end: &RunEnd) -> Option<JobInquiry<'e>> {
    let RunOutcome::Killed(_) = end.outcome else { return None };
    Some(JobInquiry::Displacement(vec![cluster.alloc(&end.alloc)?], end.at.index))
}
