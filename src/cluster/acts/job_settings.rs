//! Finds the settings in which one block of a job differs between two versions.
//!
//! The comparison follows the rows, so it also covers fields that raftscope does not know. The items of a list are
//! paired by their labels, such as the name of a check. Ledgers store these types, so they serialize only what the
//! redactor would print.

use std::collections::BTreeSet;

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use super::job_texts::{self, PublicTexts, excerpts};
use super::revealed_values::{RevealedValues, SecretValues};
use crate::cluster::model::fields::blocks::{
    has_public_keys, identity, is_duration, is_free_form, is_rule, is_tag_list, label_fields,
};
use crate::cluster::model::fields::{differences, is_same};
use crate::cluster::model::templates::{InputKind, TemplateInput, TemplateModel};
use crate::entry::redact::Secrecy;
use crate::rows::Row;

const MAX_SETTINGS: usize = 16;
const MAX_VALUE_CHARS: usize = 80;
/// Pairing takes quadratic time, so a longer list counts as one setting.
const MAX_PAIRED_ITEMS: usize = 200;

/// The changed settings of one block. Both fields are empty in the ledgers of raftscope 0.4.0 and earlier.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ChangedSettings {
    pub listed: Vec<SettingChange>,
    /// The number of changed settings beyond `MAX_SETTINGS`.
    pub unlisted: usize,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SettingChange {
    /// The path to the setting from its job, group or task.
    pub path: Vec<SettingStep>,
    pub how: SettingEdit,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inputs: Vec<InputChange>,
    #[serde(skip)]
    pub revealed: Option<Box<RevealedValues>>,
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
    /// A list has the same items in another order.
    Reordered,
}

/// Something that a template has begun or ceased to read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct InputChange {
    pub kind: InputKind,
    /// An ellipsis stands for a secret part of the name.
    pub name: String,
    pub is_added: bool,
}

impl ChangedSettings {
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
    texts: PublicTexts<'r>,
    secret_values: SecretValues,
    /// The path to the field that is being compared.
    path: Vec<SettingStep>,
    changes: ChangedSettings,
}

impl<'r> SettingsDiff<'r> {
    pub fn new(before: &'r Row, after: &'r Row, secret_values: SecretValues) -> Self {
        SettingsDiff {
            texts: PublicTexts::of(before, after),
            secret_values,
            path: Vec::new(),
            changes: ChangedSettings::default(),
        }
    }

    /// Compares the two values of the field at `path`.
    pub fn compare(&mut self, path: &[&str], old: &Row, new: &Row, secrecy: Secrecy) -> ChangedSettings {
        self.path = path.iter().map(|field| SettingStep { field: one_line(field), item: None }).collect();
        self.compare_values(old, new, secrecy);
        std::mem::take(&mut self.changes)
    }

    fn compare_values(&mut self, old: &Row, new: &Row, secrecy: Secrecy) {
        // An opaque value is compared as a whole, because even its keys can be secret.
        let is_opaque = match secrecy {
            Secrecy::Secret(_) => true,
            // The keys of a driver's configuration are named, but nothing below them.
            Secrecy::Closed(_, block) => self.path.last().is_none_or(|step| step.field != block),
            _ => false,
        };
        let has_tags = self.is_at(is_tag_list);
        let [old_items, new_items] = [old, new].map(items);
        if (old.is_object() || new.is_object()) && self.is_at(has_public_keys) {
            self.compare_map_entries(old, new, secrecy);
        } else if is_opaque {
            self.compare_whole(old, new, secrecy);
        } else if old.is_object() || new.is_object() {
            self.compare_objects(old, new, secrecy);
        } else if !has_tags && !old_items.iter().chain(new_items).any(Row::is_object) {
            self.compare_whole(old, new, secrecy);
        } else if old_items.len().max(new_items.len()) > MAX_PAIRED_ITEMS {
            self.changes.push(self.hidden_change(old, new));
        } else if is_reordered(old_items, new_items) {
            self.record(SettingEdit::Reordered);
        } else if has_tags {
            self.compare_tag_lists(old_items, new_items, secrecy.item());
        } else {
            self.compare_lists(old_items, new_items, secrecy.item());
        }
    }

    fn compare_objects(&mut self, old: &Row, new: &Row, secrecy: Secrecy) {
        match secrecy {
            Secrecy::Named => self.compare_map_entries(old, new, secrecy),
            Secrecy::Closed(..) => self.compare_fields(old, new, secrecy),
            _ if old.is_null() || new.is_null() => self.record(edit_without_values(old, new)),
            _ => self.compare_fields(old, new, secrecy),
        }
    }

