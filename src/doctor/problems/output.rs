//! What a failing task has printed, and what a failing check has answered. No ledger or metric stores it.

use serde::Serialize;

use super::problem::Problem;
use crate::fsm::id::Id;

/// The allocation whose output says more about a problem.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct OutputSource {
    pub alloc: Id,
    pub tasks: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum OutputOrigin {
    Stderr,
    Stdout,
    /// The response of a health check.
    Check,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct QuotedOutput {
    /// The short ID.
    pub allocation: String,
    pub origin: OutputOrigin,
    /// The name of the task or of the check.
    pub name: String,
    /// The secrets that could be recognised are hidden.
    pub lines: Vec<String>,
}

impl QuotedOutput {
    /// `stderr of task app`.
    pub fn label(&self) -> String {
        match self.origin {
            OutputOrigin::Stderr => format!("stderr of task {}", self.name),
            OutputOrigin::Stdout => format!("stdout of task {}", self.name),
            OutputOrigin::Check => format!("response of check \"{}\"", self.name),
        }
    }
}

impl Problem {
    pub(crate) fn output_source(&self) -> Option<&OutputSource> {
        self.links.output_source.as_deref().filter(|_| self.open)
    }
}
