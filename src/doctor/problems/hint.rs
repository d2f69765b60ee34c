//! A hint as data. Its command stays apart from its prose, so that each output can mark it as code.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Ledgers store this type. It displays with its command between backticks.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ProblemHint {
    /// The prose before the command, with the space between them.
    pub before: String,
    pub command: Option<String>,
    pub after: String,
    /// Set if the command makes Nomad try again once the failure is fixed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retry: Option<RetryHint>,
}

/// The sentences that remain of a hint if an output lists the commands of several jobs together.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RetryHint {
    /// Why Nomad does not try again by itself.
    pub state: Option<String>,
    /// What else the command does.
    pub note: Option<String>,
}

impl ProblemHint {
    pub fn plain(text: impl Into<String>) -> Self {
        ProblemHint { before: text.into(), command: None, after: String::new(), retry: None }
    }

    pub(crate) fn new(before: impl Into<String>, command: impl Into<String>, after: impl Into<String>) -> Self {
        ProblemHint { before: before.into(), command: Some(command.into()), after: after.into(), retry: None }
    }

    pub(crate) fn for_retry(self, retry: RetryHint) -> Self {
        ProblemHint { retry: Some(retry), ..self }
    }
}

impl fmt::Display for ProblemHint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.before)?;
        if let Some(command) = &self.command {
            write!(f, "`{command}`")?;
        }
        f.write_str(&self.after)
    }
}
