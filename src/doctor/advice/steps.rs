//! The steps that a person can take, as commands and sentences.

use super::eligibility::IneligibleNode;
use super::precautions;
use super::revert::Revert;
use super::situation::NewVersion;
use crate::cluster::acts::job_name;
use crate::cluster::coverage::TableSet;
use crate::cluster::words::{counted, first_few, job_changes};
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::cluster::retries::NoRetry;
use crate::doctor::problems::hint::{ProblemHint, RetryHint};
use crate::doctor::problems::repair::{ProblemRepair, RepairBasis, RepairKind};
use crate::doctor::types::commands::NomadCommand;
use crate::types::JobKey;

/// A command that can repair a job or the scheduler.
#[derive(Debug, PartialEq)]
pub enum RepairStep {
    Revert(Revert),
    MakeEligible(IneligibleNode),
    Evaluate,
    /// Forces the replacement of the failed allocations.
    Reschedule,
    ReplaceAllocation {
        short_id: String,
    },
    /// Replaces all allocations of the job.
    ReplaceAllocations,
    /// Makes a new version that runs the same tasks.
    Redeploy(NewVersion),
    /// Resumes a paused deployment, which has yet to update `replaced` running allocations.
    Resume {
        short_id: String,
        replaced: usize,
    },
    /// Promotes the canaries of a deployment, which has yet to update `replaced` running allocations.
    Promote {
        short_id: String,
        replaced: usize,
    },
    ResumeScheduler,
    /// Makes the servers stop rejecting the registration of jobs.
    AcceptRegistrations,
}

/// Advice that is not offered as the repair, because it has a condition or a cost.
#[derive(Debug, PartialEq)]
pub enum Hint {
    /// Nomad has stopped trying.
    GivenUp {
        reason: NoRetry,
        /// Nomad still tries some of the job's tasks again.
        is_partial: bool,
        /// The step that makes Nomad try again, if that is advisable.
        step: Option<RepairStep>,
        /// How many running allocations of an older version that step would replace.
        replaced: usize,
    },
    /// Nomad has stopped trying, and the job has a repair.
    NeedsRepair,
    /// Another job, which this one needs, was stopped or scaled to 0.
    StartStoppedJob(ProblemHint),
    /// The step would continue a deployment whose version has only just become healthy.
    AfterTrial(RepairStep),
    CostlyRevert {
        revert: Revert,
        cost: RevertCost,
    },
    SkipRescheduleDelay,
    SkipRestartDelay {
        short_id: String,
        working_tasks: Vec<String>,
    },
}

/// What speaks against a repair, apart from the problems of other jobs.
#[derive(Debug, PartialEq)]
pub enum Objection {
    /// The nodes cannot hold all that the job wants.
    NeedsRoom,
    /// The evidence lacks these tables, so it cannot show that the repair is safe.
    Unverified(TableSet),
}

/// What a revert would take away.
#[derive(Debug, PartialEq)]
pub enum RevertCost {
    RemovesGroups(Vec<String>),
    LowersScalingLimit,
    /// The revert would replace this many working allocations.
    ReplacesWorking(usize),
}

/// The region and the job that a command addresses.
#[derive(Clone, Copy)]
pub struct CommandScope<'s> {
    pub region: &'s str,
    pub job: &'s JobKey,
}

impl CommandScope<'_> {
    fn in_region(self, subcommand: &str) -> NomadCommand {
        NomadCommand::new(subcommand).in_region(self.region)
    }

    pub fn in_namespace(self, subcommand: &str) -> NomadCommand {
        self.in_region(subcommand).in_namespace(&self.job.namespace)
    }

    pub fn for_job(self, subcommand: &str) -> NomadCommand {
        self.in_namespace(subcommand).with(&self.job.id)
    }
}

impl RepairStep {
    pub fn repair(&self, scope: CommandScope<'_>) -> ProblemRepair {
        ProblemRepair { kind: self.kind(), command: self.command(scope), note: self.note() }
    }

