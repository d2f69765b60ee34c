//! Finds the keys of a hand-written entry that differ from a known key only in case. Nomad silently ignores such keys.
//!
//! Two descriptions say which keys are known. A [`WireLayout`] has the keys that the replay reads, and the search
//! follows it first. For the values that the replay skips, the search follows the shapes of Nomad's rows, in
//! [`shapes`].

use super::message::Message;
use super::wire::WireLayout;
use crate::evidence::msgpack::{Reader, Result};
use crate::types::shapes::{self, FieldKind, StructShape};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct MiscasedKey {
    pub written: String,
    pub known: &'static str,
}

/// The known structure of a value, by either of the two descriptions.
#[derive(Clone, Copy)]
enum Structure<'s> {
    /// The value has no known keys.
    Opaque,
    List(Description<'s>),
    /// A map whose keys are data. The description is that of its values.
    Map(Description<'s>),
    /// A struct with the fields that the replay reads.
    DecodedStruct(&'static [(&'static str, WireLayout)]),
    /// A struct with all the fields that it has in Nomad's rows.
    RowStruct(&'static StructShape),
}

#[derive(Clone, Copy)]
enum Description<'s> {
    Layout(WireLayout),
    Shape(&'s FieldKind),
}

impl<'s> Description<'s> {
    fn structure(self) -> Structure<'s> {
        match self {
            Self::Layout(WireLayout::Opaque) => Structure::Opaque,
            Self::Layout(WireLayout::List(item)) => Structure::List(Self::Layout(*item)),
            Self::Layout(WireLayout::Map(value)) => Structure::Map(Self::Layout(*value)),
            Self::Layout(WireLayout::Struct(fields)) => Structure::DecodedStruct(fields),
            Self::Shape(FieldKind::Nullable(inner)) => Self::Shape(inner).structure(),
            Self::Shape(FieldKind::List(item)) => Structure::List(Self::Shape(item)),
            Self::Shape(FieldKind::Map(value)) => Structure::Map(Self::Shape(value)),
            Self::Shape(FieldKind::Struct(position)) => {
                shapes::at(*position).map_or(Structure::Opaque, Structure::RowStruct)
            }
            Self::Shape(_) => Structure::Opaque,
        }
    }
}

/// Returns the miscased keys in the payload of a command. The search ends at the first value that cannot be decoded.
pub(crate) fn find(payload: &[u8]) -> Vec<MiscasedKey> {
    let mut miscased = Vec::new();
    if let Some(command) = super::split(payload) {
        let layout = Description::Layout(Message::layout(command.kind));
        // The replay reports a body that cannot be decoded.
        let _ = search(&mut Reader::at(command.body, 0), layout, &mut miscased);
    }
    miscased
}

/// Reads one value, and adds the miscased keys in it to `miscased`.
fn search(reader: &mut Reader<'_>, description: Description<'_>, miscased: &mut Vec<MiscasedKey>) -> Result<()> {
    match description.structure() {
        Structure::Opaque => reader.skip()?,
        Structure::List(item) => {
            reader.items(|reader| search(reader, item, miscased))?;
        }
        Structure::Map(value) => {
            for _ in 0..reader.map()?.unwrap_or(0) {
                reader.skip()?;
                search(reader, value, miscased)?;
            }
        }
        Structure::DecodedStruct(fields) => {
            reader.fields(|key, reader| search_decoded_field(reader, key, fields, miscased))?;
        }
        Structure::RowStruct(shape) => {
            reader.fields(|key, reader| search_row_field(reader, key, shape, miscased))?;
        }
    }
    Ok(())
}

/// Checks one key of a struct, and searches its value. `fields` lists what the replay reads from that struct.
fn search_decoded_field(
    reader: &mut Reader<'_>,
    key: &[u8],
    fields: &[(&'static str, WireLayout)],
    miscased: &mut Vec<MiscasedKey>,
) -> Result<()> {
    let key = String::from_utf8_lossy(key);
    match fields.iter().find(|(name, _)| *name == key) {
        Some((_, WireLayout::Opaque)) => {}
        Some((_, layout)) => return search(reader, Description::Layout(*layout), miscased),
        None => {
            if let Some(known) = name_in_other_case(&key, fields) {
                miscased.push(MiscasedKey { written: key.to_string(), known });
            }
        }
    }
    if let Some(kind) = shapes::kind_by_field_name(&key) {
        // The kind is only a guess from the key's name, so it is no error if the value does not fit it.
        let _ = search(&mut reader.clone(), Description::Shape(kind), miscased);
    }
    reader.skip()
}

/// Checks one key of a struct of Nomad's rows, and searches the key's value.
fn search_row_field(
    reader: &mut Reader<'_>,
    key: &[u8],
    shape: &StructShape,
    miscased: &mut Vec<MiscasedKey>,
) -> Result<()> {
    if let Some(field) = shape.field(key) {
        return search(reader, Description::Shape(&field.kind), miscased);
    }
    if let Some(field) = shape.fields.iter().find(|field| field.name.as_bytes().eq_ignore_ascii_case(key)) {
        miscased.push(MiscasedKey { written: String::from_utf8_lossy(key).into(), known: field.name });
    }
    reader.skip()
}

/// Returns the known name that differs from `key` only in case. It tries the struct's `fields` first, and then the
/// fields of all of Nomad's rows.
fn name_in_other_case(key: &str, fields: &[(&'static str, WireLayout)]) -> Option<&'static str> {
    let in_struct = fields.iter().map(|(name, _)| *name).find(|name| name.eq_ignore_ascii_case(key));
    in_struct.or_else(|| shapes::field_name_in_other_case(key))
}
