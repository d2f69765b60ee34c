//! The versions of a job that changed what bears on a symptom. A later scaling, or a change to another group, does not.

use crate::acts::job_changes::JobChange;
use crate::acts::versions::{KeptVersion, is_same};
use crate::doctor::cause::{ActChange, ChangedObject};
use crate::doctor::view::ClusterView;
use crate::doctor::{Mark, ProblemCause};
use crate::fsm::row::Deployment;
use crate::health::acts::{ActReason, ActTarget, RecentAct};
use crate::health::stored::named;
use crate::rows::Row;
use crate::types::{Index, JobKey};

/// The fields of a job, of a group and of its tasks that bear on a kind of symptom.
#[derive(Clone, Copy)]
pub struct Aspect {
    pub job: &'static [&'static str],
    pub group: &'static [&'static str],
    pub task: &'static [&'static str],
}

/// These fields decide which nodes a group may use, however full they are.
pub const NODE_CHOICE: Aspect = Aspect {
    job: &["Constraints", "Datacenters", "NodePool"],
    group: &["Constraints", "Networks", "Volumes"],
    task: &["Driver", "Constraints"],
};

/// These fields decide whether a task can be started.
pub const START: Aspect = Aspect {
    job: &[],
    group: &["Networks", "Volumes", "Consul"],
    task: &["Driver", "Config", "Templates", "Artifacts", "User", "Resources", "Vault", "Consul", "VolumeMounts"],
};

/// These fields decide what a task does when it runs.
pub const EXECUTION: Aspect = Aspect {
    job: &["Meta"],
    group: &["Meta", "Networks", "Volumes"],
    task: &["Driver", "Config", "Env", "Meta", "Templates", "Artifacts", "User", "Resources", "Vault", "VolumeMounts"],
};

/// These fields decide whether a client calls an allocation healthy.
pub const HEALTH: Aspect = Aspect {
    group: &["Meta", "Networks", "Volumes", "Services", "Update"],
    task: &[
        "Driver",
        "Config",
        "Env",
        "Meta",
        "Templates",
        "Artifacts",
        "User",
        "Resources",
        "Vault",
        "VolumeMounts",
        "Services",
    ],
    ..EXECUTION
};

pub const SCHEDULE: Aspect = Aspect { job: &["Meta", "Periodic"], ..EXECUTION };

/// A field of a job, of a group or of a task, before and after a version.
pub struct ChangedField<'v> {
    pub old: &'v Row,
    pub new: &'v Row,
}

/// Compares one group in two rows of a job. A task that was added or removed counts as a change of each of its fields.
pub fn changed_fields<'v>(old: &'v Row, new: &'v Row, group: &str, aspect: Aspect) -> Vec<ChangedField<'v>> {
    let [old_group, new_group] = [old, new].map(|job| named(job, "TaskGroups", group));
    let mut parts = vec![(old, new, aspect.job), (old_group, new_group, aspect.group)];
    let counterpart = |group: &'v Row, task: &Row| named(group, "Tasks", task.text("Name"));
    parts.extend(new_group.list("Tasks").iter().map(|task| (counterpart(old_group, task), task, aspect.task)));
    let removed = old_group.list("Tasks").iter().filter(|task| counterpart(new_group, task).is_null());
    parts.extend(removed.map(|task| (task, &Row::Null, aspect.task)));
    let fields = parts
        .into_iter()
        .flat_map(|(old, new, keys)| keys.iter().map(move |key| ChangedField { old: &old[key], new: &new[key] }));
    fields.filter(|field| !is_same(field.old, field.new)).collect()
}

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
        VersionHistory { cluster, kept: KeptVersion::all(job, cluster.state, cluster.stored) }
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

    /// The act as a suspect for a problem of its own job. A job's first registration is never a cause.
    pub fn suspect(self) -> Option<ProblemCause> {
        (self.number() > 0).then(|| ProblemCause { version: Some(self.number()), ..self.act().suspected() })
    }

    /// The act as the proven cause of a problem of another job.
    pub fn act(self) -> ProblemCause {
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
            (version, _) => ActChange::Updated { version, changes },
        };
        cluster.act(self.at(), by.as_ref(), ChangedObject::Job(kept.job.key.clone()), change)
    }
}

/// The act that made the version that a deployment rolls out, as a suspect. Only a version's first deployment follows
/// from it.
pub fn deployed<'e>(cluster: &'e ClusterView<'e>, deployment: &Deployment) -> Option<ProblemCause> {
    let is_earlier = |other: &Deployment| {
        other.job_spec_modify_index == deployment.job_spec_modify_index
            && other.indexes.create < deployment.indexes.create
    };
    if cluster.state.deployments_of(&deployment.job).any(|other| is_earlier(other)) {
        return None;
    }
    VersionHistory::of(cluster, &deployment.job).current_at(Index(deployment.job_spec_modify_index))?.suspect()
}
