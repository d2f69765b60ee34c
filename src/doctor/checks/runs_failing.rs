//! The newest children of a periodic or parameterized job all failed, were killed or timed out.

use super::*;
use crate::health::runs::RunOutcome;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunsFailing {
    pub count: usize,
    /// How the last of these runs ended.
    pub outcome: RunOutcome,
}

impl Check for RunsFailing {
    const INFO: CheckInfo = CheckInfo::new(
        "runs_failing",
        "a parent whose newest children all failed, were killed or timed out",
        SeverityRule::WarningIf("only one did"),
    );

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let runs = job.tracked.runs().failing.as_ref().filter(|_| !job.row.stop && job.row.is_parent())?;
        found(move || {
            let (key, last) = (&job.row.key, &runs.last);
            let failure = if let RunOutcome::Failed(failure) = &last.end.outcome { failure.as_ref() } else { None };
            let task = failure.map_or("", |failure| &failure.task);
            let message = failure.and_then(|failure| failure.trouble.message());
            let symptom = RunsFailing { count: runs.count, outcome: last.end.outcome.clone() };
            let mut diagnosis =
                Diagnosis::error(runs.since, symptom)
                    .with_error(message.map(|text| {
                        SharedError::reported(text, &job.cluster.error(text), &[&key.id, &last.group, task])
                    }))
                    .with_client_error(message.map(|text| job.cluster.error(text)))
                    .extent(runs.count)
                    .warning_if(runs.count == 1)
                    .in_child(&last.child);
            diagnosis.evidence.allocations.push(last.end.alloc.to_string());
            let inquiry = match last.end.outcome {
                RunOutcome::Killed(_) if runs.count > 1 => None,
                RunOutcome::Killed(_) => run_unfinished::kill_of(job.cluster, &last.end),
                _ => Some(JobInquiry::FailedRuns(runs)),
            };
            diagnosis.about(job, inquiry)
        })
    }

    fn words(&self, _: Tense) -> String {
        let runs = if self.count == 1 { "run".to_owned() } else { format!("{} runs", self.count) };
        match &self.outcome {
            RunOutcome::Failed(_) => format!("failed in its last {runs}"),
            other if self.count == 1 => format!("did not complete its last run, which {}", other.words()),
            other => format!("did not complete its last {runs}; the last one {}", other.words()),
        }
    }

    fn failure(&self) -> Option<&FailedTaskFacts> {
        let RunOutcome::Failed(failure) = &self.outcome else { return None };
        failure.as_ref()
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        Some(wording.failure(self.failure()?))
    }
}
