//! Lists the fields, at any depth, that most likely cause each kind of symptom. The most likely field comes first.
//!
//! These lists only order the changes of an update for the reader. The classes decide which update is blamed.

use super::{FieldClass, JobLevel};
use crate::cluster::model::resources::Resource;

#[derive(Clone, Copy, Debug)]
pub(crate) enum SuspectFields {
    /// The fields that most often decide what a task does.
    Usual,
    /// The fields of a task that have this class.
    OfTask(FieldClass),
    MemoryLimit,
    Checks,
    Demand(Resource),
    StaticPorts,
    Volumes,
    Devices,
    DistinctHosts,
    /// The constraints, and the blocks from which Nomad derives more of them.
    Constraints,
    NodeChoice,
    Placement,
}

const USUAL: [&str; 10] =
    ["Driver", "image", "command", "args", "Config", "Tasks", "Artifacts", "Templates", "Secrets", "Env"];

impl SuspectFields {
    /// Returns the rank of the most likely field on a path. The usual fields follow those of the symptom.
    pub fn rank(self, path: &[&str]) -> Option<usize> {
        self.names().iter().chain(&USUAL).position(|field| path.contains(field))
    }

    fn names(self) -> Vec<&'static str> {
        match self {
            Self::Usual => Vec::new(),
            Self::OfTask(class) => {
                let mut fields: Vec<_> = JobLevel::Task.fields_of(class).collect();
                fields.sort_by_key(|field| USUAL.iter().take_while(|usual| *usual != field).count());
                fields
            }
            Self::MemoryLimit => vec!["MemoryMaxMB", "MemoryMB"],
            Self::Checks => vec!["Checks", "PortLabel", "Networks", "ports"],
            Self::Demand(Resource::Memory) => vec!["MemoryMB", "SecretsMB", "Count", "Tasks"],
            Self::Demand(Resource::Cpu) => vec!["CPU", "Count", "Tasks"],
            Self::Demand(Resource::Cores) => vec!["Cores", "Count", "Tasks"],
            Self::Demand(Resource::Disk) => vec!["SizeMB", "Count", "Tasks"],
            Self::StaticPorts => vec!["ReservedPorts", "Count"],
            Self::Volumes => vec!["Volumes", "Count"],
            Self::Devices => vec!["Devices"],
            Self::DistinctHosts => vec!["Constraints", "Count"],
            Self::Constraints => {
                vec!["Driver", "Constraints", "Networks", "NodePool", "Datacenters", "Vault", "Services", "Secrets"]
            }
            Self::NodeChoice => vec!["Constraints", "Datacenters", "NodePool"],
            Self::Placement => vec!["NodePool", "Datacenters", "Constraints", "Resources", "Count"],
        }
    }
}
