//! A typed view of a task group.

use std::collections::{BTreeMap, BTreeSet};

use super::{JobModel, TaskModel};
use crate::rows::Row;

#[derive(Clone, Copy)]
pub struct GroupModel<'j> {
    job: JobModel<'j>,
    row: &'j Row,
}

impl<'j> GroupModel<'j> {
    pub(super) fn new(job: JobModel<'j>, row: &'j Row) -> Self {
        GroupModel { job, row }
    }

    /// Returns the row for a generic diff.
    pub fn row(self) -> &'j Row {
        self.row
    }

    pub fn job(self) -> JobModel<'j> {
        self.job
    }

    pub fn name(self) -> &'j str {
        self.row.text("Name")
    }

    /// Returns the number of allocations that the group asks for. In a system job, that number is for one node.
    pub fn count(self) -> i64 {
        self.row.int("Count")
    }

    pub fn tasks(self) -> impl Iterator<Item = TaskModel<'j>> {
        self.row.list("Tasks").iter().map(move |row| TaskModel::new(self, row))
    }

    pub fn task(self, name: &str) -> Option<TaskModel<'j>> {
        self.tasks().find(|task| task.name() == name)
    }

    /// Returns `None` if the group uses the network of its host, which is the default.
    pub fn network_mode(self) -> Option<&'j str> {
        self.row.list("Networks").first()?["Mode"].as_text().filter(|mode| !["", "host"].contains(mode))
    }

    /// Returns the static ports that the group or one of its tasks asks for.
    pub fn static_ports(self) -> impl Iterator<Item = i64> {
        let of_tasks = self.tasks().flat_map(|task| task.row()["Resources"].list("Networks"));
        let networks = self.row.list("Networks").iter().chain(of_tasks);
        networks.flat_map(|network| network.list("ReservedPorts")).map(|port| port.int("Value"))
    }

    /// Returns the names of the host volumes and the CSI volumes that the group asks for.
    pub fn volume_sources(self) -> BTreeSet<&'j str> {
        self.row["Volumes"].fields().map(|(_, volume)| volume.text("Source")).collect()
    }

    /// Returns true if a task has other `device` blocks than in an earlier version, which may have lacked the group.
    pub fn has_other_devices(self, earlier: Option<Self>) -> bool {
        let old = earlier.map(Self::devices).unwrap_or_default();
        let new = self.devices();
        old.keys().ne(new.keys()) || old.values().zip(new.values()).any(|(old, new)| !super::fields::is_same(old, new))
    }

    fn devices(self) -> BTreeMap<&'j str, &'j Row> {
        let devices = self.tasks().map(|task| (task.name(), &task.row()["Resources"]["Devices"]));
        devices.filter(|(_, devices)| !devices.is_empty()).collect()
    }
}
