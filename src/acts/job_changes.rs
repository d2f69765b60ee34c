//! What an update changed in a job.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::hidden_values::{HiddenSetting, HiddenValue};
use super::job_settings::{ChangedSettings, SettingChange, SettingEdit, SettingsDiff};
use crate::entry::redact::{CredentialVariables, Redactor, Secrecy};
use crate::rows::Row;

/// `within` names the group or task if there are several.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum JobChange {
    Count {
        group: String,
        from: i64,
        to: i64,
    },
    Group {
        name: String,
        is_added: bool,
    },
    Task {
        name: String,
        is_added: bool,
    },
    /// An empty value is `None`.
    Value {
        within: Option<String>,
        field: JobField,
        from: Option<String>,
        to: Option<String>,
        /// The task that has the field, even if it is the only one.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        task: Option<String>,
    },
    Block {
        within: Option<String>,
        block: ChangedBlock,
        #[serde(default, skip_serializing_if = "ChangedSettings::is_empty")]
        settings: ChangedSettings,
    },
    /// The values are secret.
    Key {
        within: Option<String>,
        map: JobMap,
        key: String,
        how: MapKeyChange,
    },
    /// Any other field or block of a job, group or task, by Nomad's name for it.
    Field {
        within: Option<String>,
        name: String,
        #[serde(default, skip_serializing_if = "ChangedSettings::is_empty")]
        settings: ChangedSettings,
    },
    /// The number of further such fields.
    Others(usize),
    /// Another token submitted the same job. Only an act has this change, and only if it has no other.
    Submitter,
}

impl JobChange {
    /// Returns the group or task that has the change, if the change names it.
    pub fn within(&self) -> Option<&str> {
        match self {
            JobChange::Count { group: name, .. } | JobChange::Group { name, .. } => Some(name),
            JobChange::Value { within, .. }
            | JobChange::Block { within, .. }
            | JobChange::Key { within, .. }
            | JobChange::Field { within, .. } => within.as_deref(),
            JobChange::Task { .. } | JobChange::Others(_) | JobChange::Submitter => None,
        }
    }

    pub fn settings(&self) -> Option<&ChangedSettings> {
        match self {
            JobChange::Block { settings, .. } | JobChange::Field { settings, .. } => Some(settings),
            _ => None,
        }
    }

    /// Returns true if the change leaves out its old and new values, because they are secret.
    pub fn hides_values(&self) -> bool {
        let mut settings = self.settings().into_iter().flat_map(|settings| &settings.listed);
        matches!(self, JobChange::Key { .. }) || settings.any(|setting| setting.how == SettingEdit::Changed)
    }

    /// Returns true if Nomad made the change by itself, because of one that the user made.
    pub fn is_derived(&self) -> bool {
        self.settings().is_some_and(|all| !all.is_empty() && all.listed.iter().all(SettingChange::is_derived))
    }

