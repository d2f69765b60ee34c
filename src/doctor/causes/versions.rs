//! The version of a job that a problem goes back to. A later scaling, or a change to another group, is not to blame.

use super::ActWords;
use crate::acts::job_changes::JobChange;
use crate::acts::job_name;
use crate::acts::versions::{KeptVersion, is_same};
use crate::doctor::view::ClusterView;
use crate::doctor::{Mark, ProblemCause};
use crate::fsm::row::Deployment;
use crate::health::acts::{ActReason, ActTarget};
use crate::health::stored::named;
use crate::rows::Row;
use crate::types::{Index, JobKey};
use crate::words::{first_few, job_changes};

/// The fields of a job, of a group and of its tasks that bear on a kind of problem.
pub struct Aspect {
    job: &'static [&'static str],
    group: &'static [&'static str],
    task: &'static [&'static str],
}

pub const PLACEMENT: Aspect = Aspect {
    job: &["Constraints", "Datacenters", "NodePool", "Stop"],
    group: &["Count", "Constraints", "Networks", "Volumes", "EphemeralDisk"],
    task: &["Driver", "Resources", "Constraints"],
};

pub const EXECUTION: Aspect = Aspect {
    job: &["Meta"],
    group: &["Meta", "Networks", "Volumes"],
    task: &["Driver", "Config", "Env", "Meta", "Templates", "Artifacts", "User", "Resources", "Vault", "VolumeMounts"],
};

pub const SCHEDULE: Aspect = Aspect { job: &["Meta", "Periodic"], ..EXECUTION };

impl Aspect {
    fn differs(&self, old: &Row, new: &Row, group: &str) -> bool {
        let differ = |old: &Row, new: &Row, keys: &[&str]| keys.iter().any(|key| !is_same(&old[key], &new[key]));
        let [old_group, new_group] = [old, new].map(|job| named(job, "TaskGroups", group));
        let task_differs = |task: &Row| differ(named(old_group, "Tasks", task.text("Name")), task, self.task);
        differ(old, new, self.job)
            || differ(old_group, new_group, self.group)
            || old_group.list("Tasks").len() != new_group.list("Tasks").len()
            || new_group.list("Tasks").iter().any(task_differs)
    }
}

pub struct SuspectVersion {
    pub number: u64,
    pub at: Mark,
    /// A deployment of it, or of a later version up to the problem, succeeded.
    pub was_stable: bool,
    pub cause: ProblemCause,
}

/// The last version up to an entry that changed this aspect of a group; `None` if Nomad has dropped it.
pub fn last_change(
    cluster: &ClusterView<'_>,
    job: &JobKey,
    group: &str,
    aspect: &Aspect,
    by: Index,
) -> Option<SuspectVersion> {
    let mut older = KeptVersion::all(job, cluster.state, cluster.stored);
    older.retain(|version| version.job.job_modify_index <= by);
    let mut was_stable = false;
    loop {
        let version = older.pop()?;
        was_stable |= version.job.stable;
        if version.job.version == 0 || aspect.differs(&version.previous(&older)?.row, &version.row, group) {
            let cause = cause(cluster, &version, &older);
            return Some(SuspectVersion { number: version.job.version, at: cause.at(), was_stable, cause });
        }
    }
}

/// The act that made the version that the job had at an entry.
pub fn current_at(cluster: &ClusterView<'_>, job: &JobKey, entry: Index) -> Option<ProblemCause> {
    let mut older = KeptVersion::all(job, cluster.state, cluster.stored);
    let later = older.split_off(older.partition_point(|version| version.job.job_modify_index <= entry));
    // Tagged versions outlive their neighbours.
    if later.first().is_some_and(|next| next.previous(&older).is_none()) {
        return None;
    }
    let version = older.pop()?;
    Some(cause(cluster, &version, &older))
}

/// The act that made the version that a deployment rolls out. Only a version's first deployment follows from it.
pub fn deployed(cluster: &ClusterView<'_>, deployment: &Deployment) -> Option<ProblemCause> {
    let is_earlier = |other: &Deployment| {
        other.job_spec_modify_index == deployment.job_spec_modify_index
            && other.indexes.create < deployment.indexes.create
    };
    let is_first = !cluster.state.deployments_of(&deployment.job).any(|other| is_earlier(other));
    current_at(cluster, &deployment.job, Index(deployment.job_spec_modify_index)).filter(|_| is_first)
}

fn cause(cluster: &ClusterView<'_>, version: &KeptVersion, older: &[KeptVersion]) -> ProblemCause {
    let (job, index) = (&version.job, version.job.job_modify_index);
    let (at, by) = match cluster.health.acts.at(&ActTarget::Job(job.key.clone()), index) {
        Some(act) => (act.at, act.by.clone()),
        None => {
            let by = version
                .submitter(older)
                .filter(|accessor| !accessor.is_empty())
                .map(|accessor| cluster.senders.of_accessor(accessor));
            (Mark::at(index, version.time(older).unwrap_or(0)), by)
        }
    };
    let changes = version.changes(older).unwrap_or_default();
    let is_scaling = !changes.is_empty() && changes.iter().all(|change| matches!(change, JobChange::Count { .. }));
    let changes = if changes.is_empty() { String::new() } else { format!(": {}", first_few(&job_changes(&changes))) };
    let object = &job_name(&job.key);
    let reason = cluster.health.acts.at(&ActTarget::Job(job.key.clone()), index).and_then(|act| act.reason.as_ref());
    let words = match (job.version, reason) {
        (0, _) => ActWords { verb: "registered", object, rest: "" },
        (_, Some(ActReason::RevertedTo(old))) => {
            ActWords { verb: "reverted", object, rest: &format!(" to version {old}{changes}") }
        }
        _ if is_scaling => ActWords { verb: "scaled", object, rest: &changes },
        (number, _) => ActWords { verb: "updated", object, rest: &format!(" to version {number}{changes}") },
    };
    ProblemCause { version: Some(job.version), ..cluster.act(at, by.as_ref(), words) }
}
