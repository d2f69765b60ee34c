//! Lists what a request changed in a policy, a configuration or a similar object. Secrets stay hidden.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::act::Changes;
use super::object::ObjectKind;
use crate::entry::redact::{RecordSecrets, Redactor, Secrecy};
use crate::rows::Row;
use crate::rows::delta::{self, FieldChange};
use crate::types::text::cut;

/// Fields that servers write by themselves.
const BOOKKEEPING_FIELDS: &[&str] =
    &["CreateIndex", "ModifyIndex", "CreateTime", "ModifyTime", "Hash", "SecretID", "WrappedKeys"];

/// The maximum number of characters of a value in one line of history. `why` prints the whole value.
const MAX_VALUE_CHARS: usize = 160;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ObjectChange {
    /// A field that is not secret changed. `field` is a path, such as `Config.OIDCClientID`. A value can be empty.
    Value {
        field: String,
        from: String,
        to: String,
    },
    Secret {
        field: String,
    },
    /// The lines in which the rules of a policy differ. Both texts are empty if only the layout differs.
    Rules {
        removed: String,
        added: String,
    },
}

/// Returns the changes between two rows of an object, or `None` for a variable, whose content is encrypted.
pub(super) fn changes(kind: ObjectKind, before: &Row, after: &Row) -> Changes<ObjectChange> {
    if kind == ObjectKind::Variable {
        return None;
    }
    let mut changes = delta::changes(before, after, kind.table().secrecy());
    changes.retain(|change| {
        let is_blank = [change.before, change.after].into_iter().flatten().all(Row::is_empty);
        !is_blank && !BOOKKEEPING_FIELDS.contains(&change.path.split('/').nth(1).unwrap_or_default())
    });
    let secrets = Row::secrets_of([before, after], kind.table().secrecy());
    Some(changes.iter().map(|change| described(change, &secrets)).collect())
}

fn described(change: &FieldChange<'_>, secrets: &RecordSecrets) -> ObjectChange {
    let field = change.path.trim_start_matches('/').replace('/', ".");
    let [before, after] =
        [change.before, change.after].map(|row| shown_text(row.unwrap_or(&Row::Null), change.secrecy, secrets));
    match before.zip(after) {
        None => ObjectChange::Secret { field },
        Some((before, after)) if field == "Rules" => changed_lines(&before, &after),
        Some((before, after)) => ObjectChange::Value { field, from: one_line(&before), to: one_line(&after) },
    }
}

/// Returns the value as text, or `None` if it is a secret or contains one.
pub(super) fn shown_text(value: &Row, secrecy: Secrecy, secrets: &RecordSecrets) -> Option<String> {
    let [hidden, shown] = [Redactor::hiding(), Redactor::showing()].map(|mut redactor| {
        let mut json = Vec::new();
        redactor.enter_record(secrets.clone());
        value.write(secrecy, &mut redactor, &mut json);
        json
    });
    if hidden != shown {
        return None;
    }
    match serde_json::from_slice(&hidden).ok()? {
        _ if value.is_empty() => Some(String::new()),
        Value::String(text) => Some(text),
        other => Some(other.to_string()),
    }
}

/// Returns the lines of two texts that are left after removing their common start and their common end.
fn changed_lines(before: &str, after: &str) -> ObjectChange {
    let [mut old, mut new] = [before, after].map(|text| text.lines().map(str::trim).collect::<VecDeque<_>>());
    while !old.is_empty() && old.front() == new.front() {
        old.pop_front();
        new.pop_front();
    }
    while !old.is_empty() && old.back() == new.back() {
        old.pop_back();
        new.pop_back();
    }
    let [removed, added] = [old, new].map(|lines| one_line(&Vec::from(lines).join(" ")));
    ObjectChange::Rules { removed, added }
}

fn one_line(text: &str) -> String {
    let line = text.split_whitespace().collect::<Vec<_>>().join(" ");
    cut(&line, MAX_VALUE_CHARS).into_owned()
}

#[cfg(test)]
mod tests;
