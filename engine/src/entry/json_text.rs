//! Writes JSON directly into a byte buffer. Rows are passed on as bytes, so an entry's body is written once, and never
//! becomes a tree of values on its way to the output.
//!
//! A text is "plain" if it can stand between quotes without any escaping. It is a "word" if it is plain and also has no
//! space, `@` or `=`.

use std::collections::HashMap;
use std::io::Write;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::value::RawValue;

pub fn string(out: &mut Vec<u8>, text: &str) {
    // Writing to a Vec cannot fail.
    let _ = serde_json::to_writer(out, text);
}

/// Appends `text` as Go's encoder does, which Nomad uses. It escapes `<`, `>`, `&`, U+2028 and U+2029, so that the JSON
/// can be embedded in HTML and in JavaScript.
fn go_string(out: &mut Vec<u8>, text: &str) {
    // Serializing a string cannot fail.
    let mut json = serde_json::to_string(text).unwrap_or_default();
    for c in ['<', '>', '&', '\u{2028}', '\u{2029}'].into_iter().filter(|c| text.contains(*c)) {
        json = json.replace(c, &format!("\\u{:04x}", u32::from(c)));
    }
    out.extend_from_slice(json.as_bytes());
}

/// The flags of each byte: `ESCAPED` if it is not plain, `NOT_IN_WORDS` if no word contains it, and 0 otherwise.
static BYTE_FLAGS: [u8; 256] = {
    let mut flags = [ESCAPED; 256];
    let mut b = 0x20;
    while b < 0x7f {
        flags[b as usize] = match b {
            b'"' | b'\\' | b'<' | b'>' | b'&' => ESCAPED,
            b' ' | b'@' | b'=' => NOT_IN_WORDS,
            _ => 0,
        };
        b += 1;
    }
    flags
};
const NOT_IN_WORDS: u8 = 1;
const ESCAPED: u8 = 2;

/// Returns the union of the flags of all bytes. It has no early exit, because most texts are short and have no flags.
fn flags_of(raw: &[u8]) -> u8 {
    raw.iter().fold(0, |flags, &byte| flags | BYTE_FLAGS[usize::from(byte)])
}

/// Returns true if the text needs no escaping, so that [`quoted`] makes a valid JSON string of it.
pub fn is_plain(raw: &[u8]) -> bool {
    flags_of(raw) & ESCAPED == 0
}

/// Gives the same answer as [`is_plain`], but faster for the names of fields. It first tests eight bytes at a time for
/// letters. The two ends of the key can overlap, so two tests cover 8 to 16 bytes, and one covers 4 to 7.
#[inline]
pub(crate) fn is_plain_key(key: &[u8]) -> bool {
    let has_only_letters = match (key.first_chunk(), key.last_chunk(), key.first_chunk::<4>(), key.last_chunk::<4>()) {
        (Some(first), Some(last), ..) if key.len() <= 16 => are_letters(*first) & are_letters(*last),
        (None, _, Some(&[a, b, c, d]), Some(&[e, f, g, h])) => are_letters([a, b, c, d, e, f, g, h]),
        _ => false,
    };
    has_only_letters || is_plain(key)
}

#[inline]
fn are_letters(bytes: [u8; 8]) -> bool {
    bytes.iter().fold(true, |all, byte| all & byte.is_ascii_alphabetic())
}

pub(crate) fn is_word(raw: &[u8]) -> bool {
    flags_of(raw) == 0
}

/// Appends plain text as a JSON string.
pub fn quoted(out: &mut Vec<u8>, plain: &[u8]) {
    out.push(b'"');
    out.extend_from_slice(plain);
    out.push(b'"');
}

/// Appends `raw` as a JSON string if it is a word, as most text is. Returns true if it was appended.
pub fn word(raw: &[u8], out: &mut Vec<u8>) -> bool {
    let is_word = is_word(raw);
    if is_word {
        quoted(out, raw);
    }
    is_word
}

/// Appends `raw` as a JSON string in standard, padded base64.
pub fn base64(out: &mut Vec<u8>, raw: &[u8]) {
    string(out, &STANDARD.encode(raw));
}

/// Appends `raw` as text if it is UTF-8, else as base64.
pub fn string_or_base64(out: &mut Vec<u8>, raw: &[u8]) {
    if is_plain(raw) {
        return quoted(out, raw);
    }
    match std::str::from_utf8(raw) {
        Ok(text) => go_string(out, text),
        Err(_) => base64(out, raw),
    }
}

pub fn integer(out: &mut Vec<u8>, n: impl serde::Serialize) {
    // Writing to a Vec cannot fail.
    let _ = serde_json::to_writer(out, &n);
}

/// Appends a float as Go does: in the shortest form that reads back as the same number, and with an exponent only below
/// 1e-6 and from 1e21 upwards. NaN and the infinities become `null`.
pub fn float(out: &mut Vec<u8>, x: f64) {
    // Writing to a Vec cannot fail.
    let _ = match x.abs() {
        _ if !x.is_finite() => out.write_all(b"null"),
        0.0 | 1e-6..1e21 => write!(out, "{x}"),
        1e21.. => write!(out, "{}", format!("{x:e}").replace('e', "e+")),
        _ => write!(out, "{x:e}"),
    };
}

/// Writes one JSON object, member by member, into a buffer.
#[derive(Debug)]
pub struct Object<'a> {
    out: &'a mut Vec<u8>,
    first: bool,
}

