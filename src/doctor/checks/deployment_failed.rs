//! The deployment of the job's current version failed.

use std::cmp::Reverse;
use std::fmt;

use super::*;
use crate::cluster::acts::tasks::TaskFailure;
use crate::cluster::health::rollouts::rollback_target;
use crate::cluster::health::timeline::ServiceState;
use crate::cluster::health::traces::GroupPast;
use crate::cluster::model::statuses::{DeploymentStatus, HasStatus};
use crate::doctor::cluster::failures::FailingTask;
use crate::doctor::settings::{DecidingSetting, FailedRollout};
use crate::fsm::row::Deployment;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DeploymentFailed {
    deployment: FailedDeployment,
    /// True if all wanted allocations work in the version that failed.
    works_anyway: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FailedDeployment {
    pub(super) version: u64,
    /// Nomad's reason, such as `progress deadline`.
    reason: String,
    /// The first task that failed in the deployment.
    failure: Option<FailedTaskFacts>,
    /// An allocation that its client has called unhealthy. It is set only if no task failed.
    unhealthy: Option<UnhealthyAlloc>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct UnhealthyAlloc {
    alloc: String,
    /// The client's reason.
    message: String,
}

impl Check for DeploymentFailed {
    const INFO: CheckInfo = CheckInfo {
        role: CheckRole::Deployment,
        rank: CheckRank::Result,
        plural: Some(PluralPhrase { present: "have failed deployments", past: "had failed deployments" }),
        noun: Some("failed deployment"),
        is_restated_by: |act| matches!(act, ActChange::MarkedFailed),
        ..CheckInfo::new("deployment_failed")
    };
    const GATE: GateRole = GateRole::JudgedByAllocations;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::UntilNewVersion,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSigns(|unseen| vec![EndingSign::NewVersion, EndingSign::JobStopped, unseen.forgotten]),
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let Some(last) = job.current_deployment() else { return collected(job) };
        if last.status() != DeploymentStatus::Failed {
            return None;
        }
        let works_anyway = (job.is_whole() || has_only_some_unhealthy(job)) && job.tracked.allocs.outdated.is_empty();
        found(move || {
            let deployment = FailedDeployment::of(job, last);
            diagnose(job, last, DeploymentFailed { deployment, works_anyway })
                .effect_if(!works_anyway, SymptomEffect::Stuck)
        })
    }

    fn words(&self, tense: Tense) -> String {
        // If there is a reason, the remark follows that.
        let remark = if self.deployment.has_reason() { None } else { self.remark(tense) };
        format!("{} a failed deployment {}{}", tense.has(), self.deployment, remark.unwrap_or_default())
    }

    fn failure(&self) -> Option<&FailedTaskFacts> {
        self.deployment.failure.as_ref()
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        Some(self.deployment.reason(wording)? + self.remark(wording.tense).unwrap_or_default())
    }
}

/// Returns true if each group has something that works, and the rest runs but has not passed its checks.
fn has_only_some_unhealthy(job: &CheckedJob<'_>) -> bool {
    let timeline = &job.tracked.timeline;
    timeline.state() == ServiceState::Degraded
        && job.failing_tasks().is_empty()
        && timeline.groups().iter().all(|group| group.running >= group.wanted && group.capacity().missing() == 0)
}

/// Finds a failed deployment that garbage collection has removed, while an older version of the job runs on.
fn collected<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
    let is_reported = job.open.is_deployment_held || job.open.has_outage || job.is_short();
    if job.tracked.allocs.outdated.is_empty() || job.row.stop || job.row.stable || !job.is_service() || is_reported {
        return None;
    }
    let unhealthy =
        job.allocs().filter(|alloc| alloc.is_healthy() == Some(false) && job.is_in_collected_deployment(*alloc));
    let alloc = unhealthy.min_by_key(|alloc| (alloc.row.indexes.create, &alloc.row.id));
    if alloc.is_none() && !is_failure_unseen(job) {
        return None;
    }
    found(move || {
        let failing = alloc.and_then(|alloc| alloc.failures().next());
        let reason = "since garbage-collected".to_owned();
        let deployment = FailedDeployment {
            version: job.row.version,
            reason,
            failure: failing.map(FailingTask::facts),
            unhealthy: None,
        };
        Diagnosis::new(job.cluster.now.as_upper_bound(), DeploymentFailed { deployment, works_anyway: false })
            .effect(SymptomEffect::Stuck)
            .with_counts()
            .with_error(failing.map(|failing| job.error_of(failing)))
            .with_client_error(failing.and_then(|failing| failing.error(job.cluster)))
            .about(job, failing.map(JobCauseQuery::TaskFailure))
            .in_allocs(alloc.map(|alloc| alloc.row))
    })
}

