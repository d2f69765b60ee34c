//! A batch job was killed or timed out, and Nomad calls its allocation complete. This check also reports a failure that
//! only the job's summary shows.

use super::support::collected;
use super::*;
use crate::cluster::health::runs::{RunEnd, RunOutcome};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunUnfinished {
    outcome: RunOutcome,
    /// True for a sysbatch job, which Nomad can run again once its allocation has been collected.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    may_run_again: bool,
}

impl Check for RunUnfinished {
    const INFO: CheckInfo = CheckInfo {
        role: CheckRole::ExplainsShortfall,
        plural: Some(PluralPhrase { present: "did not complete", past: "did not complete" }),
        noun: Some("unfinished run"),
        ..CheckInfo::new("run_unfinished")
    };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn run<'e>(object: CheckedObject<'e>, cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        let job = if let CheckedObject::Job(job) = object { Some(job) } else { None };
        // The check `task_failed` reports a collected run whose failed task is known.
        if let Some(end) = collected::end_of(object, cluster)
            && !matches!(end.outcome, RunOutcome::Failed(Some(_)))
        {
            let may_run_again = job.is_some_and(CheckedJob::is_on_every_node);
            return found(move || {
                collected::diagnose(end, RunUnfinished { outcome: end.outcome.clone(), may_run_again })
            });
        }
        let job = job?;
        let diagnosis = Self::job(job);
        if diagnosis.is_none() {
            collected::depend_on_summary(job);
        }
        diagnosis
    }

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let is_unfinished = |end: &&RunEnd| matches!(end.outcome, RunOutcome::Killed(_) | RunOutcome::TimedOut);
        if job.row.stop {
            return None;
        }
        let end = job.tracked.ended.as_deref().filter(is_unfinished)?;
        found(move || {
            let alloc = job.cluster.alloc(&end.alloc);
            Diagnosis::new(
                end.at,
                RunUnfinished { outcome: end.outcome.clone(), may_run_again: job.is_on_every_node() },
            )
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
        let present = if self.may_run_again { "has not run it again" } else { "will not run it again" };
        let again = tense.pick(present, "did not run it again");
        Some(format!("it {}, and Nomad {again}", self.outcome.words()))
    }
}

/// Asks for the drain, preemption or node failure that ended a run, if the run was killed.
pub fn kill_of<'e>(cluster: &'e ClusterView<'e>, end: &RunEnd) -> Option<JobCauseQuery<'e>> {
    let RunOutcome::Killed(_) = end.outcome else { return None };
    Some(JobCauseQuery::Displacement(vec![cluster.alloc(&end.alloc)?], end.at.index))
}
