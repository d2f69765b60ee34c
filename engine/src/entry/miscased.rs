//! Finds the keys of a typed entry that differ from a known key only in case. Nomad ignores them without a word.

use super::message::Message;
use super::wire::WireLayout;
use crate::evidence::msgpack::{Reader, Result};
use crate::types::shapes;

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
                if let Some((_, value)) = fields.iter().find(|(name, _)| name.as_bytes() == key) {
                    return search(reader, *value, found);
                }
                found.extend(miscased(&String::from_utf8_lossy(key), fields));
                reader.skip()
            })?;
        }
    }
    Ok(())
}

/// Compares a key that the replay does not read with those that it does, and then with the fields of Nomad's rows.
fn miscased(key: &str, fields: &[(&'static str, WireLayout)]) -> Option<MiscasedKey> {
    let field = fields.iter().map(|(name, _)| *name).find(|name| name.eq_ignore_ascii_case(key));
    let known = field.or_else(|| shapes::field_name_in_other_case(key))?;
    Some(MiscasedKey { written: key.to_owned(), known })
}
