//! The table of the structs in Nomad's state, with the name and the type of each field. A struct's list of fields is
//! called its shape. The table is read from `shapes.txt`.
//!
//! `rows` uses the table to print msgpack as Nomad does, and `evidence` uses it to turn JSON back into msgpack.

use std::collections::HashMap;
use std::sync::LazyLock;

use foldhash::fast::FixedState;

#[derive(Clone, Debug, PartialEq)]
pub(crate) enum FieldKind {
    Text,
    Int,
    Float,
    Bool,
    Time,
    Bytes,
    /// A free-form value of any type.
    Any,
    /// A number of nanoseconds, which is printed as Go prints a duration, or as `""` if there is none.
    Duration,
    /// Another struct, given by its position in the table.
    Struct(usize),
    /// A value that is printed as null if it is absent.
    Nullable(Box<FieldKind>),
    List(Box<FieldKind>),
    Map(Box<FieldKind>),
}

#[derive(Debug)]
pub(crate) struct StructField {
    pub name: &'static str,
    pub kind: FieldKind,
    /// True if the field is not printed when it is zero.
    pub omit_zero: bool,
    /// A number that is unique among the fields of all structs. The numbers begin at 0.
    pub number: usize,
}

#[derive(Debug)]
pub(crate) struct StructShape {
    pub fields: Vec<StructField>,
    positions: HashMap<FieldKey, usize, FixedState>,
    /// True if any field is left out when it is zero.
    pub omits_fields: bool,
    /// Fields that are on the wire but that Nomad never prints (docs/nomad/state-rows.md 1.6).
    pub dropped: Vec<&'static str>,
}

impl StructShape {
    /// Returns the position in `fields` of the field with this name.
    pub fn position(&self, name: &[u8]) -> Option<usize> {
        let position = *self.positions.get(&FieldKey::of(name))?;
        let is_same = name.len() <= FieldKey::EXACT_LENGTH || self.fields.get(position)?.name.as_bytes() == name;
        is_same.then_some(position)
    }

    pub fn field(&self, name: &[u8]) -> Option<&StructField> {
        self.fields.get(self.position(name)?)
    }
}

/// The length and both ends of a field's name, which compare and hash much faster than its bytes.
#[derive(Debug, PartialEq, Eq, Hash)]
struct FieldKey {
    length: usize,
    ends: [u64; 2],
}

impl FieldKey {
    /// Names of up to this many bytes are equal if their keys are.
    const EXACT_LENGTH: usize = 16;

    fn of(name: &[u8]) -> Self {
        // Take 8 bytes from each end, or 4 bytes from a shorter name. A name below 4 bytes is packed as a whole.
        let ends = if let (Some(first), Some(last)) = (name.first_chunk::<8>(), name.last_chunk::<8>()) {
            [u64::from_le_bytes(*first), u64::from_le_bytes(*last)]
        } else if let (Some(first), Some(last)) = (name.first_chunk::<4>(), name.last_chunk::<4>()) {
            [u32::from_le_bytes(*first).into(), u32::from_le_bytes(*last).into()]
        } else {
            [name.iter().fold(0, |packed, byte| packed << 8 | u64::from(*byte)), 0]
        };
        FieldKey { length: name.len(), ends }
    }
}

struct Table {
    structs: Vec<StructShape>,
    by_name: HashMap<&'static str, usize>,
}

static TABLE: LazyLock<Table> = LazyLock::new(|| parse(include_str!("shapes.txt")));

/// Reads the table. Each paragraph is one struct, in the form `Name: field kind, field kind, …`. A kind that is not a
/// known word is the name of a struct. An unknown struct would be read as free-form, but a test rules that out.
fn parse(source: &'static str) -> Table {
    let mut paragraphs: Vec<(&str, Vec<&str>)> = Vec::new();
    for line in source.lines().filter(|line| !line.starts_with('#') && !line.trim().is_empty()) {
        let body = match (line.starts_with(' '), line.split_once(':')) {
            (false, Some((name, body))) => {
                paragraphs.push((name, Vec::new()));
                body
            }
            _ => line,
        };
        if let Some((_, words)) = paragraphs.last_mut() {
            words.extend(body.split_whitespace().map(|word| word.trim_end_matches(',')));
        }
    }
    let by_name: HashMap<_, _> = paragraphs.iter().enumerate().map(|(i, (name, _))| (*name, i)).collect();
    let mut structs: Vec<_> = paragraphs.into_iter().map(|(_, words)| parse_fields(&words, &by_name)).collect();
    for (number, field) in structs.iter_mut().flat_map(|shape| &mut shape.fields).enumerate() {
        field.number = number;
    }
    Table { structs, by_name }
}

