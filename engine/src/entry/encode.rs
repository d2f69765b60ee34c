//! Encodes an edited JSON body as msgpack, in the dialect that Nomad writes (docs/nomad/storage.md 3.3). This is the
//! reverse of [`write_body`](super::json::write_body), and serves to replay an altered log.
//!
//! JSON has no bytes and no times. Whether a string stands for one of those follows from its field ([`Secrecy`]) and
//! from the original body. Every part that was not edited is copied from the original byte for byte, so that a change
//! of one field changes nothing else.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value as Json;

use super::json::{BodyTokens, body, time_at};
use super::redact::{Form, Redactor, Secrecy};
use crate::evidence::LogType;
use crate::evidence::json::encode::{float, int, job_key, number, raw, uint};
use crate::evidence::msgpack::{Result, Token};
use crate::evidence::time::GoTime;

/// Returns the payload `data` of a raft entry with its body replaced by `json`. The JSON must have the form in which
/// bodies are printed with their secrets shown.
pub fn with_body(kind: LogType, data: &[u8], json: &Json) -> Result<Vec<u8>> {
    let Some((original, secrecy)) = body(kind, data)? else { return Ok(data.to_vec()) };
    let type_byte = data.strip_suffix(original).unwrap_or_default();
    let mut encoder = Encoder { original: BodyTokens::read(original)?, out: type_byte.to_vec() };
    encoder.value(json, (secrecy, Form::Plain), Some(0));
    Ok(encoder.out)
}

const NIL: u8 = 0xc0;
const FALSE: u8 = 0xc2;
const TRUE: u8 = 0xc3;

/// The msgpack bytes that can begin a list or a map. The number of items decides which of them is used.
struct HeaderBytes {
    /// The length is in the low four bits of this byte.
    fixed: u8,
    /// The length follows in 16 bits.
    short: u8,
    /// The length follows in 32 bits.
    long: u8,
}

const LIST_HEADER: HeaderBytes = HeaderBytes { fixed: 0x90, short: 0xdc, long: 0xdd };
const MAP_HEADER: HeaderBytes = HeaderBytes { fixed: 0x80, short: 0xde, long: 0xdf };

struct Encoder<'a> {
    original: BodyTokens<'a>,
    out: Vec<u8>,
}

impl Encoder<'_> {
    /// Returns true if the original's value at `position` is printed as `json`, which means that it was not edited.
    fn prints_as(&self, position: usize, json: &Json, class: (Secrecy, Form)) -> bool {
        let mut text = Vec::new();
        self.original.write(position, class, &mut Redactor::showing(), &mut text).is_ok()
            && serde_json::from_slice::<Json>(&text).is_ok_and(|printed| printed == *json)
    }

    /// Appends `json`. `source` is the position of the original's value that it was made from, if there is one.
    fn value(&mut self, json: &Json, (secrecy, form): (Secrecy, Form), source: Option<usize>) {
        if let Some(source) = source
            && self.prints_as(source, json, (secrecy, form))
        {
            return self.out.extend_from_slice(self.original.bytes(source));
        }
        let original_token = source.map(|source| self.original.token(source));
        match json {
            Json::Null => self.out.push(NIL),
            Json::Bool(is_true) => self.out.push(if *is_true { TRUE } else { FALSE }),
            Json::Number(n) => match (n.as_i64(), n.as_u64()) {
                (Some(n), _) if !matches!(original_token, Some(Token::Float(_))) => int(n, &mut self.out),
                (None, Some(n)) => uint(n, &mut self.out),
                _ => float(n.as_f64().unwrap_or_default(), &mut self.out),
            },
            Json::String(text) => raw(&bytes_of_string(text, form, original_token), &mut self.out),
            Json::Array(values) => self.list(values, (secrecy.item(), form), source),
            Json::Object(values) => self.map(values, secrecy, source),
        }
    }

    fn list(&mut self, values: &[Json], item_class: (Secrecy, Form), source: Option<usize>) {
        self.header(values.len(), LIST_HEADER);
        let originals: Vec<usize> = source.map(|source| self.original.items(source).collect()).unwrap_or_default();
        for (i, value) in values.iter().enumerate() {
            let unchanged = originals.iter().find(|item| self.prints_as(**item, value, item_class));
            // For an edited item, another item of the list still shows which strings are times or bytes.
            let similar = originals.get(i).or(originals.last());
            self.value(value, item_class, unchanged.or(similar).copied());
        }
    }

    fn map(&mut self, values: &serde_json::Map<String, Json>, secrecy: Secrecy, source: Option<usize>) {
        self.header(values.len(), MAP_HEADER);
        let originals: Vec<_> = source.map(|source| self.original.pairs(source).collect()).unwrap_or_default();
        // In a batch deregistration, each key is a map with a job's namespace and ID.
        let has_job_keys = originals.iter().any(|(key_at, _)| matches!(self.original.token(*key_at), Token::Map(_)));
        for (key, value) in values {
            // If a key occurs twice, the last one counts.
            let original = originals.iter().rfind(|(key_at, _)| *self.original.key(*key_at) == *key.as_bytes());
            match original {
                Some((key_at, _)) => self.out.extend_from_slice(self.original.bytes(*key_at)),
                None if has_job_keys => job_key(key, &mut self.out),
                None => raw(key.as_bytes(), &mut self.out),
            }
            self.value(value, secrecy.value(key.as_bytes()), original.map(|(_, value_at)| *value_at));
        }
    }

    /// Appends the shortest header of a list or a map with this many items.
    fn header(&mut self, items: usize, bytes: HeaderBytes) {
        match u16::try_from(items) {
            Ok(n @ 0..=15) => self.out.push(bytes.fixed | n as u8),
            Ok(n) => number(bytes.short, n.to_be_bytes(), &mut self.out),
            Err(_) => number(bytes.long, (items as u32).to_be_bytes(), &mut self.out),
        }
    }
}