    /// Compares two maps whose keys are labels.
    fn compare_map_entries(&mut self, old: &Row, new: &Row, secrecy: Secrecy) {
        for (key, entry) in differences(old, new) {
            let (inner, _) = secrecy.value(key.as_bytes());
            self.label_step(Some(key));
            if secrecy == Secrecy::Named {
                self.compare_values(entry.old, entry.new, inner);
            } else {
                self.compare_whole(entry.old, entry.new, inner);
            }
        }
    }

    fn compare_fields(&mut self, old: &Row, new: &Row, secrecy: Secrecy) {
        let is_free_form = is_free_form(self.path_fields());
        for (key, field) in differences(old, new).filter(|(_, field)| is_free_form || !field.is_unset()) {
            self.path.push(SettingStep { field: one_line(key), item: None });
            if self.is_at(|field| field == TemplateModel::TEXT) {
                let inputs = self.input_changes(old, new);
                self.changes.push(SettingChange { inputs, ..self.hidden_change(field.old, field.new) });
            } else {
                let (field_secrecy, _) = secrecy.value(key.as_bytes());
                self.compare_values(field.old, field.new, field_secrecy);
            }
            self.path.pop();
        }
    }

    /// Compares two lists of blocks. Equal items are skipped, and the others are paired by their identity. If exactly
    /// one item of each list is left, those two are paired as well.
    fn compare_lists(&mut self, old: &[Row], new: &[Row], secrecy: Secrecy) {
        let mut removed: Vec<_> = old.iter().filter(|item| !new.iter().any(|other| is_same(item, other))).collect();
        let mut added = Vec::new();
        for item in new.iter().filter(|item| !old.iter().any(|other| is_same(item, other))) {
            match removed.iter().position(|other| identity(other) == identity(item)) {
                Some(position) => self.compare_items(removed.remove(position), item, secrecy),
                None => added.push(item),
            }
        }
        if let ([old], [new]) = (&removed[..], &added[..]) {
            return self.compare_items(old, new, secrecy);
        }
        for item in added {
            self.compare_items(&Row::Null, item, secrecy);
        }
        for item in removed {
            self.compare_items(item, &Row::Null, secrecy);
        }
    }

    /// Compares two items of a list. One of them is null if the other was added or removed.
    fn compare_items(&mut self, old: &Row, new: &Row, secrecy: Secrecy) {
        let [from, to] = [old, new].map(|item| self.label(item, secrecy));
        let is_one_sided = old.is_null() || new.is_null();
        self.label_step(None);
        if is_one_sided && identity(old) != identity(new) {
            let label = from.or(to);
            self.label_step(label.as_deref());
            let mut change = self.change(edit_without_values(old, new));
            change.inputs = self.input_changes(old, new);
            if label.is_none() {
                change.revealed = self.secret_values.reveal(&unredacted_label(old), &unredacted_label(new));
            } else {
                change.revealed = self.secret_values.reveal(&old[TemplateModel::TEXT], &new[TemplateModel::TEXT]);
            }
            return self.changes.push(change);
        }
        match (from, to) {
            (Some(from), Some(to)) if from == to => self.label_step(Some(&to)),
            (Some(from), Some(to)) if is_rule(new) => return self.record(edit_with_values(&from, &to)),
            _ => {}
        }
        self.compare_fields(old, new, secrecy);
    }

    /// Compares two lists of tags. Tags with the same key are one setting.
    fn compare_tag_lists(&mut self, old: &[Row], new: &[Row], secrecy: Secrecy) {
        let mut removed: Vec<_> = old.iter().filter(|tag| !new.contains(tag)).collect();
        for tag in new.iter().filter(|tag| !old.contains(tag)) {
            match removed.iter().position(|other| Tag::of(other).key == Tag::of(tag).key) {
                Some(position) => self.compare_tag(removed.remove(position), tag, secrecy),
                None => self.compare_tag(&Row::Null, tag, secrecy),
            }
        }
        for tag in removed {
            self.compare_tag(tag, &Row::Null, secrecy);
        }
    }

    /// Compares two tags with the same key. One of them is null if the other was added or removed.
    fn compare_tag(&mut self, old: &Row, new: &Row, secrecy: Secrecy) {
        let tag = Tag::of(if new.is_null() { old } else { new });
        let [from, to] = [old, new].map(|tag| Tag::of(tag).value);
        let key = self.texts.key_of_tag(tag.whole, secrecy);
        let is_public = key == tag.key && [old, new].iter().all(|tag| self.text(tag, secrecy).is_some());
        if is_public && (old.is_null() || new.is_null()) {
            self.label_step(Some(tag.whole));
            return self.record(edit_without_values(old, new));
        }
        self.label_step(Some(&key));
        if is_public {
            return self.record(edit_with_values(from, to));
        }
        let mut change = self.hidden_change(old, new);
        if key == tag.key {
            change.revealed = self.secret_values.reveal(&from.into(), &to.into());
        }
        self.changes.push(change);
    }

