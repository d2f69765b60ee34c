//! Finds the keys of a typed entry that differ from a known key only in case. Nomad ignores them without a word.
//!
//! The search follows the keys that the replay reads. Below those, it follows the shapes of Nomad's rows.

use super::message::Message;
use super::wire::WireLayout;
use crate::evidence::msgpack::{Reader, Result};
use crate::types::shapes::{self, FieldKind};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MiscasedKey {
    pub written: String,
    pub known: &'static str,
}

/// Returns the miscased keys in the payload of a command, up to any place that cannot be decoded.
pub(crate) fn find(payload: &[u8]) -> Vec<MiscasedKey> {
    let mut found = Vec::new();
    if let Some(command) = super::split(payload) {
        // The replay reports a body that cannot be decoded.
        let _ = search(&mut Reader::at(command.body, 0), Message::layout(command.kind), &mut found);
    }
    found
}

fn search(reader: &mut Reader<'_>, layout: WireLayout, found: &mut Vec<MiscasedKey>) -> Result<()> {
    match layout {
        WireLayout::Opaque => reader.skip()?,
        WireLayout::List(item) => _ = reader.items(|reader| search(reader, *item, found))?,
        WireLayout::Map(value) => {
            for _ in 0..reader.map()?.unwrap_or(0) {
                reader.skip()?;
                search(reader, *value, found)?;
            }
        }
        WireLayout::Struct(fields) => {
            reader.fields(|key, reader| {
                let key = String::from_utf8_lossy(key);
                match fields.iter().find(|(name, _)| *name == key) {
                    Some((_, WireLayout::Opaque)) => {}
                    Some((_, value)) => return search(reader, *value, found),
                    None => found.extend(miscased(&key, fields)),
                }
                if let Some(kind) = shapes::kind_by_field_name(&key) {
                    // The kind is a guess, so the value need not fit it.
                    let _ = search_shape(&mut reader.clone(), kind, found);
                }
                reader.skip()
            })?;
        }
    }
    Ok(())
}

fn search_shape(reader: &mut Reader<'_>, kind: &FieldKind, found: &mut Vec<MiscasedKey>) -> Result<()> {
    match kind {
        FieldKind::Nullable(inner) => search_shape(reader, inner, found)?,
        FieldKind::List(item) => _ = reader.items(|reader| search_shape(reader, item, found))?,
        FieldKind::Map(value) => {
            for _ in 0..reader.map()?.unwrap_or(0) {
                reader.skip()?;
                search_shape(reader, value, found)?;
            }
        }
        FieldKind::Struct(position) => {
            let Some(shape) = shapes::at(*position) else { return reader.skip() };
            reader.fields(|key, reader| {
                match shape.fields.iter().find(|field| field.name.as_bytes().eq_ignore_ascii_case(key)) {
                    Some(field) if field.name.as_bytes() == key => return search_shape(reader, &field.kind, found),
                    Some(field) => {
                        found.push(MiscasedKey { written: String::from_utf8_lossy(key).into(), known: field.name });
                    }
                    None => {}
                }
                reader.skip()
            })?;
        }
        _ => reader.skip()?,
    }
    Ok(())
}

/// Compares a key that the replay does not read with those that it does, and then with the fields of Nomad's rows.
fn miscased(key: &str, fields: &[(&'static str, WireLayout)]) -> Option<MiscasedKey> {
    let field = fields.iter().map(|(name, _)| *name).find(|name| name.eq_ignore_ascii_case(key));
    let known = field.or_else(|| shapes::field_name_in_other_case(key))?;
    Some(MiscasedKey { written: key.to_owned(), known })
}
