//! Finds the settings in which one block of a job differs between two versions.
//!
//! The comparison follows the rows, so it also covers fields that raftscope does not know. The items of a list are
//! paired by their labels. A value is kept only if the redactor would print all of it, because ledgers store these types.

use std::cell::OnceCell;

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use super::job_changes::is_same;
use super::object_changes::shown_text;
use crate::entry::redact::{RecordSecrets, Secrecy};
use crate::rows::Row;
use crate::types::text::cut;

const MAX_SETTINGS: usize = 16;
const MAX_VALUE_CHARS: usize = 80;
/// Pairing takes quadratic time, so a longer list counts as one setting.
const MAX_PAIRED_ITEMS: usize = 200;

/// The first of these fields that an item has is its label.
const LABELS: [&str; 6] = ["Name", "Label", "DestPath", "GetterSource", "Volume", "Attribute"];

/// A number whose name ends with one of these words is a duration in nanoseconds.
const DURATIONS: &str = "After Deadline Delay Disconnect Duration Grace Interval Splay Stagger TTL Time Timeout Wait";

/// Nomad adds constraints that begin like these to a group that has a bridge network, a service, a `vault` block or a
/// signal for its templates.
const DERIVED_CONSTRAINTS: [&str; 6] = [
    "${attr.plugins.cni.version.",
    "${attr.consul.version} semver >=",
    "${attr.vault.version} semver >=",
    "${attr.nomad.service_discovery} = true",
    "${attr.nomad.version} semver >= 1.4.0",
    "${attr.os.signals} set_contains",
];

