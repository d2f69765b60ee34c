//! The resources that nodes offer and allocations ask for.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
        Some(match name {
            "memory" => Resource::Memory,
            "cpu" => Resource::Cpu,
            "cores" => Resource::Cores,
            "disk" => Resource::Disk,
            _ => return None,
        })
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
