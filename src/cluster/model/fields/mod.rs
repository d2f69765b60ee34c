//! Says what a change of each field of a job can break, and how two versions differ in the fields of one class.
//!
//! `table.rs` has the classes of the fields. `blocks.rs` knows how fields are named, labelled and measured, and
//! `suspects.rs` knows which of them a symptom points at.

pub(crate) mod blocks;
pub(crate) mod suspects;
mod table;
#[cfg(test)]
mod tests;

use crate::rows::Row;

/// What a change of a field can break. Some classes are part of wider ones, and a field has those wider classes too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FieldClass {
    /// The field decides where a group can run, or how many nodes it needs.
    Requirements,
    /// The field decides whether an allocation finds a node.
    Placement,
    /// The field decides which nodes a group may use, however full they are.
    NodeChoice,
    /// The field decides on which nodes a group takes which ports.
    PortDemand,
    Count,
    /// The field decides whether a task can be started.
    Start,
    /// The field decides which process the driver starts, and as which user.
    Launch,
    DriverConfig,
    Download,
    Network,
    /// The field names keys, secrets, services or variables that a task waits for.
    Inputs,
    /// The field decides as whom a task logs in to Nomad, Vault and Consul.
    Identity,
    /// The field decides what a task does when it runs.
    Execution,
    /// The field decides whether a client calls an allocation healthy.
    Health,
    /// The field declares services and their checks.
    Discovery,
    /// The field decides whether other jobs find an instance of a service.
    Availability,
    /// The field decides what a periodic job does, or when.
    Schedule,
    /// The field lists or names groups or tasks, whose fields have classes of their own.
    Parts,
    /// Nomad fills in the field, from other fields or when it makes a run.
    Derived,
    /// Servers keep their records in the field. It is no part of what the job asks for.
    Bookkeeping,
    /// A change makes nothing fail. It can still change what Nomad prefers, or what it does after a failure.
    Harmless,
    /// The table lacks the field, so a change of it may break anything.
    Unknown,
}

impl FieldClass {
    fn wider_classes(self) -> &'static [FieldClass] {
        use FieldClass::*;
        match self {
            Unknown => &[Placement, Start],
            NodeChoice => &[Placement, PortDemand],
            Placement => &[Requirements],
            Count => &[Requirements, PortDemand, Availability],
            DriverConfig => &[Launch],
            Launch | Download | Network | Inputs | Identity => &[Start],
            Start => &[Execution],
            Execution => &[Health, Schedule],
            Discovery => &[Health, Availability],
            Requirements | PortDemand | Health | Availability | Schedule => &[],
            Parts | Derived | Bookkeeping | Harmless => &[],
        }
    }

    fn is_part_of(self, other: FieldClass) -> bool {
        self == other || self.wider_classes().iter().any(|wider| wider.is_part_of(other))
    }
}

/// The part of a job that has a field.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum JobLevel {
    #[default]
    Job,
    Group,
    Task,
}

impl JobLevel {
    fn tables(self) -> &'static [table::FieldTable] {
        match self {
            JobLevel::Job => &[table::JOB, table::JOB_EXTRAS],
            JobLevel::Group => &[table::GROUP],
            JobLevel::Task => &[table::TASK],
        }
    }

    fn classes_of(self, field: &str) -> &'static [FieldClass] {
        for table in self.tables() {
            // The fields that change with every version are at the end.
            if let Some((_, classes)) = table.iter().rfind(|(name, _)| *name == field) {
                return classes;
            }
        }
        &[FieldClass::Unknown]
    }

    pub fn has_class(self, field: &str, class: FieldClass) -> bool {
        self.classes_of(field).iter().any(|narrower| narrower.is_part_of(class))
    }

    /// Returns true if this change of a field has the class. If a field that raftscope does not know has changed inside
    /// a block, the block also has every class of [`FieldClass::Unknown`].
    fn change_has_class(self, field: &str, change: &ChangedField<'_>, class: FieldClass) -> bool {
        if self.has_class(field, class) {
            return true;
        }
        if !FieldClass::Unknown.is_part_of(class)
            || self.has_class(field, FieldClass::Parts)
            || self.is_set_by_nomad(field)
        {
            return false;
        }
        let owner = match self {
            JobLevel::Job => "Job",
            JobLevel::Group => "TaskGroup",
            JobLevel::Task => "Task",
        };
        let [old, new] = [change.old, change.new].map(|block| block.unknown_fields(owner, field));
        let is_set = |(_, value): &(&str, &Row)| !is_zero(value);
        old.into_iter().filter(is_set).ne(new.into_iter().filter(is_set))
    }

    /// Returns the known fields that have a class.
    pub fn fields_of(self, class: FieldClass) -> impl Iterator<Item = &'static str> {
        let rows = self.tables().iter().copied().flatten();
        rows.filter(move |(_, classes)| classes.iter().any(|narrower| narrower.is_part_of(class)))
            .map(|(name, _)| *name)
    }

    /// Returns true if no job file sets the field.
    pub fn is_set_by_nomad(self, field: &str) -> bool {
        self.classes_of(field).iter().any(|class| matches!(class, FieldClass::Derived | FieldClass::Bookkeeping))
    }
}

/// A field of a job, of a group or of a task, before and after a version.
pub(crate) struct ChangedField<'v> {
    pub old: &'v Row,
    pub new: &'v Row,
    /// True if only one of the two structs has the field.
    is_one_sided: bool,
}

