//! The released terms in which a check describes its symptom: the object, the severity and the rows that show it.

use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProblemSeverity {
    Error,
    /// It may be deliberate, or still under way.
    Warning,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ProblemObject {
    Node,
    Scheduler,
    Job,
    Service,
    Variable,
    Volume,
    /// A CSI plugin.
    Plugin,
    /// An ACL token.
    Token,
    Servers,
}

/// The IDs of the rows that show a problem.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct ProblemEvidence {
    /// Children, if the object is their parent.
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

    pub(crate) fn add(&mut self, other: ProblemEvidence) {
        self.allocations.extend(other.allocations);
        self.nodes.extend(other.nodes);
        let evaluations = Vec::from_iter(other.evaluations.into_iter().filter(|id| !self.evaluations.contains(id)));
        self.evaluations.extend(evaluations);
        self.tidy();
    }
}

impl ProblemSeverity {
    /// As in JSON.
    pub(crate) fn name(self) -> &'static str {
        match self {
            ProblemSeverity::Error => "error",
            ProblemSeverity::Warning => "warning",
        }
    }
}

impl ProblemObject {
    /// As in JSON.
    pub(crate) fn name(self) -> &'static str {
        match self {
            ProblemObject::Node => "node",
            ProblemObject::Scheduler => "scheduler",
            ProblemObject::Job => "job",
            ProblemObject::Service => "service",
            ProblemObject::Variable => "variable",
            ProblemObject::Volume => "volume",
            ProblemObject::Plugin => "plugin",
            ProblemObject::Token => "token",
            ProblemObject::Servers => "servers",
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct NeededObject {
    pub kind: ProblemObject,
    /// As [`Problem::object_name`](crate::doctor::Problem::object_name) has it.
    pub name: String,
}
