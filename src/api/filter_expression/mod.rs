//! Evaluates the expressions of the API's `filter` parameter, such as `Status == "running" and Name matches "^web"`.
//! `parse.rs` has the grammar, and this file tests a row against the parsed expression.
//!
//! The operators are `==`, `!=`, `in`, `contains`, `matches`, `is empty`, `is nil`, `any`, `all`, `and`, `or` and
//! `not`. They work on the lists of jobs, job statuses, allocations, evaluations, deployments, nodes, node pools,
//! volumes and variables, and on a service's registrations. An unknown field of a row is an error.

mod parse;
#[cfg(test)]
mod tests;

use regex_lite::Regex;
use serde_json::Value;

/// Field names, map keys and list positions, from the outside in.
type Selector = Vec<String>;

pub(super) enum FilterExpression {
    Or(Vec<FilterExpression>),
    And(Vec<FilterExpression>),
    Not(Box<FilterExpression>),
    Test(Selector, Test),
    /// `any LIST as NAME { BODY }`. `all` is its negation.
    Any {
        collection: Selector,
        names: Names,
        body: Box<FilterExpression>,
    },
}

pub(super) enum Test {
    Equals(String),
    /// An item of a list, a key of a map, or a part of a text.
    Contains(String),
    Matches(Regex),
    IsEmpty,
    IsNil,
}

/// What the body of `any` calls each element.
pub(super) enum Names {
    /// The item of a list, or the key of a map.
    One(String),
    Two {
        key: String,
        value: String,
    },
}

/// A name of an enclosing `any`, and its value.
type Binding<'v> = (&'v str, &'v Value);

impl FilterExpression {
    /// Whether it may look at this field of a row.
    pub fn reads(&self, field: &str) -> bool {
        let begins_with_it = |selector: &Selector| selector.first().is_some_and(|first| first == field);
        match self {
            Self::Or(parts) | Self::And(parts) => parts.iter().any(|part| part.reads(field)),
            Self::Not(inner) => inner.reads(field),
            Self::Test(selector, _) => begins_with_it(selector),
            Self::Any { collection, body, .. } => begins_with_it(collection) || body.reads(field),
        }
    }

    /// Fails if the row lacks a field, or has one of a type that does not fit its test.
    pub fn matches(&self, row: &Value) -> Result<bool, String> {
        self.evaluate(row, &[])
    }

    fn evaluate(&self, row: &Value, bound: &[Binding<'_>]) -> Result<bool, String> {
        match self {
            Self::Or(parts) => any(parts, |part| part.evaluate(row, bound)),
            Self::And(parts) => Ok(!any(parts, |part| Ok(!part.evaluate(row, bound)?))?),
            Self::Not(inner) => Ok(!inner.evaluate(row, bound)?),
            Self::Test(selector, test) => {
                let outcome = test.apply(select(selector, row, bound)?);
                outcome.ok_or_else(|| format!("{} has a type that does not fit its comparison", selector.join(".")))
            }
            Self::Any { collection, names, body } => {
                let selected = select(collection, row, bound)?;
                let elements: Vec<(Value, &Value)> = match selected {
                    Value::Null => Vec::new(),
                    Value::Array(items) => items.iter().enumerate().map(|(i, item)| (i.into(), item)).collect(),
                    Value::Object(map) => map.iter().map(|(key, value)| (key.as_str().into(), value)).collect(),
                    _ => return Err(format!("{} is not a list or a map", collection.join("."))),
                };
                any(&elements, |(position, element)| {
                    let own: &[Binding<'_>] = match names {
                        Names::One(name) => &[(name, if selected.is_object() { position } else { element })],
                        Names::Two { key, value } => &[(key, position), (value, element)],
                    };
                    body.evaluate(row, &[own, bound].concat())
                })
            }
        }
    }
}

fn any<T>(items: &[T], holds: impl Fn(&T) -> Result<bool, String>) -> Result<bool, String> {
    items.iter().map(holds).find(|outcome| *outcome != Ok(false)).unwrap_or(Ok(false))
}

/// Below the fields of the row, what is missing is null: JSON does not tell a struct from a map.
fn select<'v>(selector: &Selector, row: &'v Value, bound: &[Binding<'v>]) -> Result<&'v Value, String> {
    let Some((first, rest)) = selector.split_first() else { return Ok(row) };
    let root = bound.iter().find(|(name, _)| name == first).map(|(_, value)| *value).or_else(|| row.get(first));
    let root = root.ok_or_else(|| format!("there is no field {first:?}"))?;
    Ok(rest.iter().fold(root, |value, part| match part.parse::<usize>() {
        Ok(position) if value.is_array() => &value[position],
        _ => &value[part],
    }))
}

impl Test {
    /// `None` if the types do not fit.
    fn apply(&self, value: &Value) -> Option<bool> {
        match (self, value) {
            (Test::IsNil | Test::IsEmpty, Value::Null) => Some(true),
            (Test::IsNil, _) | (_, Value::Null) => Some(false),
            (Test::IsEmpty, Value::String(text)) => Some(text.is_empty()),
            (Test::IsEmpty, Value::Array(items)) => Some(items.is_empty()),
            (Test::IsEmpty, Value::Object(map)) => Some(map.is_empty()),
            (Test::Equals(wanted), _) => equals(value, wanted),
            (Test::Contains(wanted), Value::String(text)) => Some(text.contains(wanted)),
            (Test::Contains(wanted), Value::Object(map)) => Some(map.contains_key(wanted)),
            (Test::Contains(wanted), Value::Array(items)) => {
                items.iter().try_fold(false, |found, item| Some(found || equals(item, wanted)?))
            }
            (Test::Matches(regex), Value::String(text)) => Some(regex.is_match(text)),
            _ => None,
        }
    }
}

/// The wanted value takes the type of the field.
fn equals(value: &Value, wanted: &str) -> Option<bool> {
    match value {
        Value::String(text) => Some(text == wanted),
        Value::Bool(flag) => Some(*flag == wanted.to_lowercase().parse::<bool>().ok()?),
        // Nanoseconds have more digits than a float keeps.
        Value::Number(number) => match number.as_i128() {
            Some(integer) => Some(integer == wanted.parse::<i128>().ok()?),
            None => Some(number.as_f64()? == wanted.parse::<f64>().ok()?),
        },
        _ => None,
    }
}
