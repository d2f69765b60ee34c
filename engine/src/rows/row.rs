//! Defines [`Row`], the JSON tree in which rows are built, edited and written.

use std::borrow::Cow;
use std::collections::HashMap;
use std::ops::Index;
use std::slice;

use serde::{Serialize, Serializer};
use serde_json::{Number, Value};

use crate::entry::json_text;
use crate::entry::redact::{Redactor, Secrecy};

type Name = Cow<'static, str>;

/// A row or a part of one, as a JSON value whose fields keep their order. A large state has millions of fields but only
/// a few hundred field names, so the names are borrowed where possible.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(untagged)]
pub enum Row {
    #[default]
    Null,
    Bool(bool),
    Number(Number),
    Text(Name),
    List(Vec<Row>),
    Object(#[serde(serialize_with = "as_map")] Vec<(Name, Row)>),
}

/// Builds a [`Row`] from a JSON literal, like `serde_json::json!`.
macro_rules! json {
    ($($json:tt)+) => { Row::from(serde_json::json!($($json)+)) };
}
pub(crate) use json;

impl Row {
    pub fn object<K: Into<Name>, V: Into<Row>>(fields: impl IntoIterator<Item = (K, V)>) -> Self {
        Row::Object(fields.into_iter().map(|(key, value)| (key.into(), value.into())).collect())
    }

    /// Sets the field `key` of an object. An existing field keeps its position, and a new one goes at the end.
    pub fn set(&mut self, key: impl Into<Name>, value: impl Into<Row>) {
        let Row::Object(fields) = self else { return };
        let key = key.into();
        let value = value.into();
        match fields.iter_mut().find(|(name, _)| *name == key) {
            Some((_, old_value)) => *old_value = value,
            None => fields.push((key, value)),
        }
    }

    /// Returns the fields of an object. Any other value has no fields.
    pub fn fields(&self) -> slice::Iter<'_, (Name, Row)> {
        if let Row::Object(fields) = self { fields.iter() } else { [].iter() }
    }

    /// Returns each key of two objects with its value in `self` and its value in `other`. The keys are in the order of
    /// `self`, followed by those that only `other` has.
    pub fn beside<'r>(&'r self, other: &'r Row) -> Vec<(&'r str, Option<&'r Row>, Option<&'r Row>)> {
        // An object can have a million fields, so a linear search for each key would be too slow.
        let mut unmatched: HashMap<&str, &Row> = other.fields().map(|(key, value)| (&**key, value)).collect();
        let mut fields = Vec::with_capacity(self.fields().len());
        for (key, value) in self.fields() {
            fields.push((&**key, Some(value), unmatched.remove(&**key)));
        }
        for (key, value) in other.fields() {
            if unmatched.contains_key(&**key) {
                fields.push((&**key, None, Some(value)));
            }
        }
        fields
    }

    pub fn get(&self, key: &str) -> Option<&Row> {
        self.fields().find(|(name, _)| name == key).map(|(_, value)| value)
    }

    pub fn get_mut(&mut self, key: &str) -> Option<&mut Row> {
        let Row::Object(fields) = self else { return None };
        fields.iter_mut().find(|(name, _)| name == key).map(|(_, value)| value)
    }

    pub fn is_null(&self) -> bool {
        matches!(self, Row::Null)
    }

    /// Returns true for null, and for an empty string, list or object.
    pub fn is_empty(&self) -> bool {
        match self {
            Row::Null => true,
            Row::Text(text) => text.is_empty(),
            Row::List(items) => items.is_empty(),
            Row::Object(fields) => fields.is_empty(),
            Row::Bool(_) | Row::Number(_) => false,
        }
    }

    pub fn is_object(&self) -> bool {
        matches!(self, Row::Object(_))
    }

    pub fn as_text(&self) -> Option<&str> {
        if let Row::Text(text) = self { Some(text) } else { None }
    }

    pub fn as_int(&self) -> Option<i64> {
        if let Row::Number(number) = self { number.as_i64() } else { None }
    }

    /// Returns the string under `key`, or an empty string if that field is not a string.
    pub fn text(&self, key: &str) -> &str {
        self[key].as_text().unwrap_or_default()
    }

    /// Returns the integer under `key`, or 0 if that field is not an integer.
    pub fn int(&self, key: &str) -> i64 {
        self[key].as_int().unwrap_or_default()
    }

    /// Returns the items of the list under `key`. The slice is empty if that field is not a list.
    pub fn list(&self, key: &str) -> &[Row] {
        if let Row::List(items) = &self[key] { items } else { &[] }
    }

    /// Returns the items of the list under `key` for editing. The slice is empty if that field is not a list.
    pub fn list_mut(&mut self, key: &str) -> &mut [Row] {
        if let Some(Row::List(items)) = self.get_mut(key) { items } else { &mut [] }
    }

    /// Appends the row to `out` as JSON, with its secrets hidden.
    pub fn write(&self, secrecy: Secrecy, redactor: &mut Redactor, out: &mut Vec<u8>) {
        // A redactor that shows secrets has no use for them, so the search is skipped.
        let searched = if redactor.is_hiding() { Some(self) } else { None };
        redactor.enter_record(Row::secrets_of(searched, secrecy));
        self.write_part(secrecy, redactor, out);
        redactor.leave_record();
    }

    fn write_part(&self, secrecy: Secrecy, redactor: &mut Redactor, out: &mut Vec<u8>) {
        match self {
            Row::Null => out.extend_from_slice(b"null"),
            Row::Bool(b) => out.extend_from_slice(if *b { b"true" } else { b"false" }),
            Row::Number(number) => match as_float(number) {
                Some(float) => redactor.write_number(secrecy, float, out, json_text::float),
                None => redactor.write_number(secrecy, number, out, json_text::integer),
            },
            Row::Text(text) => redactor.write_text(secrecy, text.as_bytes(), out),
            Row::List(items) => {
                out.push(b'[');
                for (i, item) in items.iter().enumerate() {
                    if i > 0 {
                        out.push(b',');
                    }
                    item.write_part(secrecy.item(), redactor, out);
                }
                out.push(b']');
            }
            Row::Object(fields) => {
                out.push(b'{');
                for (i, (key, value)) in fields.iter().enumerate() {
                    if i > 0 {
                        out.push(b',');
                    }
                    json_text::string_or_base64(out, key.as_bytes());
                    out.push(b':');
                    value.write_part(value.secrecy_in(secrecy, key), redactor, out);
                }
                out.push(b'}');
            }
        }
    }
}

