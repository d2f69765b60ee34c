//! What an update changed in a job.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::hidden_values::{HiddenSetting, HiddenValue};
use super::job_settings::{ChangedSettings, SettingEdit, SettingsDiff, items};
use super::revealed_values::{RevealedValues, SecretValues};
use crate::cluster::model::derived::AuthoredUpdate;
use crate::cluster::model::fields::blocks::{COUNT, FieldRole, TASKS, is_free_form, name_of};
pub(crate) use crate::cluster::model::fields::blocks::{ChangedBlock, JobField, JobMap};
use crate::cluster::model::fields::{JobLevel, differences, part_named};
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
        #[serde(skip)]
        revealed: Option<Box<RevealedValues>>,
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
        #[serde(skip)]
        revealed: Option<Box<RevealedValues>>,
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
    /// Apart from counts, the versions differ only in what Nomad derives, as they can after an upgrade of the servers.
    Derived,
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
            JobChange::Task { .. } | JobChange::Others(_) | JobChange::Submitter | JobChange::Derived => None,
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

    /// Returns the fields that lead to the change from its job, group or task. Settings have paths of their own.
    pub fn path(&self) -> Vec<&str> {
        match self {
            JobChange::Count { .. } => vec![COUNT],
            JobChange::Group { .. } | JobChange::Task { .. } => vec![TASKS],
            JobChange::Value { field, .. } => field.path().to_vec(),
            JobChange::Key { map, key, .. } => vec![map.field(), key],
            JobChange::Block { .. }
            | JobChange::Field { .. }
            | JobChange::Others(_)
            | JobChange::Submitter
            | JobChange::Derived => Vec::new(),
        }
    }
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
    changes_with(before, after, SecretValues::Hidden)
}

pub(crate) fn changes_with(before: &Row, after: &Row, secret_values: SecretValues) -> Vec<JobChange> {
    changes_and_values(before, after, secret_values).0
}

/// The changes between two rows of one job, and the new values that those changes leave out.
pub(super) fn changes_and_values(
    before: &Row,
    after: &Row,
    secret_values: SecretValues,
) -> (Vec<JobChange>, Vec<HiddenValue>) {
    // The search for copies of a version begins with that version itself.
    if std::ptr::eq(before, after) {
        return (Vec::new(), Vec::new());
    }
    let authored = AuthoredUpdate::of(before, after);
    let mut diff = JobDiff {
        changes: Vec::new(),
        others: Vec::new(),
        values: Vec::new(),
        secret_values,
        redactor: Redactor::hiding(),
        settings: SettingsDiff::new(before, after, secret_values),
    };
    let variables = [before, after].map(|job| &job[CredentialVariables::FIELD]);
    diff.redactor.enter_record(Row::secrets_of(variables, Secrecy::ROW.value(CredentialVariables::FIELD.as_bytes()).0));
    diff.object(&authored.old, &authored.new, Secrecy::ROW, JobPlace::default());
    let unnamed = diff.others.len().saturating_sub(NAMED_FIELDS);
    diff.changes.extend(diff.others.into_iter().take(NAMED_FIELDS));
    diff.changes.extend((unnamed > 0).then_some(JobChange::Others(unnamed)));
    if authored.has_derived_change && diff.changes.iter().all(|change| matches!(change, JobChange::Count { .. })) {
        diff.changes.push(JobChange::Derived);
    }
    (diff.changes, diff.values)
}

#[derive(Clone, Copy, Default)]
struct JobPlace<'r> {
    /// The group or task, if there are several.
    within: Option<&'r str>,
    level: JobLevel,
    /// The name of the group or task at that level.
    name: &'r str,
    /// The enclosing blocks below the job, group or task, the outermost first.
    blocks: &'r [&'r str],
}

struct JobDiff<'r> {
    changes: Vec<JobChange>,
    others: Vec<JobChange>,
    values: Vec<HiddenValue>,
    secret_values: SecretValues,
    redactor: Redactor,
    settings: SettingsDiff<'r>,
}

