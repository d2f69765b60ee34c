//! Finds the settings in which one block of a job differs between two versions.
//!
//! The comparison follows the rows, so it also covers fields that raftscope does not know. The items of a list are
//! paired by their labels. Ledgers store these types, so they serialize only what the redactor would print.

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
    path: Vec<SettingStep>,
    found: ChangedSettings,
}

impl<'r> SettingsDiff<'r> {
    pub fn new(before: &'r Row, after: &'r Row, secret_values: SecretValues) -> Self {
        SettingsDiff {
            texts: PublicTexts::of(before, after),
            secret_values,
            path: Vec::new(),
            found: ChangedSettings::default(),
        }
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
        let has_tags = self.is_at(is_tag_list);
        let [old_items, new_items] = [old, new].map(items);
        if (old.is_object() || new.is_object()) && self.is_at(has_public_keys) {
            self.entries(old, new, secrecy);
        } else if is_opaque {
            self.leaf(old, new, secrecy);
        } else if old.is_object() || new.is_object() {
            self.object(old, new, secrecy);
        } else if !has_tags && !old_items.iter().chain(new_items).any(Row::is_object) {
            self.leaf(old, new, secrecy);
        } else if old_items.len().max(new_items.len()) > MAX_PAIRED_ITEMS {
            self.found.push(self.hidden_change(old, new));
        } else if is_reordered(old_items, new_items) {
            self.note(SettingEdit::Reordered);
        } else if has_tags {
            self.tags(old_items, new_items, secrecy.item());
        } else {
            self.list(old_items, new_items, secrecy.item());
        }
    }

    fn object(&mut self, old: &Row, new: &Row, secrecy: Secrecy) {
        match secrecy {
            Secrecy::Named => self.entries(old, new, secrecy),
            Secrecy::Closed(..) => self.fields(old, new, secrecy),
            _ if old.is_null() || new.is_null() => self.note(edit_without_values(old, new)),
            _ => self.fields(old, new, secrecy),
        }
    }

    /// Compares two maps whose keys are labels.
    fn entries(&mut self, old: &Row, new: &Row, secrecy: Secrecy) {
        for (key, entry) in differences(old, new) {
            let inner = secrecy.value(key.as_bytes()).0;
            self.label_step(Some(key));
            if secrecy == Secrecy::Named {
                self.value(entry.old, entry.new, inner);
            } else {
                self.leaf(entry.old, entry.new, inner);
            }
        }
    }

    fn fields(&mut self, old: &Row, new: &Row, secrecy: Secrecy) {
        let is_free_form = is_free_form(self.path_fields());
        for (key, field) in differences(old, new).filter(|(_, field)| is_free_form || !field.is_unset()) {
            self.path.push(SettingStep { field: one_line(key), item: None });
            if self.is_at(|field| field == TemplateModel::TEXT) {
                let inputs = self.input_changes(old, new);
                self.found.push(SettingChange { inputs, ..self.hidden_change(field.old, field.new) });
            } else {
                self.value(field.old, field.new, secrecy.value(key.as_bytes()).0);
            }
            self.path.pop();
        }
    }