    /// Returns the fields that lead to the change from its job, group or task. Settings have paths of their own.
    pub fn path(&self) -> Vec<&str> {
        match self {
            JobChange::Count { .. } => vec!["Count"],
            JobChange::Group { .. } | JobChange::Task { .. } => vec!["Tasks"],
            JobChange::Value { field, .. } => field.path().to_vec(),
            JobChange::Key { map: JobMap::Env, key, .. } => vec!["Env", key],
            JobChange::Key { map: JobMap::Meta, key, .. } => vec!["Meta", key],
            JobChange::Block { .. } | JobChange::Field { .. } | JobChange::Others(_) | JobChange::Submitter => {
                Vec::new()
            }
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

    fn of(key: &str) -> Option<Self> {
        Self::PATHS.into_iter().find(|(_, path)| path.last() == Some(&key)).map(|(field, _)| field)
    }

    fn path(self) -> &'static [&'static str] {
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
    fn of(key: &str) -> Option<Self> {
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

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum MapKeyChange {
    Added,
    Removed,
    Changed,
}

const NAMED_FIELDS: usize = 16;

/// Unrelated updates often change a key to the same value if it is shorter than this, such as a small counter.
const SHORTEST_DISTINCTIVE_VALUE: usize = 4;

/// The changes between two rows of one job; empty if it stayed the same.
pub(crate) fn changes(before: &Row, after: &Row) -> Vec<JobChange> {
    changes_and_values(before, after).0
}

/// The changes between two rows of one job, and the new values that those changes leave out.
pub(super) fn changes_and_values(before: &Row, after: &Row) -> (Vec<JobChange>, Vec<HiddenValue>) {
    let was_stopped = before["Stop"] == Row::Bool(true);
    let mut diff = JobDiff {
        changes: Vec::new(),
        others: Vec::new(),
        values: Vec::new(),
        was_stopped,
        redactor: Redactor::hiding(),
        settings: SettingsDiff::new(before, after),
    };
    let variables = [before, after].map(|job| &job[CredentialVariables::FIELD]);
    diff.redactor.enter_record(Row::secrets_of(variables, Secrecy::ROW.value(CredentialVariables::FIELD.as_bytes()).0));
    diff.object(before, after, Secrecy::ROW, JobPlace::default());
    let unnamed = diff.others.len().saturating_sub(NAMED_FIELDS);
    diff.changes.extend(diff.others.into_iter().take(NAMED_FIELDS));
    diff.changes.sort_by_key(JobChange::is_derived);
    diff.changes.extend((unnamed > 0).then_some(JobChange::Others(unnamed)));
    (diff.changes, diff.values)
}

/// Servers turn empty lists and maps into null, so a stored job and a submitted one differ in that.
pub(crate) fn is_same(old: &Row, new: &Row) -> bool {
    match (old, new) {
        (Row::List(old), Row::List(new)) => old.len() == new.len() && old.iter().zip(new).all(|(a, b)| is_same(a, b)),
        (Row::Object(old), Row::Object(new)) => {
            old.len() == new.len() && old.iter().zip(new).all(|(a, b)| a.0 == b.0 && is_same(&a.1, &b.1))
        }
        _ => old == new || (old.is_empty() && new.is_empty()),
    }
}

#[derive(Clone, Copy, Default)]
struct JobPlace<'r> {
    /// The group or task, if there are several.
    within: Option<&'r str>,
    task: Option<&'r str>,
    /// The enclosing blocks below the job, group or task, the outermost first.
    blocks: &'r [&'r str],
}

struct JobDiff<'r> {
    changes: Vec<JobChange>,
    others: Vec<JobChange>,
    values: Vec<HiddenValue>,
    was_stopped: bool,
    redactor: Redactor,
    settings: SettingsDiff<'r>,
}

impl JobDiff<'_> {
    fn object(&mut self, before: &Row, after: &Row, secrecy: Secrecy, at: JobPlace<'_>) {
        for (key, new, old) in after.beside(before) {
            let (old, new) = (old.unwrap_or(&Row::Null), new.unwrap_or(&Row::Null));
            match key {
                _ if is_same(old, new) => {}
                // Servers write these by themselves.
                "CreateIndex" | "JobModifyIndex" | "ModifyIndex" | "SubmitTime" | "Version" | "VersionTag" => {}
                "NomadTokenID" | "Stable" | "Status" | "StatusDescription" | "Stop" => {}
                CredentialVariables::FIELD => {}
                // A stop switches scaling off until the job is started again.
                "Enabled" if self.was_stopped => {}
                _ => self.field(key, old, new, secrecy.value(key.as_bytes()).0, at),
            }
        }
    }

    fn field(&mut self, key: &str, old: &Row, new: &Row, secrecy: Secrecy, at: JobPlace<'_>) {
        let within = at.within.map(str::to_owned);
        let path = [at.blocks, &[key]].concat();
        let inside = JobPlace { blocks: &path, ..at };
        match (old, new, ChangedBlock::of(key)) {
            // In a `vault` or an `identity` block, `Env` is a flag.
            _ if key == "Env" && !matches!(new, Row::Bool(_)) => self.keys(JobMap::Env, old, new, at.within),
            _ if key == "Meta" => self.keys(JobMap::Meta, old, new, at.within),
            (Row::List(old), Row::List(new), _) if matches!(key, "TaskGroups" | "Tasks") => {
                self.named(key, old, new, secrecy.item(), at.within);
            }
            (Row::Object(_), Row::Object(_), _) if key == "Config" && old["image"] != new["image"] => {
                self.object(old, new, secrecy, inside);
            }
            (_, _, Some(block)) => {
                let mut settings = self.settings.compare(&path, old, new, secrecy);
                if let Some(derived) = settings.split_off_derived() {
                    self.changes.push(JobChange::Block { within: within.clone(), block, settings: derived });
                }
                self.changes.push(JobChange::Block { within, block, settings });
                self.values.push(HiddenValue { setting: HiddenSetting::Block(block), value: new.clone() });
            }
            (Row::Object(_), Row::Object(_), _) if !at.blocks.contains(&"Config") => {
                self.object(old, new, secrecy, inside)
            }
            _ => match JobField::of(key)
                .and_then(|field| Some((field, self.text(old, secrecy)?, self.text(new, secrecy)?)))
            {
                Some((field, from, to)) => {
                    let [from, to] = [from, to].map(|text| Some(text).filter(|text| !text.is_empty()));
                    self.changes.push(JobChange::Value { within, field, from, to, task: at.task.map(str::to_owned) });
                }
                None => {
                    let settings = self.settings.compare(&path, old, new, secrecy);
                    self.other(within, at.blocks.first().unwrap_or(&key), settings);
                }
            },
        }
    }