/// The changed settings of one block. Both fields are empty in what 0.4.0 and earlier stored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ChangedSettings {
    pub listed: Vec<SettingChange>,
    pub unlisted: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SettingChange {
    /// The way to the setting from its job, group or task.
    pub path: Vec<SettingStep>,
    pub how: SettingEdit,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SettingStep {
    /// Nomad's name for the field.
    pub field: String,
    /// The label of an item in that field, unless the item has none or the label is secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub item: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum SettingEdit {
    /// A value is empty if it is not set.
    Value {
        from: String,
        to: String,
    },
    Added,
    Removed,
    /// At least one of the two values is secret.
    Changed,
}

impl SettingChange {
    /// Returns true for a constraint of a kind that Nomad derives from other settings.
    pub fn is_derived(&self) -> bool {
        let [SettingStep { field, item: Some(rule) }] = &self.path[..] else { return false };
        field == "Constraints" && DERIVED_CONSTRAINTS.iter().any(|start| rule.starts_with(start))
    }
}

impl ChangedSettings {
    /// Takes the derived settings out, if there are others too.
    pub(super) fn split_off_derived(&mut self) -> Option<Self> {
        if self.listed.iter().all(SettingChange::is_derived) {
            return None;
        }
        let listed = Vec::from_iter(self.listed.extract_if(.., |setting| setting.is_derived()));
        (!listed.is_empty()).then_some(ChangedSettings { listed, unlisted: 0 })
    }

    pub fn is_empty(&self) -> bool {
        self.listed.is_empty()
    }

    pub(super) fn append(&mut self, other: ChangedSettings) {
        self.unlisted += other.unlisted;
        for setting in other.listed {
            self.push(setting);
        }
    }

    fn push(&mut self, setting: SettingChange) {
        if self.listed.len() < MAX_SETTINGS {
            self.listed.push(setting);
        } else {
            self.unlisted += 1;
        }
    }
}

/// Compares the blocks of two versions of one job.
pub(super) struct SettingsDiff<'r> {
    jobs: [&'r Row; 2],
    /// A setting can hold a copy of a secret from anywhere in either version.
    secrets: OnceCell<RecordSecrets>,
    path: Vec<SettingStep>,
    found: ChangedSettings,
}

impl<'r> SettingsDiff<'r> {
    pub fn new(before: &'r Row, after: &'r Row) -> Self {
        let (secrets, path, found) = Default::default();
        SettingsDiff { jobs: [before, after], secrets, path, found }
    }

    /// Compares the two values of the field at `path`.
    pub fn compare(&mut self, path: &[&str], old: &Row, new: &Row, secrecy: Secrecy) -> ChangedSettings {
        self.path = path.iter().map(|field| SettingStep { field: one_line(field), item: None }).collect();
        self.value(old, new, secrecy);
        std::mem::take(&mut self.found)
    }

    fn value(&mut self, old: &Row, new: &Row, secrecy: Secrecy) {
        let is_opaque = match secrecy {
            Secrecy::Secret(_) => true,
            // The keys of a driver's configuration are named, but nothing below them.
            Secrecy::Closed(_, block) => self.path.last().is_none_or(|step| step.field != block),
            _ => false,
        };
        if is_opaque {
            self.leaf(old, new, secrecy);
        } else if old.is_object() || new.is_object() {
            self.object(old, new, secrecy);
        } else if items(old).iter().chain(items(new)).any(Row::is_object) {
            self.list(items(old), items(new), secrecy.item());
        } else {
            self.leaf(old, new, secrecy);
        }
    }

    fn object(&mut self, old: &Row, new: &Row, secrecy: Secrecy) {
        let is_map = matches!(secrecy, Secrecy::Named | Secrecy::Closed(..));
        if !is_map && (old.is_null() || new.is_null()) {
            self.note(edit_without_values(old, new));
        } else {
            self.fields(old, new, secrecy);
        }
    }

    fn fields(&mut self, old: &Row, new: &Row, secrecy: Secrecy) {
        let is_one_sided = old.is_null() || new.is_null();
        for (key, new, old) in new.beside(old) {
            let [old, new] = [old, new].map(|value| value.unwrap_or(&Row::Null));
            if is_same(old, new) || (is_one_sided && is_zero(old) && is_zero(new)) {
                continue;
            }
            let inner = secrecy.value(key.as_bytes()).0;
            if secrecy == Secrecy::Named {
                self.label_step(Some(key));
                self.value(old, new, inner);
            } else {
                self.path.push(SettingStep { field: one_line(key), item: None });
                self.value(old, new, inner);
                self.path.pop();
            }
        }
    }

    fn list(&mut self, old: &[Row], new: &[Row], secrecy: Secrecy) {
        if old.len().max(new.len()) > MAX_PAIRED_ITEMS {
            return self.note(SettingEdit::Changed);
        }
        let mut removed = Vec::from_iter(old.iter().filter(|item| !new.iter().any(|other| is_same(item, other))));
        let mut added = Vec::new();
        for item in new.iter().filter(|item| !old.iter().any(|other| is_same(item, other))) {
            match removed.iter().position(|other| identity(other) == identity(item)) {
                Some(position) => self.item(removed.remove(position), item, secrecy),
                None => added.push(item),
            }
        }
        if let ([old], [new]) = (&removed[..], &added[..]) {
            return self.item(old, new, secrecy);
        }
        for item in added {
            self.item(&Row::Null, item, secrecy);
        }
        for item in removed {
            self.item(item, &Row::Null, secrecy);
        }
    }

    /// Compares two items of a list. One of them is null if the other was added or removed.
    fn item(&mut self, old: &Row, new: &Row, secrecy: Secrecy) {
        let [from, to] = [old, new].map(|item| self.label(item, secrecy));
        let is_one_sided = old.is_null() || new.is_null();
        self.label_step(None);
        if is_one_sided && identity(old) != identity(new) {
            self.label_step(from.or(to).as_deref());
            return self.note(edit_without_values(old, new));
        }
        match (from, to) {
            (Some(from), Some(to)) if from == to => self.label_step(Some(&to)),
            (Some(from), Some(to)) if is_rule(new) => return self.note(edit_with_values(&from, &to)),
            _ => {}
        }
        self.fields(old, new, secrecy);
    }

    fn leaf(&mut self, old: &Row, new: &Row, secrecy: Secrecy) {
        let how = match (self.text(old, secrecy), self.text(new, secrecy)) {
            (Some(from), Some(to)) => edit_with_values(&from, &to),
            _ => edit_without_values(old, new),
        };
        self.note(how);
    }

    fn note(&mut self, how: SettingEdit) {
        self.found.push(SettingChange { path: self.path.clone(), how });
    }

    fn label_step(&mut self, label: Option<&str>) {
        if let Some(step) = self.path.last_mut() {
            step.item = label.map(one_line);
        }
    }

    /// The label of a constraint or an affinity is its whole expression.
    fn label(&self, item: &Row, secrecy: Secrecy) -> Option<String> {
        let text = |key: &str| self.text(&item[key], secrecy.value(key.as_bytes()).0);
        if is_rule(item) {
            return Some([text("LTarget")?, text("Operand")?, text("RTarget")?].join(" "));
        }
        text(label_field(item)?)
    }

    /// Returns `None` if the value is a secret or contains one.
    fn text(&self, value: &Row, secrecy: Secrecy) -> Option<String> {
        match value {
            _ if value.is_empty() => Some(String::new()),
            Row::Bool(flag) => Some(flag.to_string()),
            _ if secrecy.hides_text().is_some() => None,
            Row::Number(_) if self.is_duration() => Some(format!("{:#}", SignedDuration::from_nanos(value.as_int()?))),
            Row::Number(number) => Some(number.to_string()),
            Row::List(items) => {
                let texts: Option<Vec<_>> = items.iter().map(|item| self.text(item, secrecy.item())).collect();
                Some(format!("[{}]", texts?.join(", ")))
            }
            _ => shown_text(value, secrecy, self.secrets.get_or_init(|| Row::secrets_of(self.jobs, Secrecy::ROW))),
        }
    }

    fn is_duration(&self) -> bool {
        let step = self.path.iter().rfind(|step| step.field != "Min" && step.field != "Max");
        step.is_some_and(|step| DURATIONS.split(' ').any(|ending| step.field.ends_with(ending)))
    }
}

fn items(value: &Row) -> &[Row] {
    if let Row::List(items) = value { items } else { &[] }
}

fn is_zero(value: &Row) -> bool {
    value.is_empty() || value.as_int() == Some(0) || *value == Row::Bool(false)
}

/// Returns true for a constraint or an affinity.
fn is_rule(item: &Row) -> bool {
    !item.text("Operand").is_empty()
}

fn label_field(item: &Row) -> Option<&'static str> {
    LABELS.into_iter().find(|key| !item.text(key).is_empty())
}

