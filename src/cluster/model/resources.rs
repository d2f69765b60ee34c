//! Names the kinds of resources, and computes how much of each an allocation asks for.

use serde::{Deserialize, Serialize};

use super::scheduler::SchedulerRules;
use super::{GroupModel, TaskModel};
use crate::rows::Row;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Resource {
    Memory,
    Cpu,
    Cores,
    Disk,
}

impl Resource {
    pub const ALL: [Resource; 4] = [Resource::Memory, Resource::Cpu, Resource::Cores, Resource::Disk];

    /// Reads the name that the scheduler gives an exhausted resource.
    pub fn named(name: &str) -> Option<Self> {
        Resource::ALL.into_iter().find(|resource| resource.name() == name)
    }

    pub fn name(self) -> &'static str {
        match self {
            Resource::Memory => "memory",
            Resource::Cpu => "cpu",
            Resource::Cores => "cores",
            Resource::Disk => "disk",
        }
    }

    /// Returns an amount with its unit, such as `600 MB`.
    pub fn amount(self, amount: i64) -> String {
        let unit = match self {
            Resource::Memory | Resource::Disk => "MB",
            Resource::Cpu => "MHz",
            Resource::Cores if amount == 1 => "core",
            Resource::Cores => "cores",
        };
        format!("{amount} {unit}")
    }

    pub fn noun(self) -> &'static str {
        match self {
            Resource::Memory => "memory",
            Resource::Cpu => "CPU",
            Resource::Cores => "cores",
            Resource::Disk => "disk space",
        }
    }
}

/// Memory and disk are in MB, and CPU is in MHz.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceAmounts {
    pub memory: i64,
    pub cpu: i64,
    pub cores: i64,
    pub disk: i64,
}

impl SchedulerRules {
    /// Adds up these fields for the largest phase of a group: before the main tasks, beside them, or after them.
    fn total(self, group: GroupModel<'_>, fields: &[&str]) -> i64 {
        // `is_counted` gets the lifecycle hook of a task, and whether the task is a sidecar.
        let sum = |is_counted: &dyn Fn(&str, bool) -> bool| {
            let tasks = group.tasks().map(TaskModel::row).filter(|task| {
                is_counted(task["Lifecycle"].text("Hook"), task["Lifecycle"]["Sidecar"] == Row::Bool(true))
            });
            tasks
                .flat_map(|task| fields.iter().map(move |field| task["Resources"].int(field)))
                .fold(0, i64::saturating_add)
        };
        let before = sum(&|hook, _| hook == "prestart");
        let beside = sum(&|hook, is_sidecar| match hook {
            "prestart" => is_sidecar,
            "poststart" => self.counts_poststart,
            _ => hook.is_empty(),
        });
        let after =
            sum(&|hook, is_sidecar| hook == "poststop" || (!self.counts_poststart && hook == "prestart" && is_sidecar));
        before.max(beside).max(after)
    }
}

impl ResourceAmounts {
    /// Returns what one allocation of a group asks for.
    pub fn of_group(group: GroupModel<'_>, rules: SchedulerRules) -> Self {
        // Each task gets cores of its own, whenever it runs.
        let cores =
            group.tasks().map(TaskModel::row).map(|task| task["Resources"].int("Cores")).fold(0, i64::saturating_add);
        // The folder for secrets is in memory. A server that would not count it does not store its size either.
        let memory = rules.total(group, &["MemoryMB", "SecretsMB"]);
        let cpu = rules.total(group, &["CPU"]);
        ResourceAmounts { memory, cpu, cores, disk: group.row()["EphemeralDisk"].int("SizeMB") }
    }

    pub fn of(self, resource: Resource) -> i64 {
        match resource {
            Resource::Memory => self.memory,
            Resource::Cpu => self.cpu,
            Resource::Cores => self.cores,
            Resource::Disk => self.disk,
        }
    }
}
