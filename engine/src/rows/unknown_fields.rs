//! Finds the fields of a row that `shapes.txt` lacks, such as those of a newer Nomad.

use super::Row;
use crate::types::shapes::{self, FieldKind, StructShape};

impl Row {
    /// Takes this row as the value of `field` in the struct `owner`, and returns the unknown fields at any depth in it.
    #[doc(hidden)]
    pub fn unknown_fields(&self, owner: &str, field: &str) -> Vec<(&str, &Row)> {
        let mut unknown = Vec::new();
        if let Some(kind) = shapes::named(owner).and_then(|shape| kind_of(shape, field)) {
            collect(self, kind, &mut unknown);
        }
        unknown
    }
}

fn kind_of<'s>(shape: &'s StructShape, field: &str) -> Option<&'s FieldKind> {
    Some(&shape.field(field.as_bytes())?.kind)
}

fn collect<'r>(row: &'r Row, kind: &FieldKind, unknown: &mut Vec<(&'r str, &'r Row)>) {
    match (kind, row) {
        (FieldKind::Nullable(inner), _) => collect(row, inner, unknown),
        (FieldKind::List(inner), Row::List(items)) => {
            for item in items {
                collect(item, inner, unknown);
            }
        }
        (FieldKind::Map(inner), _) => {
            for (_, value) in row.fields() {
                collect(value, inner, unknown);
            }
        }
        (FieldKind::Struct(position), _) => {
            for (name, value) in row.fields() {
                match shapes::at(*position).and_then(|shape| kind_of(shape, name)) {
                    Some(inner) => collect(value, inner, unknown),
                    None => unknown.push((name, value)),
                }
            }
        }
        _ => {}
    }
}
