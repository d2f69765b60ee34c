//! Compares two versions of a job, and lists what the update changed. The changes leave out secret values.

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

/// One change of a job. In each variant, `within` names the group or task that changed, if the job has several.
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
    /// A well-known field, such as the image, changed. An empty value is `None`.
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
    /// A key of `env` or `meta` changed. Its values are secret.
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
    /// The number of other changed fields that are not listed.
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

/// At most this many changes of fields without special handling are listed. The rest are only counted.
const MAX_OTHER_FIELDS: usize = 16;

/// Unrelated updates often change a key to the same value if it is shorter than this, such as a small counter.
const SHORTEST_DISTINCTIVE_VALUE: usize = 4;

/// Returns the changes between two rows of one job. The list is empty if the job stayed the same.
pub(crate) fn changes(before: &Row, after: &Row) -> Vec<JobChange> {
    changes_with(before, after, SecretValues::Hidden)
}

pub(crate) fn changes_with(before: &Row, after: &Row, secret_values: SecretValues) -> Vec<JobChange> {
    let (changes, _) = changes_and_values(before, after, secret_values);
    changes
}

/// Returns the changes between two rows of one job, and the new values that those changes leave out.
pub(super) fn changes_and_values(
    before: &Row,
    after: &Row,
    secret_values: SecretValues,
) -> (Vec<JobChange>, Vec<HiddenValue>) {
    // The search for copies of a version begins by comparing that version with itself.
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
    let (variables_secrecy, _) = Secrecy::ROW.value(CredentialVariables::FIELD.as_bytes());
    diff.redactor.enter_record(Row::secrets_of(variables, variables_secrecy));
    diff.compare_fields(&authored.old, &authored.new, Secrecy::ROW, JobPosition::default());
    let unlisted = diff.others.len().saturating_sub(MAX_OTHER_FIELDS);
    diff.changes.extend(diff.others.into_iter().take(MAX_OTHER_FIELDS));
    if unlisted > 0 {
        diff.changes.push(JobChange::Others(unlisted));
    }
    if authored.has_derived_change && diff.changes.iter().all(|change| matches!(change, JobChange::Count { .. })) {
        diff.changes.push(JobChange::Derived);
    }
    (diff.changes, diff.values)
}

/// The position in the job that the comparison has reached.
#[derive(Clone, Copy, Default)]
struct JobPosition<'r> {
    /// The name of the enclosing group or task, if the job has several.
    within: Option<&'r str>,
    level: JobLevel,
    /// The name of the group or task at that level.
    name: &'r str,
    /// The enclosing blocks below the job, group or task, the outermost first.
    blocks: &'r [&'r str],
}

/// Walks two versions of a job side by side, and collects their differences.
struct JobDiff<'r> {
    changes: Vec<JobChange>,
    /// The changes of fields without special handling, which are listed last.
    others: Vec<JobChange>,
    /// The new values that the changes leave out.
    values: Vec<HiddenValue>,
    secret_values: SecretValues,
    redactor: Redactor,
    settings: SettingsDiff<'r>,
}

