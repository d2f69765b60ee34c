//! Turns JSON back into the msgpack that Nomad writes, so that all later code reads both alike (storage.md 3.3, 4.2).
//!
//! JSON has no types for times and bytes, so the table of Nomad's structs in `types/shapes.txt` says what each string
//! stands for. Bytes that `nomad operator raft logs` has printed as text cannot be recovered. The order of keys does
//! not matter.

use std::borrow::Cow;
use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::SignedDuration;
use serde::Deserialize;
use serde::de::{DeserializeSeed, Deserializer, Error, MapAccess, SeqAccess, Visitor};

use crate::evidence::time::GoTime;
use crate::types::shapes::{self, FieldKind};

/// The type that a JSON value is expected to have, which decides how it is encoded.
#[derive(Clone, Copy)]
enum Expected<'k> {
    /// The body of a batch deregister.
    BatchBody,
    /// The `Jobs` of a batch deregister, whose keys are maps on the wire and `namespace.id` in JSON.
    BatchJobs,
    Known(&'k FieldKind),
    /// The value's struct is not in the table, so the type of each field is guessed from its name.
    Unknown,
}

impl<'k> Expected<'k> {
    fn of(kind: &'k FieldKind) -> Self {
        if let FieldKind::Nullable(inner) = kind { Expected::Known(inner) } else { Expected::Known(kind) }
    }

    /// Returns the expected type of an item of this list.
    fn of_item(self) -> Self {
        match self {
            Expected::Known(FieldKind::List(inner)) => Expected::of(inner),
            Expected::Known(FieldKind::Any) => self,
            _ => Expected::Unknown,
        }
    }

    /// Returns the expected type of the value under `key` in this map or struct.
    fn of_field(self, key: &str) -> Self {
        let declared = match self {
            Expected::BatchBody if key == "Jobs" => return Expected::BatchJobs,
            Expected::Known(FieldKind::Any) => return self,
            Expected::Known(FieldKind::Map(inner)) => return Expected::of(inner),
            Expected::Known(FieldKind::Struct(position)) => {
                shapes::at(*position).and_then(|shape| shape.field(key.as_bytes()))
            }
            _ => None,
        };
        match declared {
            Some(field) => Expected::of(&field.kind),
            None => shapes::kind_by_field_name(key).map_or(Expected::Unknown, Expected::of),
        }
    }
}

/// Appends the msgpack of the body of a log entry. `batch_deregister` marks the body whose job map has maps as keys.
pub fn encode(json: &[u8], batch_deregister: bool, out: &mut Vec<u8>) -> serde_json::Result<()> {
    let expected = if batch_deregister { Expected::BatchBody } else { Expected::Unknown };
    let mut json = serde_json::Deserializer::from_slice(json);
    Encoder { out, expected }.deserialize(&mut json)?;
    json.end()
}

/// Appends the msgpack of a row. `shape` is the name of its struct, or empty if the table of structs lacks it.
pub(crate) fn encode_row<'de, D: Deserializer<'de>>(row: D, shape: &str, out: &mut Vec<u8>) -> Result<(), D::Error> {
    let kind = shapes::kind_of(shape);
    let expected = if kind == FieldKind::Any { Expected::Unknown } else { Expected::Known(&kind) };
    Encoder { out, expected }.deserialize(row)
}

/// The key of a JSON object. Unlike a bare `Cow`, it borrows from the text unless the key has an escape.
#[derive(Deserialize)]
#[serde(transparent)]
struct Key<'a>(#[serde(borrow)] Cow<'a, str>);

struct Encoder<'o, 'k> {
    out: &'o mut Vec<u8>,
    expected: Expected<'k>,
}

/// Appends a msgpack marker byte, and the big-endian number that follows it.
pub(crate) fn number<const N: usize>(marker: u8, number: [u8; N], out: &mut Vec<u8>) {
    out.push(marker);
    out.extend_from_slice(&number);
}

/// Appends text in the old raw family, which Nomad's writers use for everything.
pub(crate) fn raw(bytes: &[u8], out: &mut Vec<u8>) {
    match bytes.len() {
        len @ 0..=31 => out.push(0xa0 | len as u8),
        len @ 32..=0xffff => number(0xda, (len as u16).to_be_bytes(), out),
        len => number(0xdb, (len as u32).to_be_bytes(), out),
    }
    out.extend_from_slice(bytes);
}

pub(crate) fn int(n: i64, out: &mut Vec<u8>) {
    match n {
        -32..=127 => out.push(n as u8),
        _ => number(0xd3, n.to_be_bytes(), out),
    }
}

/// Appends an integer that may be above the signed range.
pub(crate) fn uint(n: u64, out: &mut Vec<u8>) {
    match i64::try_from(n) {
        Ok(n) => int(n, out),
        Err(_) => number(0xcf, n.to_be_bytes(), out),
    }
}

pub(crate) fn float(x: f64, out: &mut Vec<u8>) {
    number(0xcb, x.to_be_bytes(), out);
}

