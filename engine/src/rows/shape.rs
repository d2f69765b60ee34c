//! Converts a msgpack value to the JSON that Nomad would print for its struct (docs/nomad/state-rows.md 1, 10).
//!
//! `types/shapes.txt` describes the *shape* of each struct: its fields in the order of output, and the type of each
//! field. A field that the value lacks gets its zero value, as in Go. A field that the shape lacks is printed after the
//! known fields, so that nothing from a newer Nomad is lost.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{LazyLock, OnceLock};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;

use super::row::Row;
use crate::entry::json::BodyTokens;
use crate::entry::redact::{Form, Redactor, Secrecy};
use crate::evidence::msgpack::{DecodeError, MAX_DEPTH, Reader, Result, Token};
use crate::evidence::time::GoTime;
use crate::types::shapes::{self, FieldKind, StructField, StructShape, kind_of};

/// Caches the zero value of each field, at the position [`StructField::number`].
static ZEROS: LazyLock<Vec<OnceLock<Row>>> =
    LazyLock::new(|| std::iter::repeat_with(OnceLock::new).take(shapes::field_count()).collect());

impl StructField {
    fn zero(&self) -> &'static Row {
        ZEROS.get(self.number).map_or(&Row::Null, |cached| cached.get_or_init(|| zero(&self.kind)))
    }

    fn omits(&self, value: &Row) -> bool {
        self.omit_zero && (value == self.zero() || value.as_text() == Some(""))
    }
}

/// Returns the struct `name` with every field at its zero value.
pub fn zeros(name: &str) -> Row {
    match zero(&kind_of(name)) {
        Row::Null => Row::Object(Vec::new()),
        object => object,
    }
}

/// Reads the next value as the struct `name`, in the form that Nomad prints. For nil, every field has its zero value. A
/// field with an unexpected type is kept as it was written.
pub fn object(name: &str, reader: &mut Reader<'_>) -> Result<Row> {
    Ok(match read(&kind_of(name), reader, 0)? {
        object @ Row::Object(_) => object,
        other => Row::object([("Value", other)]),
    })
}

/// Works like [`object`], but the field `skipped` is not decoded and keeps its zero value.
pub(super) fn object_without(name: &str, skipped: &str, reader: &mut Reader<'_>) -> Result<Row> {
    match (shapes::named(name), reader.clone().token()?) {
        (Some(shape), Token::Map(_)) => read_struct(shape, shape.position(skipped.as_bytes()), reader, 0),
        _ => object(name, reader),
    }
}

/// Reads the next value as a list of structs of the type `name`. Nil becomes null.
pub fn list(name: &str, reader: &mut Reader<'_>) -> Result<Row> {
    read(&FieldKind::List(Box::new(kind_of(name))), reader, 0)
}

/// Reads the next value as the struct `name`, but decodes and returns only one of its fields.
pub fn field(name: &str, field: &str, reader: &mut Reader<'_>) -> Result<Row> {
    let fields = shapes::named(name).map_or(&[][..], |shape| &shape.fields);
    let kind = match fields.iter().find(|candidate| candidate.name == field) {
        Some(declared) => &declared.kind,
        None => &FieldKind::Any,
    };
    let mut value = zero(kind);
    reader.fields(|key, reader| {
        if key == field.as_bytes() {
            value = read(kind, reader, 0)?;
            return Ok(());
        }
        reader.skip()
    })?;
    Ok(value)
}

/// Reads the next value without knowing its struct, in the form that `raftscope logs` prints.
pub fn any(reader: &mut Reader<'_>) -> Result<Row> {
    let from = reader.position();
    reader.skip()?;
    let mut json = Vec::new();
    let tokens = BodyTokens::read(reader.between(from, reader.position()))?;
    tokens.write(0, (Secrecy::Open, Form::Plain), &mut Redactor::showing(), &mut json)?;
    serde_json::from_slice::<Value>(&json).map(Row::from).map_err(|_| DecodeError::Depth { at: from })
}

fn zero(kind: &FieldKind) -> Row {
    match kind {
        FieldKind::Text | FieldKind::Duration => Row::Text("".into()),
        FieldKind::Int => 0.into(),
        FieldKind::Float => 0.0.into(),
        FieldKind::Bool => false.into(),
        FieldKind::Time => Row::Text("0001-01-01T00:00:00Z".into()),
        FieldKind::Bytes | FieldKind::Any | FieldKind::Nullable(_) | FieldKind::List(_) | FieldKind::Map(_) => {
            Row::Null
        }
        FieldKind::Struct(position) => {
            let fields =
                shapes::at(*position).into_iter().flat_map(|shape| &shape.fields).filter(|field| !field.omit_zero);
            Row::object(fields.map(|field| (field.name, field.zero().clone())))
        }
    }
}

