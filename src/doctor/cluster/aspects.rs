//! The fields of a job that bear on each kind of symptom, and how two versions differ in them.

use crate::acts::versions::is_same;
use crate::model::{GroupModel, JobModel, TaskModel};
use crate::rows::Row;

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
    task: &[
        "Driver",
        "Config",
        "Templates",
        "Artifacts",
        "User",
        "Resources",
        "Vault",
        "Consul",
        "Identity",
        "Identities",
        "VolumeMounts",
    ],
};

/// These fields decide what a task does when it runs.
pub const EXECUTION: Aspect = Aspect {
    job: &["Meta"],
    group: &["Meta", "Networks", "Volumes", "Consul"],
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
        "Consul",
        "Identity",
        "Identities",
        "VolumeMounts",
    ],
};

/// These fields decide whether a client calls an allocation healthy.
pub const HEALTH: Aspect = Aspect {
    group: &["Meta", "Networks", "Volumes", "Consul", "Services", "Update"],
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
        "Consul",
        "Identity",
        "Identities",
        "VolumeMounts",
        "Services",
    ],
    ..EXECUTION
};

/// These fields decide whether an allocation finds a node.
pub const PLACEMENT: Aspect = Aspect {
    group: &["Constraints", "Networks", "Volumes", "EphemeralDisk"],
    task: &["Driver", "Constraints", "Resources"],
    ..NODE_CHOICE
};

/// These fields decide as whom a task logs in to Nomad, Vault and Consul.
pub const IDENTITY: Aspect =
    Aspect { job: &[], group: &["Consul"], task: &["Vault", "Consul", "Identity", "Identities"] };

pub const fn task_fields(task: &'static [&'static str]) -> Aspect {
    Aspect { job: &[], group: &[], task }
}

pub const SCHEDULE: Aspect = Aspect { job: &["Meta", "Periodic"], ..EXECUTION };

/// A field of a job, of a group or of a task, before and after a version.
pub struct ChangedField<'v> {
    pub old: &'v Row,
    pub new: &'v Row,
}

/// Compares one group in two rows of a job. A task that was added or removed counts as a change of each of its fields.
pub fn changed_fields<'v>(old: &'v Row, new: &'v Row, group: &str, aspect: Aspect) -> Vec<ChangedField<'v>> {
    let [old_group, new_group] = [old, new].map(|job| JobModel::of(job).group(group));
    let [old_row, new_row] = [old_group, new_group].map(|group| group.map_or(&Row::Null, GroupModel::row));
    let mut parts = vec![(old, new, aspect.job), (old_row, new_row, aspect.group)];
    for task in new_group.into_iter().flat_map(GroupModel::tasks) {
        let before = old_group.and_then(|group| group.task(task.name()));
        parts.push((before.map_or(&Row::Null, TaskModel::row), task.row(), aspect.task));
    }
    for task in old_group.into_iter().flat_map(GroupModel::tasks) {
        if new_group.is_none_or(|group| group.task(task.name()).is_none()) {
            parts.push((task.row(), &Row::Null, aspect.task));
        }
    }
    let fields = parts
        .into_iter()
        .flat_map(|(old, new, keys)| keys.iter().map(move |key| ChangedField { old: &old[key], new: &new[key] }));
    fields.filter(|field| !is_same(field.old, field.new)).collect()
}
