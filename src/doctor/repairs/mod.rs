//! The one Nomad command that repairs an open problem, if the evidence supports one. raftscope never runs it.
//!
//! A repair follows from the problem's current symptoms, its cause, and the cluster as it is now. It is worked out
//! anew whenever the problem is described, so it never outlasts the state that supported it.

mod placement;
mod reschedule;
mod revert;

use std::collections::HashSet;

use serde::{Deserialize, Serialize};

use super::checked_job::CheckedJob;
use super::checks::Symptom;
use super::commands::NomadCommand;
use super::targets::CheckTarget;
use super::view::ClusterView;
use super::{Incident, Problem};
use crate::acts::short;
use crate::fsm::id::Id;
use crate::types::JobKey;
use reschedule::LostInput;

/// A Nomad command that repairs a problem.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ProblemRepair {
    #[doc(hidden)]
    pub kind: RepairKind,
    /// The command line, quoted for a shell.
    pub command: String,
}

/// Declares [`RepairKind`] together with the list of its variants, so that the list cannot lack one.
macro_rules! repair_kinds {
    ($($kind:ident,)*) => {
        /// What a repair does. `tests/live/repairs.rs` needs a case for each kind.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        pub enum RepairKind {
            $($kind,)*
        }

        impl RepairKind {
            pub const ALL: &[RepairKind] = &[$(RepairKind::$kind,)*];
        }
    };
}

repair_kinds! {
    Revert,
    MakeEligible,
    Evaluate,
    Reschedule,
    ReplaceAllocation,
    ReplaceAllocations,
    ResumeDeployment,
    PromoteDeployment,
    ResumeScheduler,
    AcceptRegistrations,
}

impl ProblemRepair {
    fn new(kind: RepairKind, command: NomadCommand) -> Self {
        ProblemRepair { kind, command: command.line() }
    }

    fn revert(job: &JobKey, version: u64) -> Self {
        ProblemRepair::new(RepairKind::Revert, for_job("job revert", job).with(version))
    }

    fn make_eligible(node: &Id) -> Self {
        ProblemRepair::new(RepairKind::MakeEligible, NomadCommand::new("node eligibility -enable").with(short(node)))
    }

    fn evaluate(job: &JobKey) -> Self {
        ProblemRepair::new(RepairKind::Evaluate, for_job("job eval", job))
    }

    fn reschedule_failed(job: &JobKey) -> Self {
        ProblemRepair::new(RepairKind::Reschedule, for_job("job eval -force-reschedule", job))
    }

    fn replace(job: &JobKey, alloc: &Id) -> Self {
        let command = NomadCommand::new("alloc stop").in_namespace(&job.namespace).with(short(alloc));
        ProblemRepair::new(RepairKind::ReplaceAllocation, command)
    }

    /// Without `-on-error`, the command refuses to run in a script.
    fn replace_all(job: &JobKey) -> Self {
        ProblemRepair::new(RepairKind::ReplaceAllocations, for_job("job restart -reschedule -on-error=fail", job))
    }

    fn of_last_deployment(kind: RepairKind, subcommand: &str, job: &CheckedJob<'_>) -> Option<Self> {
        let id = short(&job.active_deployment()?.id);
        Some(ProblemRepair::new(kind, NomadCommand::new(subcommand).in_namespace(&job.row.key.namespace).with(id)))
    }

    fn turn_off(kind: RepairKind, setting: &str) -> Self {
        ProblemRepair::new(kind, NomadCommand::new(&format!("operator scheduler set-config -{setting}=false")))
    }
}

fn for_job(subcommand: &str, job: &JobKey) -> NomadCommand {
    NomadCommand::new(subcommand).in_namespace(&job.namespace).with(&job.id)
}

impl Problem {
    /// Sets the repair of an open problem of `target`.
    pub(super) fn with_repair(self, target: &CheckTarget, cluster: &ClusterView<'_>) -> Self {
        Problem { repair: find(&self, target, cluster), ..self }
    }

    /// Returns another object whose change can give the problem of `target` a repair, or take it away.
    pub(super) fn repair_dependency(&self, target: &CheckTarget, cluster: &ClusterView<'_>) -> Option<CheckTarget> {
        let (CheckTarget::Job(key), Some(_)) = (target, &self.cause) else { return None };
        Some(LostInput::of(&CheckedJob::new(cluster, cluster.state.job(key)?), self)?.target())
    }

    fn current_symptoms(&self) -> impl Iterator<Item = &Symptom> {
        self.stage_facts().filter(|stage| stage.until.is_none()).map(|stage| &stage.symptom)
    }
}

impl Symptom {
    fn is_task_failure(&self) -> bool {
        self.scope().is_some() || matches!(self, Symptom::ReschedulesExhausted(_))
    }
}

impl<'p> Incident<'p> {
    /// Returns the commands that repair the incident's problems, each once.
    #[doc(hidden)]
    pub fn repairs(&self) -> Vec<&'p str> {
        let mut seen = HashSet::new();
        let commands = self.problems.iter().filter_map(|problem| Some(&*problem.repair.as_ref()?.command));
        commands.filter(|command| seen.insert(*command)).collect()
    }
}

fn find(problem: &Problem, target: &CheckTarget, cluster: &ClusterView<'_>) -> Option<ProblemRepair> {
    let setting = problem.current_symptoms().find_map(|symptom| match (symptom, target) {
        (Symptom::SchedulerPaused(_) | Symptom::WaitingForScheduler(_), _) => {
            Some(ProblemRepair::turn_off(RepairKind::ResumeScheduler, "pause-eval-broker"))
        }
        (Symptom::RegistrationRejected(_), _) => {
            Some(ProblemRepair::turn_off(RepairKind::AcceptRegistrations, "reject-job-registration"))
        }
        (Symptom::NodeIneligible(_), CheckTarget::Node(id)) => Some(ProblemRepair::make_eligible(id)),
        _ => None,
    });
    let (None, CheckTarget::Job(key)) = (&setting, target) else { return setting };
    // Every repair of a job needs the scheduler.
    if cluster.tracker.scheduler.paused.is_some() {
        return None;
    }
    let job = &CheckedJob::new(cluster, cluster.state.job(key).filter(|job| !job.stop)?);
    let of_symptom = problem.current_symptoms().find_map(|symptom| match symptom {
        Symptom::DeploymentPaused(_) => {
            ProblemRepair::of_last_deployment(RepairKind::ResumeDeployment, "deployment resume", job)
        }
        Symptom::AwaitingPromotion(_) => {
            ProblemRepair::of_last_deployment(RepairKind::PromoteDeployment, "deployment promote", job)
        }
        _ => placement::evaluation(job, problem, symptom),
    });
    // A revert gives up a version, so it comes last.
    of_symptom
        .or_else(|| placement::eligibility(job, problem))
        .or_else(|| reschedule::find(job, problem))
        .or_else(|| revert::find(job, problem))
}
