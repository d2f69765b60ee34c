//! What a node offers, and what an allocation asks for.

use serde::{Deserialize, Serialize};

pub use crate::acts::resource::Resource;
use crate::entry::wire::Wire;
use crate::evidence::msgpack::{Reader, Result};
use crate::rows::Row;

/// Memory and disk are in MB, and CPU is in MHz.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct ResourceAmounts {
    memory: i64,
    cpu: i64,
    cores: i64,
    disk: i64,
}

impl ResourceAmounts {
    /// What one allocation of a group asks for. `group` is a part of the job's row.
    pub fn of_group(group: &Row) -> Self {
        let total =
            |name| group.list("Tasks").iter().map(|task| task["Resources"].int(name)).fold(0, i64::saturating_add);
        let disk = group["EphemeralDisk"].int("SizeMB");
        ResourceAmounts { memory: total("MemoryMB"), cpu: total("CPU"), cores: total("Cores"), disk }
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
