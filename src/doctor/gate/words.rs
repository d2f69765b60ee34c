//! Words the states of the gate.

use super::moment::{CheckFacts, DeploymentProgress};
use super::rules::GateStep;
use super::state::{GateCaveats, GateFailure, GateState, GateWait, LaterVersion};
use crate::cluster::health::thresholds::GATE_WATCH;
use crate::cluster::words::{counted, joined};
use crate::doctor::view::gate_verdict::{GateOutcome, GateVerdict};

impl GateStep {
    /// Returns the line of progress for a job of this name, unless the state is final or not worth one.
    pub(crate) fn progress(&self, job: &str) -> Option<String> {
        let seconds = GATE_WATCH.as_secs();
        match self.state {
            GateState::Waiting(wait) => {
                Some(format!("{job} waits for {}{}", wait.words(), self.memory.symptoms.words()))
            }
            GateState::Watching { is_repeated: false } => Some(format!("watching {job} for {seconds} seconds")),
            GateState::Watching { is_repeated: true } => {
                Some(format!("{job} had a restart or a new allocation, so the {seconds} seconds begin again"))
            }
            _ => None,
        }
    }

    /// Returns the line that names the deploy, unless that is unknown.
    pub(crate) fn introduction(&self, job: &str) -> Option<String> {
        let is_known = self.state != GateState::Failed(GateFailure::UnknownSubmission);
        is_known.then(|| format!("judging version {} of {job}", self.deploy.version))
    }

    /// Returns `None` unless the state is final.
    pub(crate) fn verdict(&self, job: &str) -> Option<GateVerdict> {
        let version = self.deploy.version;
        let (outcome, text) = match self.state {
            GateState::Passed(caveats) => {
                (GateOutcome::Passed, format!("The deploy of {job} passes with version {version}{}.", caveats.words()))
            }
            GateState::Failed(failure @ GateFailure::UnknownSubmission) => {
                (GateOutcome::Failed, format!("The deploy of {job} fails: {}.", failure.words(version)))
            }
            GateState::Failed(failure) => (
                GateOutcome::Failed,
                format!("The deploy of {job} fails with version {version}: {}.", self.reason(failure)),
            ),
            GateState::Unknown(checks) => {
                let reason = match checks {
                    CheckFacts::Unlisted => "Consul does not list all its health checks",
                    _ => "its health checks could not be read, and no deployment has judged them",
                };
                let question = format!("whether the deploy of {job} works with version {version}");
                (GateOutcome::Unknown, format!("It is unknown {question}: its tasks run, but {reason}."))
            }
            GateState::Ambiguous => (
                GateOutcome::Unknown,
                format!(
                    "It is unknown whether the deploy of {job} works with version {version}: garbage collection has \
                     removed part of its past, and a failed deploy would leave the same traces."
                ),
            ),
            _ => return None,
        };
        Some(GateVerdict { outcome, version, index: self.deploy.index, text })
    }

    fn reason(&self, failure: GateFailure) -> String {
        let mut reason = failure.words(self.deploy.version);
        // After a rollback, the diagnosis no longer shows these.
        if let (GateFailure::Deployment { .. }, Some(wait @ (GateWait::Room | GateWait::Template))) =
            (failure, self.memory.last_wait)
        {
            reason += &format!("; it was waiting for {}", wait.words());
        }
        reason + &self.memory.symptoms.words()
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
            GateWait::CollectedCrash => "an allocation to run steadily after the failure of a collected one",
            GateWait::Client => "a client that has stopped answering",
            GateWait::Deployment => "the end of its deployment",
            GateWait::Scheduler => "the scheduler, or for the next step of its rolling update",
            GateWait::Replacement => "the replacement of a failed allocation",
            GateWait::Start => "its tasks to start",
            GateWait::Stop => "allocations of an older version to stop",
            GateWait::Checks => "its health checks to pass",
            GateWait::CheckResults => "the results of its health checks, which cannot be read",
            GateWait::UnlistedCheck => {
                "a health check that Consul does not list, perhaps because its token lacks a right"
            }
            GateWait::EndOfBatch => "its tasks to finish",
            GateWait::Allocations => "allocations that it lacks",
            GateWait::EndOfProblem => "the end of an open problem",
        }
    }
}

impl GateFailure {
    fn words(self, deployed: u64) -> String {
        const NOT_RESUMED: &str = "its deployment had already failed, and only a new version starts another";
        match self {
            GateFailure::Stopped => "the job is stopped, so nothing runs".to_owned(),
            GateFailure::WithoutCount => "every group has a count of 0, so nothing runs".to_owned(),
            GateFailure::Replaced => "the job was purged and registered again".to_owned(),
            GateFailure::UnknownSubmission => {
                "the submission is that of another job, or Nomad no longer has its version or its evaluation".to_owned()
            }
            GateFailure::Superseded(version) => format!("version {version} replaced it before it had passed"),
            GateFailure::Deployment { version, progress } => {
                let ending = match progress {
                    DeploymentProgress::RolledBack => "failed, and Nomad rolled it back",
                    _ => "failed",
                };
                if version == deployed {
                    format!("its deployment {ending}")
                } else {
                    format!("the deployment of version {version} {ending}")
                }
            }
            GateFailure::NotResumed => NOT_RESUMED.to_owned(),
            GateFailure::UncheckedRetry => format!("its health checks could not be read; {NOT_RESUMED}"),
            GateFailure::GivenUp => "an allocation failed, and Nomad will not replace it".to_owned(),
            GateFailure::Batch => "the job has ended, and no allocation shows that it succeeded".to_owned(),
            GateFailure::Runs => "runs of its current version have failed".to_owned(),
            GateFailure::RunsNowhere => "its current version runs nowhere".to_owned(),
            GateFailure::GroupNotDeployed => "one of its groups runs only older versions".to_owned(),
            GateFailure::Unsteady => "at the time limit, it does not run steadily".to_owned(),
            GateFailure::OutOfTime(wait) => format!("at the time limit, it still waits for {}", wait.words()),
        }
    }
}

impl GateCaveats {
    /// Returns the clauses with their separator.
    fn words(self) -> String {
        let outdated = format!("Nomad leaves {} at an older version", counted(self.outdated_allocs, "allocation"));
        let successor = self.successor.map(|successor| match successor {
            LaterVersion::Scaled(version) => format!("version {version} runs now, which differs at most in its counts"),
            LaterVersion::Updated(version) => format!("version {version} has replaced it, and was judged in its place"),
        });
        let clauses = [
            self.is_unfinished.then_some("the job has not finished at the time limit"),
            successor.as_deref(),
            self.has_unknown_nodes.then_some("the token may not read the nodes, so it may be missing on some"),
            self.is_untried.then_some("its current version has not run yet, or no finished run of it is left"),
            (self.outdated_allocs > 0).then_some(&*outdated),
            self.has_unread_checks
                .then_some("its health checks could not be read, so the verdict rests on its deployment"),
        ];
        let clauses: Vec<_> = clauses.into_iter().flatten().collect();
        if clauses.is_empty() { String::new() } else { format!(", but {}", joined(&clauses)) }
    }
}
