//! From a msgpack value and the name of its struct to the tree that Nomad would print for it (docs/nomad/state-rows.md
//! 1, 10).
//!
//! The structs are data, in `shapes.txt`: their fields in the order of output, with the kind of each. What the entry
//! does not carry gets its zero value; a field that the table does not know is printed after the known ones, so that
//! nothing of a newer Nomad is lost.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::sync::{LazyLock, OnceLock};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use foldhash::fast::FixedState;
use serde_json::Value;

use super::row::Row;
use crate::entry::json::BodyTokens;
use crate::entry::redact::{Form, Redactor, Secrecy};
use crate::evidence::msgpack::{DecodeError, MAX_DEPTH, Reader, Result, Token};
use crate::evidence::time::GoTime;

#[derive(Clone, Debug, PartialEq)]
enum Kind {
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
    Nullable(Box<Kind>),
    List(Box<Kind>),
    Map(Box<Kind>),
}

#[derive(Debug)]
struct Field {
    name: &'static str,
    kind: Kind,
    omit_zero: bool,
    zero: OnceLock<Row>,
}

impl Field {
    fn zero(&self) -> &Row {
        self.zero.get_or_init(|| zero(&self.kind))
    }

    fn omits(&self, value: &Row) -> bool {
        self.omit_zero && (value == self.zero() || value.as_text() == Some(""))
    }
}

#[derive(Debug)]
struct Struct {
    fields: Vec<Field>,
    positions: HashMap<FieldKey, usize, FixedState>,
    /// True if any field is left out when it is zero.
    omits_fields: bool,
    /// Fields that are on the wire but that Nomad never prints (docs/nomad/state-rows.md 1.6).
    dropped: Vec<&'static str>,
}