impl JobDiff<'_> {
    fn compare_fields(&mut self, before: &Row, after: &Row, secrecy: Secrecy, at: JobPosition<'_>) {
        let is_free_form = is_free_form(at.blocks.iter().copied());
        for (key, field) in differences(before, after).filter(|(_, field)| is_free_form || !field.is_unset()) {
            let (field_secrecy, _) = secrecy.value(key.as_bytes());
            self.compare_field(key, field.old, field.new, field_secrecy, at);
        }
    }

    fn compare_field(&mut self, key: &str, old: &Row, new: &Row, secrecy: Secrecy, at: JobPosition<'_>) {
        let within = at.within.map(str::to_owned);
        let path = [at.blocks, &[key]].concat();
        match FieldRole::of(at.level, &path, old, new) {
            FieldRole::Parts(level) => {
                return self.compare_groups_or_tasks(level, items(old), items(new), secrecy.item(), at.within);
            }
            FieldRole::Map(map) => return self.compare_keys(map, old, new, at.within),
            FieldRole::Struct => return self.compare_fields(old, new, secrecy, JobPosition { blocks: &path, ..at }),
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
                if let (Some(from), Some(to)) = (self.public_text(old, secrecy), self.public_text(new, secrecy)) {
                    let [from, to] = [from, to].map(|text| if text.is_empty() { None } else { Some(text) });
                    let task = (at.level == JobLevel::Task).then(|| at.name.to_owned());
                    let revealed = self.secret_values.reveal(old, new);
                    return self.changes.push(JobChange::Value { within, field, from, to, task, revealed });
                }
            }
            FieldRole::Other => {}
        }
        let settings = self.settings.compare(&path, old, new, secrecy);
        self.add_other_change(within, at.blocks.first().unwrap_or(&key), settings);
    }

    /// Adds the change of a field without special handling. The fields of one block follow each other, and are merged
    /// into one change.
    fn add_other_change(&mut self, within: Option<String>, name: &str, settings: ChangedSettings) {
        let block = ChangedBlock::of(name);
        match (self.others.last_mut().filter(|last| last.within() == within.as_deref()), block) {
            (Some(JobChange::Block { block: last, settings: merged, .. }), Some(block)) if *last == block => {
                merged.append(settings);
            }
            (Some(JobChange::Field { name: last, settings: merged, .. }), None) if last == name => {
                merged.append(settings);
            }
            (_, Some(block)) => self.others.push(JobChange::Block { within, block, settings }),
            (_, None) => self.others.push(JobChange::Field { within, name: name.to_owned(), settings }),
        }
    }

    /// Returns the value as text, or `None` if it is secret or is neither null, a text nor a number.
    fn public_text(&mut self, value: &Row, secrecy: Secrecy) -> Option<String> {
        let mut json = Vec::new();
        value.write(secrecy, &mut self.redactor, &mut json);
        if secrecy.hides_text().is_some() {
            return None;
        }
        match serde_json::from_slice(&json).ok()? {
            Value::Null => Some(String::new()),
            Value::String(text) => Some(text),
            Value::Number(number) => Some(number.to_string()),
            _ => None,
        }
    }

    fn compare_keys(&mut self, map: JobMap, old: &Row, new: &Row, within: Option<&str>) {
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
                within: within.map(str::to_owned),
                map,
                key: key.to_owned(),
                how,
                revealed,
            });
            let is_short = |value: &Row| value.as_text().is_some_and(|text| text.len() < SHORTEST_DISTINCTIVE_VALUE);
            if let Some(value) = new
                && (old.is_none() || !is_short(value))
            {
                let setting = HiddenSetting::Key { map, key: key.to_owned() };
                self.values.push(HiddenValue { setting, value: value.clone() });
            }
        }
    }

    /// Compares two lists of groups or of tasks, whose items are paired by name.
    fn compare_groups_or_tasks(
        &mut self,
        level: JobLevel,
        old: &[Row],
        new: &[Row],
        secrecy: Secrecy,
        outer: Option<&str>,
    ) {
        let added_or_removed = |name: &str, is_added| match level {
            JobLevel::Task => JobChange::Task { name: name.to_owned(), is_added },
            _ => JobChange::Group { name: name.to_owned(), is_added },
        };
        let is_only = old.len() == 1 && new.len() == 1;
        for name in old.iter().map(name_of).filter(|name| part_named(new, name).is_null()) {
            self.changes.push(added_or_removed(name, false));
        }
        for after in new {
            let name = name_of(after);
            let within = if is_only { outer } else { Some(name) };
            match part_named(old, name) {
                Row::Null => self.changes.push(added_or_removed(name, true)),
                before => self.compare_fields(before, after, secrecy, JobPosition { within, level, name, blocks: &[] }),
            }
        }
    }
}
