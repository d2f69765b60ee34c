//! Knows how the fields and blocks of a job are named, labelled and measured, which a description of an update needs.

use serde::{Deserialize, Serialize};

use super::{JobLevel, values_at};
use crate::rows::Row;

pub(crate) const COUNT: &str = "Count";
pub(crate) const TASKS: &str = "Tasks";

/// The first of these fields that an item has is its label.
const LABELS: [&str; 9] =
    ["Name", "Label", "DestPath", "GetterSource", "Volume", "Attribute", "DestinationName", "Path", "Value"];

/// A number whose name ends with one of these words is a duration in nanoseconds.
const DURATIONS: &str = "After Deadline Delay Disconnect Duration Grace Interval Splay Stagger TTL Time Timeout Wait";

/// How the description of an update treats a field.
pub(crate) enum FieldRole {
    /// The field lists groups or tasks.
    Parts(JobLevel),
    Count,
    Map(JobMap),
    Value(JobField),
    Block(ChangedBlock),
    /// Each field inside this one is a change of its own.
    Struct,
    Other,
}

impl FieldRole {
    /// Returns the role of a field with these two values. `path` leads to the field from a part of the job at `level`.
    pub fn of(level: JobLevel, path: &[&str], old: &Row, new: &Row) -> Self {
        let are_structs = old.is_object() && new.is_object();
        match (level, path) {
            (JobLevel::Job, ["TaskGroups"]) => return FieldRole::Parts(JobLevel::Group),
            (JobLevel::Group, [TASKS]) => return FieldRole::Parts(JobLevel::Task),
            (JobLevel::Group, [COUNT]) => return FieldRole::Count,
            (_, ["Env"]) => return FieldRole::Map(JobMap::Env),
            (_, ["Meta"]) => return FieldRole::Map(JobMap::Meta),
            (_, ["Config"]) if are_structs && old["image"] != new["image"] => return FieldRole::Struct,
            _ => {}
        }
        if let Some(field) = JobField::at(path) {
            return FieldRole::Value(field);
        }
        match path.last().and_then(|key| ChangedBlock::of(key)) {
            Some(block) => FieldRole::Block(block),
            None if are_structs && !is_free_form(path.iter().copied()) => FieldRole::Struct,
            None => FieldRole::Other,
        }
    }
}

/// The fields whose new values are compared across jobs, to find operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum JobField {
    Image,
    Cpu,
    Cores,
    Memory,
    MemoryLimit,
    Disk,
    Priority,
    Schedule,
    NodePool,
    Driver,
}

impl JobField {
    const PATHS: [(JobField, &[&str]); 10] = [
        (JobField::Image, &["Config", "image"]),
        (JobField::Cpu, &["Resources", "CPU"]),
        (JobField::Cores, &["Resources", "Cores"]),
        (JobField::Memory, &["Resources", "MemoryMB"]),
        (JobField::MemoryLimit, &["Resources", "MemoryMaxMB"]),
        (JobField::Disk, &["EphemeralDisk", "SizeMB"]),
        (JobField::Priority, &["Priority"]),
        (JobField::Schedule, &["Periodic", "Spec"]),
        (JobField::NodePool, &["NodePool"]),
        (JobField::Driver, &["Driver"]),
    ];

    fn at(path: &[&str]) -> Option<Self> {
        Self::PATHS.into_iter().find(|(_, field_path)| *field_path == path).map(|(field, _)| field)
    }

    pub fn path(self) -> &'static [&'static str] {
        Self::PATHS.into_iter().find(|(field, _)| *field == self).map_or(&[], |(_, path)| path)
    }
}

/// Parts of a job that are named when they change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ChangedBlock {
    Constraints,
    Affinities,
    Spreads,
    Datacenters,
    Networks,
    Services,
    Templates,
    Volumes,
    Update,
    Config,
}