impl JobDiff<'_> {
    fn object(&mut self, before: &Row, after: &Row, secrecy: Secrecy, at: JobPlace<'_>) {
        let is_free_form = is_free_form(at.blocks.iter().copied());
        for (key, field) in differences(before, after).filter(|(_, field)| is_free_form || !field.is_unset()) {
            self.field(key, field.old, field.new, secrecy.value(key.as_bytes()).0, at);
        }
    }

    fn field(&mut self, key: &str, old: &Row, new: &Row, secrecy: Secrecy, at: JobPlace<'_>) {
        let within = at.within.map(str::to_owned);
        let path = [at.blocks, &[key]].concat();
        match FieldRole::of(at.level, &path, old, new) {
            FieldRole::Parts(level) => return self.parts(level, items(old), items(new), secrecy.item(), at.within),
            FieldRole::Map(map) => return self.keys(map, old, new, at.within),
            FieldRole::Struct => return self.object(old, new, secrecy, JobPlace { blocks: &path, ..at }),
            FieldRole::Count => {
                let [from, to] = [old, new].map(|count| count.as_int().unwrap_or_default());
                return self.changes.push(JobChange::Count { group: at.name.to_owned(), from, to });
            }
            FieldRole::Block(block) => {
                let settings = self.settings.compare(&path, old, new, secrecy);
                self.values.push(HiddenValue { setting: HiddenSetting::Block(block), value: new.clone() });
                return self.changes.push(JobChange::Block { within, block, settings });
            }
            FieldRole::Value(field) => {
                if let (Some(from), Some(to)) = (self.text(old, secrecy), self.text(new, secrecy)) {
                    let [from, to] = [from, to].map(|text| Some(text).filter(|text| !text.is_empty()));
                    let task = (at.level == JobLevel::Task).then(|| at.name.to_owned());
                    let revealed = self.secret_values.reveal(old, new);
                    return self.changes.push(JobChange::Value { within, field, from, to, task, revealed });
                }
            }
            FieldRole::Other => {}
        }
        let settings = self.settings.compare(&path, old, new, secrecy);
        self.other(within, at.blocks.first().unwrap_or(&key), settings);
    }

    /// The fields of one block follow each other, and count as one change.
    fn other(&mut self, within: Option<String>, name: &str, settings: ChangedSettings) {
        let block = ChangedBlock::of(name);
        match (self.others.last_mut().filter(|last| last.within() == within.as_deref()), block) {
            (Some(JobChange::Block { block: last, settings: known, .. }), Some(block)) if *last == block => {
                known.append(settings);
            }
            (Some(JobChange::Field { name: last, settings: known, .. }), None) if last == name => {
                known.append(settings);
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
            let revealed = self.secret_values.reveal(old.unwrap_or(&Row::Null), new.unwrap_or(&Row::Null));
            self.changes.push(JobChange::Key {
                within: at.map(str::to_owned),
                map,
                key: key.to_owned(),
                how,
                revealed,
            });
            let is_short = |value: &Row| value.as_text().is_some_and(|text| text.len() < SHORTEST_DISTINCTIVE_VALUE);
            if let Some(value) = new.filter(|value| old.is_none() || !is_short(value)) {
                let setting = HiddenSetting::Key { map, key: key.to_owned() };
                self.values.push(HiddenValue { setting, value: value.clone() });
            }
        }
    }

    /// Groups or tasks, which belong together by name.
    fn parts(&mut self, level: JobLevel, old: &[Row], new: &[Row], secrecy: Secrecy, at: Option<&str>) {
        let part = |name: &str, is_added| match level {
            JobLevel::Task => JobChange::Task { name: name.to_owned(), is_added },
            _ => JobChange::Group { name: name.to_owned(), is_added },
        };
        let is_only = old.len() == 1 && new.len() == 1;
        for name in old.iter().map(name_of).filter(|name| part_named(new, name).is_null()) {
            self.changes.push(part(name, false));
        }
        for after in new {
            let name = name_of(after);
            let within = if is_only { at } else { Some(name) };
            match part_named(old, name) {
                Row::Null => self.changes.push(part(name, true)),
                before => self.object(before, after, secrecy, JobPlace { within, level, name, blocks: &[] }),
            }
        }
    }
}
