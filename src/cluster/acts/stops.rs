//! Decides why the servers told an allocation to stop. The doctor and the history both take their answer from here.
//!
//! The plan that stops an allocation has a description, which is Nomad's own reason. Two of those reasons are vague:
//!
//! - "Being migrated" follows a *mark*, which is an earlier request to move the allocation. A drain and
//!   `nomad alloc stop` both set that mark.
//! - "Not needed due to job update" is also what Nomad says for a job's stop or purge, for a lower count, and for the
//!   canaries of a failed deployment.
//!
//! [`StopReason::stated`] reads the description, and [`StopReason::narrowed`] resolves a vague one by what came before
//! the stop. Nothing that came later counts. A drain, for example, also marks the allocations that have already ended.

use serde::{Deserialize, Serialize};

use crate::cluster::model::statuses::{DeploymentStatus, HasStatus};
use crate::entry::body::alloc::DesiredTransitions;
use crate::fsm::row::{Alloc, Job};
use crate::fsm::state::{State, fold};
use crate::types::Index;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum StopReason {
    Drain,
    /// Somebody stopped this one allocation.
    Request,
    /// A drain or a request moved the allocation, and the evidence does not show which.
    Migration,
    /// The node of a system job's allocation could no longer be used, and the evidence does not show why.
    TaintedNode,
    LostNode,
    Preemption,
    /// The allocation had failed.
    Reschedule,
    /// The allocation and its replacement both ran when a disconnected client returned.
    Reconnect,
    /// The job was purged, or the version that this entry made has stopped it.
    JobStop(Option<Index>),
    /// The version that this entry made has lowered the count, or has removed the group.
    ScaleDown(Index),
    /// A later version of the job replaces the allocation.
    Update,
    /// The allocation was a canary of a deployment that failed.
    FailedDeployment,
    /// The job no longer wanted the allocation, and the evidence does not show why.
    NotNeeded,
    /// raftscope does not know Nomad's description.
    Other,
}

/// What has marked an allocation for migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MigrationSource {
    Drain,
    /// Somebody ran `nomad alloc stop`.
    Request,
}

impl MigrationSource {
    /// Returns who sent these transitions, or `None` if they move nothing, as for a forced reschedule.
    pub fn of(transitions: &DesiredTransitions<'_>) -> Option<Self> {
        transitions.evals.iter().find_map(|eval| MigrationSource::of_trigger(&eval.triggered_by))
    }

    /// Returns the source that makes evaluations with this trigger.
    pub fn of_trigger(trigger: &str) -> Option<Self> {
        match trigger {
            "node-drain" => Some(MigrationSource::Drain),
            "alloc-stop" => Some(MigrationSource::Request),
            _ => None,
        }
    }
}

impl StopReason {
    /// Returns the reason that a plan or a row gives.
    pub fn stated(description: &str, is_preempted: bool) -> Self {
        const PHRASES: [(&str, StopReason); 7] = [
            ("being migrated", StopReason::Migration),
            ("node is tainted", StopReason::TaintedNode),
            ("node is down", StopReason::LostNode),
            ("because it failed", StopReason::Reschedule),
            ("disconnected client reconnect", StopReason::Reconnect),
            ("being updated due to job update", StopReason::Update),
            ("not needed due to job update", StopReason::NotNeeded),
        ];
        if is_preempted {
            return StopReason::Preemption;
        }
        let phrase = PHRASES.iter().find(|(phrase, _)| description.contains(phrase));
        phrase.map_or(StopReason::Other, |(_, reason)| *reason)
    }

    /// Returns the reason in the row of an allocation that was told to stop.
    pub fn stated_in(row: &Alloc) -> Self {
        StopReason::stated(&row.desired_description, !row.preempted_by.is_empty())
    }

