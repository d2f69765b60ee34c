//! A typed view of one version of a job.

use super::schedule::PeriodicModel;
use super::{GroupModel, TaskModel};
use crate::rows::Row;

const DEFAULT_PRIORITY: i64 = 50;

#[derive(Clone, Copy)]
pub struct JobModel<'j> {
    row: &'j Row,
}

impl<'j> JobModel<'j> {
    pub fn of(row: &'j Row) -> Self {
        JobModel { row }
    }

    pub(super) fn row(self) -> &'j Row {
        self.row
    }

    pub fn groups(self) -> impl Iterator<Item = GroupModel<'j>> {
        self.row.list("TaskGroups").iter().map(move |row| GroupModel::new(self, row))
    }

    pub fn group(self, name: &str) -> Option<GroupModel<'j>> {
        self.groups().find(|group| group.name() == name)
    }

    /// Returns the tasks of all groups.
    pub fn tasks(self) -> impl Iterator<Item = TaskModel<'j>> {
        self.groups().flat_map(GroupModel::tasks)
    }

    pub fn task(self, group: &str, name: &str) -> Option<TaskModel<'j>> {
        self.group(group)?.task(name)
    }

    /// Returns the task with this name, or all tasks of the group if no name is given.
    pub fn select_tasks(self, group: &str, name: Option<&str>) -> Vec<TaskModel<'j>> {
        let tasks = self.group(group).into_iter().flat_map(GroupModel::tasks);
        tasks.filter(|task| name.is_none_or(|name| task.name() == name)).collect()
    }

    pub fn region(self) -> &'j str {
        self.row.text("Region")
    }

    pub fn is_stopped(self) -> bool {
        self.row["Stop"] == Row::Bool(true)
    }

    /// Returns true if the job's priority is below Nomad's default.
    pub fn has_low_priority(self) -> bool {
        self.row["Priority"].as_int().is_some_and(|priority| priority < DEFAULT_PRIORITY)
    }

    /// Returns Unix nanoseconds. A copy of a version, such as a revert, can keep the time of the original.
    pub fn submit_time(self) -> i64 {
        self.row.int("SubmitTime")
    }

    /// Returns the accessor of the token that submitted this version, or the version of which it is a copy.
    pub fn token_accessor(self) -> Option<&'j str> {
        self.row["NomadTokenID"].as_text().filter(|accessor| !accessor.is_empty())
    }

    pub fn version_tag(self) -> Option<&'j str> {
        self.row["VersionTag"]["Name"].as_text().filter(|name| !name.is_empty())
    }

    /// Returns the job's schedule. That of a job without a `periodic` block has no launches.
    pub fn periodic(self) -> PeriodicModel<'j> {
        PeriodicModel::of(&self.row["Periodic"])
    }

    /// Returns the row with every count set to 0 and without scaling policies. Scaling the job does not change that
    /// row.
    pub fn unscaled(self) -> Row {
        let mut unscaled = self.row.clone();
        for group in unscaled.list_mut("TaskGroups") {
            group.set("Count", 0);
            // Stops and starts switch the policy off and on.
            group.set("Scaling", Row::Null);
        }
        unscaled
    }
}
