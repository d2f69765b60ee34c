//! Lists the *stops* of jobs for a report: the times in which a job was stopped, purged or scaled to 0.
//!
//! A stop is deliberate, so it is not a problem. It still belongs to the report on its job.

use foldhash::HashMap;

use super::{HealthStatus, IdleAct, IdleReason, derive};
use crate::cluster::acts::operations::StopMethod;
use crate::cluster::acts::parent_by_name;
use crate::cluster::health::Mark;
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::view::ClusterView;
use crate::types::JobKey;

#[derive(Clone, Debug)]
pub(crate) struct JobStop {
    pub job: JobKey,
    pub method: StopMethod,
    /// When the job was stopped, and by whom.
    pub act: IdleAct,
    /// How many allocations the job had wanted, if it is a service or a system job and the evidence shows that.
    pub wanted: Option<i64>,
    /// When the job was started again.
    pub until: Option<Mark>,
}

/// Collects the stops from the changes of each job's status, whether a replay or a ledger gives those.
#[derive(Default)]
pub(crate) struct StopLog {
    /// How many allocations each job wanted when it was last active.
    wanted: HashMap<JobKey, i64>,
    /// A job that was stopped and then purged has two stops, which end together.
    open: HashMap<JobKey, Vec<JobStop>>,
    ended: Vec<JobStop>,
}

impl StopLog {
    /// Takes the current status of a job that an entry or a snapshot may have changed.
    pub fn examine(&mut self, target: &CheckTarget, cluster: &ClusterView<'_>) {
        let CheckTarget::Job(key) = target else { return };
        match cluster.state.job(key).filter(|job| !job.stop && !derive::has_only_zeros(job)) {
            Some(_) => {
                let capacity = cluster.health.job(key).timeline.capacity();
                self.note_active(key, cluster.by_now(), capacity.map(|capacity| capacity.wanted));
            }
            None => self.note_idle(key, derive::of_job(key, cluster)),
        }
    }

    /// Takes a job that wants allocations, which ends its open stops.
    pub fn note_active(&mut self, job: &JobKey, at: Mark, wanted: Option<i64>) {
        if let Some(wanted) = wanted {
            self.wanted.insert(job.clone(), wanted);
        }
        let stops = self.open.remove(job).unwrap_or_default();
        self.ended.extend(stops.into_iter().map(|stop| JobStop { until: Some(at), ..stop }));
    }

    /// Takes a job that wants nothing, and begins a stop if somebody made it so. The stops of single runs do not count.
    pub fn note_idle(&mut self, job: &JobKey, status: HealthStatus) {
        let HealthStatus::Idle(idle) = status else { return };
        if parent_by_name(job).is_some() {
            return;
        }
        let method = match idle.reason {
            IdleReason::Stopped => StopMethod::Stopped,
            IdleReason::Purged => StopMethod::Purged,
            IdleReason::ScaledToZero => StopMethod::ScaledToZero,
            _ => return,
        };
        let stops = self.open.entry(job.clone()).or_default();
        if let Some(act) = idle.act
            && stops.iter().all(|stop| stop.method != method)
        {
            stops.push(JobStop { job: job.clone(), method, act, wanted: self.wanted.remove(job), until: None });
        }
    }

    /// Returns all stops, the oldest first.
    pub fn finish(mut self) -> Vec<JobStop> {
        self.ended.extend(self.open.into_values().flatten());
        self.ended.sort_by_cached_key(|stop| (stop.act.at.index, stop.job.clone()));
        self.ended
    }
}