/// A group of settings in a driver's configuration.
#[derive(Clone, Copy)]
pub(crate) enum DriverSetting {
    Program,
    RegistryLogin,
    Logging,
}

impl ChangedField<'_> {
    /// Returns true if a driver's configuration differs in this setting. The field must have the class
    /// [`FieldClass::DriverConfig`].
    pub fn differs_in(&self, setting: DriverSetting) -> bool {
        let keys: &[&str] = match setting {
            DriverSetting::Program => &["image", "command", "args", "entrypoint"],
            DriverSetting::RegistryLogin => &["auth"],
            DriverSetting::Logging => &["logging"],
        };
        keys.iter().any(|key| !is_same(&self.old[key], &self.new[key]))
    }

    /// Returns true if one struct lacks the field and the other has its zero value, as after an upgrade of Nomad.
    pub fn is_unset(&self) -> bool {
        self.is_one_sided && is_zero(self.old) && is_zero(self.new)
    }
}

/// Returns the changed fields of a class that affect one group, between two rows of a job. A task that was added or
/// removed counts as a change of each of its fields.
pub(crate) fn changed_fields<'v>(old: &'v Row, new: &'v Row, group: &str, class: FieldClass) -> Vec<ChangedField<'v>> {
    let [old_group, new_group] = [old, new].map(|job| part_named(job.list("TaskGroups"), group));
    // Pair each part with its other version, which is null for a task that was added or removed.
    let mut parts = vec![(old, new, JobLevel::Job), (old_group, new_group, JobLevel::Group)];
    let counterpart = |group: &'v Row, task: &Row| part_named(group.list("Tasks"), blocks::name_of(task));
    for task in new_group.list("Tasks") {
        parts.push((counterpart(old_group, task), task, JobLevel::Task));
    }
    for task in old_group.list("Tasks") {
        if counterpart(new_group, task).is_null() {
            parts.push((task, &Row::Null, JobLevel::Task));
        }
    }
    let mut changed = Vec::new();
    for (old, new, level) in parts {
        let fields =
            differences(old, new).filter(|(key, field)| !field.is_unset() && level.change_has_class(key, field, class));
        changed.extend(fields.map(|(_, field)| field));
    }
    // Some settings deep inside a block have a class that the block lacks.
    for (path, _) in table::INSIDE_GROUP.iter().filter(|(_, narrower)| narrower.is_part_of(class)) {
        let [old, new] = [old_group, new_group].map(|group| values_at(&[group], path));
        for position in 0..old.len().max(new.len()) {
            let [old, new] = [&old, &new].map(|values| values.get(position).copied().unwrap_or(&Row::Null));
            if !is_same(old, new) {
                changed.push(ChangedField { old, new, is_one_sided: false });
            }
        }
    }
    changed
}

/// Returns the fields in which two structs differ.
pub(crate) fn differences<'v>(old: &'v Row, new: &'v Row) -> impl Iterator<Item = (&'v str, ChangedField<'v>)> {
    // Two rows of one struct nearly always have the same keys, and then need no index.
    let fields = if old.fields().map(|(key, _)| key).eq(new.fields().map(|(key, _)| key)) {
        new.fields().zip(old.fields()).map(|((key, new), (_, old))| (&**key, Some(new), Some(old))).collect()
    } else {
        new.beside(old)
    };
    fields.into_iter().filter_map(|(key, new, old)| {
        let is_one_sided = old.is_none() || new.is_none();
        let field = ChangedField { old: old.unwrap_or(&Row::Null), new: new.unwrap_or(&Row::Null), is_one_sided };
        (!is_same(field.old, field.new)).then_some((key, field))
    })
}

/// Returns true if two values are equal, where all empty values count as equal. Servers turn empty lists and maps into
/// null, so a stored job and a submitted one differ in that.
pub(crate) fn is_same(old: &Row, new: &Row) -> bool {
    match (old, new) {
        (Row::List(old), Row::List(new)) => old.len() == new.len() && old.iter().zip(new).all(|(a, b)| is_same(a, b)),
        (Row::Object(old), Row::Object(new)) => {
            old.len() == new.len()
                && old.iter().zip(new).all(|((old_key, old), (new_key, new))| old_key == new_key && is_same(old, new))
        }
        _ => old == new || (old.is_empty() && new.is_empty()),
    }
}

pub(crate) fn is_zero(value: &Row) -> bool {
    value.is_empty() || value.as_int() == Some(0) || *value == Row::Bool(false)
}

/// Follows a path of fields from each row, through every item of the lists on the way.
pub(crate) fn values_at<'r>(rows: &[&'r Row], path: &[&str]) -> Vec<&'r Row> {
    let mut values = rows.to_vec();
    for field in path {
        let inner = values.into_iter().flat_map(|row| match &row[*field] {
            Row::Null => &[],
            Row::List(items) => items.as_slice(),
            value => std::slice::from_ref(value),
        });
        values = inner.collect();
    }
    values
}

/// Returns the group, task or service with this name, or null.
pub(crate) fn part_named<'r>(parts: &'r [Row], name: &str) -> &'r Row {
    parts.iter().find(|part| blocks::name_of(part) == name).unwrap_or(&Row::Null)
}
