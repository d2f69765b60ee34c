//! Finds and tests one field of a row.
//!
//! The field's type in Nomad decides which tests fit it. JSON does not always show that type, because a time looks like
//! text, and a nil map looks like a nil pointer.

use serde_json::Value;

use super::{Test, literals};
use crate::types::shapes::{self, FieldKind};

/// A JSON value with its type in Nomad.
#[derive(Clone, Copy)]
pub(super) struct FilterField<'v> {
    pub value: &'v Value,
    pub kind: &'v FieldKind,
}

impl<'v> FilterField<'v> {
    pub fn untyped(value: &'v Value) -> Self {
        FilterField { value, kind: &FieldKind::Any }
    }

    pub fn is_untyped(self) -> bool {
        matches!(self.kind, FieldKind::Any)
    }

    pub fn is_map(self) -> bool {
        matches!(self.kind, FieldKind::Map(_))
    }

    /// Returns a field of a struct, a value of a map or an item of a list.
    pub fn child(self, part: &str) -> Option<Self> {
        let kind = match self.kind {
            FieldKind::Nullable(target) => return FilterField { kind: target, ..self }.child(part),
            FieldKind::Struct(position) => {
                let shape = shapes::at(*position)?;
                &shape.field(part.as_bytes())?.kind
            }
            _ => self.element_kind()?,
        };
        let value = match self.value {
            Value::Array(items) => items.get(part.parse::<usize>().ok()?)?,
            other => other.get(part)?,
        };
        Some(FilterField { value, kind })
    }

    /// Returns the elements of a list or a map, each with its position or key.
    pub fn elements(self) -> Option<Vec<(Value, Self)>> {
        let kind = self.element_kind()?;
        let element = |value| FilterField { value, kind };
        match self.value {
            Value::Null => Some(Vec::new()),
            Value::Array(items) => Some(items.iter().enumerate().map(|(i, item)| (i.into(), element(item))).collect()),
            Value::Object(map) => Some(map.iter().map(|(key, value)| (key.as_str().into(), element(value))).collect()),
            _ => None,
        }
    }

    fn element_kind(self) -> Option<&'v FieldKind> {
        match self.kind {
            FieldKind::List(element) | FieldKind::Map(element) => Some(element),
            FieldKind::Any => Some(self.kind),
            _ => None,
        }
    }

    /// Returns whether the field passes the test, or `None` if the test does not fit the field's type.
    pub fn passes(self, test: &Test) -> Option<bool> {
        if !fits(test, self.kind) {
            return None;
        }
        match (test, self.value) {
            (Test::IsNil | Test::IsEmpty, Value::Null) => Some(true),
            (Test::IsNil, _) | (_, Value::Null) => Some(false),
            (Test::IsEmpty, Value::String(text)) => Some(text.is_empty()),
            (Test::IsEmpty, Value::Array(items)) => Some(items.is_empty()),
            (Test::IsEmpty, Value::Object(map)) => Some(map.is_empty()),
            (Test::Equals(wanted), value) => equals(value, wanted),
            (Test::Contains(wanted), Value::String(text)) => Some(text.contains(wanted)),
            (Test::Contains(wanted), Value::Object(map)) => Some(map.contains_key(wanted)),
            (Test::Contains(wanted), Value::Array(items)) => {
                for item in items {
                    if equals(item, wanted)? {
                        return Some(true);
                    }
                }
                Some(false)
            }
            (Test::Matches(regex), Value::String(text)) => Some(regex.is_match(text)),
            _ => None,
        }
    }
}

/// Returns true if Nomad allows this test on a field of this type.
fn fits(test: &Test, kind: &FieldKind) -> bool {
    match kind {
        FieldKind::Any => true,
        FieldKind::Time | FieldKind::Struct(_) => false,
        FieldKind::Nullable(target) => matches!(test, Test::IsNil) || fits(test, target),
        FieldKind::List(_) | FieldKind::Map(_) => matches!(test, Test::IsNil | Test::IsEmpty | Test::Contains(_)),
        _ => !matches!(test, Test::IsNil),
    }
}

/// Compares a value with the `wanted` text, which is converted to the value's type. Returns `None` if that is not
/// possible.
fn equals(value: &Value, wanted: &str) -> Option<bool> {
    match value {
        Value::String(text) => Some(text == wanted),
        Value::Bool(flag) => Some(*flag == literals::boolean(wanted)?),
        // Integers are compared as such, because nanoseconds have more digits than a float keeps.
        Value::Number(number) => match number.as_i128() {
            Some(integer) => Some(integer == literals::integer(wanted)?),
            None => Some(number.as_f64()? == wanted.parse::<f64>().ok()?),
        },
        _ => None,
    }
}
