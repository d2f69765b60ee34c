//! The times in which a service or a system job was stopped, purged or scaled to 0.
//!
//! A stop is deliberate, so it is not a problem. It still belongs to the report on its job.

use foldhash::HashMap;

use super::{HealthStanding, IdleAct, IdleReason, standing};
use crate::acts::operations::StopMethod;
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::view::ClusterView;
use crate::health::Mark;
use crate::health::capacity::Capacity;
use crate::types::JobKey;

#[derive(Clone, Debug)]
pub(crate) struct JobStop {
    pub job: JobKey,
    pub method: StopMethod,
    pub act: IdleAct,
    /// How many allocations the job had wanted.
    pub wanted: i64,
    /// When the job asked for allocations again.
    pub until: Option<Mark>,
}

/// Finds the stops in the record of health, whether a replay or a ledger has it.
#[derive(Default)]
pub(crate) struct StopLog {
    wanted: HashMap<JobKey, i64>,
    open: HashMap<JobKey, JobStop>,
    ended: Vec<JobStop>,
}

impl StopLog {
    pub fn examine(&mut self, target: &CheckTarget, cluster: &ClusterView<'_>) {
        let CheckTarget::Job(key) = target else { return };
        let capacity = cluster.state.job(key).and_then(|job| Capacity::of(job, &cluster.health.job(key).allocs.groups));
        self.note(key, cluster.by_now(), capacity.map_or(0, |capacity| capacity.wanted), || {
            Some(standing::of_job(key, cluster))
        });
    }

    /// Takes the number of allocations that a job wants at some moment. The standing is needed only after a stop.
    pub fn note(&mut self, job: &JobKey, at: Mark, wanted: i64, standing: impl FnOnce() -> Option<HealthStanding>) {
        if wanted > 0 {
            self.wanted.insert(job.clone(), wanted);
            self.ended.extend(self.open.remove(job).map(|stop| JobStop { until: Some(at), ..stop }));
            return;
        }
        let Some(&wanted) = self.wanted.get(job) else { return };
        let Some(HealthStanding::Idle(idle)) = standing() else { return };
        self.wanted.remove(job);
        let method = match idle.reason {
            IdleReason::Stopped => StopMethod::Stopped,
            IdleReason::Purged => StopMethod::Purged,
            IdleReason::ScaledToZero => StopMethod::ScaledToZero,
            _ => return,
        };
        if let Some(act) = idle.act {
            self.open.insert(job.clone(), JobStop { job: job.clone(), method, act, wanted, until: None });
        }
    }

    /// Returns all stops, the oldest first.
    pub fn finish(mut self) -> Vec<JobStop> {
        self.ended.extend(self.open.into_values());
        self.ended.sort_by_cached_key(|stop| (stop.act.at.index, stop.job.clone()));
        self.ended
    }
}
