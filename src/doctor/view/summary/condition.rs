//! The state of a job in one word, from its status and its open problems.

use serde::Serialize;

use crate::cluster::health::runs::RunOutcome;
use crate::doctor::checks::CheckFamily;
use crate::doctor::problems::problem::Problem;
use crate::doctor::status::{HealthStatus, IdleReason, VersionTrial, WorkingChecks};
use crate::doctor::view::report::DoctorReport;

/// The state of one job in a word, for programs such as the gate of a deploy pipeline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum JobCondition {
    Healthy,
    /// The servers have put an older version back, and it works. Nobody has submitted the job since.
    RolledBack,
    Deploying,
    Starting,
    Finished,
    /// The job was stopped, purged or scaled to 0, or no node is meant to run it.
    Idle,
    Warning,
    Error,
    /// The evidence has no finished run of the current version of a periodic or parameterized job.
    Untried,
}

impl HealthStatus {
    /// Returns the job's condition, or `None` if a problem could hide in missing evidence. `report` has its problems.
    pub(super) fn condition(&self, report: &DoctorReport) -> Option<JobCondition> {
        let open = report.problems.iter().filter(|problem| problem.open && problem.record.is_of_job());
        // A pipeline that polls the condition must go on waiting while a new version has time.
        let relevant = open
            .filter(|problem| !problem.record.is_early_check_failure())
            .filter(|problem| problem.is_open_error() || !problem.record.check.is_of(CheckFamily::Replacement));
        let (older, current): (Vec<_>, Vec<_>) = relevant.partition(|problem| self.may_repair(problem));
        let has_error = current.iter().any(|problem| problem.is_open_error());
        Some(match self {
            HealthStatus::Idle(idle) if idle.reason != IdleReason::WithoutNodes || !has_error => JobCondition::Idle,
            _ if has_error => JobCondition::Error,
            _ if !current.is_empty() => JobCondition::Warning,
            _ if !report.complete => return None,
            HealthStatus::Working(working) if !working.is_steady(report.at) => JobCondition::Warning,
            HealthStatus::Parent(_) if older.is_empty() => JobCondition::Healthy,
            _ => self.condition_without_problems()?,
        })
    }

    /// Returns what the job's allocations, deployments and runs show now, whatever went wrong before.
    pub(super) fn condition_without_problems(&self) -> Option<JobCondition> {
        Some(match self {
            HealthStatus::Idle(_) => JobCondition::Idle,
            HealthStatus::Working(working) if working.rollback.is_some() && !working.is_resubmitted => {
                JobCondition::RolledBack
            }
            HealthStatus::Working(working) if working.checks == WorkingChecks::Starting => JobCondition::Starting,
            HealthStatus::Parent(parent) if parent.trial.is_some() => JobCondition::Untried,
            HealthStatus::Working(_)
            | HealthStatus::Running { .. }
            | HealthStatus::Revived(_)
            | HealthStatus::Parent(_) => JobCondition::Healthy,
            HealthStatus::Deploying { .. } => JobCondition::Deploying,
            HealthStatus::Starting(_) | HealthStatus::BetweenRuns(_) => JobCondition::Starting,
            HealthStatus::Degraded { .. } => JobCondition::Warning,
            HealthStatus::Ended(Some(end)) if end.outcome == RunOutcome::Succeeded => JobCondition::Finished,
            HealthStatus::Ended(Some(_)) => JobCondition::Error,
            _ => return None,
        })
    }

    /// Returns true if the problem is older than a version that has yet to show whether it works.
    pub(crate) fn may_repair(&self, problem: &Problem) -> bool {
        match self {
            &HealthStatus::Deploying { version, submitted, .. } => {
                let mut causes = problem.stages.iter().map(|stage| &stage.cause).chain([&problem.cause]).flatten();
                causes.all(|cause| cause.version != Some(version))
                    && (problem.since.index < submitted || problem.since.or_earlier)
            }
            HealthStatus::Parent(parent) => match (parent.trial, problem.record.check.info()) {
                (Some(_), Some(check)) if check.family == CheckFamily::FailedRuns => true,
                // Only runs have allocations, and all of them are older than the version.
                (Some(VersionTrial::NotLaunched), Some(check)) => check.role.is_about_allocations(),
                _ => false,
            },
            _ => false,
        }
    }
}