    fn list(&mut self, old: &[Row], new: &[Row], secrecy: Secrecy) {
        let mut removed: Vec<_> = old.iter().filter(|item| !new.iter().any(|other| is_same(item, other))).collect();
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
            let label = from.or(to);
            self.label_step(label.as_deref());
            let mut change = self.change(edit_without_values(old, new));
            change.inputs = self.input_changes(old, new);
            if label.is_none() {
                change.revealed = self.secret_values.reveal(&whole_label(old), &whole_label(new));
            } else {
                change.revealed = self.secret_values.reveal(&old[TemplateModel::TEXT], &new[TemplateModel::TEXT]);
            }
            return self.found.push(change);
        }
        match (from, to) {
            (Some(from), Some(to)) if from == to => self.label_step(Some(&to)),
            (Some(from), Some(to)) if is_rule(new) => return self.note(edit_with_values(&from, &to)),
            _ => {}
        }
        self.fields(old, new, secrecy);
    }

    /// Compares two lists of tags. Tags with the same key are one setting.
    fn tags(&mut self, old: &[Row], new: &[Row], secrecy: Secrecy) {
        let mut removed: Vec<_> = old.iter().filter(|tag| !new.contains(tag)).collect();
        for tag in new.iter().filter(|tag| !old.contains(tag)) {
            match removed.iter().position(|other| Tag::of(other).key == Tag::of(tag).key) {
                Some(position) => self.tag(removed.remove(position), tag, secrecy),
                None => self.tag(&Row::Null, tag, secrecy),
            }
        }
        for tag in removed {
            self.tag(tag, &Row::Null, secrecy);
        }
    }

    fn tag(&mut self, old: &Row, new: &Row, secrecy: Secrecy) {
        let tag = Tag::of(if new.is_null() { old } else { new });
        let [from, to] = [old, new].map(|tag| Tag::of(tag).value);
        let key = self.texts.key_of_tag(tag.whole, secrecy);
        let is_public = key == tag.key && [old, new].iter().all(|tag| self.text(tag, secrecy).is_some());
        if is_public && (old.is_null() || new.is_null()) {
            self.label_step(Some(tag.whole));
            return self.note(edit_without_values(old, new));
        }
        self.label_step(Some(&key));
        if is_public {
            return self.note(edit_with_values(from, to));
        }
        let mut change = self.hidden_change(old, new);
        if key == tag.key {
            change.revealed = self.secret_values.reveal(&from.into(), &to.into());
        }
        self.found.push(change);
    }

    /// Returns what only one of two templates reads.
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

    fn leaf(&mut self, old: &Row, new: &Row, secrecy: Secrecy) {
        match (self.text(old, secrecy), self.text(new, secrecy)) {
            (Some(from), Some(to)) => self.note(edit_with_values(&from, &to)),
            _ => self.found.push(self.hidden_change(old, new)),
        }
    }

    fn hidden_change(&self, old: &Row, new: &Row) -> SettingChange {
        SettingChange { revealed: self.secret_values.reveal(old, new), ..self.change(edit_without_values(old, new)) }
    }

    fn change(&self, how: SettingEdit) -> SettingChange {
        SettingChange { path: self.path.clone(), how, inputs: Vec::new(), revealed: None }
    }

    fn note(&mut self, how: SettingEdit) {
        self.found.push(self.change(how));
    }

    fn path_fields(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.path.iter().map(|step| &*step.field)
    }

    /// Returns true if the current field is one that Nomad defines, and is of this kind.
    fn is_at(&self, is_of_kind: fn(&str) -> bool) -> bool {
        self.path_fields().next_back().is_some_and(is_of_kind) && !is_free_form(self.path_fields())
    }

    fn label_step(&mut self, label: Option<&str>) {
        if let Some(step) = self.path.last_mut() {
            step.item = label.map(one_line);
        }
    }

    /// Returns `None` if the item has no label, or a secret one.
    fn label(&self, item: &Row, secrecy: Secrecy) -> Option<String> {
        let parts = label_fields(item).iter().map(|key| self.text(&item[key], secrecy.value(key.as_bytes()).0));
        Some(parts.collect::<Option<Vec<_>>>()?.join(" ")).filter(|label| !label.is_empty())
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

/// Returns the label of an item with any secret that it has.
fn whole_label(item: &Row) -> Row {
    label_fields(item).iter().map(|key| item.text(key)).collect::<Vec<_>>().join(" ").into()
}

fn is_reordered(old: &[Row], new: &[Row]) -> bool {
    let has_all = |list: &[Row], others: &[Row]| others.iter().all(|other| list.iter().any(|own| is_same(own, other)));
    old.len() == new.len() && has_all(old, new) && has_all(new, old)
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