impl ChangedBlock {
    pub fn of(key: &str) -> Option<Self> {
        Some(match key {
            "Constraints" => ChangedBlock::Constraints,
            "Affinities" => ChangedBlock::Affinities,
            "Spreads" => ChangedBlock::Spreads,
            "Datacenters" => ChangedBlock::Datacenters,
            "Networks" => ChangedBlock::Networks,
            "Services" => ChangedBlock::Services,
            "Templates" => ChangedBlock::Templates,
            "Volumes" => ChangedBlock::Volumes,
            "Update" => ChangedBlock::Update,
            "Config" => ChangedBlock::Config,
            _ => return None,
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum JobMap {
    Env,
    Meta,
}

impl JobMap {
    pub fn field(self) -> &'static str {
        match self {
            JobMap::Env => "Env",
            JobMap::Meta => "Meta",
        }
    }
}

/// Returns the name of a group, a task or a service.
pub(crate) fn name_of(part: &Row) -> &str {
    part.text("Name")
}

/// Returns true if the job, or one of its groups, tasks or services, has this name.
pub(crate) fn declares_name(job: &Row, name: &str) -> bool {
    let mut parts = vec![job];
    for list in ["TaskGroups", TASKS, "Services"] {
        parts.extend(values_at(&parts, &[list]));
    }
    parts.into_iter().any(|part| name_of(part) == name)
}

/// Returns true if a path leads into the configuration of a driver or a plugin, whose fields Nomad does not define.
pub(crate) fn is_free_form<'p>(mut path: impl Iterator<Item = &'p str>) -> bool {
    path.any(|field| matches!(field, "Config" | "Policy"))
}

pub(crate) fn is_duration<'p>(mut path: impl DoubleEndedIterator<Item = &'p str>) -> bool {
    let field = path.rfind(|field| !matches!(*field, "Min" | "Max"));
    field.is_some_and(|field| DURATIONS.split(' ').any(|ending| field.ends_with(ending)))
}

/// Returns true for a list of words and `key=value` pairs.
pub(crate) fn is_tag_list(field: &str) -> bool {
    matches!(field, "Tags" | "CanaryTags")
}

/// Returns true for a map whose keys are public, although its values are secret.
pub(crate) fn has_public_keys(field: &str) -> bool {
    matches!(field, "Env" | "Meta" | "CanaryMeta" | "Header" | "GetterHeaders" | "GetterOptions")
}

/// Returns true for a constraint or an affinity.
pub(crate) fn is_rule(item: &Row) -> bool {
    !item.text("Operand").is_empty()
}

/// Returns the fields that make up the label of an item in a list. The label of a rule is its whole expression.
pub(crate) fn label_fields(item: &Row) -> &'static [&'static str] {
    if is_rule(item) {
        return &["LTarget", "Operand", "RTarget"];
    }
    LABELS.iter().find(|key| !item.text(key).is_empty()).map_or(&[], std::slice::from_ref)
}

/// Returns the text by which an item is recognised in another version. That text can be secret.
pub(crate) fn identity(item: &Row) -> Option<&str> {
    Some(item.text(label_fields(item).first()?))
}

/// Returns the name that a job file has for a field. For most fields, that is the stored name in snake case.
pub(crate) fn name_in_job_file(field: &str) -> String {
    let name = match field {
        "Actions" | "Artifacts" | "Checks" | "Constraints" | "Devices" | "Networks" | "Secrets" | "Services"
        | "Spreads" | "Links" | "Listeners" | "Paths" | "Regions" | "Templates" | "Upstreams" | "VolumeMounts"
        | "Volumes" => field.trim_end_matches('s'),
        "RestartPolicy" | "ReschedulePolicy" => field.trim_end_matches("Policy"),
        "Affinities" => "affinity",
        "Identities" => "identity",
        "DestPath" | "RelativeDest" => "destination",
        "DynamicPorts" | "PortLabel" => "port",
        "ReservedPorts" => "static port",
        "EmbeddedTmpl" => "data",
        "Envvars" => "env",
        "LogConfig" => "logs",
        "LTarget" => "attribute",
        "RTarget" => "value",
        "ParameterizedJob" => "parameterized",
        "TaskGroups" => "group",
        "Tasks" => "task",
        "Operand" => "operator",
        "SourcePath" => "source",
        "SpreadTarget" => "target",
        "CSIPluginConfig" => "csi_plugin",
        "ScalingPolicies" => "scaling",
        "MaxFileSizeMB" | "MemoryMB" | "SecretsMB" => field.trim_end_matches("MB"),
        "ErrMissingKey" => "error_on_missing_key",
        "Specs" => "crons",
        _ => field.trim_start_matches("Getter"),
    };
    snake_case(name)
}

fn snake_case(name: &str) -> String {
    let mut snake = String::new();
    let mut previous = ' ';
    let mut letters = name.chars().peekable();
    while let Some(letter) = letters.next() {
        let follows_acronym = previous.is_ascii_uppercase() && letters.peek().is_some_and(char::is_ascii_lowercase);
        if letter.is_ascii_uppercase() && (previous.is_ascii_lowercase() || follows_acronym) {
            snake.push('_');
        }
        snake.push(letter.to_ascii_lowercase());
        previous = letter;
    }
    snake
}
