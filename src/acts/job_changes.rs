//! What an update changed in a job.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::hidden_values::{HiddenSetting, HiddenValue};
use crate::entry::redact::{Redactor, Secrecy};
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
    },
    /// The number of further such fields.
    Others(usize),
}

/// Fields whose values are kept.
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
    fn of(key: &str) -> Option<Self> {
        Some(match key {
            "image" => JobField::Image,
            "CPU" => JobField::Cpu,
            "Cores" => JobField::Cores,
            "MemoryMB" => JobField::Memory,
            "MemoryMaxMB" => JobField::MemoryLimit,
            "SizeMB" => JobField::Disk,
            "Priority" => JobField::Priority,
            "Spec" => JobField::Schedule,
            "NodePool" => JobField::NodePool,
            "Driver" => JobField::Driver,
            _ => return None,
        })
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

const NAMED_FIELDS: usize = 3;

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
    };
    diff.object(before, after, Secrecy::ROW, JobPlace::default());
    let unnamed = diff.others.len().saturating_sub(NAMED_FIELDS);
    diff.changes.extend(diff.others.into_iter().take(NAMED_FIELDS));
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
    /// The outermost block below the job, group or task.
    block: Option<&'r str>,
}

struct JobDiff {
    changes: Vec<JobChange>,
    others: Vec<JobChange>,
    values: Vec<HiddenValue>,
    was_stopped: bool,
    redactor: Redactor,
}

impl JobDiff {
    fn object(&mut self, before: &Row, after: &Row, secrecy: Secrecy, at: JobPlace<'_>) {
        for (key, new, old) in after.beside(before) {
            let (old, new) = (old.unwrap_or(&Row::Null), new.unwrap_or(&Row::Null));
            match key {
                _ if is_same(old, new) => {}
                // Servers write these by themselves.
                "CreateIndex" | "JobModifyIndex" | "ModifyIndex" | "SubmitTime" | "Version" | "VersionTag" => {}
                "NomadTokenID" | "Stable" | "Status" | "StatusDescription" | "Stop" => {}
                // A stop switches scaling off until the job is started again.
                "Enabled" if self.was_stopped => {}
                _ => self.field(key, old, new, secrecy.value(key.as_bytes()).0, at),
            }
        }
    }

    fn field(&mut self, key: &str, old: &Row, new: &Row, secrecy: Secrecy, at: JobPlace<'_>) {
        let (within, outermost) = (at.within.map(str::to_owned), at.block.unwrap_or(key));
        let inside = JobPlace { block: Some(outermost), ..at };
        match (old, new, ChangedBlock::of(key)) {
            _ if key == "Env" => self.keys(JobMap::Env, old, new, at.within),
            _ if key == "Meta" => self.keys(JobMap::Meta, old, new, at.within),
            (Row::List(old), Row::List(new), _) if matches!(key, "TaskGroups" | "Tasks") => {
                self.named(key, old, new, secrecy.item(), at.within);
            }
            (Row::Object(_), Row::Object(_), _) if key == "Config" && old["image"] != new["image"] => {
                self.object(old, new, secrecy, inside);
            }
            (_, _, Some(block)) => {
                self.changes.push(JobChange::Block { within, block });
                self.values.push(HiddenValue { setting: HiddenSetting::Block(block), value: new.clone() });
            }
            (Row::Object(_), Row::Object(_), _) => self.object(old, new, secrecy, inside),
            _ => match JobField::of(key)
                .and_then(|field| Some((field, self.text(old, secrecy)?, self.text(new, secrecy)?)))
            {
                Some((field, from, to)) => {
                    let [from, to] = [from, to].map(|text| Some(text).filter(|text| !text.is_empty()));
                    self.changes.push(JobChange::Value { within, field, from, to, task: at.task.map(str::to_owned) });
                }
                None => self.other(within, outermost),
            },
        }
    }

    /// The fields of one block follow each other, and count as one change.
    fn other(&mut self, within: Option<String>, name: &str) {
        let change = match ChangedBlock::of(name) {
            Some(block) => JobChange::Block { within, block },
            None => JobChange::Field { within, name: name.to_owned() },
        };
        if self.others.last() != Some(&change) {
            self.others.push(change);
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
            self.object(&before, &after, secrecy, JobPlace { within, task, block: None });
        }
    }
}