fn parse_fields(words: &[&'static str], by_name: &HashMap<&str, usize>) -> StructShape {
    let mut fields = Vec::new();
    let mut dropped = Vec::new();
    let mut words = words.iter();
    while let Some(name) = words.next() {
        if let Some(dropped_name) = name.strip_prefix('-') {
            dropped.push(dropped_name);
            continue;
        }
        let kind = words.next().copied().unwrap_or("any");
        let plain_kind = kind.trim_end_matches('~');
        fields.push(StructField {
            name,
            kind: parse_kind(plain_kind, by_name),
            omit_zero: plain_kind != kind,
            number: 0,
        });
    }
    let positions = fields.iter().enumerate().map(|(i, field)| (FieldKey::of(field.name.as_bytes()), i)).collect();
    let omits_fields = fields.iter().any(|field| field.omit_zero);
    StructShape { fields, positions, omits_fields, dropped }
}

fn parse_kind(text: &str, by_name: &HashMap<&str, usize>) -> FieldKind {
    let enclosed_by = |open, close| text.strip_prefix(open).and_then(|rest: &str| rest.strip_suffix(close));
    if let Some(inner) = text.strip_suffix('?') {
        return FieldKind::Nullable(Box::new(parse_kind(inner, by_name)));
    }
    if let Some(inner) = enclosed_by('[', ']') {
        return FieldKind::List(Box::new(parse_kind(inner, by_name)));
    }
    if let Some(inner) = enclosed_by('{', '}') {
        return FieldKind::Map(Box::new(parse_kind(inner, by_name)));
    }
    match text {
        "text" => FieldKind::Text,
        "int" => FieldKind::Int,
        "float" => FieldKind::Float,
        "bool" => FieldKind::Bool,
        "time" => FieldKind::Time,
        "bytes" => FieldKind::Bytes,
        "duration" => FieldKind::Duration,
        name => by_name.get(name).map_or(FieldKind::Any, |&i| FieldKind::Struct(i)),
    }
}

/// Returns the kind for the struct with this name, spelled as in docs/nomad/state-rows.md 10. A struct that is not in
/// the table is free-form.
pub(crate) fn kind_of(name: &str) -> FieldKind {
    TABLE.by_name.get(name).map_or(FieldKind::Any, |&i| FieldKind::Struct(i))
}

pub(crate) fn named(name: &str) -> Option<&'static StructShape> {
    at(*TABLE.by_name.get(name)?)
}

/// Returns the struct that a [`FieldKind::Struct`] refers to.
pub(crate) fn at(position: usize) -> Option<&'static StructShape> {
    TABLE.structs.get(position)
}

pub(crate) fn field_count() -> usize {
    TABLE.structs.iter().map(|shape| shape.fields.len()).sum()
}

/// Guesses the kind of a field whose struct is not in the table, such as a request's. The guess is the kind of the
/// first field with this name in the table, or a time if any such field is one. It is never [`FieldKind::Bytes`], so
/// that text is not mistaken for base64.
pub(crate) fn kind_by_field_name(name: &str) -> Option<&'static FieldKind> {
    static KINDS: LazyLock<HashMap<&str, &FieldKind, FixedState>> = LazyLock::new(|| {
        let mut kinds = HashMap::default();
        for field in TABLE.structs.iter().flat_map(|shape| &shape.fields).filter(|field| field.kind != FieldKind::Bytes)
        {
            if field.kind == FieldKind::Time || !kinds.contains_key(field.name) {
                kinds.insert(field.name, &field.kind);
            }
        }
        kinds
    });
    KINDS.get(name).copied()
}

/// Returns the name of a field that differs from `name` only in case, unless some field has exactly that name.
pub(crate) fn field_name_in_other_case(name: &str) -> Option<&'static str> {
    static SPELLINGS: LazyLock<HashMap<String, Vec<&str>, FixedState>> = LazyLock::new(|| {
        let mut spellings: HashMap<String, Vec<&str>, FixedState> = HashMap::default();
        for field in TABLE.structs.iter().flat_map(|shape| &shape.fields) {
            spellings.entry(field.name.to_ascii_lowercase()).or_default().push(field.name);
        }
        spellings
    });
    let spellings = SPELLINGS.get(&name.to_ascii_lowercase())?;
    if spellings.contains(&name) { None } else { spellings.first().copied() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn innermost(kind: &FieldKind) -> &FieldKind {
        match kind {
            FieldKind::Nullable(inner) | FieldKind::List(inner) | FieldKind::Map(inner) => innermost(inner),
            other => other,
        }
    }

    #[test]
    fn every_struct_that_a_field_names_is_in_the_table() {
        let source = include_str!("shapes.txt");
        let free = source
            .split_whitespace()
            .filter(|word| word.trim_end_matches(',').trim_matches(['{', '}', '[', ']', '?']) == "any");
        let read = TABLE
            .structs
            .iter()
            .flat_map(|shape| &shape.fields)
            .filter(|field| *innermost(&field.kind) == FieldKind::Any);
        // The comment at the top of the file has the word once more.
        assert_eq!(read.count() + 1, free.count());
        assert_eq!(TABLE.structs.len(), TABLE.by_name.len());
        for wanted in ["Job", "Node", "Allocation", "Evaluation", "Deployment"] {
            assert!(TABLE.by_name.contains_key(wanted));
        }
    }

    #[test]
    fn every_field_is_found_by_its_name_and_by_no_other() {
        for shape in &TABLE.structs {
            assert!(shape.fields.len() <= u128::BITS as usize);
            for (position, field) in shape.fields.iter().enumerate() {
                assert_eq!(shape.position(field.name.as_bytes()), Some(position), "{}", field.name);
                for changed in 0..field.name.len() {
                    let mut other = field.name.as_bytes().to_vec();
                    other[changed] = b'?';
                    assert_eq!(shape.position(&other), None, "{}", field.name);
                }
            }
        }
    }
}
