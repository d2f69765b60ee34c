//! Describes the memory that a task may use.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The amounts are in MB. Ledgers store this type.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct TaskMemory {
    pub(super) reserved: i64,
    /// It is 0 if the task has no `memory_max`, and negative if that sets no limit.
    pub(super) max: i64,
}

impl TaskMemory {
    /// Returns the words that follow an OOM kill, such as ` with a limit of 32 MB`.
    pub fn suffix(memory: Option<Self>) -> String {
        memory.map(|memory| format!(" with {memory}")).unwrap_or_default()
    }

    /// Returns the limit in a cluster that allows oversubscription.
    pub fn limit(self) -> i64 {
        if self.max < 0 { i64::MAX } else { self.reserved.max(self.max) }
    }
}

/// A cluster ignores `memory_max` unless it allows oversubscription, so neither number is called the limit if both are
/// set.
impl fmt::Display for TaskMemory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.limit() == self.reserved {
            return write!(f, "a limit of {} MB", self.reserved);
        }
        let unit = if self.max > 0 { " MB" } else { "" };
        write!(f, "memory = {} MB and memory_max = {}{unit}", self.reserved, self.max)
    }
}
