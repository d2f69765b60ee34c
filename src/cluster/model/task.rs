//! A typed view of a task.

use super::GroupModel;
use super::memory::TaskMemory;
use crate::rows::Row;

#[derive(Clone, Copy)]
pub struct TaskModel<'j> {
    group: GroupModel<'j>,
    row: &'j Row,
}

impl<'j> TaskModel<'j> {
    pub(super) fn new(group: GroupModel<'j>, row: &'j Row) -> Self {
        TaskModel { group, row }
    }

    /// Returns the row for a generic diff.
    pub fn row(self) -> &'j Row {
        self.row
    }

    pub fn group(self) -> GroupModel<'j> {
        self.group
    }

    pub fn name(self) -> &'j str {
        self.row.text("Name")
    }

    pub fn memory(self) -> TaskMemory {
        let resources = &self.row["Resources"];
        TaskMemory { reserved: resources.int("MemoryMB"), max: resources.int("MemoryMaxMB") }
    }

    /// Returns true if the task has at least the CPU and the memory of `other`, with or without oversubscription.
    pub fn has_as_much_as(self, other: TaskModel<'_>) -> bool {
        self.row["Resources"].int("CPU") >= other.row["Resources"].int("CPU")
            && self.memory().reserved >= other.memory().reserved
            && self.memory().limit() >= other.memory().limit()
    }

    pub fn is_sidecar(self) -> bool {
        self.row["Lifecycle"]["Sidecar"] == Row::Bool(true)
    }

    /// Returns `prestart`, `poststart` or `poststop`, or `None` for a main task.
    pub fn hook(self) -> Option<&'j str> {
        self.row["Lifecycle"]["Hook"].as_text().filter(|hook| !hook.is_empty())
    }

    pub fn lifecycle_phase(self) -> LifecyclePhase {
        LifecyclePhase::of(self.hook().unwrap_or_default(), self.is_sidecar())
    }

    pub fn is_leader(self) -> bool {
        self.row["Leader"] == Row::Bool(true)
    }

    #[cfg(feature = "live")]
    pub fn has_logs_disabled(self) -> bool {
        self.row["LogConfig"]["Disabled"] == Row::Bool(true)
    }

    pub fn logs_in_to_vault(self) -> bool {
        !self.row["Vault"].is_null()
    }

    /// Returns true if the task interpolates a property of its node, such as `meta.zone`.
    pub fn reads_property(self, property: &str) -> bool {
        mentions(self.row, property)
    }
}

/// Returns true if a text in the value ends a variable or a quoted name with the property. Constraints and affinities
/// are skipped, because only the scheduler reads them.
fn mentions(value: &Row, property: &str) -> bool {
    match value {
        Row::Text(text) => text.split(property).skip(1).any(|rest| rest.starts_with(['}', '"', '`'])),
        Row::List(items) => items.iter().any(|item| mentions(item, property)),
        Row::Object(fields) => {
            fields.iter().any(|(key, field)| key != "Constraints" && key != "Affinities" && mentions(field, property))
        }
        Row::Null | Row::Bool(_) | Row::Number(_) => false,
    }
}

/// When a task runs in the life of its allocation, according to its `lifecycle` block.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LifecyclePhase {
    /// The main tasks start when it has finished.
    Prestart,
    /// Sidecars count as main tasks.
    Main,
    /// It runs once, beside the main tasks.
    Poststart,
    Poststop,
}

impl LifecyclePhase {
    /// Reads the two fields of a `lifecycle` block.
    pub(super) fn of(hook: &str, is_sidecar: bool) -> Self {
        match hook {
            "prestart" if !is_sidecar => LifecyclePhase::Prestart,
            "poststart" if !is_sidecar => LifecyclePhase::Poststart,
            "poststop" => LifecyclePhase::Poststop,
            _ => LifecyclePhase::Main,
        }
    }

    /// Returns true if an allocation does not work while a task of this phase waits or fails.
    pub fn is_essential(self) -> bool {
        matches!(self, LifecyclePhase::Prestart | LifecyclePhase::Main)
    }
}
