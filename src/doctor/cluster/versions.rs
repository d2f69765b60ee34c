//! The versions of a job that changed what bears on a symptom. A later scaling, or a change to another group, does not.

use std::rc::Rc;
use std::sync::Arc;

use super::acts::{ActChange, ChangedObject, KnownAct};
use super::aspects::{Aspect, ChangedField, changed_fields};
use super::job::CheckedJob;
use super::view::ClusterView;
use crate::acts::job_changes::JobChange;
use crate::acts::versions::KeptVersion;
use crate::fsm::row::Job;
use crate::fsm::state::fold;
use crate::health::Mark;
use crate::health::acts::{ActReason, ActTarget, RecentAct};
use crate::health::needs::JobNeeds;
use crate::health::rollouts::rollback_target;
use crate::rows::Row;
use crate::types::{Index, JobKey};

/// The versions that Nomad keeps of one job, the oldest first.
pub struct VersionHistory<'e> {
    cluster: &'e ClusterView<'e>,
    kept: Vec<KeptVersion>,
}

/// One version of a job, and the act that made it.
#[derive(Clone, Copy)]
pub struct JobVersion<'v> {
    cluster: &'v ClusterView<'v>,
    kept: &'v KeptVersion,
    older: &'v [KeptVersion],
    /// A deployment of this version succeeded, or one of a later version that did not change the same fields.
    pub was_stable: bool,
}

impl<'e> VersionHistory<'e> {
    pub fn of(cluster: &'e ClusterView<'e>, job: &JobKey) -> Self {
        let kept = match cluster.state.versions(&fold(job)) {
            [] => Vec::new(),
            _ => KeptVersion::all(job, cluster.state.untraced(), cluster.stored, &cluster.stored.variables),
        };
        VersionHistory { cluster, kept }
    }

    /// The versions up to an entry, the newest first. They end with the last one whose changes are known.
    pub fn until(&self, by: Index) -> impl Iterator<Item = JobVersion<'_>> {
        let count = self.kept.partition_point(|version| version.job.job_modify_index <= by);
        (0..count).rev().map_while(|position| {
            let (kept, older) = (self.kept.get(position)?, self.kept.get(..position)?);
            let version = JobVersion { cluster: self.cluster, kept, older, was_stable: kept.job.stable };
            (kept.job.version == 0 || version.previous().is_some()).then_some(version)
        })
    }

    /// The versions up to an entry that changed this aspect of a group, the newest first. The registration is one.
    pub fn changes<'v>(&'v self, group: &'v str, aspect: Aspect, by: Index) -> impl Iterator<Item = JobVersion<'v>> {
        let mut was_stable = false;
        self.until(by).filter_map(move |version| {
            was_stable |= version.was_stable;
            let has_changed = version.number() == 0 || !version.changed_fields(group, aspect).is_empty();
            has_changed.then(|| JobVersion { was_stable: std::mem::take(&mut was_stable), ..version })
        })
    }

    /// The version that the job had at an entry.
    pub fn current_at(&self, entry: Index) -> Option<JobVersion<'_>> {
        let (earlier, later) = self.kept.split_at(self.kept.partition_point(|kept| kept.job.job_modify_index <= entry));
        // Tagged versions outlive their neighbours.
        if later.first().is_some_and(|next| next.previous(earlier).is_none()) {
            return None;
        }
        let (kept, older) = earlier.split_last()?;
        Some(JobVersion { cluster: self.cluster, kept, older, was_stable: kept.job.stable })
    }
}

impl<'v> JobVersion<'v> {
    pub fn number(self) -> u64 {
        self.kept.job.version
    }

    pub fn row(self) -> &'v Row {
        &self.kept.row
    }

    /// The row of the version before this one.
    pub fn previous(self) -> Option<&'v Row> {
        self.kept.previous(self.older).map(|previous| &previous.row)
    }

    fn request(self) -> Option<&'v RecentAct> {
        self.cluster.health.acts.at(&ActTarget::Job(self.kept.job.key.clone()), self.kept.job.job_modify_index)
    }

    pub fn at(self) -> Mark {
        let stored = || Mark::at(self.kept.job.job_modify_index, self.kept.time(self.older).unwrap_or(0));
        self.request().map_or_else(stored, |act| act.at)
    }

    pub fn changed_fields(self, group: &str, aspect: Aspect) -> Vec<ChangedField<'v>> {
        changed_fields(self.previous().unwrap_or(&Row::Null), self.row(), group, aspect)
    }

    /// Returns what this version and the one before it need of a node.
    pub fn needs_before_and_after(self) -> Option<[Rc<JobNeeds>; 2]> {
        Some([self.kept.previous(self.older)?, self.kept].map(|version| self.cluster.stored.needs(version.job.origin)))
    }

    /// Returns the version of which this one is a copy, if the failed deployment of the previous version made it.
    fn rolled_back_to(self) -> Option<u64> {
        let job = &self.kept.job;
        let mut deployments = self.cluster.state.deployments_of(&job.key).filter(|deployment| {
            deployment.job_create_index == job.indexes.create.0
                && deployment.job_version.checked_add(1) == Some(job.version)
        });
        deployments.find_map(|deployment| rollback_target(deployment))
    }

    pub fn act(self) -> KnownAct {
        let JobVersion { cluster, kept, older, .. } = self;
        let by = match self.request() {
            Some(act) => act.by.clone(),
            None => kept.submitter(older).map(|accessor| cluster.senders.of_accessor(accessor)),
        };
        let changes = kept.changes(older).unwrap_or_default();
        let is_scaling = !changes.is_empty() && changes.iter().all(|change| matches!(change, JobChange::Count { .. }));
        let change = match (self.number(), self.request().and_then(|act| act.reason.as_ref())) {
            (0, _) => ActChange::Created,
            (_, Some(&ActReason::RevertedTo(to))) => ActChange::Reverted { to, changes },
            _ if is_scaling => ActChange::Scaled { changes },
            (version, _) => match self.rolled_back_to() {
                Some(to) => ActChange::Reverted { to, changes },
                None => ActChange::Updated { version, changes },
            },
        };
        cluster.act(self.at(), by.as_ref(), ChangedObject::Job(kept.job.key.clone()), change)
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

    /// Returns a version of the job, if Nomad still keeps it.
    pub fn version(&self, number: u64) -> Option<&'e Arc<Job>> {
        let mut versions = self.cluster.state.versions(&fold(&self.row.key)).iter();
        versions.find(|version| version.key == self.row.key && version.version == number)
    }
}
