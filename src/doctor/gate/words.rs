//! Words the states of the gate.

use super::moment::DeploymentStage;
use super::rules::{GateCaveats, GateFailure, GateState, GateStep, GateWait};
use crate::doctor::view::gate_verdict::{GateOutcome, GateVerdict};
use crate::health::thresholds::GATE_WATCH;
use crate::words::{counted, joined};

impl GateStep {
    /// Returns the line of progress for a job of this name, unless the state is final or not worth one.
    pub(crate) fn progress(&self, job: &str) -> Option<String> {
        let seconds = GATE_WATCH.as_secs();
        match self.state {
            GateState::Waiting(wait) => Some(format!("{job} waits for {}", wait.words())),
            GateState::Watching { is_repeated: false } => Some(format!("watching {job} for {seconds} seconds")),
            GateState::Watching { is_repeated: true } => {
                Some(format!("{job} had a restart or a new allocation, so the {seconds} seconds begin again"))
            }
            _ => None,
        }
    }

    /// Returns `None` unless the state is final. `symptom` is that of the moment.
    pub(crate) fn verdict(&self, job: &str, symptom: Option<&str>) -> Option<GateVerdict> {
        let (outcome, text) = match self.state {
            GateState::Passed(caveats) => {
                (GateOutcome::Passed, format!("The deploy of {job} passes{}.", caveats.words()))
            }
            GateState::Failed(failure) => {
                let symptom = symptom.map(|symptom| format!("; {symptom}")).unwrap_or_default();
                (GateOutcome::Failed, format!("The deploy of {job} fails: {}{symptom}.", failure.words()))
            }
            GateState::Unknown => (
                GateOutcome::Unknown,
                format!(
                    "It is unknown whether the deploy of {job} works: its tasks run, but its health checks could not be \
                     read, and no deployment has judged them."
                ),
            ),
            _ => return None,
        };
        Some(GateVerdict { outcome, version: self.deploy.version, index: self.deploy.index, text })
    }
}

impl GateWait {
    fn words(self) -> &'static str {
        match self {
            GateWait::Room => "a node on which Nomad can place it",
            GateWait::Resumption => "somebody to resume its paused deployment",
            GateWait::Promotion => "the promotion of its canaries",
            GateWait::Template => "a variable, a secret or a service that a template needs",
            GateWait::Recovery => "a task to run steadily after its crash",
            GateWait::EarlierCrash => "a task to outlast the run that crashed before the deploy",
            GateWait::Deployment => "the end of its deployment",
            GateWait::Scheduler => "the scheduler, or for the next step of its rolling update",
            GateWait::Replacement => "the replacement of a failed allocation",
            GateWait::Start => "its tasks to start",
            GateWait::Stop => "allocations of an older version to stop",
            GateWait::Checks => "its health checks to pass",
            GateWait::CheckResults => "the results of its health checks, which cannot be read",
            GateWait::Allocations => "allocations that it lacks",
            GateWait::EndOfProblem => "the end of an open problem",
        }
    }
}

impl GateFailure {
    fn words(self) -> String {
        const NOT_RESUMED: &str = "its deployment had already failed, and only a new version starts another";
        match self {
            GateFailure::Stopped => "the job is stopped, so nothing runs".to_owned(),
            GateFailure::WithoutCount => "every group has a count of 0, so nothing runs".to_owned(),
            GateFailure::Replaced => "the job was purged and registered again".to_owned(),
            GateFailure::Superseded(version) => format!("version {version} replaced it before it worked"),
            GateFailure::Deployment { version, stage } => {
                let ending = match stage {
                    DeploymentStage::Cancelled => "was cancelled",
                    DeploymentStage::RolledBack => "failed, and Nomad rolled it back",
                    _ => "failed",
                };
                format!("the deployment of version {version} {ending}")
            }
            GateFailure::RolledBack => "its deployment failed, and Nomad rolled it back".to_owned(),
            GateFailure::NotResumed => NOT_RESUMED.to_owned(),
            GateFailure::UncheckedRetry => format!("its health checks could not be read; {NOT_RESUMED}"),
            GateFailure::GivenUp => "an allocation failed, and Nomad will not replace it".to_owned(),
            GateFailure::Batch => "the job has ended, and no allocation shows that it succeeded".to_owned(),
            GateFailure::Runs => "runs of its current version have failed".to_owned(),
            GateFailure::RunsNowhere => "its current version runs nowhere".to_owned(),
            GateFailure::Unsteady => "at the time limit, it does not run steadily".to_owned(),
            GateFailure::OutOfTime(wait) => format!("at the time limit, it still waits for {}", wait.words()),
        }
    }
}

impl GateCaveats {
    /// Returns the clauses with their separator.
    fn words(self) -> String {
        let outdated = format!("Nomad leaves {} at an older version", counted(self.outdated_allocs, "allocation"));
        let successor = self.successor.map(|version| format!("version {version} has replaced it meanwhile"));
        let clauses = [
            successor.as_deref(),
            self.has_unknown_nodes.then_some("the token may not read the nodes, so it may be missing on some"),
            self.is_untried.then_some("its current version has not run yet, or no finished run of it is left"),
            (self.outdated_allocs > 0).then_some(&*outdated),
            self.has_unread_checks
                .then_some("its health checks could not be read, so the verdict rests on its deployment"),
        ];
        let clauses = Vec::from_iter(clauses.into_iter().flatten());
        if clauses.is_empty() { String::new() } else { format!(", but {}", joined(&clauses)) }
    }
}
