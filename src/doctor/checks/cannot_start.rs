//! The client cannot start a task: its driver, an artifact or a template fails.

use super::*;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CannotStart {
    failure: FailedTaskFacts,
    scope: FailureScope,
}

impl Check for CannotStart {
    const INFO: CheckInfo = CheckInfo {
        role: CheckRole::ExplainsShortfall,
        plural: Some(PluralPhrase { present: "cannot start", past: "could not start" }),
        noun: Some("failure to start"),
        has_answer_in_reason: true,
        ..CheckInfo::new("cannot_start")
    };
    const GATE: GateRole = GateRole::OnlyNewErrors;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let tasks: Vec<_> =
            job.failing_tasks().iter().copied().filter(|failing| failing.run.failure.is_at_start()).collect();
        let first = *tasks.first()?;
        found(move || {
            let symptom = CannotStart { failure: first.facts(), scope: job.scope_of(first, &tasks) };
            job.diagnose_failures(first, &tasks, symptom)
        })
    }

    fn words(&self, tense: Tense) -> String {
        tense.pick("fails", "failed").to_owned()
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
}