impl<'a> Object<'a> {
    pub fn open(out: &'a mut Vec<u8>) -> Self {
        out.push(b'{');
        Object { out, first: true }
    }

    /// Writes a key and returns the buffer, into which the caller must write exactly one JSON value.
    pub fn key(&mut self, key: &str) -> &mut Vec<u8> {
        if !self.first {
            self.out.push(b',');
        }
        self.first = false;
        string(self.out, key);
        self.out.push(b':');
        self.out
    }

    pub fn text(&mut self, key: &str, value: &str) {
        string(self.key(key), value);
    }

    /// Writes a member whose value is a number, or anything else whose `Display` is JSON.
    pub fn display(&mut self, key: &str, value: impl std::fmt::Display) {
        // Writing to a Vec cannot fail.
        let _ = write!(self.key(key), "{value}");
    }

    pub fn close(self) {
        self.out.push(b'}');
    }
}

/// Returns the members of a JSON object, each with its unparsed value.
pub fn members(json: &[u8]) -> HashMap<String, &RawValue> {
    serde_json::from_slice(json).unwrap_or_default()
}

/// Indents compact JSON as jq does, with line breaks and two spaces for each level, and appends it. `level` is the
/// depth at which the value begins.
pub fn indent(json: &[u8], out: &mut Vec<u8>, level: usize) {
    let mut depth = level;
    let mut previous = b' ';
    let mut rest = json;
    while let Some(&byte) = rest.first() {
        let follows_opening = matches!(previous, b'{' | b'[');
        let closes = matches!(byte, b'}' | b']');
        depth = (depth + usize::from(follows_opening)).saturating_sub(usize::from(closes));
        // A line break follows an opening bracket and precedes a closing one, except in an empty container.
        if previous == b',' || follows_opening != closes {
            out.push(b'\n');
            out.resize(out.len() + 2 * depth, b' ');
        }
        let (token, after) = rest.split_at(if byte == b'"' { string_length(rest) } else { 1 });
        match byte {
            b'"' => out.extend_from_slice(token),
            b':' => out.extend_from_slice(b": "),
            _ => out.push(byte),
        }
        previous = byte;
        rest = after;
    }
}

/// Returns the length of the string that `json` begins with, including its quotes.
fn string_length(json: &[u8]) -> usize {
    let mut at = 1;
    loop {
        match json.get(at) {
            Some(b'"') => return at + 1,
            Some(b'\\') => at += 2,
            Some(_) => at += 1,
            None => return json.len(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_plain_exactly_if_any_other_text_is() {
        for (length, at) in (1..20).flat_map(|length| (0..length).map(move |at| (length, at))) {
            for byte in 0..=u8::MAX {
                let mut key = vec![b'k'; length];
                key[at] = byte;
                assert_eq!(is_plain_key(&key), is_plain(&key), "{key:?}");
            }
        }
    }

    fn text(write: impl FnOnce(&mut Vec<u8>)) -> String {
        let mut out = Vec::new();
        write(&mut out);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn text_is_escaped_as_go_does_and_reads_back_the_same() {
        let hard = "a\"b\\c\n\r\t\u{8}\u{c}\u{1}\u{1f}<&>\u{2028}\u{2029}\u{2027}â€é日本\u{10ffff}\u{7f}";
        let json = text(|out| go_string(out, hard));
        assert_eq!(
            json,
            "\"a\\\"b\\\\c\\n\\r\\t\\b\\f\\u0001\\u001f\\u003c\\u0026\\u003e\\u2028\\u2029\u{2027}â€é日本\u{10ffff}\u{7f}\""
        );
        assert_eq!(serde_json::from_str::<String>(&json).unwrap(), hard);
    }

    #[test]
    fn numbers_print_as_go_prints_them() {
        for (x, want) in [
            (0.0, "0"),
            (1.5, "1.5"),
            (-2.0, "-2"),
            (1e-6, "0.000001"),
            (1.5e-7, "1.5e-7"),
            (1e20, "100000000000000000000"),
            (1e21, "1e+21"),
            (0.18518518518518517, "0.18518518518518517"),
            (f64::NAN, "null"),
        ] {
            assert_eq!(text(|out| float(out, x)), want);
        }
        assert_eq!(text(|out| integer(out, i64::MIN)), i64::MIN.to_string());
        assert_eq!(text(|out| integer(out, u64::MAX)), u64::MAX.to_string());
        assert_eq!(text(|out| integer(out, 0_u64)), "0");
    }

    #[test]
    fn an_object_is_written_member_by_member() {
        let json = text(|out| {
            let mut o = Object::open(out);
            o.text("a\"", "x");
            o.display("n", 18446744073709551615_u64);
            o.close();
        });
        assert_eq!(json, r#"{"a\"":"x","n":18446744073709551615}"#);
        assert_eq!(text(|out| Object::open(out).close()), "{}");
    }

    #[test]
    fn indenting_equals_what_serde_json_prints() {
        for json in [r#"{"a":[1,{"b":"x:,{}"},[],{}],"c":"\\\""}"#, "[]", "{}", "3", r#"[[[1]],""]"#] {
            let value: serde_json::Value = serde_json::from_str(json).unwrap();
            let got = text(|out| indent(json.as_bytes(), out, 0));
            assert_eq!(got, serde_json::to_string_pretty(&value).unwrap());
        }
    }
}