/// Reads the next value as the type `kind`. A value that does not fit the type is read with [`any`].
fn read(kind: &FieldKind, reader: &mut Reader<'_>, depth: usize) -> Result<Row> {
    if depth > MAX_DEPTH {
        return Err(DecodeError::Depth { at: reader.position() });
    }
    if reader.take_nil() {
        return Ok(zero(kind));
    }
    let kind = if let FieldKind::Nullable(inner) = kind { inner } else { kind };
    // Read from a copy, so that `reader` is still at the start of the value if the value does not fit.
    let mut ahead = reader.clone();
    let value = match (kind, ahead.token()?) {
        (FieldKind::Struct(position), Token::Map(_)) => match shapes::at(*position) {
            Some(shape) => return read_struct(shape, None, reader, depth),
            None => return any(reader),
        },
        (FieldKind::List(inner), Token::Array(n)) => {
            let mut items = Vec::new();
            for _ in 0..n {
                items.push(read(inner, &mut ahead, depth + 1)?);
            }
            Row::List(items)
        }
        (FieldKind::Map(inner), Token::Map(_)) => {
            let mut pairs = BTreeMap::new();
            reader.fields(|key, reader| {
                pairs.insert(text(key), read(inner, reader, depth + 1)?);
                Ok(())
            })?;
            return Ok(Row::object(pairs));
        }
        (FieldKind::Text, Token::Raw([])) => zero(kind),
        (FieldKind::Text, Token::Raw(raw)) => Row::Text(text(raw).into()),
        (FieldKind::Bytes, Token::Raw(raw)) => STANDARD.encode(raw).into(),
        // A slice of a named byte type is written as an array of numbers, but Go prints it as base64 too.
        (FieldKind::Bytes, Token::Array(n)) => {
            let bytes = (0..n).map(|_| u8::try_from(ahead.uint().ok()?).ok()).collect::<Option<Vec<u8>>>();
            let Some(bytes) = bytes else { return any(reader) };
            STANDARD.encode(bytes).into()
        }
        (FieldKind::Time, Token::Raw(raw) | Token::Time(raw)) => {
            match GoTime::from_raw(raw).and_then(GoTime::printable) {
                Some(time) => time.to_string().into(),
                None => return any(reader),
            }
        }
        (FieldKind::Int, Token::Int(n)) => Row::Number(n.into()),
        (FieldKind::Int, Token::Uint(n)) => Row::Number(n.into()),
        (FieldKind::Float, Token::Float(x)) => x.into(),
        (FieldKind::Float, Token::Int(n)) => (n as f64).into(),
        (FieldKind::Float, Token::Uint(n)) => (n as f64).into(),
        (FieldKind::Bool, token @ (Token::True | Token::False)) => Row::Bool(token == Token::True),
        (FieldKind::Bool, Token::Int(n @ 0..=1)) => (n == 1).into(),
        (FieldKind::Duration, Token::Int(n)) => duration(n).into(),
        _ => return any(reader),
    };
    *reader = ahead;
    Ok(value)
}

/// Reads a struct, apart from the field at the position `skipped`.
fn read_struct(shape: &StructShape, skipped: Option<usize>, reader: &mut Reader<'_>, depth: usize) -> Result<Row> {
    let mut object: Vec<_> = shape.fields.iter().map(|field| (Cow::Borrowed(field.name), Row::Null)).collect();
    let mut unknown_fields = BTreeMap::new();
    // This has one bit for each field. A test checks that no struct has more fields than bits.
    let mut is_read = 0_u128;
    reader.fields(|key, reader| {
        if let Some(i) = shape.position(key)
            && let Some(field) = shape.fields.get(i)
            && let Some((_, value)) = object.get_mut(i)
        {
            if Some(i) == skipped {
                return reader.skip();
            }
            *value = read_field(&field.kind, reader, depth + 1)?;
            is_read |= 1 << i;
        } else if shape.dropped.iter().any(|dropped| dropped.as_bytes() == key) {
            reader.skip()?;
        } else {
            unknown_fields.insert(text(key).into(), any(reader)?);
        }
        Ok(())
    })?;
    for (i, (field, (_, value))) in shape.fields.iter().zip(&mut object).enumerate() {
        if is_read & (1 << i) == 0 {
            *value = field.zero().clone();
        }
    }
    if shape.omits_fields {
        // `retain` visits the values in order, so the iterator stays at the field of each value.
        let mut fields = shape.fields.iter();
        object.retain(|(_, value)| !fields.next().is_some_and(|field| field.omits(value)));
    }
    if !unknown_fields.is_empty() {
        object.extend(unknown_fields);
    }
    Ok(Row::Object(object))
}

/// Works like [`read`], with a shortcut for short strings, which are the most common values.
#[inline]
fn read_field(kind: &FieldKind, reader: &mut Reader<'_>, depth: usize) -> Result<Row> {
    if matches!(kind, FieldKind::Text)
        && let Some(raw) = reader.short_raw()
    {
        return Ok(Row::Text(if raw.is_empty() { Cow::Borrowed("") } else { text(raw).into() }));
    }
    read(kind, reader, depth)
}

/// Converts bytes to a string, and replaces invalid UTF-8.
fn text(raw: &[u8]) -> String {
    std::str::from_utf8(raw).map_or_else(|_| String::from_utf8_lossy(raw).into_owned(), str::to_owned)
}

/// Formats nanoseconds as Go's `Duration.String` does, except that 0 is empty (docs/nomad/state-rows.md 1.3).
fn duration(nanos: i64) -> String {
    if nanos == 0 {
        return String::new();
    }
    let sign = if nanos < 0 { "-" } else { "" };
    let n = nanos.unsigned_abs();
    let text = match n {
        0..1_000 => format!("{n}ns"),
        1_000..1_000_000 => format!("{}µs", decimal(n, 1_000)),
        1_000_000..1_000_000_000 => format!("{}ms", decimal(n, 1_000_000)),
        _ => {
            let seconds = decimal(n % 60_000_000_000, 1_000_000_000);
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

/// Formats `n / unit` as a decimal number without trailing zeros. `unit` must be a power of ten.
fn decimal(n: u64, unit: u64) -> String {
    let fraction = format!("{:0width$}", n % unit, width = unit.ilog10() as usize);
    let fraction = fraction.trim_end_matches('0');
    let dot = if fraction.is_empty() { "" } else { "." };
    format!("{}{dot}{fraction}", n / unit)
}

#[cfg(test)]
mod tests {
    use super::*;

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