impl Struct {
    fn position(&self, name: &[u8]) -> Option<usize> {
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
    structs: Vec<Struct>,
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
    let structs = paragraphs.into_iter().map(|(_, words)| parse_fields(&words, &by_name)).collect();
    Table { structs, by_name }
}

fn parse_fields(words: &[&'static str], by_name: &HashMap<&str, usize>) -> Struct {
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
        fields.push(Field { name, kind: parse_kind(bare, by_name), omit_zero: bare != kind, zero: OnceLock::new() });
    }
    let positions = fields.iter().enumerate().map(|(i, field)| (FieldKey::of(field.name.as_bytes()), i)).collect();
    let omits_fields = fields.iter().any(|field| field.omit_zero);
    Struct { fields, positions, omits_fields, dropped }
}

fn parse_kind(text: &str, by_name: &HashMap<&str, usize>) -> Kind {
    let inner = |open, close| text.strip_prefix(open).and_then(|t: &str| t.strip_suffix(close));
    if let Some(inner) = text.strip_suffix('?') {
        return Kind::Nullable(Box::new(parse_kind(inner, by_name)));
    }
    if let Some(inner) = inner('[', ']') {
        return Kind::List(Box::new(parse_kind(inner, by_name)));
    }
    if let Some(inner) = inner('{', '}') {
        return Kind::Map(Box::new(parse_kind(inner, by_name)));
    }
    match text {
        "text" => Kind::Text,
        "int" => Kind::Int,
        "float" => Kind::Float,
        "bool" => Kind::Bool,
        "time" => Kind::Time,
        "bytes" => Kind::Bytes,
        "duration" => Kind::Duration,
        name => by_name.get(name).map_or(Kind::Any, |&i| Kind::Struct(i)),
    }
}

/// The struct of that name, spelled as in docs/nomad/state-rows.md 10. One that is not in the table reads as free-form.
fn kind_of(name: &str) -> Kind {
    TABLE.by_name.get(name).map_or(Kind::Any, |&i| Kind::Struct(i))
}

/// The struct `name` with every field at its zero value.
pub fn zeros(name: &str) -> Row {
    match zero(&kind_of(name)) {
        Row::Null => Row::Object(Vec::new()),
        object => object,
    }
}

/// The struct `name` that `r` stands at, as Nomad prints it; nil is a struct of zeros. A field of another type than its
/// own is shown as it is.
pub fn object(name: &str, r: &mut Reader<'_>) -> Result<Row> {
    Ok(match read(&kind_of(name), r, 0)? {
        object @ Row::Object(_) => object,
        other => Row::object([("Value", other)]),
    })
}

/// Like [`object`], but the field `skipped` is not decoded and keeps its zero value.
pub(super) fn object_without(name: &str, skipped: &str, r: &mut Reader<'_>) -> Result<Row> {
    match (TABLE.by_name.get(name).and_then(|i| TABLE.structs.get(*i)), r.clone().token()?) {
        (Some(shape), Token::Map(_)) => read_struct(shape, shape.position(skipped.as_bytes()), r, 0),
        _ => object(name, r),
    }
}

/// The list of structs `name` that `r` stands at; nil is null.
pub fn list(name: &str, r: &mut Reader<'_>) -> Result<Row> {
    read(&Kind::List(Box::new(kind_of(name))), r, 0)
}

/// Only one field of the struct `name` that `r` stands at, as [`object`] would give it.
pub fn field(name: &str, field: &str, r: &mut Reader<'_>) -> Result<Row> {
    let fields = TABLE.by_name.get(name).and_then(|i| TABLE.structs.get(*i)).map_or(&[][..], |s| &s.fields);
    let kind = fields.iter().find(|f| f.name == field).map_or(&Kind::Any, |f| &f.kind);
    let mut found = zero(kind);
    r.fields(|key, r| {
        if key == field.as_bytes() {
            found = read(kind, r, 0)?;
            return Ok(());
        }
        r.skip()
    })?;
    Ok(found)
}

/// Any msgpack value without knowing its struct, as `logs` prints it.
pub fn any(r: &mut Reader<'_>) -> Result<Row> {
    let from = r.position();
    r.skip()?;
    let mut json = Vec::new();
    let tokens = BodyTokens::read(r.between(from, r.position()))?;
    tokens.write(0, (Secrecy::Open, Form::Plain), &mut Redactor::showing(), &mut json)?;
    serde_json::from_slice::<Value>(&json).map(Row::from).map_err(|_| DecodeError::Depth { at: from })
}

fn zero(kind: &Kind) -> Row {
    match kind {
        Kind::Text | Kind::Duration => Row::Text("".into()),
        Kind::Int => 0.into(),
        Kind::Float => 0.0.into(),
        Kind::Bool => false.into(),
        Kind::Time => Row::Text("0001-01-01T00:00:00Z".into()),
        Kind::Bytes | Kind::Any | Kind::Nullable(_) | Kind::List(_) | Kind::Map(_) => Row::Null,
        Kind::Struct(i) => {
            let fields = TABLE.structs.get(*i).into_iter().flat_map(|s| &s.fields).filter(|f| !f.omit_zero);
            Row::object(fields.map(|field| (field.name, field.zero().clone())))
        }
    }
}

fn read(kind: &Kind, r: &mut Reader<'_>, depth: usize) -> Result<Row> {
    if depth > MAX_DEPTH {
        return Err(DecodeError::Depth { at: r.position() });
    }
    if r.take_nil() {
        return Ok(zero(kind));
    }
    let kind = if let Kind::Nullable(inner) = kind { inner } else { kind };
    let mut ahead = r.clone();
    let value = match (kind, ahead.token()?) {
        (Kind::Struct(i), Token::Map(_)) => match TABLE.structs.get(*i) {
            Some(found) => return read_struct(found, None, r, depth),
            None => return any(r),
        },
        (Kind::List(inner), Token::Array(n)) => {
            let mut items = Vec::new();
            for _ in 0..n {
                items.push(read(inner, &mut ahead, depth + 1)?);
            }
            Row::List(items)
        }
        (Kind::Map(inner), Token::Map(_)) => {
            let mut pairs = BTreeMap::new();
            r.fields(|key, r| {
                pairs.insert(text(key), read(inner, r, depth + 1)?);
                Ok(())
            })?;
            return Ok(Row::object(pairs));
        }
        (Kind::Text, Token::Raw([])) => zero(kind),
        (Kind::Text, Token::Raw(raw)) => Row::Text(text(raw).into()),
        (Kind::Bytes, Token::Raw(raw)) => STANDARD.encode(raw).into(),
        // A list of a named type of bytes is written as numbers, but printed as bytes.
        (Kind::Bytes, Token::Array(n)) => {
            let bytes = (0..n).map(|_| u8::try_from(ahead.uint().ok()?).ok()).collect::<Option<Vec<u8>>>();
            let Some(bytes) = bytes else { return any(r) };
            STANDARD.encode(bytes).into()
        }
        (Kind::Time, Token::Raw(raw) | Token::Time(raw)) => match GoTime::from_raw(raw).and_then(GoTime::printable) {
            Some(time) => time.to_string().into(),
            None => return any(r),
        },
        (Kind::Int, Token::Int(n)) => Row::Number(n.into()),
        (Kind::Int, Token::Uint(n)) => Row::Number(n.into()),
        (Kind::Float, Token::Float(x)) => x.into(),
        (Kind::Float, Token::Int(n)) => (n as f64).into(),
        (Kind::Float, Token::Uint(n)) => (n as f64).into(),
        (Kind::Bool, token @ (Token::True | Token::False)) => Row::Bool(token == Token::True),
        (Kind::Bool, Token::Int(n @ 0..=1)) => (n == 1).into(),
        (Kind::Duration, Token::Int(n)) => duration(n).into(),
        _ => return any(r),
    };
    *r = ahead;
    Ok(value)
}

/// Reads a struct, apart from the field at the position `skipped`.
fn read_struct(shape: &Struct, skipped: Option<usize>, r: &mut Reader<'_>, depth: usize) -> Result<Row> {
    let mut object: Vec<_> = shape.fields.iter().map(|field| (Cow::Borrowed(field.name), Row::Null)).collect();
    let mut others = BTreeMap::new();
    // One bit for each field. A test checks that no struct has more fields than bits.
    let mut is_read = 0_u128;
    r.fields(|key, r| {
        match shape.position(key).and_then(|i| Some((i, shape.fields.get(i)?, object.get_mut(i)?))) {
            Some((i, ..)) if Some(i) == skipped => r.skip()?,
            Some((i, field, (_, value))) => {
                *value = read_field(&field.kind, r, depth + 1)?;
                is_read |= 1 << i;
            }
            None if shape.dropped.iter().any(|old| old.as_bytes() == key) => r.skip()?,
            None => _ = others.insert(text(key).into(), any(r)?),
        }
        Ok(())
    })?;
    for (i, (field, (_, value))) in shape.fields.iter().zip(&mut object).enumerate() {
        if is_read & 1 << i == 0 {
            *value = field.zero().clone();
        }
    }
    if shape.omits_fields {
        let mut fields = shape.fields.iter();
        object.retain(|(_, value)| !fields.next().is_some_and(|field| field.omits(value)));
    }
    if !others.is_empty() {
        object.extend(others);
    }
    Ok(Row::Object(object))
}

/// Like [`read`], with a shortcut for short texts, which are the most common values.
#[inline]
fn read_field(kind: &Kind, r: &mut Reader<'_>, depth: usize) -> Result<Row> {
    if matches!(kind, Kind::Text)
        && let Some(raw) = r.short_raw()
    {
        return Ok(Row::Text(if raw.is_empty() { Cow::Borrowed("") } else { text(raw).into() }));
    }
    read(kind, r, depth)
}

/// Bytes as text; invalid UTF-8 is replaced.
fn text(raw: &[u8]) -> String {
    std::str::from_utf8(raw).map_or_else(|_| String::from_utf8_lossy(raw).into_owned(), str::to_owned)
}

/// A duration in nanoseconds as Go's `String` prints it, `""` for none (docs/nomad/state-rows.md 1.3).
fn duration(nanos: i64) -> String {
    if nanos == 0 {
        return String::new();
    }
    let sign = if nanos < 0 { "-" } else { "" };
    let n = nanos.unsigned_abs();
    let fraction = |n: u64, unit: u64| {
        let rest = format!("{:0width$}", n % unit, width = unit.ilog10() as usize);
        let rest = rest.trim_end_matches('0');
        let dot = if rest.is_empty() { "" } else { "." };
        format!("{}{dot}{rest}", n / unit)
    };
    let text = match n {
        0..1_000 => format!("{n}ns"),
        1_000..1_000_000 => format!("{}µs", fraction(n, 1_000)),
        1_000_000..1_000_000_000 => format!("{}ms", fraction(n, 1_000_000)),
        _ => {
            let seconds = fraction(n % 60_000_000_000, 1_000_000_000);
            let minutes = n / 60_000_000_000;
            match (minutes / 60, minutes % 60) {
                (0, 0) => format!("{seconds}s"),
                (0, minutes) => format!("{minutes}m{seconds}s"),
                (hours, minutes) => format!("{hours}h{minutes}m{seconds}s"),
            }
        }
    };
    format!("{sign}{text}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kinds(kind: &Kind) -> &Kind {
        match kind {
            Kind::Nullable(inner) | Kind::List(inner) | Kind::Map(inner) => kinds(inner),
            other => other,
        }
    }

    #[test]
    fn every_struct_that_a_field_names_is_in_the_table() {
        let source = include_str!("shapes.txt");
        let free = source
            .split_whitespace()
            .filter(|w| w.trim_end_matches(',').trim_matches(['{', '}', '[', ']', '?']) == "any");
        let read = TABLE.structs.iter().flat_map(|s| &s.fields).filter(|f| *kinds(&f.kind) == Kind::Any);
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

    fn read_as(name: &str, bytes: &[u8]) -> String {
        serde_json::json!(object(name, &mut Reader::new(bytes)).unwrap()).to_string()
    }

    #[test]
    fn absent_fields_are_zero_and_unknown_ones_follow() {
        // {"Zone":{"b":1,"a":[]},"Operand":"=","LTarget":nil}
        let bytes = b"\x83\xa4Zone\x82\xa1b\x01\xa1a\x90\xa7Operand\xa1=\xa7LTarget\xc0";
        assert_eq!(read_as("Constraint", bytes), r#"{"LTarget":"","RTarget":"","Operand":"=","Zone":{"a":[],"b":1}}"#);
    }

    #[test]
    fn nil_and_empty_stay_apart_and_old_fields_come_last() {
        // {"Attributes":{},"Drain":true,"Links":nil,"Events":[]}
        let bytes = b"\x84\xaaAttributes\x80\xa5Drain\xc3\xa5Links\xc0\xa6Events\x90";
        let node = read_as("Node", bytes);
        assert!(node.contains(r#""Attributes":{},"#), "{node}");
        assert!(node.contains(r#""Links":null,"#), "{node}");
        assert!(node.contains(r#""Events":[],"#), "{node}");
        assert!(node.ends_with(r#""ModifyIndex":0,"Drain":true}"#), "{node}");
        let alloc = read_as("Allocation", b"\x81\xb0SignedIdentities\x81\xa1t\xa1j");
        assert!(!alloc.contains("SignedIdentities"), "{alloc}");
    }

    #[test]
    fn a_field_of_another_type_is_shown_as_it_is() {
        let bytes = b"\x82\xa7LTarget\x92\x01\x02\xa7RTarget\xa1x";
        assert_eq!(read_as("Constraint", bytes), r#"{"LTarget":[1,2],"RTarget":"x","Operand":""}"#);
    }

    #[test]
    fn hidden_hostnames_and_bytes_print_as_go_prints_them() {
        assert!(!read_as("NetworkResource", b"\x80").contains("Hostname"));
        assert!(!read_as("NetworkResource", b"\x81\xa8Hostname\xa0").contains("Hostname"));
        assert!(read_as("NetworkResource", b"\x81\xa8Hostname\xa1h").contains(r#""Hostname":"h""#));
        assert!(read_as("Topology", b"\x81\xa9Distances\x91\x91\x0a").contains(r#""Distances":["Cg=="]"#));
        assert!(read_as("Topology", b"\x81\xa5Nodes\xa1\x00").starts_with(r#"{"Nodes":"AA==","Distances":null"#));
    }

    #[test]
    fn a_tokens_lifetime_comes_first_as_text() {
        let token = [&b"\x81\xadExpirationTTL\xd3"[..], &5_400_000_000_000_i64.to_be_bytes()].concat();
        assert!(read_as("ACLToken", &token).starts_with(r#"{"ExpirationTTL":"1h30m0s","AccessorID":"""#));
        assert!(read_as("ACLToken", b"\x80").starts_with(r#"{"ExpirationTTL":"","AccessorID":"""#));
        for (nanos, want) in [
            (1, "1ns"),
            (1_500, "1.5µs"),
            (2_000_000, "2ms"),
            (1_500_000_000, "1.5s"),
            (60_000_000_000, "1m0s"),
            (-3_600_000_000_000, "-1h0m0s"),
        ] {
            assert_eq!(duration(nanos), want);
        }
    }

    proptest::proptest! {
        #[test]
        fn any_bytes_give_a_row_or_an_error(bytes in proptest::collection::vec(proptest::prelude::any::<u8>(), 0..200)) {
            for name in ["Job", "Allocation", "Node", "ACLToken"] {
                if let Ok(mut object) = object(name, &mut Reader::new(&bytes)) {
                    crate::rows::canonical::job(&mut object, crate::rows::canonical::tests::ALL);
                    crate::rows::canonical::node(&mut object);
                }
            }
        }
    }

    #[test]
    fn keys_nested_beyond_the_limit_are_refused_and_do_not_overflow() {
        let mut bytes = vec![0x81; 100_000];
        bytes.push(0xc0);
        assert!(matches!(any(&mut Reader::new(&bytes)), Err(DecodeError::Depth { .. } | DecodeError::Eof { .. })));
        assert!(object("Job", &mut Reader::new(&bytes)).is_err());
    }
}