    pub fn basis(&self) -> RepairBasis {
        match self {
            RepairStep::Revert(revert) => RepairBasis::Update(revert.blamed),
            _ => RepairBasis::State,
        }
    }

    /// Returns true if the step gives failed tasks another attempt, with the same specification.
    pub fn is_retry(&self) -> bool {
        use RepairStep::{Redeploy, ReplaceAllocation, ReplaceAllocations, Reschedule};
        matches!(self, Reschedule | ReplaceAllocation { .. } | ReplaceAllocations | Redeploy(_))
    }

    pub fn replaces_working(&self) -> bool {
        match self {
            RepairStep::Revert(revert) => revert.replaces_working,
            RepairStep::Resume { replaced, .. } | RepairStep::Promote { replaced, .. } => *replaced > 0,
            _ => false,
        }
    }

    pub fn kind(&self) -> RepairKind {
        match self {
            RepairStep::Revert(_) => RepairKind::Revert,
            RepairStep::MakeEligible(_) => RepairKind::MakeEligible,
            RepairStep::Evaluate => RepairKind::Evaluate,
            RepairStep::Reschedule => RepairKind::Reschedule,
            RepairStep::ReplaceAllocation { .. } => RepairKind::ReplaceAllocation,
            RepairStep::ReplaceAllocations => RepairKind::ReplaceAllocations,
            RepairStep::Redeploy(NewVersion::SameCount { .. }) => RepairKind::Redeploy,
            RepairStep::Redeploy(NewVersion::ChangedMeta { .. }) => RepairKind::Resubmit,
            RepairStep::Resume { .. } => RepairKind::ResumeDeployment,
            RepairStep::Promote { .. } => RepairKind::PromoteDeployment,
            RepairStep::ResumeScheduler => RepairKind::ResumeScheduler,
            RepairStep::AcceptRegistrations => RepairKind::AcceptRegistrations,
        }
    }

    fn command(&self, scope: CommandScope<'_>) -> String {
        let command = match self {
            RepairStep::Revert(revert) => return revert.command(scope),
            RepairStep::Redeploy(version) => return version.command(scope),
            RepairStep::MakeEligible(node) => scope.in_region("node eligibility -enable").with(&node.short_id),
            RepairStep::Evaluate => scope.for_job("job eval"),
            RepairStep::Reschedule => scope.for_job("job eval -force-reschedule"),
            RepairStep::ReplaceAllocation { short_id } => scope.in_namespace("alloc stop").with(short_id),
            // Without `-on-error`, the command refuses to run in a script.
            RepairStep::ReplaceAllocations => scope.for_job("job restart -reschedule -on-error=fail"),
            RepairStep::Resume { short_id, .. } => scope.in_namespace("deployment resume").with(short_id),
            RepairStep::Promote { short_id, .. } => scope.in_namespace("deployment promote").with(short_id),
            RepairStep::ResumeScheduler => scope.in_region("operator scheduler set-config -pause-eval-broker=false"),
            RepairStep::AcceptRegistrations => {
                scope.in_region("operator scheduler set-config -reject-job-registration=false")
            }
        };
        command.line()
    }

    /// Returns a shorter note for a revert if the cause already lists the changes that it undoes, and otherwise `None`.
    pub fn note_beside(&self, cause: Option<&ProblemCause>) -> Option<String> {
        let RepairStep::Revert(revert) = self else { return None };
        let counts = if revert.must_keep_counts { "It keeps the current counts." } else { "" };
        if !cause?.lists(&revert.undone) {
            return None;
        }
        Some(format!("{counts}{}", revert.promotion()).trim_start().to_owned())
    }

