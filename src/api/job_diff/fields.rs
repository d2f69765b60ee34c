//! Flattens the fields of a block to names and texts, and compares them between two versions of a job.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use crate::entry::redact::{Redactor, Secrecy};
use crate::rows::Row;

#[derive(Clone, Copy, PartialEq, Eq, Serialize)]
pub(super) enum DiffType {
    None,
    Added,
    Deleted,
    Edited,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct FieldDiff {
    #[serde(rename = "Type")]
    pub kind: DiffType,
    pub name: String,
    pub old: String,
    pub new: String,
}

/// The scalar values of a block, by name. They are compared before their secrets are hidden, so a changed secret shows
/// as two different markers.
#[derive(Default)]
pub(super) struct FlatFields {
    by_name: BTreeMap<String, FlatValue>,
}

struct FlatValue {
    value: Row,
    secrecy: Secrecy,
}

impl FlatValue {
    /// Returns the value as the diff shows it, without quotes and with its secrets hidden.
    fn shown(&self, redactor: &mut Redactor) -> String {
        let mut json = Vec::new();
        self.value.write(self.secrecy, redactor, &mut json);
        serde_json::from_slice(&json).unwrap_or_else(|_| String::from_utf8_lossy(&json).into())
    }
}

impl FlatFields {
    /// Adds a scalar value. For a list or an object, it adds each scalar inside under a name such as `name[0][key]`.
    pub fn add(&mut self, name: String, value: &Row, secrecy: Secrecy) {
        match value {
            Row::Null => {}
            Row::List(items) => {
                for (i, item) in items.iter().enumerate() {
                    self.add(format!("{name}[{i}]"), item, secrecy.item());
                }
            }
            Row::Object(fields) => {
                for (key, value) in fields {
                    let (field_secrecy, _form) = secrecy.value(key.as_bytes());
                    self.add(format!("{name}[{key}]"), value, field_secrecy);
                }
            }
            _ => {
                self.by_name.insert(name, FlatValue { value: value.clone(), secrecy });
            }
        }
    }

    /// Compares these old fields with the new ones. The result has every field of either side, sorted by name. An empty
    /// field counts as absent.
    pub fn diff(&self, new: &FlatFields, redactor: &mut Redactor) -> Vec<FieldDiff> {
        let names: BTreeSet<&String> = self.by_name.keys().chain(new.by_name.keys()).collect();
        let mut diffs = Vec::new();
        for name in names {
            let sides = [self.non_empty(name), new.non_empty(name)];
            let kind = match sides {
                [None, Some(_)] => DiffType::Added,
                [Some(_), None] => DiffType::Deleted,
                [Some(old), Some(new)] if old.value != new.value => DiffType::Edited,
                _ => DiffType::None,
            };
            let [old, new] = sides.map(|field| field.map(|field| field.shown(redactor)).unwrap_or_default());
            diffs.push(FieldDiff { kind, name: name.clone(), old, new });
        }
        diffs
    }

    fn non_empty(&self, name: &str) -> Option<&FlatValue> {
        self.by_name.get(name).filter(|field| !field.value.is_empty())
    }
}