/// Appends the marker of an array or a map, and four bytes for its count, which [`set_count`] fills in later. Returns
/// the offset at which this header ends.
fn begin_container(marker: u8, out: &mut Vec<u8>) -> usize {
    out.extend_from_slice(&[marker, 0, 0, 0, 0]);
    out.len()
}

fn set_count(header_end: usize, count: u32, out: &mut [u8]) {
    if let Some(count_bytes) = out.get_mut(header_end - 4..header_end) {
        count_bytes.copy_from_slice(&count.to_be_bytes());
    }
}

/// Appends `namespace.id` as the map that Nomad uses as a key on the wire. A namespace never contains a dot.
pub(crate) fn job_key(key: &str, out: &mut Vec<u8>) {
    let (namespace, id) = key.split_once('.').unwrap_or(("default", key));
    out.push(0x82);
    for part in ["ID", id, "Namespace", namespace] {
        raw(part.as_bytes(), out);
    }
}

impl<'de> DeserializeSeed<'de> for Encoder<'_, '_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Encoder<'_, '_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_unit<E: Error>(self) -> Result<(), E> {
        self.out.push(0xc0);
        Ok(())
    }

    fn visit_bool<E: Error>(self, value: bool) -> Result<(), E> {
        self.out.push(if value { 0xc3 } else { 0xc2 });
        Ok(())
    }

    fn visit_i64<E: Error>(self, value: i64) -> Result<(), E> {
        int(value, self.out);
        Ok(())
    }

    fn visit_u64<E: Error>(self, value: u64) -> Result<(), E> {
        uint(value, self.out);
        Ok(())
    }

    fn visit_f64<E: Error>(self, value: f64) -> Result<(), E> {
        float(value, self.out);
        Ok(())
    }

    fn visit_str<E: Error>(self, value: &str) -> Result<(), E> {
        match self.expected {
            Expected::Known(FieldKind::Time) => match GoTime::parse(value) {
                Some(time) => raw(&time.to_binary(), self.out),
                None => raw(value.as_bytes(), self.out),
            },
            Expected::Known(FieldKind::Bytes) => {
                raw(STANDARD.decode(value).as_deref().unwrap_or(value.as_bytes()), self.out);
            }
            Expected::Known(FieldKind::Duration) => {
                let duration = value.parse::<SignedDuration>().unwrap_or_default();
                int(i64::try_from(duration.as_nanos()).unwrap_or(i64::MAX), self.out);
            }
            _ => raw(value.as_bytes(), self.out),
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        let expected = self.expected.of_item();
        let header_end = begin_container(0xdd, self.out);
        let mut count = 0;
        while items.next_element_seed(Encoder { out: self.out, expected })?.is_some() {
            count += 1;
        }
        set_count(header_end, count, self.out);
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut pairs: A) -> Result<(), A::Error> {
        let header_end = begin_container(0xdf, self.out);
        let mut count = 0;
        while let Some(Key(key)) = pairs.next_key()? {
            if matches!(self.expected, Expected::BatchJobs) {
                job_key(&key, self.out);
            } else {
                raw(key.as_bytes(), self.out);
            }
            pairs.next_value_seed(Encoder { out: self.out, expected: self.expected.of_field(&key) })?;
            count += 1;
        }
        set_count(header_end, count, self.out);
        Ok(())
    }
}

#[cfg(test)]
pub(crate) fn encoded(json: &serde_json::Value) -> Vec<u8> {
    let mut out = Vec::new();
    encode(json.to_string().as_bytes(), false, &mut out).unwrap();
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_keys_of_jobs_become_maps_and_only_fields_that_hold_times_turn_text_into_times() {
        let contains_bytes = |json: &str, want: &[u8]| {
            let mut out = Vec::new();
            encode(json.as_bytes(), true, &mut out).unwrap();
            out.windows(want.len()).any(|window| window == want)
        };
        let key = b"\x82\xa2ID\xa7web.old\xa9Namespace\xa7default";
        assert!(contains_bytes(r#"{"Jobs":{"default.web.old":{"Purge":true}}}"#, key));
        let time = "2021-01-18T14:05:00.000000123+01:00";
        let binary = GoTime::parse(time).unwrap().to_binary();
        for field in ["StartedAt", "WaitUntil", "ExpiresAt"] {
            assert!(contains_bytes(&format!(r#"{{"Evals":[{{"{field}":"{time}"}}]}}"#), &binary), "{field}");
        }
        for map in ["Meta", "Env", "Config", "VariableFlags"] {
            assert!(!contains_bytes(&format!(r#"{{"{map}":{{"StartedAt":"{time}"}}}}"#), &binary), "{map}");
        }
    }

    #[test]
    fn bytes_and_durations_of_a_row_become_what_nomad_writes() {
        let mut out = Vec::new();
        encode_row(serde_json::json!({"ExpirationTTL": "1.5µs", "Hash": "//8="}), "ACLToken", &mut out).unwrap();
        let contains_bytes = |part: &[u8]| out.windows(part.len()).any(|window| window == part);
        assert!(contains_bytes(&1500_i64.to_be_bytes()) && contains_bytes(b"\xa2\xff\xff"), "{out:?}");
    }
}
