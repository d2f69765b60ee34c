//! Finds the act that stopped a job, and the request that stopped or restarted an allocation.
//!
//! The first act counts. A job that is stopped twice, or stopped and then purged, went down with its first stop. Why an
//! allocation was stopped is in the record of health (`cluster/health/stops.rs`), and this module adds the sender.

use super::acts::{ActChange, ChangedObject, KnownAct};
use super::job::CheckedAlloc;
use super::versions::VersionHistory;
use super::view::ClusterView;
use crate::cluster::acts::short;
use crate::cluster::acts::stops::StopReason;
use crate::cluster::health::Mark;
use crate::cluster::health::acts::{ActReason, ActTarget, Intervention, RecentAct};
use crate::cluster::health::losses::{Loss, LossKind};
use crate::types::{Index, JobKey};

impl CheckedAlloc<'_> {
    /// Returns why the allocation no longer works. It returns `None` if the scheduler stopped it for a reason that has
    /// no kind of its own, because [`LossKind::Update`] would then claim an update.
    pub fn known_loss(self) -> Option<LossKind> {
        let kind = Loss::of(self.row, self.tracked).kind;
        let is_update = matches!(self.tracked.stop_reason, Some(StopReason::Update | StopReason::ScaleDown(_)));
        (kind != LossKind::Update || is_update).then_some(kind)
    }
}

impl ClusterView<'_> {
    /// Returns the act since which a job has been stopped or purged, or `None` if it exists and is not stopped.
    pub fn job_removal(&self, key: &JobKey) -> Option<KnownAct> {
        let target = ActTarget::Job(key.clone());
        let object = ChangedObject::Job(key.clone());
        let Some(job) = self.state.job(key) else {
            let is_stop = |act: &RecentAct| matches!(act.reason, Some(ActReason::JobStopped));
            let acts = self.health.acts.on(&target).iter().rev();
            return match acts.take_while(|act| act.is_deletion || is_stop(act)).last() {
                Some(stop) if is_stop(stop) => Some(self.act(stop.at, stop.by.as_ref(), object, ActChange::Stopped)),
                _ => self.deletion(&target, object),
            };
        };
        if !job.stop {
            return None;
        }
        let history = self.state.as_far_as_known(|| VersionHistory::of(self, key));
        let first = history.jobs().rev().take_while(|version| version.stop).last().unwrap_or(job);
        if let Some(act) = self.health.acts.at(&target, first.job_modify_index) {
            return Some(self.act(act.at, act.by.as_ref(), object, ActChange::Stopped));
        }
        let at = match history.numbered(first.version) {
            Some(version) if first.version < job.version => version.at(),
            _ => Mark::at(job.job_modify_index, self.health.job(key).submitted.nanos().unwrap_or(0)),
        };
        Some(self.event(at, object, ActChange::Stopped))
    }

    /// Returns the `alloc stop` for which Nomad stopped an allocation, if the log has it.
    pub fn stop_request(&self, alloc: CheckedAlloc<'_>) -> Option<KnownAct> {
        if alloc.tracked.stop_reason != Some(StopReason::Request) {
            return None;
        }
        let at = alloc.tracked.migration.as_ref()?.at?;
        Some(self.request_about(alloc, at, ActChange::AllocStopped { alloc: short(&alloc.row.id) }))
    }

    /// Returns the request to restart an allocation, if that kept it from working at this entry.
    pub fn restart_request(&self, alloc: CheckedAlloc<'_>, entry: Index) -> Option<KnownAct> {
        let at = **alloc.tracked.restart_request.as_ref()?;
        let had_recovered = (at.index..=entry).contains(&alloc.tracked.began_working);
        if had_recovered {
            return None;
        }
        Some(self.request_about(alloc, at, ActChange::Intervened { how: Intervention::Restart }))
    }

    /// Makes the act of a request about one allocation. If its entry has no token, a run of `nomad-restart` can still
    /// show who sent it.
    fn request_about(&self, alloc: CheckedAlloc<'_>, at: Mark, change: ActChange) -> KnownAct {
        let job = &alloc.row.job_key;
        let logged = self.health.acts.at(&ActTarget::Interventions(job.clone()), at.index);
        let driver = self.tracker.restart_drivers.sender_of(job, &alloc.row.id, at);
        let by = logged.and_then(|act| act.by.as_ref()).or(driver);
        self.act(at, by, ChangedObject::Job(job.clone()), change)
    }
}
