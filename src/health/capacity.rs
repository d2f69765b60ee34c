//! Reads how much room a node offers.

use crate::entry::wire::Wire;
use crate::evidence::msgpack::{Reader, Result};
use crate::model::resources::ResourceAmounts;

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