    /// The fields of one block follow each other, and count as one change.
    fn other(&mut self, within: Option<String>, name: &str, settings: ChangedSettings) {
        let block = ChangedBlock::of(name);
        match (self.others.last_mut().filter(|last| last.within() == within.as_deref()), block) {
            (Some(JobChange::Block { block: last, settings: known, .. }), Some(block)) if *last == block => {
                known.append(settings)
            }
            (Some(JobChange::Field { name: last, settings: known, .. }), None) if last == name => {
                known.append(settings)
            }
            (_, Some(block)) => self.others.push(JobChange::Block { within, block, settings }),
            (_, None) => self.others.push(JobChange::Field { within, name: name.to_owned(), settings }),
        }
    }

    /// `None` for a secret, and for what no line can show.
    fn text(&mut self, value: &Row, secrecy: Secrecy) -> Option<String> {
        let mut json = Vec::new();
        value.write(secrecy, &mut self.redactor, &mut json);
        match serde_json::from_slice(&json).ok().filter(|_| secrecy.hides_text().is_none())? {
            Value::Null => Some(String::new()),
            Value::String(text) => Some(text),
            Value::Number(number) => Some(number.to_string()),
            _ => None,
        }
    }

    fn keys(&mut self, map: JobMap, old: &Row, new: &Row, at: Option<&str>) {
        let mut keys = old.beside(new);
        keys.sort_by_key(|(key, ..)| *key);
        for (key, old, new) in keys {
            let how = match (old, new) {
                (None, _) => MapKeyChange::Added,
                (_, None) => MapKeyChange::Removed,
                (old, new) if old != new => MapKeyChange::Changed,
                _ => continue,
            };
            self.changes.push(JobChange::Key { within: at.map(str::to_owned), map, key: key.to_owned(), how });
            let is_short = |value: &Row| value.as_text().is_some_and(|text| text.len() < SHORTEST_DISTINCTIVE_VALUE);
            if let Some(value) = new.filter(|value| old.is_none() || !is_short(value)) {
                let setting = HiddenSetting::Key { map, key: key.to_owned() };
                self.values.push(HiddenValue { setting, value: value.clone() });
            }
        }
    }

    /// Groups or tasks, which belong together by name.
    fn named(&mut self, key: &str, old: &[Row], new: &[Row], secrecy: Secrecy, at: Option<&str>) {
        let name = |value: &Row| value.text("Name").to_owned();
        let part = |name, is_added| match key {
            "Tasks" => JobChange::Task { name, is_added },
            _ => JobChange::Group { name, is_added },
        };
        let is_only = old.len() == 1 && new.len() == 1;
        for item in old.iter().filter(|item| !new.iter().any(|n| name(n) == name(item))) {
            self.changes.push(part(name(item), false));
        }
        for after in new {
            let name = name(after);
            let Some(before) = old.iter().find(|o| o.text("Name") == name) else {
                self.changes.push(part(name, true));
                continue;
            };
            let (old, new) = (before.int("Count"), after.int("Count"));
            if key == "TaskGroups" && old != new {
                self.changes.push(JobChange::Count { group: name.clone(), from: old, to: new });
            }
            let (mut before, mut after) = (before.clone(), after.clone());
            if key == "TaskGroups" {
                before.set("Count", 0);
                after.set("Count", 0);
            }
            let within = if is_only { at } else { Some(&*name) };
            let task = (key == "Tasks").then_some(&*name);
            self.object(&before, &after, secrecy, JobPlace { within, task, blocks: &[] });
        }
    }
}