/// Returns true if the deployment failed before the replay began, and only the traces show that.
fn is_failure_unseen(job: &CheckedJob<'_>) -> bool {
    !job.cluster.has_seen_all_since(job.row.job_modify_index)
        && job.unfinished_evals().next().is_none()
        && job.traces().first_eval().is_none()
        && job.traces().has_group(&GroupPast::FailedDeployment)
}

impl Symptom {
    /// Returns Nomad's reason for a failed deployment, such as `unhealthy allocations`.
    pub fn reason_of_failed_deployment(&self) -> Option<&str> {
        if let Symptom::DeploymentFailed(failed) = self { Some(&failed.deployment.reason) } else { None }
    }

    pub fn is_failed_deployment_of(&self, version: u64) -> bool {
        matches!(self, Symptom::DeploymentFailed(failed) if failed.deployment.version == version)
    }
}

impl DeploymentFailed {
    /// Returns the clause that ends the sentence if the job works all the same.
    fn remark(&self, tense: Tense) -> Option<&'static str> {
        let words = tense.pick("; all its tasks run in that version", "; all its tasks ran in that version");
        self.works_anyway.then_some(words)
    }
}

/// Returns true if the allocation belongs to this deployment, and its client has called it unhealthy.
fn is_unhealthy(alloc: &CheckedAlloc<'_>, deployment: &Deployment) -> bool {
    alloc.row.deployment_id == deployment.id && alloc.row.health.is_some_and(|health| health.healthy == Some(false))
}

/// Returns the first task that failed in this deployment, or its replacement if only that one could start.
fn first_failure<'e>(job: &CheckedJob<'e>, failed: &Deployment) -> Option<FailingTask<'e>> {
    let first = job.tracked.allocs.first_failure.as_ref().filter(|first| first.deployment == failed.id)?;
    job.cluster.alloc(&first.alloc)?.failures().find(|failing| failing.task.has_failed_here)
}

impl FailedDeployment {
    pub fn of(job: &CheckedJob<'_>, failed: &Deployment) -> Self {
        // Nomad writes, for example, `Failed due to progress deadline - rolling back to job version 2`.
        let reason = failed.description.split(" - ").next().unwrap_or_default();
        let reason = reason.trim_start_matches("Failed due to ").trim_start_matches("Deployment ").to_owned();
        let recorded = job.tracked.allocs.first_failure.as_ref().filter(|first| first.deployment == failed.id);
        let failure = first_failure(job, failed).map(FailingTask::facts).or(recorded.map(|first| first.facts.clone()));
        // Nomad stops the canaries of a failed deployment.
        let canaries = failed.groups.iter().flat_map(|(_, group)| group.placed_canaries.iter().flatten());
        let allocs = job
            .unsettled()
            .iter()
            .copied()
            .chain(canaries.filter_map(|id| job.cluster.state.as_far_as_known(|| job.cluster.alloc(id))));
        let unhealthy = allocs.filter(|alloc| failure.is_none() && is_unhealthy(alloc, failed)).find_map(|alloc| {
            let message = job.quote(alloc, alloc.tracked.unhealthy_message()?)?;
            Some(UnhealthyAlloc { alloc: short(&alloc.row.id), message })
        });
        FailedDeployment { version: failed.job_version, reason, failure, unhealthy }
    }

