//! A task failed for the first time, or for good, as in a batch or system job.

use super::support::collected;
use super::*;
use crate::cluster::health::runs::RunOutcome;
use crate::cluster::model::statuses::{DeploymentStatus, HasStatus};
use crate::doctor::cluster::failures::FailingTask;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TaskFailed {
    failure: FailedTaskFacts,
    scope: FailureScope,
    will_retry: bool,
}

impl Check for TaskFailed {
    const INFO: CheckInfo = CheckInfo {
        role: CheckRole::ExplainsShortfall,
        rank: CheckRank::Stage,
        is_vague: true,
        noun: Some("task failure"),
        ..CheckInfo::new("task_failed")
    };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::UpTo(UNRELATED_FAILURES),
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn run<'e>(object: CheckedObject<'e>, cluster: &'e ClusterView<'e>) -> Option<LazyDiagnosis<'e>> {
        if let Some(end) = collected::end_of(object, cluster)
            && let RunOutcome::Failed(Some(failure)) = &end.outcome
        {
            let symptom = TaskFailed { failure: failure.clone(), scope: FailureScope::unknown(), will_retry: false };
            return found(move || collected::diagnose(end, symptom));
        }
        let CheckedObject::Job(job) = object else { return None };
        Self::job(job)
    }

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        // Other checks report a failure to start, a run of a parent, a failed deployment and exhausted reschedules.
        let is_down = |failing: &FailingTask<'e>| {
            let deployment = job.cluster.state.deployment(&failing.alloc.row.deployment_id);
            failing.task.running_since.is_none()
                && !failing.run.failure.is_at_start()
                && !job.is_child()
                && deployment.is_none_or(|deployment| deployment.status() != DeploymentStatus::Failed)
                && reschedules_exhausted::attempts(job, failing.alloc).is_none()
        };
        if job.failing_tasks().iter().any(|failing| crash_loop::is_looping(job, failing)) {
            return None;
        }
        let tasks: Vec<_> = job.failing_tasks().iter().copied().filter(is_down).collect();
        // A task that Nomad will not retry is the one to describe.
        let first = *tasks.iter().min_by_key(|failing| job.will_retry(failing.alloc))?;
        found(move || {
            let will_retry = job.will_retry(first.alloc);
            let symptom = TaskFailed { failure: first.facts(), scope: job.scope_of(first, &tasks), will_retry };
            job.diagnose_failures(first, &tasks, symptom)
        })
    }

    fn words(&self, _: Tense) -> String {
        "failed".to_owned()
    }

    fn failure(&self) -> Option<&FailedTaskFacts> {
        Some(&self.failure)
    }

    fn scope(&self) -> Option<&FailureScope> {
        Some(&self.scope)
    }

    fn scope_mut(&mut self) -> Option<&mut FailureScope> {
        Some(&mut self.scope)
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        let outlook =
            if self.will_retry { String::new() } else { format!(", and {} not restarted", wording.tense.is()) };
        Some(wording.failure(&self.failure) + &outlook)
    }

    fn may_have_begun_unseen(job: &CheckedJob<'_>, since: Mark) -> bool {
        job.may_have_failed_before_replay(since)
    }
}
