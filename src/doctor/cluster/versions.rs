//! Reads the versions of a job that Nomad still keeps, each with the act that made it.

use std::rc::Rc;
use std::sync::Arc;

use super::acts::{ActChange, ChangedObject, KnownAct};
use super::job::CheckedJob;
use super::view::ClusterView;
use crate::cluster::acts::job_changes::JobChange;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::versions::{HistoryVersion, JobHistory, VersionRows};
use crate::cluster::health::Mark;
use crate::cluster::health::acts::{ActReason, ActTarget, RecentAct};
use crate::cluster::health::rollouts::rollback_target;
use crate::cluster::model::fields::{ChangedField, FieldClass, changed_fields};
use crate::cluster::model::needs::JobNeeds;
use crate::fsm::row::Job;
use crate::fsm::state::fold;
use crate::rows::Row;
use crate::types::{Index, JobKey};

/// The versions of one job.
pub type VersionHistory<'e> = JobHistory<'e, &'e ClusterView<'e>>;

/// One version of a job, and the act that made it.
pub type JobVersion<'v> = HistoryVersion<'v, &'v ClusterView<'v>>;

impl VersionRows for &ClusterView<'_> {
    fn row_of(self, job: &Arc<Job>) -> Option<Rc<Row>> {
        self.stored.version(job)
    }
}

impl<'e> VersionHistory<'e> {
    pub fn of(cluster: &'e ClusterView<'e>, job: &JobKey) -> Self {
        JobHistory::new(job, cluster.state.versions(&fold(job)), cluster)
    }

    /// Returns the versions up to the entry `by` that changed a field of this class in a group, the newest first. The
    /// job's registration is one of them. A version counts as stable if a later one that changed no such field was.
    pub fn changes<'v>(&'v self, group: &'v str, class: FieldClass, by: Index) -> impl Iterator<Item = JobVersion<'v>> {
        let history: &'v VersionHistory<'v> = self;
        let mut was_stable = false;
        history.until(by).filter_map(move |mut version| {
            was_stable |= version.was_stable;
            if version.number() > 0 && version.changed_fields(group, class).is_empty() {
                return None;
            }
            version.was_stable = std::mem::take(&mut was_stable);
            Some(version)
        })
    }
}

impl<'v> JobVersion<'v> {
    pub fn cluster(self) -> &'v ClusterView<'v> {
        self.rows
    }

    /// Returns the request that made this version, if the log has it.
    pub fn request(self) -> Option<&'v RecentAct> {
        self.cluster().health.acts.at(&ActTarget::Job(self.job().key.clone()), self.job().job_modify_index)
    }

    pub fn at(self) -> Mark {
        match self.request() {
            Some(act) => act.at,
            None => Mark::at(self.job().job_modify_index, self.time().unwrap_or(0)),
        }
    }

    pub fn sender(self) -> Option<Sender> {
        match self.request() {
            Some(act) => act.by.clone(),
            None => self.submitter().map(|accessor| self.cluster().senders.of_accessor(accessor)),
        }
    }

    pub fn changed_fields(self, group: &str, class: FieldClass) -> Vec<ChangedField<'v>> {
        changed_fields(self.previous().unwrap_or(&Row::Null), self.row(), group, class)
    }

    /// Returns what this version and the one before it need of a node, if both are known.
    pub fn needs_before_and_after(self) -> Option<[Rc<JobNeeds>; 2]> {
        let needs = [self.before()?, self].map(|version| self.cluster().stored.needs(version.job().origin));
        needs.iter().all(|needs| needs.is_known()).then_some(needs)
    }

    /// Returns the version of which this one is a copy, if the failed deployment of the previous version made it.
    fn rolled_back_to(self) -> Option<u64> {
        let job = self.job();
        let mut deployments = self.cluster().state.deployments_of(&job.key).filter(|deployment| {
            deployment.job_create_index == job.indexes.create.0
                && deployment.job_version.checked_add(1) == Some(job.version)
        });
        deployments.find_map(|deployment| rollback_target(deployment))
    }

    /// Returns the act that made this version: a registration, a stop, a revert, a scaling or an update.
    pub fn act(self) -> KnownAct {
        let changes = self.changes(self.cluster().stored.secret_values).unwrap_or_default();
        let is_scaling = !changes.is_empty() && changes.iter().all(|change| matches!(change, JobChange::Count { .. }));
        let change = match (self.number(), self.request().and_then(|act| act.reason.as_ref())) {
            (0, _) => ActChange::Created,
            _ if self.job().stop => ActChange::Stopped,
            (_, Some(&ActReason::RevertedTo(to))) => ActChange::Reverted { to, changes },
            _ if is_scaling => ActChange::Scaled { changes },
            (version, _) => match self.rolled_back_to() {
                Some(to) => ActChange::Reverted { to, changes },
                None => ActChange::Updated { version, changes },
            },
        };
        self.cluster().act(self.at(), self.sender().as_ref(), ChangedObject::Job(self.job().key.clone()), change)
    }
}

impl<'e> CheckedJob<'e> {
    /// Returns the versions of the job, or those of its parent if it is a run.
    pub fn history(&self) -> VersionHistory<'e> {
        VersionHistory::of(self.cluster, &self.row.parent().unwrap_or_else(|| self.row.key.clone()))
    }

    /// Returns the last entry at which a new version could have reached the job by `since`. A run keeps its version.
    pub fn last_version_entry(&self, since: Mark) -> Index {
        if self.is_child() { self.row.indexes.create } else { since.index }
    }

    /// Returns the versions of the job itself, even if it is a run.
    pub fn own_history(&self) -> VersionHistory<'e> {
        VersionHistory::of(self.cluster, &self.row.key)
    }

    /// Returns a version of the job, if Nomad still keeps it.
    pub fn version(&self, number: u64) -> Option<&'e Arc<Job>> {
        self.own_history().jobs().find(|version| version.version == number)
    }
}
