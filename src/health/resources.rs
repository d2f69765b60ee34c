//! What a node offers, and what an allocation asks for.

use serde::{Deserialize, Serialize};

pub use crate::acts::resource::Resource;
use crate::entry::wire::Wire;
use crate::evidence::msgpack::{Reader, Result};
use crate::rows::Row;
use crate::types::Version;

/// Memory and disk are in MB, and CPU is in MHz.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct ResourceAmounts {
    memory: i64,
    cpu: i64,
    cores: i64,
    disk: i64,
}

/// How the scheduler adds up the tasks of a group, which do not all run at the same time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TaskAccounting {
    /// An allocation needs as much as its largest phase: before the main tasks, beside them, or after them.
    #[default]
    ByPhase,
    /// Poststart tasks are free, and prestart sidecars also count beside the poststop tasks.
    WithoutPoststart,
}

impl TaskAccounting {
    /// hashicorp/nomad#24297 changed the accounting.
    pub fn of(version: Version) -> Self {
        if version < Version::new(1, 9, 2) { TaskAccounting::WithoutPoststart } else { TaskAccounting::ByPhase }
    }

    fn total(self, group: &Row, field: &str) -> i64 {
        let sum = |is_counted: &dyn Fn(&str, bool) -> bool| {
            let tasks = group.list("Tasks").iter().filter(|task| {
                is_counted(task["Lifecycle"].text("Hook"), task["Lifecycle"]["Sidecar"] == Row::Bool(true))
            });
            tasks.map(|task| task["Resources"].int(field)).fold(0, i64::saturating_add)
        };
        let is_old = self == TaskAccounting::WithoutPoststart;
        let before = sum(&|hook, _| hook == "prestart");
        let beside = sum(&|hook, is_sidecar| match hook {
            "prestart" => is_sidecar,
            "poststart" => !is_old,
            _ => hook.is_empty(),
        });
        let after = sum(&|hook, is_sidecar| hook == "poststop" || (is_old && hook == "prestart" && is_sidecar));
        before.max(beside).max(after)
    }
}

impl ResourceAmounts {
    /// Returns what one allocation of a group asks for. `group` is a part of the job's row.
    pub(super) fn of_group(group: &Row, accounting: TaskAccounting) -> Self {
        // Each task gets cores of its own, whenever it runs.
        let cores = group.list("Tasks").iter().map(|task| task["Resources"].int("Cores")).fold(0, i64::saturating_add);
        let [memory, cpu] = ["MemoryMB", "CPU"].map(|field| accounting.total(group, field));
        ResourceAmounts { memory, cpu, cores, disk: group["EphemeralDisk"].int("SizeMB") }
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

/// The resources of a stored node, less those that it reserves. An amount that the node does not report is 0.
#[derive(Default)]
pub struct NodeCapacity(pub ResourceAmounts);

impl<'a> Wire<'a> for NodeCapacity {
    fn read(reader: &mut Reader<'a>) -> Result<Self> {
        let mut amounts = ResourceAmounts::default();
        reader.fields(|key, reader| {
            let sign = match key {
                b"NodeResources" => 1,
                b"ReservedResources" => -1,
                _ => return reader.skip(),
            };
            let parts = reader.fields(|part, reader| {
                if ![&b"Memory"[..], b"Cpu", b"Disk"].contains(&part) {
                    return reader.skip();
                }
                let fields = reader.fields(|field, reader| {
                    let amount = match field {
                        b"MemoryMB" => &mut amounts.memory,
                        b"CpuShares" => &mut amounts.cpu,
                        b"TotalCpuCores" => &mut amounts.cores,
                        b"DiskMB" => &mut amounts.disk,
                        _ => return reader.skip(),
                    };
                    *amount = amount.saturating_add(i64::saturating_mul(reader.int()?, sign));
                    Ok(())
                });
                fields.map(drop)
            });
            parts.map(drop)
        })?;
        Ok(NodeCapacity(amounts))
    }
}
