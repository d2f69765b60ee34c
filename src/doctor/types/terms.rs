//! The released terms in which a check describes its symptom: the object, the severity and the rows that show it.

use serde::{Deserialize, Serialize};

use crate::cluster::words::names::named_enum;

named_enum! {
    pub(crate) ProblemSeverity {
        Error = "error",
        /// It may be deliberate, or still under way.
        Warning = "warning",
    }
}

named_enum! {
    #[non_exhaustive]
    pub(crate) ProblemObject {
        Node = "node",
        Scheduler = "scheduler",
        Job = "job",
        Service = "service",
        Variable = "variable",
        Volume = "volume",
        /// A CSI plugin.
        Plugin = "plugin",
        /// An ACL token.
        Token = "token",
        Servers = "servers",
    }
}

/// The IDs of the rows that show a problem.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct ProblemEvidence {
    /// The runs that have the problem, if the object is their parent.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub jobs: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub allocations: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub evaluations: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub deployments: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
}

impl ProblemEvidence {
    /// Sorts the allocations and nodes, and keeps each once.
    pub(crate) fn tidy(&mut self) {
        for ids in [&mut self.allocations, &mut self.nodes] {
            ids.sort();
            ids.dedup();
        }
    }

    /// Adds the allocations, nodes and evaluations of another symptom.
    pub(crate) fn add(&mut self, other: ProblemEvidence) {
        self.allocations.extend(other.allocations);
        self.nodes.extend(other.nodes);
        let evaluations: Vec<_> = other.evaluations.into_iter().filter(|id| !self.evaluations.contains(id)).collect();
        self.evaluations.extend(evaluations);
        self.tidy();
    }
}

/// A broken object that the object of a problem needs, such as its node or a volume.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct NeededObject {
    pub kind: ProblemObject,
    /// The name, as [`Problem::object_name`](crate::doctor::Problem::object_name) has it.
    pub name: String,
}
