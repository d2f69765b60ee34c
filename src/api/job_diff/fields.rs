//! The fields of a block as text, and how they changed.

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

/// Values are compared as they are and hidden afterwards, so a changed secret shows as two markers.
#[derive(Default)]
pub(super) struct FlatFields(BTreeMap<String, FlatValue>);

struct FlatValue {
    value: Row,
    secrecy: Secrecy,
}

impl FlatValue {
    fn shown(&self, redactor: &mut Redactor) -> String {
        let mut json = Vec::new();
        self.value.write(self.secrecy, redactor, &mut json);
        serde_json::from_slice(&json).unwrap_or_else(|_| String::from_utf8_lossy(&json).into())
    }
}

impl FlatFields {
    /// Adds a value, or everything inside it under names like `name[0][key]`.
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
                    self.add(format!("{name}[{key}]"), value, secrecy.value(key.as_bytes()).0);
                }
            }
            _ => drop(self.0.insert(name, FlatValue { value: value.clone(), secrecy })),
        }
    }

    /// Every field of either side, by name. An empty one counts as absent.
    pub fn diff(&self, new: &FlatFields, redactor: &mut Redactor) -> Vec<FieldDiff> {
        let names: BTreeSet<&String> = self.0.keys().chain(new.0.keys()).collect();
        let diff = |name: &String| {
            let sides = [self, new].map(|side| side.0.get(name).filter(|field| !field.value.is_empty()));
            let kind = match sides {
                [None, Some(_)] => DiffType::Added,
                [Some(_), None] => DiffType::Deleted,
                [Some(old), Some(new)] if old.value != new.value => DiffType::Edited,
                _ => DiffType::None,
            };
            let [old, new] = sides.map(|field| field.map(|field| field.shown(redactor)).unwrap_or_default());
            FieldDiff { kind, name: name.clone(), old, new }
        };
        names.into_iter().map(diff).collect()
    }
}