    fn has_reason(&self) -> bool {
        self.failure.is_some() || self.unhealthy.is_some()
    }

    /// Returns words such as `task app ended with exit code 1`.
    pub(super) fn reason(&self, wording: Wording) -> Option<String> {
        if let Some(failure) = &self.failure {
            return Some(wording.failure(failure));
        }
        let UnhealthyAlloc { alloc, message } = self.unhealthy.as_ref()?;
        Some(format!("its client called allocation {alloc} unhealthy (\"{}\")", wording.message(message)))
    }
}

/// Displays as `of version 3 (progress deadline)`.
impl fmt::Display for FailedDeployment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "of version {} ({})", self.version, self.reason)
    }
}

/// Describes a symptom that began with the failure of this deployment.
pub fn diagnose<'e>(job: &'e CheckedJob<'e>, failed: &'e Deployment, symptom: impl Into<Symptom>) -> Diagnosis<'e> {
    let cluster = job.cluster;
    let failing = first_failure(job, failed);
    let was_failed_by_request = failed.description.starts_with("Deployment marked");
    let status = cluster.status_change(failed);
    let diagnosis = Diagnosis::new(status.at, symptom)
        .with_counts()
        .with_error(failing.map(|failing| job.error_of(failing)))
        .with_client_error(failing.and_then(|failing| failing.error(job.cluster)))
        .in_allocs(failing.map(|failing| failing.alloc.row))
        .in_deployment(failed);
    if was_failed_by_request {
        let object = ChangedObject::Deployment { id: failed.id.to_string() };
        // A snapshot has only the last change of the deployment, which can be later than the request.
        let act = (!status.at.or_earlier)
            .then(|| cluster.act(status.at, status.by.as_ref(), object, ActChange::MarkedFailed));
        return diagnosis.for_reason(failed.id.to_string()).set_by(|| act);
    }
    diagnosis
        .decided_by(cluster.state.known(|| deciding_setting(job, failed, failing)).flatten())
        .about(job, failing.map_or(JobCauseQuery::FailedDeployment(failed), JobCauseQuery::TaskFailure))
}

/// Returns the setting by which Nomad failed the deployment, or rolled it back.
fn deciding_setting<'e>(
    job: &CheckedJob<'e>,
    failed: &Deployment,
    failing: Option<FailingTask<'e>>,
) -> Option<DecidingSetting> {
    let version = job.version(failed.job_version)?;
    // The group with the most unhealthy allocations has failed the deployment.
    let (group, _) = failed.groups.iter().max_by_key(|(_, group)| (group.unhealthy, Reverse(group.healthy)))?;
    let explain = |reaction| job.setting_of_group(version, group, reaction);
    if rollback_target(failed).is_some() {
        return explain(NomadReaction::RollsBack);
    }
    let mut live = job.unsettled().iter().filter(|alloc| !alloc.row.is_terminal() && is_unhealthy(alloc, failed));
    let is_too_slow = live.any(|alloc| alloc.tracked.unhealthy_message().is_some());
    let reaction = match failing {
        Some(failing) if failing.run.failure == TaskFailure::CLEAN_EXIT => NomadReaction::RestartsAfterExitZero,
        None if is_too_slow && FailedDeployment::of(job, failed).failure.is_none() => NomadReaction::CallsUnhealthy,
        _ => NomadReaction::FailsDeployment(FailedRollout {
            is_at_deadline: failed.description.starts_with("Failed due to progress deadline"),
            has_stable_version: job.own_history().jobs().any(|older| older.stable && older.version < version.version),
        }),
    };
    explain(reaction)
}
