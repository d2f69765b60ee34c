//! Evaluates Nomad's filters, such as `Status == "running" and Name matches "^web"` (docs/nomad/fsm.md 2.9). The state
//! machine deletes evaluations by them, and the API takes them in its `filter` parameter.
//!
//! `parse` has the grammar, `literals` reads values as Go does, and `field` finds and tests one field of a row.

mod field;
mod literals;
mod parse;
#[cfg(test)]
mod tests;

use regex_lite::Regex;
use serde_json::Value;

use crate::types::shapes;
use field::FilterField;

/// The path to a field, as field names, map keys and list positions from the outside in.
type Selector = Vec<String>;

pub enum FilterExpression {
    Or(Vec<FilterExpression>),
    And(Vec<FilterExpression>),
    Not(Box<FilterExpression>),
    Test(Selector, Test),
    /// `any LIST as NAME { BODY }`. The parser expresses `all` as a negated `any` with a negated body.
    Any {
        collection: Selector,
        names: Names,
        body: Box<FilterExpression>,
    },
}

pub enum Test {
    Equals(String),
    /// The field has this item of a list, this key of a map, or this part of a text.
    Contains(String),
    Matches(Regex),
    IsEmpty,
    IsNil,
}

/// The names by which the body of `any` refers to each element.
pub enum Names {
    /// The name stands for the item of a list, or for the key of a map.
    One(String),
    /// The names stand for the position or key, and for the item or value.
    Two { key: String, value: String },
}

/// A name that an enclosing `any` has introduced, and its value.
type Binding<'v> = (&'v str, FilterField<'v>);

/// What the selectors of an expression can refer to.
#[derive(Clone, Copy)]
struct Scope<'v> {
    row: FilterField<'v>,
    bound: &'v [Binding<'v>],
    /// Says whether a key that a map lacks counts as nil. Otherwise it is an error.
    allows_missing_key: &'v dyn Fn() -> bool,
}

impl FilterExpression {
    /// Returns true if the expression may look at this top-level field of a row.
    pub fn reads(&self, field: &str) -> bool {
        let begins_with_it = |selector: &Selector| selector.first().is_some_and(|first| first == field);
        match self {
            Self::Or(parts) | Self::And(parts) => parts.iter().any(|part| part.reads(field)),
            Self::Not(inner) => inner.reads(field),
            Self::Test(selector, _) => begins_with_it(selector),
            Self::Any { collection, body, .. } => begins_with_it(collection) || body.reads(field),
        }
    }

    /// Tests a row whose struct is unknown. JSON does not distinguish a struct from a map, so a missing nested field
    /// counts as nil. It is an error if the row itself lacks a field, or if a field's type does not fit its test.
    pub fn matches(&self, row: &Value) -> Result<bool, String> {
        self.evaluate(Scope { row: FilterField::untyped(row), bound: &[], allows_missing_key: &|| true })
    }

    /// Tests a row of the struct `name` in `types/shapes.txt`, and fails where Nomad does.
    pub(crate) fn matches_struct(
        &self,
        name: &str,
        row: &Value,
        allows_missing_key: &dyn Fn() -> bool,
    ) -> Result<bool, String> {
        self.evaluate(Scope {
            row: FilterField { value: row, kind: &shapes::kind_of(name) },
            bound: &[],
            allows_missing_key,
        })
    }

    fn evaluate(&self, scope: Scope<'_>) -> Result<bool, String> {
        match self {
            Self::Or(parts) => any(parts, |part| part.evaluate(scope)),
            Self::And(parts) => {
                let has_false_part = any(parts, |part| Ok(!part.evaluate(scope)?))?;
                Ok(!has_false_part)
            }
            Self::Not(inner) => Ok(!inner.evaluate(scope)?),
            Self::Test(selector, test) => {
                let outcome = scope.select(selector)?.passes(test);
                outcome.ok_or_else(|| format!("{} has a type that does not fit its comparison", selector.join(".")))
            }
            Self::Any { collection, names, body } => {
                let selected = scope.select(collection)?;
                let elements =
                    selected.elements().ok_or_else(|| format!("{} is not a list or a map", collection.join(".")))?;
                any(&elements, |(position, element)| {
                    let position = FilterField::untyped(position);
                    let bindings: &[Binding<'_>] = match names {
                        Names::One(name) => &[(name, if selected.value.is_object() { position } else { *element })],
                        Names::Two { key, value } => &[(key, position), (value, *element)],
                    };
                    body.evaluate(Scope {
                        row: scope.row,
                        bound: &[bindings, scope.bound].concat(),
                        allows_missing_key: scope.allows_missing_key,
                    })
                })
            }
        }
    }
}

/// Returns true as soon as `holds` is true for an item, and stops at the first error.
fn any<T>(items: &[T], holds: impl Fn(&T) -> Result<bool, String>) -> Result<bool, String> {
    for item in items {
        if holds(item)? {
            return Ok(true);
        }
    }
    Ok(false)
}

impl<'v> Scope<'v> {
    /// Returns the field that a selector refers to. A name from an enclosing `any` hides a field of the row.
    fn select(self, selector: &Selector) -> Result<FilterField<'v>, String> {
        let Some((first, rest)) = selector.split_first() else { return Ok(self.row) };
        let mut field = match self.bound.iter().find(|(name, _)| name == first) {
            Some((_, bound)) => *bound,
            None => self.row.child(first).ok_or_else(|| format!("there is no field {first:?}"))?,
        };
        for (position, part) in rest.iter().enumerate() {
            let is_last = position + 1 == rest.len();
            field = match field.child(part) {
                Some(child) => child,
                None if field.is_untyped() => FilterField::untyped(&Value::Null),
                None if is_last && field.is_map() && (self.allows_missing_key)() => FilterField::untyped(&Value::Null),
                None => return Err(format!("there is no field {:?}", selector.join("."))),
            };
        }
        Ok(field)
    }
}