    fn note(&self) -> Option<String> {
        match self {
            RepairStep::Revert(revert) => Some(revert.note()),
            RepairStep::MakeEligible(node) => {
                let act = match &node.drain_message {
                    Some(message) => format!("drained with the message \"{message}\""),
                    None if node.was_drained => "drained without a message".to_owned(),
                    None => "made ineligible".to_owned(),
                };
                Some(format!("Node {} was {act}. Check first that the work on it is done.", node.name))
            }
            RepairStep::Redeploy(NewVersion::SameCount { .. }) => Some(
                "It keeps the count, and makes the new version that Nomad needs to deploy the job again.".to_owned(),
            ),
            RepairStep::Redeploy(NewVersion::ChangedMeta { .. }) => Some(
                "It sets the meta value `retry`, because Nomad replaces these allocations only if the job changes."
                    .to_owned(),
            ),
            RepairStep::Resume { replaced: count @ 1.., .. } | RepairStep::Promote { replaced: count @ 1.., .. } => {
                Some(format!("Nomad then replaces {} of an older version.", counted(count, "running allocation")))
            }
            _ => None,
        }
    }
}

impl NewVersion {
    fn command(&self, scope: CommandScope<'_>) -> String {
        match self {
            NewVersion::SameCount { group, count } => {
                let scale = scope.for_job("job scale -detach").with(group).with(count);
                format!("{} && {}", scale.line(), RepairStep::Reschedule.command(scope))
            }
            NewVersion::ChangedMeta { check_index } => {
                let run = scope.in_namespace(&format!("job run -json -check-index={check_index}"));
                let inspect = scope.for_job("job inspect");
                format!("{} | jq '.Job.Meta.retry = \"{check_index}\"' | {} -", inspect.line(), run.line())
            }
        }
    }
}

impl Revert {
    fn command(&self, scope: CommandScope<'_>) -> String {
        if !self.must_keep_counts {
            return scope.for_job("job revert").with(self.version).line();
        }
        // `nomad job revert` would restore the old counts too.
        let inspect = scope.for_job(&format!("job inspect -version={}", self.version));
        let run = scope.in_namespace(&format!("job run -json -preserve-counts -check-index={}", self.check_index));
        format!("{} | {} -", inspect.line(), run.line())
    }

    fn note(&self) -> String {
        let counts = if self.must_keep_counts { "keeps the current counts, and " } else { "" };
        let changes = job_changes(&self.undone).join(", ");
        format!("It {counts}undoes what has changed since version {}: {changes}.{}", self.version, self.promotion())
    }

    /// Returns the sentence about canaries with a leading space, or an empty text.
    fn promotion(&self) -> &'static str {
        if self.may_need_promotion { " If Nomad starts canaries, promote them." } else { "" }
    }
}

impl Objection {
    pub fn words(&self, step: &RepairStep, scope: CommandScope<'_>, cause: Option<&ProblemCause>) -> ProblemHint {
        let job = job_name(scope.job);
        match self {
            Objection::NeedsRoom => {
                let lack = format!("The nodes cannot hold all that {job} wants.");
                let condition = format!("{lack} Once it has room and the failure of its tasks is fixed, ");
                ProblemHint::new(condition, step.command(scope), " starts them again.")
            }
            Objection::Unverified(gaps) => {
                let checks = precautions::words(*gaps);
                let note = step.note_beside(cause).or(step.note()).filter(|note| !note.is_empty());
                let note = note.map(|note| format!(" {note}")).unwrap_or_default();
                ProblemHint::new("", step.command(scope), format!(" may repair {job}.{note} First check {checks}."))
            }
        }
    }
}

