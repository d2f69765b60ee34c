//! The structs of Nomad's state, with the kind of each field. They are data, in `shapes.txt`.
//!
//! `rows` prints msgpack by this table, and `evidence` uses it to turn JSON back into msgpack.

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
    Any,
    /// Nanoseconds, printed as Go prints a duration; `""` for none.
    Duration,
    /// Another struct, by its place in the table.
    Struct(usize),
    /// null when absent.
    Nullable(Box<FieldKind>),
    List(Box<FieldKind>),
    Map(Box<FieldKind>),
}

#[derive(Debug)]
pub(crate) struct StructField {
    pub name: &'static str,
    pub kind: FieldKind,
    pub omit_zero: bool,
    /// The fields of all structs are numbered from 0.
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
    pub fn position(&self, name: &[u8]) -> Option<usize> {
        let position = *self.positions.get(&FieldKey::of(name))?;
        let is_same = name.len() <= FieldKey::EXACT_LENGTH || self.fields.get(position)?.name.as_bytes() == name;
        is_same.then_some(position)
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
        let ends = if let (Some(first), Some(last)) = (name.first_chunk(), name.last_chunk()) {
            [u64::from_le_bytes(*first), u64::from_le_bytes(*last)]
        } else if let (Some(first), Some(last)) = (name.first_chunk(), name.last_chunk()) {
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

/// Reads the table: one struct a paragraph, `Name: field kind, field kind, …`. A kind that is no known word names a
/// struct; one that is not there reads as free-form, which a test rules out.
fn parse(source: &'static str) -> Table {
    let mut paragraphs: Vec<(&str, Vec<&str>)> = Vec::new();
    for line in source.lines().filter(|l| !l.starts_with('#') && !l.trim().is_empty()) {
        let body = match (line.starts_with(' '), line.split_once(':')) {
            (false, Some((name, body))) => {
                paragraphs.push((name, Vec::new()));
                body
            }
            _ => line,
        };
        if let Some((_, words)) = paragraphs.last_mut() {
            words.extend(body.split_whitespace().map(|w| w.trim_end_matches(',')));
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
        if let Some(old) = name.strip_prefix('-') {
            dropped.push(old);
            continue;
        }
        let kind = words.next().copied().unwrap_or("any");
        let bare = kind.trim_end_matches('~');
        fields.push(StructField { name, kind: parse_kind(bare, by_name), omit_zero: bare != kind, number: 0 });
    }
    let positions = fields.iter().enumerate().map(|(i, field)| (FieldKey::of(field.name.as_bytes()), i)).collect();
    let omits_fields = fields.iter().any(|field| field.omit_zero);
    StructShape { fields, positions, omits_fields, dropped }
}

fn parse_kind(text: &str, by_name: &HashMap<&str, usize>) -> FieldKind {
    let inner = |open, close| text.strip_prefix(open).and_then(|t: &str| t.strip_suffix(close));
    if let Some(inner) = text.strip_suffix('?') {
        return FieldKind::Nullable(Box::new(parse_kind(inner, by_name)));
    }
    if let Some(inner) = inner('[', ']') {
        return FieldKind::List(Box::new(parse_kind(inner, by_name)));
    }
    if let Some(inner) = inner('{', '}') {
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

/// The struct of that name, spelled as in docs/nomad/state-rows.md 10. One that is not in the table reads as free-form.
pub(crate) fn kind_of(name: &str) -> FieldKind {
    TABLE.by_name.get(name).map_or(FieldKind::Any, |&i| FieldKind::Struct(i))
}

pub(crate) fn named(name: &str) -> Option<&'static StructShape> {
    at(*TABLE.by_name.get(name)?)
}

/// The struct of a [`FieldKind::Struct`].
pub(crate) fn at(position: usize) -> Option<&'static StructShape> {
    TABLE.structs.get(position)
}

pub(crate) fn field_count() -> usize {
    TABLE.structs.iter().map(|shape| shape.fields.len()).sum()
}

/// The likely kind of a field whose struct is not in the table, such as that of a request. It is the kind that fields of
/// this name have in the table, and a time if any of them is one. Text is never taken for bytes on such a guess.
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

    fn kinds(kind: &FieldKind) -> &FieldKind {
        match kind {
            FieldKind::Nullable(inner) | FieldKind::List(inner) | FieldKind::Map(inner) => kinds(inner),
            other => other,
        }
    }

    #[test]
    fn every_struct_that_a_field_names_is_in_the_table() {
        let source = include_str!("shapes.txt");
        let free = source
            .split_whitespace()
            .filter(|w| w.trim_end_matches(',').trim_matches(['{', '}', '[', ']', '?']) == "any");
        let read = TABLE.structs.iter().flat_map(|s| &s.fields).filter(|f| *kinds(&f.kind) == FieldKind::Any);
        // One more word in the comment at the top.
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
