//! Records when a job's deployments last made progress, and how often they were rolled back.

use serde::{Deserialize, Serialize};

use super::Mark;
use super::series::EventSeries;
use super::thresholds::ROLLBACKS;
use crate::cluster::model::statuses::{DeploymentStatus, HasStatus};
use crate::fsm::row::{Deployment, Job};
use crate::fsm::state::State;
use crate::types::Index;

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Rollout {
    /// When the newest deployment began, or was resumed.
    pub started: Mark,
    /// When an allocation last became healthy or a group was promoted, or else when the deployment began or was
    /// resumed.
    pub progressed: Mark,
    /// The automatic rollbacks since the last new version that was deployed successfully, or the last resubmission.
    pub rollbacks: Option<Box<Rollbacks>>,
    /// The last entry that submitted the job without a change. After a rollback, that accepts the restored version.
    pub resubmitted: Index,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Rollbacks {
    pub series: EventSeries,
    /// The last version that failed and was rolled back.
    pub version: u64,
}

/// Returns the version to which the servers went back when this deployment failed.
pub fn rollback_target(deployment: &Deployment) -> Option<u64> {
    if deployment.status() != DeploymentStatus::Failed {
        return None;
    }
    let (_, version) = deployment.description.split_once(" - rolling back to job version ")?;
    version.trim().parse().ok()
}

/// Returns a number that grows with each healthy allocation and each promoted group.
fn progress(deployment: &Deployment) -> i64 {
    let groups = deployment.groups.iter().map(|(_, group)| group.healthy.saturating_add(group.promoted.into()));
    groups.fold(0, i64::saturating_add)
}

impl Rollout {
    pub(super) fn note(&mut self, before: Option<&Deployment>, after: &Deployment, now: Mark) {
        if after.status() == DeploymentStatus::Running
            && before.is_none_or(|before| before.status() != DeploymentStatus::Running)
        {
            self.started = now;
            self.progressed = now;
        }
        if progress(after) > before.map_or(0, progress) {
            self.progressed = now;
        }
        if after.is_terminal() && before.is_some_and(|before| !before.is_terminal()) {
            self.note_end(after, now);
        }
    }

    fn note_end(&mut self, deployment: &Deployment, at: Mark) {
        let version = deployment.job_version;
        if rollback_target(deployment).is_some() {
            let series = EventSeries::with(self.rollbacks.as_ref().map(|earlier| earlier.series), at, ROLLBACKS);
            self.rollbacks = Some(Box::new(Rollbacks { series, version }));
        } else if deployment.status() == DeploymentStatus::Successful {
            // The version after a failed one is the rollback itself.
            self.rollbacks.take_if(|rollbacks| version > rollbacks.version.saturating_add(1));
        }
    }

    pub(super) fn note_resubmission(&mut self, index: Index) {
        self.resubmitted = self.resubmitted.max(index);
        self.rollbacks.take_if(|rollbacks| rollbacks.series.last.index < index);
    }

    /// Finds the last submission without a change in a snapshot. It leaves only an evaluation there, which looks the
    /// same as that of `nomad job eval`.
    pub(super) fn load_resubmission(&mut self, job: &Job, state: &State) {
        let submissions = state.evals_of(&job.key).filter(|eval| eval.triggered_by == "job-register");
        if let Some(last) = submissions.map(|eval| eval.indexes.create).max()
            && last > job.job_modify_index
        {
            self.note_resubmission(last);
        }
    }

    /// Learns from the job's deployments in a snapshot.
    pub(super) fn load<'d>(&mut self, deployments: impl Iterator<Item = &'d Deployment>, submitted: Mark, now: Mark) {
        let mut deployments: Vec<_> = deployments.collect();
        deployments.sort_by_key(|deployment| deployment.indexes.create);
        let Some(last) = deployments.last() else { return };
        self.started = self.started.max_by_entry(submitted);
        if self.progressed != Mark::default() {
            // The entries before the snapshot have shown the deployments.
            return;
        }
        let written = Mark::at(last.indexes.modify, last.modify_time);
        self.progressed = if progress(last) == 0 {
            self.started
        } else if written.time.is_some() {
            written.as_upper_bound()
        } else {
            now.as_upper_bound()
        };
        for ended in deployments.into_iter().filter(|deployment| deployment.is_terminal()) {
            self.note_end(ended, Mark::at(ended.indexes.modify, ended.modify_time).as_upper_bound());
        }
    }
}