/// Returns the bytes that a JSON string stands for: decoded base64, a time in Go's binary form, or the text itself.
fn bytes_of_string(text: &str, form: Form, original: Option<Token<'_>>) -> Vec<u8> {
    let from_base64 = || STANDARD.decode(text).ok();
    let from_time = || GoTime::parse(text).map(|time| time.to_binary().to_vec());
    let decoded = match (form, original) {
        (Form::Bytes, _) => from_base64(),
        // Nomad compresses every dispatch payload. It leaves out an empty one.
        (Form::Payload, _) => from_base64().and_then(|bytes| snap::raw::Encoder::new().compress_vec(&bytes).ok()),
        (Form::Time, _) => from_time(),
        (Form::Plain, Some(Token::Raw(original))) if time_at(original, form).is_some() => from_time(),
        // Bytes that are not UTF-8 were printed as base64, so the edited value is base64 too.
        (Form::Plain, Some(Token::Raw(original))) if std::str::from_utf8(original).is_err() => from_base64(),
        (Form::Plain, _) => None,
    };
    decoded.unwrap_or_else(|| text.as_bytes().to_vec())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entry::json::write_body;

    fn printed(payload: &[u8]) -> Json {
        let mut out = Vec::new();
        write_body(LogType::Command, payload, &mut Redactor::showing(), &mut out).unwrap();
        serde_json::from_slice(&out).unwrap()
    }

    fn encoded(payload: &[u8], json: &Json) -> Vec<u8> {
        with_body(LogType::Command, payload, json).unwrap()
    }

    #[test]
    fn an_encoded_body_prints_as_the_json_that_it_was_made_from() {
        let deregister = b"\x1a\x81\xa4Jobs\x81\x82\xa2ID\xa1a\xa9Namespace\xa1n\xc0";
        for (payload, text) in [
            (
                &b"\x04\x80"[..],
                r#"{"Job":{"ID":"a","Stop":false,"Priority":-40,"SubmitTime":1796047473123456789,"Big":18446744073709551615}}"#,
            ),
            (
                b"\x04\x80",
                r#"{"Job":{"Payload":"aGVsbG8gaGVsbG8gaGVsbG8=","Meta":{"Hash":"aGk","day":"2021-01-18T14:05:00Z"}}}"#,
            ),
            (
                b"\x0e\x80",
                r#"{"DeploymentUpdate":{"F":0.5,"Healthy":null,"RequireProgressBy":"2026-02-03T05:45:00.00000012+02:00"}}"#,
            ),
            (deregister, r#"{"Jobs":{"default.a.b":{"Purge":true},"prod.c":null}}"#),
            (b"\x03\x80", r#"{"DrainStrategy":{"StartedAt":"0001-01-01T00:00:00Z"},"List":[[],{},[1,"x"]]}"#),
        ] {
            let json = serde_json::from_str(text).unwrap();
            assert_eq!(printed(&encoded(payload, &json)), json);
        }
    }

    #[test]
    fn times_bytes_and_payloads_become_what_nomad_writes() {
        let json =
            serde_json::json!({"Job": {"Payload": "aGVsbG8="}, "Hash": "//8=", "StartedAt": "2026-02-03T03:45:00Z"});
        let payload = encoded(b"\x04\x80", &json);
        let holds = |part: &[u8]| payload.windows(part.len()).any(|w| w == part);
        assert!(holds(&snap::raw::Encoder::new().compress_vec(b"hello").unwrap()));
        assert!(holds(b"\xa2\xff\xff"));
        assert!(holds(b"\xaf\x01\x00\x00\x00\x0e"));
    }

    #[test]
    fn unchanged_values_keep_their_bytes() {
        // The payload has a 32-bit float, a 64-bit integer, invalid UTF-8, a time in an unknown field and an extension.
        let mut payload =
            b"\x04\x86\xa1a\xca\x3f\x00\x00\x00\xa1b\xcf\x00\x00\x00\x00\x00\x00\x00\x05\xa1c\xa2\xff\xfe".to_vec();
        payload.extend_from_slice(b"\xa1d\xaf");
        payload.extend_from_slice(&GoTime::parse("2026-02-03T03:45:00Z").unwrap().to_binary());
        payload.extend_from_slice(b"\xa1e\xd4\x05\x01\xa1f\xa1x");
        let mut changed = printed(&payload);
        assert_eq!(encoded(&payload, &changed), payload);
        changed["f"] = "yy".into();
        changed["g"] = Json::Null;
        let same = &payload[2..payload.len() - 4];
        assert_eq!(encoded(&payload, &changed), [b"\x04\x87", same, b"\xa1f\xa2yy\xa1g\xc0"].concat());
    }

    #[test]
    fn a_change_in_a_list_keeps_the_other_items() {
        let payload = b"\x04\x81\xa1l\x93\xa2\xff\x01\xa2\xff\x02\xa2\xff\x03";
        let mut shortened = printed(payload);
        shortened["l"].as_array_mut().unwrap().remove(0);
        assert_eq!(encoded(payload, &shortened), b"\x04\x81\xa1l\x92\xa2\xff\x02\xa2\xff\x03");
    }
}