    /// Returns the inputs, such as variables and services, that only one of two templates reads.
    fn input_changes(&self, old: &Row, new: &Row) -> Vec<InputChange> {
        let [old, new] = [old, new].map(|block| TemplateModel::of(block).inputs().collect::<BTreeSet<_>>());
        let inputs = new.symmetric_difference(&old).take(MAX_PAIRED_ITEMS);
        let change = |input: &TemplateInput<'_>| InputChange {
            kind: input.kind,
            name: one_line(&self.texts.query(input.query)),
            is_added: new.contains(input),
        };
        inputs.map(change).collect()
    }

    /// Records the change of a value as a whole, with its old and new text unless one of them is secret.
    fn compare_whole(&mut self, old: &Row, new: &Row, secrecy: Secrecy) {
        match (self.text(old, secrecy), self.text(new, secrecy)) {
            (Some(from), Some(to)) => self.record(edit_with_values(&from, &to)),
            _ => self.changes.push(self.hidden_change(old, new)),
        }
    }

    fn hidden_change(&self, old: &Row, new: &Row) -> SettingChange {
        SettingChange { revealed: self.secret_values.reveal(old, new), ..self.change(edit_without_values(old, new)) }
    }

    fn change(&self, how: SettingEdit) -> SettingChange {
        SettingChange { path: self.path.clone(), how, inputs: Vec::new(), revealed: None }
    }

    fn record(&mut self, how: SettingEdit) {
        self.changes.push(self.change(how));
    }

    fn path_fields(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.path.iter().map(|step| &*step.field)
    }

    /// Returns true if the current field is one that Nomad defines, and `is_of_kind` accepts its name.
    fn is_at(&self, is_of_kind: fn(&str) -> bool) -> bool {
        self.path_fields().next_back().is_some_and(is_of_kind) && !is_free_form(self.path_fields())
    }

    /// Sets the label of the last step of the current path.
    fn label_step(&mut self, label: Option<&str>) {
        if let Some(step) = self.path.last_mut() {
            step.item = label.map(one_line);
        }
    }

    /// Returns `None` if the item has no label, or a secret one.
    fn label(&self, item: &Row, secrecy: Secrecy) -> Option<String> {
        let mut parts = Vec::new();
        for key in label_fields(item) {
            let (part_secrecy, _) = secrecy.value(key.as_bytes());
            parts.push(self.text(&item[key], part_secrecy)?);
        }
        let label = parts.join(" ");
        if label.is_empty() { None } else { Some(label) }
    }

    /// Returns `None` if the value is a secret or contains one.
    fn text(&self, value: &Row, secrecy: Secrecy) -> Option<String> {
        match value {
            _ if value.is_empty() => Some(String::new()),
            Row::Bool(flag) => Some(flag.to_string()),
            _ if secrecy.hides_text().is_some() => None,
            Row::Number(_) if is_duration(self.path_fields()) => {
                Some(format!("{:#}", SignedDuration::from_nanos(value.as_int()?)))
            }
            Row::Number(number) => Some(number.to_string()),
            Row::List(items) => {
                let texts: Option<Vec<_>> = items.iter().map(|item| self.text(item, secrecy.item())).collect();
                Some(format!("[{}]", texts?.join(", ")))
            }
            _ => self.texts.whole(value, secrecy),
        }
    }
}

/// The tag of a service, such as `public` or `traefik.enable=true`.
struct Tag<'r> {
    whole: &'r str,
    key: &'r str,
    value: &'r str,
}

impl<'r> Tag<'r> {
    fn of(tag: &'r Row) -> Self {
        let whole = tag.as_text().unwrap_or_default();
        let (key, value) = whole.split_once('=').unwrap_or((whole, ""));
        Tag { whole, key, value }
    }
}

pub(super) fn items(value: &Row) -> &[Row] {
    if let Row::List(items) = value { items } else { &[] }
}

/// Returns the label of an item, including any secret in it.
fn unredacted_label(item: &Row) -> Row {
    label_fields(item).iter().map(|key| item.text(key)).collect::<Vec<_>>().join(" ").into()
}

fn is_reordered(old: &[Row], new: &[Row]) -> bool {
    old.len() == new.len() && contains_all(old, new) && contains_all(new, old)
}

fn contains_all(list: &[Row], wanted: &[Row]) -> bool {
    wanted.iter().all(|wanted| list.iter().any(|item| is_same(item, wanted)))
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

fn edit_with_values(from: &str, to: &str) -> SettingEdit {
    let [from, to] = excerpts(from, to, MAX_VALUE_CHARS);
    SettingEdit::Value { from, to }
}

fn one_line(text: &str) -> String {
    job_texts::one_line(text, MAX_VALUE_CHARS)
}
