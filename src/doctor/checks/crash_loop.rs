//! A task fails again and again, whether its client restarts it or the scheduler replaces it.

use super::*;

use crate::doctor::cluster::failures::FailingTask;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CrashLoop {
    failure: FailedTaskFacts,
    scope: FailureScope,
    /// The restarts in the current allocation.
    restarts: u64,
    /// The failures in a row, in this allocation and those before it.
    failures: usize,
    /// True if the job has other allocations, whose restarts are not counted.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    has_other_allocs: bool,
}

impl Check for CrashLoop {
    const INFO: CheckInfo = CheckInfo {
        role: CheckRole::ExplainsShortfall,
        plural: Some(PluralPhrase { present: "are crash-looping", past: "were crash-looping" }),
        family: CheckFamily::CrashLoop,
        hides_downtime: true,
        ..CheckInfo::new("crash_loop")
    };
    const GATE: GateRole = GateRole::JudgedByAllocations;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::UpTo(UNRELATED_FAILURES),
        end_in_gap: EndInGap::AtLastStart,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let tasks: Vec<_> =
            job.failing_tasks().iter().copied().filter(|failing| !failing.run.failure.is_at_start()).collect();
        let first = *tasks.iter().find(|failing| is_looping(job, failing))?;
        found(move || {
            let symptom = CrashLoop {
                failure: first.facts(),
                scope: job.scope_of(first, &tasks),
                restarts: first.task.restarts,
                failures: first.run.count,
                has_other_allocs: job.wanted() > 1 || job.is_on_every_node(),
            };
            job.diagnose_failures(first, &tasks, symptom).magnitude(first.run.count)
        })
    }

    fn words(&self, tense: Tense) -> String {
        format!("{} crash-looping", tense.is())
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
        // The restarts of one allocation leave out the failures of those that it has replaced.
        let often = if self.restarts.saturating_add(1) < self.failures as u64 {
            format!("{} failures in a row", self.failures)
        } else {
            counted(self.restarts, "restart")
        };
        // Once the loop has ended, a reader takes the number for the total.
        let bound = if self.has_other_allocs && wording.tense == Tense::Past { "at least " } else { "" };
        Some(format!("{}, {bound}{often}", wording.failure(&self.failure)))
    }

    /// Counts the failure that ends the loop. The check does not find the loop then, because no retry follows.
    fn note_end(&mut self, job: &JobKey, since: Mark, cluster: &ClusterView<'_>) {
        for task in cluster.state.allocs_of(job).flat_map(|alloc| &cluster.health.alloc(&alloc.id).tasks) {
            if let Some(run) = &task.run
                && run.first == since
                && *task.name == *self.failure.task
            {
                self.failures = self.failures.max(run.count);
            }
        }
    }

    fn may_have_begun_unseen(job: &CheckedJob<'_>, since: Mark) -> bool {
        job.may_have_failed_before_replay(since)
    }
}

/// Returns true if a task that had started has failed more than once in a row, and Nomad will try it again.
pub fn is_looping<'e>(job: &CheckedJob<'e>, failing: &FailingTask<'e>) -> bool {
    failing.run.count > 1 && !failing.run.failure.is_at_start() && job.will_retry(failing.alloc)
}
