//! Makes the *outline* of a group from the resources that one of its allocations was given. An outline shows how much
//! of a node the group takes, and nothing else, so a job with such groups must not be judged.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::JobModel;
use super::resources::ResourceAmounts;
use super::scheduler::SchedulerRules;
use crate::rows::Row;

/// An outline is deserialized from an allocation in a list of Nomad's API.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct GroupOutline {
    task_group: String,
    allocated_resources: Given,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Given {
    tasks: BTreeMap<String, GivenToTask>,
    #[serde(default)]
    task_lifecycles: Value,
    shared: GivenToGroup,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct GivenToGroup {
    #[serde(rename = "DiskMB")]
    disk: i64,
    ports: Option<Vec<GivenPort>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct GivenPort {
    value: i64,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct GivenToTask {
    cpu: GivenCpu,
    memory: Value,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct GivenCpu {
    cpu_shares: i64,
    reserved_cores: Option<Vec<u32>>,
}

impl GroupOutline {
    /// Returns the fields of a job that has these groups. Only the first outline with each name is used.
    pub fn job_fields<'o>(outlines: impl IntoIterator<Item = &'o GroupOutline>) -> Map<String, Value> {
        let mut groups = BTreeMap::new();
        for outline in outlines {
            groups.entry(&outline.task_group).or_insert_with(|| outline.group());
        }
        [("TaskGroups".to_owned(), groups.into_values().collect())].into_iter().collect()
    }

    fn group(&self) -> Value {
        let given = &self.allocated_resources;
        let tasks = given.tasks.iter().map(|(name, task)| {
            // A task asks either for cores or for CPU. If it asks for cores, it is given both.
            let cores = task.cpu.reserved_cores.as_ref().map_or(0, Vec::len);
            let cpu = if cores == 0 { task.cpu.cpu_shares } else { 0 };
            let resources = json!({"CPU": cpu, "Cores": cores, "MemoryMB": task.memory["MemoryMB"]});
            json!({"Name": name, "Lifecycle": given.task_lifecycles[name], "Resources": resources})
        });
        let tasks: Vec<_> = tasks.collect();
        json!({"Name": self.task_group, "EphemeralDisk": {"SizeMB": given.shared.disk}, "Tasks": tasks})
    }

    pub fn demand(&self) -> ResourceAmounts {
        let job = Row::from(Value::Object(GroupOutline::job_fields([self])));
        let group = JobModel::of(&job).group(&self.task_group);
        group.map(|group| ResourceAmounts::of_group(group, SchedulerRules::default())).unwrap_or_default()
    }

    pub fn ports(&self) -> impl Iterator<Item = i64> {
        self.allocated_resources.shared.ports.iter().flatten().map(|port| port.value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outline_asks_for_what_the_group_did() {
        let task = |memory: i64, cores: Value| {
            let cpu = json!({"CpuShares": 100, "ReservedCores": cores});
            json!({"Cpu": cpu, "Memory": {"MemoryMB": memory}})
        };
        let given = json!({
            "Tasks": {"init": task(500, Value::Null), "app": task(200, json!([2, 3])), "log": task(50, Value::Null)},
            "TaskLifecycles": {"init": {"Hook": "prestart", "Sidecar": false}, "app": null},
            "Shared": {"DiskMB": 300},
        });
        let outline = GroupOutline::deserialize(json!({"TaskGroup": "web", "AllocatedResources": given})).unwrap();
        let ResourceAmounts { memory, cpu, cores, disk } = outline.demand();
        assert_eq!([memory, cpu, cores, disk], [500, 100, 2, 300]);
    }
}