impl Index<&str> for Row {
    type Output = Row;

    /// Returns the value under `key`, or null if there is no such field.
    fn index(&self, key: &str) -> &Row {
        self.get(key).unwrap_or(&Row::Null)
    }
}

impl<T: Into<Value>> From<T> for Row {
    fn from(value: T) -> Self {
        match value.into() {
            Value::Null => Row::Null,
            Value::Bool(b) => Row::Bool(b),
            Value::Number(number) => Row::Number(number),
            Value::String(text) => Row::Text(text.into()),
            Value::Array(items) => items.into_iter().collect(),
            Value::Object(fields) => Row::object(fields),
        }
    }
}

impl<T: Into<Row>> FromIterator<T> for Row {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> Self {
        Row::List(items.into_iter().map(T::into).collect())
    }
}

/// Returns `None` for an integer, which `Number::as_f64` would convert.
pub(super) fn as_float(number: &Number) -> Option<f64> {
    if number.is_f64() { number.as_f64() } else { None }
}

fn as_map<S: Serializer>(fields: &[(Name, Row)], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_map(fields.iter().map(|(key, value)| (key, value)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_hides_its_secrets_when_written() {
        let row = Row::from(serde_json::json!({"SecretID": "s", "Name": "n", "Meta": {"k": "v"}, "Hash": "aGk="}));
        let mut out = Vec::new();
        row.write(Secrecy::ROW, &mut Redactor::hiding(), &mut out);
        assert_eq!(
            String::from_utf8(out).unwrap(),
            r##"{"SecretID":"[SecretID#1]","Name":"n","Meta":{"k":"[Meta#2]"},"Hash":"aGk="}"##
        );
    }

    #[test]
    fn a_copy_of_a_secret_is_hidden_except_in_names() {
        let row = json!({"Notes": "<opensesame>", "Name": "opensesame", "Meta": {"k": "opensesame"}});
        let mut redactor = Redactor::hiding();
        let mut out = Vec::new();
        row.write(Secrecy::ROW, &mut redactor, &mut out);
        let want = serde_json::json!({"Notes": "<[Meta#1]>", "Name": "opensesame", "Meta": {"k": "[Meta#1]"}});
        assert_eq!(serde_json::from_slice::<Value>(&out).unwrap(), want);
    }
}
