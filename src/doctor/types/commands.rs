//! The commands that a problem suggests, as data. Ledgers store them, and a report adds the path of its evidence.

use serde::{Deserialize, Serialize};

use crate::support::shell::quote;
use crate::types::{Index, JobKey};

/// The command that shows more about a problem.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum NextCommand {
    /// `raftscope history`, with these arguments.
    History(Vec<String>),
    /// `raftscope why`, for the object with this ID.
    Why(String),
    /// `raftscope audit`, with `--all` if the count has healed.
    Audit {
        has_healed_too: bool,
    },
    /// `raftscope info --types`.
    EntryTypes,
    /// `raftscope diff`, for what this entry changed in a job.
    JobDiff {
        job: JobKey,
        entry: Index,
    },
    Nomad(NomadCommand),
    /// The command line of the problem's repair.
    Repair(String),
    /// An older ledger has only the command line, without the path of the evidence.
    Released(String),
}

/// What the cluster still has that says more about an open problem.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum LiveDetail {
    /// The command prints the error output of a task that crashed.
    TaskLogs(NomadCommand),
    /// The client has deleted the logs of the allocation with this short ID, so only its events remain.
    DeletedLogs { alloc: String },
    /// The command prints the results of the health checks of an allocation that has not passed them.
    CheckResults(NomadCommand),
    /// Only Consul has the results of the health checks that do not pass. No ledger stores this.
    ChecksInConsul,
    /// The command prints how the version that this entry made differs from the one before it.
    VersionChanges { entry: Index, command: NomadCommand },
}

/// A command line for Nomad's own program.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct NomadCommand {
    /// The subcommand with its fixed options, such as `job eval -force-reschedule`.
    subcommand: String,
    /// `None` for the default region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    region: Option<String>,
    /// `None` for the default namespace, and for an object that has no namespace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    namespace: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    operands: Vec<String>,
}

impl NomadCommand {
    pub fn new(subcommand: &str) -> Self {
        NomadCommand { subcommand: subcommand.to_owned(), region: None, namespace: None, operands: Vec::new() }
    }

    pub fn in_region(self, region: &str) -> Self {
        NomadCommand { region: (!["", "global"].contains(&region)).then(|| region.to_owned()), ..self }
    }

    pub fn in_namespace(self, namespace: &str) -> Self {
        NomadCommand { namespace: (!["", "default"].contains(&namespace)).then(|| namespace.to_owned()), ..self }
    }

    /// Adds an operand, unless it is empty.
    pub fn with(mut self, operand: impl ToString) -> Self {
        let operand = operand.to_string();
        if !operand.is_empty() {
            self.operands.push(operand);
        }
        self
    }

    pub fn line(&self) -> String {
        let mut line = format!("nomad {}", self.subcommand);
        if let Some(region) = &self.region {
            line += &format!(" -region={}", quote(region));
        }
        if let Some(namespace) = &self.namespace {
            line += &format!(" -namespace={}", quote(namespace));
        }
        if self.operands.first().is_some_and(|operand| operand.starts_with('-')) {
            line += " --";
        }
        line + &quoted(&self.operands)
    }
}

/// Returns the arguments as words of a shell command, each after a space.
fn quoted(arguments: &[String]) -> String {
    arguments.iter().map(|argument| format!(" {}", quote(argument))).collect()
}

impl NextCommand {
    /// Returns the command line without the path of the evidence.
    pub fn line(&self) -> String {
        match self {
            NextCommand::History(arguments) => format!("raftscope history{}", quoted(arguments)),
            NextCommand::Why(id) => format!("raftscope why {}", quote(id)),
            NextCommand::Audit { has_healed_too: false } => "raftscope audit".to_owned(),
            NextCommand::Audit { has_healed_too: true } => "raftscope audit --all".to_owned(),
            NextCommand::JobDiff { job, entry } => {
                format!("raftscope diff --tables Jobs {} {entry} {}", entry.prev(), quote(&format!("job:{job}")))
            }
            NextCommand::EntryTypes => "raftscope info --types".to_owned(),
            NextCommand::Nomad(command) => command.line(),
            NextCommand::Repair(line) | NextCommand::Released(line) => line.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_single_operands() {
        let revert = |namespace, job| NomadCommand::new("job revert").in_namespace(namespace).with(job).with(3).line();
        assert_eq!(revert("default", "web"), "nomad job revert web 3");
        assert_eq!(revert("shop", "-web"), "nomad job revert -namespace=shop -- -web 3");
        assert_eq!(revert("", "a;$(b)"), "nomad job revert 'a;$(b)' 3");
    }
}