impl Hint {
    pub fn words(&self, scope: CommandScope<'_>) -> ProblemHint {
        let job = job_name(scope.job);
        match self {
            Hint::GivenUp { reason, is_partial, step, replaced } => {
                given_up_words(*reason, *is_partial, step.as_ref(), *replaced, scope)
            }
            Hint::NeedsRepair => ProblemHint::plain("Nomad does not try again by itself."),
            Hint::StartStoppedJob(hint) => hint.clone(),
            Hint::AfterTrial(step) => ProblemHint::new(
                format!("The new version of {job} has only just started, and may yet crash. If it keeps working, "),
                step.command(scope),
                " lets it replace the old allocations.",
            ),
            Hint::CostlyRevert { revert, cost } => {
                let cost = match cost {
                    RevertCost::RemovesGroups(groups) => format!("remove the group {}", first_few(groups)),
                    RevertCost::LowersScalingLimit => "set the scaling limit below the current count".to_owned(),
                    RevertCost::ReplacesWorking(count) => format!(
                        "replace {}, which may not start again if the new version is not to blame",
                        counted(count, "working allocation")
                    ),
                };
                ProblemHint::plain(format!(
                    "Going back to version {} of {job} may help, but it would {cost}.",
                    revert.version
                ))
            }
            Hint::SkipRescheduleDelay => ProblemHint::new(
                "Once the failure is fixed, ",
                RepairStep::Reschedule.command(scope),
                " retries without waiting.",
            )
            .for_retry(RetryHint::default()),
            Hint::SkipRestartDelay { short_id, working_tasks } => {
                let command = RepairStep::ReplaceAllocation { short_id: short_id.clone() }.command(scope);
                let cost = match working_tasks.len() {
                    0 => String::new(),
                    1 => format!(" That also stops its working task {}.", first_few(working_tasks)),
                    _ => format!(" That also stops its working tasks {}.", first_few(working_tasks)),
                };
                let effect = format!(" replaces that allocation without a delay.{cost}");
                ProblemHint::new(format!("Once the failure of {job} is fixed, "), command, effect).for_retry(
                    RetryHint { state: None, note: Some(format!("It replaces an allocation of {job}.{cost}")) },
                )
            }
        }
    }
}

fn given_up_words(
    reason: NoRetry,
    is_partial: bool,
    step: Option<&RepairStep>,
    replaced: usize,
    scope: CommandScope<'_>,
) -> ProblemHint {
    let job = job_name(scope.job);
    let state = match reason {
        NoRetry::DeploymentFailed | NoRetry::DeploymentCollected if is_partial => {
            format!("has given up the deployment of {job}, but still retries some of its tasks")
        }
        NoRetry::DeadlineComesFirst if is_partial => {
            format!("will give up the deployment of {job} before it has retried all of its failed tasks")
        }
        NoRetry::ReschedulesSpent if is_partial => format!("has stopped rescheduling some allocations of {job}"),
        NoRetry::ReschedulesForbidden if is_partial => format!("does not reschedule some allocations of {job}"),
        NoRetry::DeploymentFailed | NoRetry::DeploymentCollected => format!("has given up the deployment of {job}"),
        NoRetry::DeadlineComesFirst => {
            format!("will give up the deployment of {job}, whose progress deadline comes before its next attempt")
        }
        NoRetry::DeploymentPaused => {
            format!("does not replace the failed allocations of {job} while its deployment is paused")
        }
        NoRetry::SchedulerPaused => format!("does not replace allocations of {job} while its scheduler is paused"),
        NoRetry::ReschedulesSpent => format!("has stopped rescheduling {job}"),
        NoRetry::ReschedulesForbidden => format!("does not reschedule {job}"),
        NoRetry::SystemJob => format!("does not reschedule the system job {job}"),
        NoRetry::SysbatchJob => format!("does not reschedule the sysbatch job {job}"),
    };
    let Some(step) = step else { return ProblemHint::plain(format!("Nomad {state}.")) };
    let effect = match step {
        _ if reason == NoRetry::SysbatchJob => "runs it again on every node, even where it has succeeded".to_owned(),
        RepairStep::Redeploy(NewVersion::ChangedMeta { .. }) => "starts all its allocations anew".to_owned(),
        _ if replaced > 0 => format!("makes it go on, and replace {}", counted(replaced, "running allocation")),
        _ if is_partial => "makes it replace the allocations that have failed".to_owned(),
        _ => "makes it try again".to_owned(),
    };
    let has_cost = replaced > 0 || matches!(step, RepairStep::Redeploy(NewVersion::ChangedMeta { .. }));
    let note = has_cost.then(|| format!("For {job}, this {effect}."));
    ProblemHint::new(format!("Nomad {state}. Once the failure is fixed, "), step.command(scope), format!(" {effect}."))
        .for_retry(RetryHint { state: Some(format!("Nomad {state}.")), note })
}