/// Returns the text by which an item is recognised in the other version. That text can be secret.
fn identity(item: &Row) -> Option<&str> {
    Some(item.text(if is_rule(item) { "LTarget" } else { label_field(item)? }))
}

fn edit_without_values(old: &Row, new: &Row) -> SettingEdit {
    if old.is_empty() {
        SettingEdit::Added
    } else if new.is_empty() {
        SettingEdit::Removed
    } else {
        SettingEdit::Changed
    }
}

/// Long values lose most of their common start, so that the difference is still there after they are cut.
fn edit_with_values(from: &str, to: &str) -> SettingEdit {
    const CONTEXT_CHARS: usize = 20;
    let is_long = from.chars().count().max(to.chars().count()) > MAX_VALUE_CHARS;
    let common = from.chars().zip(to.chars()).take_while(|(old, new)| old == new).count();
    let [from, to] = [from, to].map(|text| {
        if is_long && common > CONTEXT_CHARS {
            one_line(&format!("…{}", String::from_iter(text.chars().skip(common - CONTEXT_CHARS))))
        } else {
            one_line(text)
        }
    });
    SettingEdit::Value { from, to }
}

fn one_line(text: &str) -> String {
    cut(&Vec::from_iter(text.split_whitespace()).join(" "), MAX_VALUE_CHARS).into_owned()
}