    /// Resolves a vague reason, and leaves any other as it is. `change` is what the job had done by the time of the
    /// stop, as [`StopReason::of_job_change`] finds it. `mark` is what had marked the allocation by then.
    pub fn narrowed(self, change: Option<StopReason>, mark: Option<MigrationSource>) -> Self {
        use StopReason::{Migration, NotNeeded, Other, TaintedNode};
        match (self, change, mark) {
            (NotNeeded, Some(change), _) => change,
            // The scheduler of system jobs calls a draining node tainted.
            (Migration | TaintedNode | Other, _, Some(MigrationSource::Drain)) => StopReason::Drain,
            (Migration | Other, _, Some(MigrationSource::Request)) => StopReason::Request,
            _ => self,
        }
    }

    /// Returns the first change of its job, up to the entry `by`, after which an allocation was no longer needed.
    /// `number` is the one in the allocation's name, such as 2 for `web.app[2]`.
    pub fn of_job_change(row: &Alloc, number: Option<i64>, by: Index, state: &State) -> Option<Self> {
        let placed_for = row.job.as_ref()?;
        let Some(job) = state.job(&row.job_key).filter(|job| job.indexes.create <= row.alloc_modify_index) else {
            return Some(StopReason::JobStop(None));
        };
        // A new version or a stop would have cancelled the deployment, so its failure came before either.
        let is_canary = row.health.is_some_and(|health| health.canary);
        let deployment = state.deployment(&row.deployment_id);
        if is_canary && deployment.is_some_and(|deployment| deployment.status() == DeploymentStatus::Failed) {
            return Some(StopReason::FailedDeployment);
        }
        let count_in =
            |job: &Job| job.groups.iter().find(|group| group.name == row.task_group).map(|group| group.count);
        let mut reason = None;
        let mut earlier_count = None;
        // A running cluster can give the job without its versions.
        let versions = state.versions(&fold(&job.key)).iter().filter(|version| version.key == job.key).chain([job]);
        for version in versions.filter(|version| version.job_modify_index <= by) {
            let count = count_in(version).unwrap_or(0);
            if version.version > placed_for.version {
                if version.stop {
                    return Some(StopReason::JobStop(Some(version.job_modify_index)));
                }
                // Nomad stops the highest numbers first, but a name can be taken twice.
                let is_only_change = version.version == placed_for.version + 1 && version.version == job.version;
                let is_lowered = earlier_count.is_some_and(|earlier| count < earlier);
                if number.is_some_and(|number| number >= count) || (is_lowered && is_only_change) {
                    return Some(StopReason::ScaleDown(version.job_modify_index));
                }
                reason = Some(StopReason::Update);
            }
            earlier_count = Some(count);
        }
        reason
    }

    /// Returns true if a change of the job, or the failure of its deployment, has stopped the allocation.
    pub fn is_job_change(self) -> bool {
        use StopReason::{FailedDeployment, JobStop, NotNeeded, ScaleDown, Update};
        matches!(self, JobStop(_) | ScaleDown(_) | Update | FailedDeployment | NotNeeded)
    }
}

#[cfg(test)]
mod tests {
    use super::StopReason::*;
    use super::*;

    #[test]
    fn a_mark_or_a_change_of_the_job_resolves_only_a_vague_reason() {
        let drain = Some(MigrationSource::Drain);
        let request = Some(MigrationSource::Request);
        let stop = Some(JobStop(None));
        for (description, change, mark, expected) in [
            ("alloc is being migrated", stop, drain, Drain),
            ("alloc is being migrated", stop, request, Request),
            ("alloc is being migrated", stop, None, Migration),
            ("alloc not needed as node is tainted", None, drain, Drain),
            ("alloc not needed as node is tainted", None, request, TaintedNode),
            ("alloc not needed due to job update", stop, drain, JobStop(None)),
            ("alloc not needed due to job update", None, drain, NotNeeded),
            ("alloc is being updated due to job update", stop, drain, Update),
            ("alloc is lost since its node is down", stop, drain, LostNode),
            ("alloc was rescheduled because it failed", stop, request, Reschedule),
            ("alloc not needed due to disconnected client reconnect", stop, drain, Reconnect),
            ("a reason of a later release", stop, None, Other),
        ] {
            assert_eq!(StopReason::stated(description, false).narrowed(change, mark), expected, "{description}");
        }
        assert_eq!(StopReason::stated("", true).narrowed(stop, drain), Preemption);
    }
}
