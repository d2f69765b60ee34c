//! This module prints message bodies as JSON, straight from msgpack (docs/nomad/fsm.md 6).
//!
//! `BodyTokens` first splits a body into tokens, so that a body that cannot be read to its end prints nothing. It then
//! writes the tokens through a `Redactor`, which hides secrets.
//!
//! The layout is that of `nomad operator raft logs`, with keys sorted bytewise. It avoids that command's weaknesses:
//! bytes are printed intact as base64, only real times are printed as times, and nothing in the entry is dropped.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::io::Write;
use std::iter;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::body::job::JobName;
use super::json_text;
use super::message_type::numbers::RECONCILE;
use super::redact::{Form, Redactor, SHORTEST_COPY, Secrecy, SecretCollector};
use super::wire::Wire;
use crate::evidence::LogType;
use crate::evidence::msgpack::{DecodeError, MAX_DEPTH, Reader, Result, Token};
use crate::evidence::time::GoTime;

/// The longest body that is printed, in bytes of JSON. A small compressed file can hold an entry of gigabytes.
const MAX_JSON_BYTES: usize = 32 << 20;
/// The longest single string that is printed, in bytes. Escaping can make a string six times as long in JSON.
const MAX_STRING_BYTES: usize = MAX_JSON_BYTES / 4;
/// The largest number of values and keys in a body.
const MAX_TOKENS: usize = 1 << 21;

/// Returns the part of a raft entry's payload that is printed, with its secrecy, or `None` if the entry has no body.
pub(super) fn body(kind: LogType, data: &[u8]) -> Result<Option<(&[u8], Secrecy)>> {
    if kind != LogType::Command {
        // A configuration is a map with the list Servers, and an old change of peers is a list of addresses.
        return Ok(if data.is_empty() { None } else { Some((data, Secrecy::ROW)) });
    }
    let command = super::split(data).ok_or(DecodeError::Eof { at: 0 })?;
    // Nomad never decodes the body of a reconcile, so an empty one is valid.
    if command.kind == RECONCILE && command.body.is_empty() {
        return Ok(None);
    }
    // Every valid body is a map. Any other value has no keys that show what is secret in it, so all of it is hidden.
    let secrecy = match Reader::new(command.body).token() {
        Ok(Token::Map(_)) => Secrecy::message(command.kind),
        _ => Secrecy::Secret("Body"),
    };
    Ok(Some((command.body, secrecy)))
}

/// Appends the payload of a raft entry, as in [`Record::data`](crate::evidence::Record), as one JSON value to `out`.
/// Returns false and writes nothing if the entry has no body to print.
pub fn write_body(kind: LogType, data: &[u8], redactor: &mut Redactor, out: &mut Vec<u8>) -> Result<bool> {
    let Some((bytes, secrecy)) = body(kind, data)? else { return Ok(false) };
    BodyTokens::read(bytes)?.write(0, (secrecy, Form::Plain), redactor, out)?;
    Ok(true)
}

/// Checks that [`write_body`] could write the payload.
pub fn check_body(kind: LogType, data: &[u8]) -> Result<()> {
    let Some((bytes, _)) = body(kind, data)? else { return Ok(()) };
    Reader::new(bytes).skip_nested()
}

/// A msgpack value as a flat list of tokens, in which a map can be sorted without being read again. The "position" of a
/// value is the index of its token in that list.
pub struct BodyTokens<'a> {
    bytes: &'a [u8],
    /// Each list or map comes before its items.
    list: Vec<BodyToken<'a>>,
}

struct BodyToken<'a> {
    token: Token<'a>,
    /// The offset in `BodyTokens::bytes` at which the value begins.
    offset: usize,
    /// The position in the list of the first token after the value.
    next: usize,
    /// True for a map whose keys are plain text in ascending order, as in most maps.
    sorted: bool,
}

impl<'a> BodyTokens<'a> {
    /// Splits the msgpack value at the start of `bytes` into tokens.
    pub fn read(bytes: &'a [u8]) -> Result<Self> {
        let mut reader = Reader::new(bytes);
        // Reserve enough capacity that the token list of a typical body is not reallocated.
        let list = Vec::with_capacity((bytes.len() / 4).min(1 << 12));
        let mut tokens = BodyTokens { bytes, list };
        tokens.add(&mut reader, 0)?;
        tokens.bytes = reader.between(0, reader.position());
        Ok(tokens)
    }

    /// Adds the next value with everything inside it, and returns its first token.
    #[inline(always)]
    fn add(&mut self, r: &mut Reader<'a>, depth: usize) -> Result<Token<'a>> {
        let offset = r.position();
        let position = self.list.len();
        let token = match r.short_raw() {
            Some(raw) => Token::Raw(raw),
            None => r.token()?,
        };
        if position == MAX_TOKENS {
            return Err(DecodeError::TooLarge);
        }
        self.list.push(BodyToken { token, offset, next: position + 1, sorted: false });
        if let Token::Array(items @ 1..) | Token::Map(items @ 1..) = token {
            if depth == MAX_DEPTH {
                return Err(DecodeError::Depth { at: offset });
            }
            self.add_items(r, position, items, matches!(token, Token::Map(_)), depth + 1)?;
        }
        Ok(token)
    }

    /// Adds the items of the list or map at `position`. The recursion goes through this function, so that `add` can be
    /// inlined: most tokens are not containers.
    #[inline(never)]
    fn add_items(&mut self, r: &mut Reader<'a>, position: usize, items: u64, is_map: bool, depth: usize) -> Result<()> {
        let mut sorted = is_map;
        let mut previous_key = None;
        for _ in 0..items {
            if is_map {
                if let Token::Raw(key) = self.add(r, depth)?
                    && json_text::is_plain_key(key)
                {
                    sorted &= previous_key.is_none_or(|previous| is_before(previous, key));
                    previous_key = Some(key);
                } else {
                    sorted = false;
                }
            }
            self.add(r, depth)?;
        }
        let next = self.list.len();
        if let Some(container) = self.list.get_mut(position) {
            container.next = next;
            container.sorted = sorted;
        }
        Ok(())
    }

    pub fn token(&self, at: usize) -> Token<'a> {
        self.list.get(at).map_or(Token::Nil, |item| item.token)
    }

    /// Returns the position of the first token after the value at `at`.
    fn next(&self, at: usize) -> usize {
        self.list.get(at).map_or(at, |item| item.next)
    }

    /// Returns the msgpack of the value at a position.
    pub fn bytes(&self, at: usize) -> &'a [u8] {
        let offset_of = |at: usize| self.list.get(at).map_or(self.bytes.len(), |item| item.offset);
        self.bytes.get(offset_of(at)..offset_of(self.next(at))).unwrap_or_default()
    }

    /// Returns the positions of the items of a list. Any other value has none.
    pub fn items(&self, at: usize) -> impl Iterator<Item = usize> {
        let items = if let Token::Array(n) = self.token(at) { n as usize } else { 0 };
        iter::successors(Some(at + 1), |item| Some(self.next(*item))).take(items)
    }

    /// Returns the position of each key of a map, with the position of its value. Any other value has none.
    pub fn pairs(&self, at: usize) -> impl Iterator<Item = (usize, usize)> {
        let pairs = if let Token::Map(n) = self.token(at) { n as usize } else { 0 };
        let pair = |key| (key, self.next(key));
        iter::successors(Some(pair(at + 1)), move |(_, value)| Some(pair(self.next(*value)))).take(pairs)
    }

    /// Returns the key at a position as it is printed. Text stays as it is, and an integer becomes decimal. A map with
    /// a job's name becomes `namespace.id`, and anything else becomes base64.
    pub fn key(&self, at: usize) -> Cow<'a, [u8]> {
        let printed = match self.token(at) {
            Token::Raw(raw) if std::str::from_utf8(raw).is_ok() => return Cow::Borrowed(raw),
            Token::Raw(raw) => STANDARD.encode(raw),
            Token::Int(n) => n.to_string(),
            Token::Uint(n) => n.to_string(),
            _ => match JobName::read(&mut Reader::new(self.bytes(at))) {
                Ok(job) if !job.id.is_empty() => format!("{}.{}", job.namespace, job.id),
                _ => STANDARD.encode(self.bytes(at)),
            },
        };
        Cow::Owned(printed.into_bytes())
    }

    /// Appends the value at a position as JSON to `out`, or nothing if that fails.
    pub fn write(&self, at: usize, class: (Secrecy, Form), redactor: &mut Redactor, out: &mut Vec<u8>) -> Result<()> {
        let start = out.len();
        let limit = out.len().saturating_add(MAX_JSON_BYTES);
        let mut secrets = SecretCollector::default();
        if redactor.is_hiding() {
            self.collect_secrets(at, class, &mut secrets);
        }
        redactor.enter_record(secrets.finish());
        let written = BodyWriter { tokens: self, redactor, out, limit }.value(at, class);
        redactor.leave_record();
        if written.is_err() {
            out.truncate(start);
        }
        written
    }

    /// Collects the secrets in the value at a position, so that their copies in other fields can be hidden too.
    fn collect_secrets(&self, at: usize, (secrecy, form): (Secrecy, Form), secrets: &mut SecretCollector) {
        match self.token(at) {
            Token::Raw(raw) if form == Form::Payload => secrets.add(secrecy, &decompressed(raw)),
            Token::Raw(raw) => secrets.add(secrecy, raw),
            Token::Int(n) if secrecy.hides_number().is_some() => secrets.add(secrecy, n.to_string().as_bytes()),
            Token::Uint(n) if secrecy.hides_number().is_some() => secrets.add(secrecy, n.to_string().as_bytes()),
            Token::Array(_) => {
                for item in self.items(at) {
                    self.collect_secrets(item, (secrecy.item(), form), secrets);
                }
            }
            Token::Map(_) if secrecy != Secrecy::Open => {
                for (key, value) in self.pairs(at) {
                    // Most values are too short to be searched for in other fields.
                    let is_long = match self.token(value) {
                        Token::Raw(raw) => raw.len() >= SHORTEST_COPY,
                        Token::Array(items) | Token::Map(items) => items > 0,
                        Token::Int(_) | Token::Uint(_) => !matches!(secrecy, Secrecy::Fields(_)),
                        _ => false,
                    };
                    if is_long {
                        let key = if let Token::Raw(raw) = self.token(key) { raw.into() } else { self.key(key) };
                        self.collect_secrets(value, self.secrecy_of(value, secrecy, &key), secrets);
                    }
                }
            }
            _ => {}
        }
    }

    /// Returns the secrecy and form of the value at a position, which is the field `key` of a map with the secrecy
    /// `map`. Booleans and empty values are never secret.
    #[inline]
    fn secrecy_of(&self, at: usize, map: Secrecy, key: &[u8]) -> (Secrecy, Form) {
        match self.token(at) {
            Token::Nil | Token::True | Token::False | Token::Int(0) | Token::Uint(0) | Token::Raw([]) => {
                (Secrecy::Open, Form::Plain)
            }
            Token::Int(_) | Token::Uint(_) | Token::Float(_) => (map.of_number(key), Form::Plain),
            _ => map.value(key),
        }
    }
}

/// Returns `a < b`. Most keys differ in their first letters, where a loop is faster than a call of `memcmp`.
#[inline]
fn is_before(a: &[u8], b: &[u8]) -> bool {
    match a.iter().zip(b).find(|(a, b)| a != b) {
        Some((a, b)) => a < b,
        None => a.len() < b.len(),
    }
}

struct BodyWriter<'a, 'o> {
    tokens: &'o BodyTokens<'a>,
    redactor: &'o mut Redactor,
    out: &'o mut Vec<u8>,
    /// The length that `out` may reach.
    limit: usize,
}

impl BodyWriter<'_, '_> {
    fn value(&mut self, at: usize, (secrecy, form): (Secrecy, Form)) -> Result<()> {
        if self.out.len() > self.limit {
            return Err(DecodeError::TooLarge);
        }
        let tokens = self.tokens;
        match tokens.token(at) {
            Token::Raw(raw) | Token::Time(raw) | Token::Ext(raw) if raw.len() > MAX_STRING_BYTES => {
                return Err(DecodeError::TooLarge);
            }
            Token::Nil => self.out.extend_from_slice(b"null"),
            Token::True => self.out.extend_from_slice(b"true"),
            Token::False => self.out.extend_from_slice(b"false"),
            Token::Int(n) => self.redactor.write_number(secrecy, n, self.out, json_text::integer),
            Token::Uint(n) => self.redactor.write_number(secrecy, n, self.out, json_text::integer),
            Token::Float(x) => self.redactor.write_number(secrecy, x, self.out, json_text::float),
            Token::Raw(raw) => self.raw(raw, secrecy, form),
            token @ (Token::Time(raw) | Token::Ext(raw)) => {
                let is_time = matches!(token, Token::Time(_));
                let time = if is_time { GoTime::from_raw(raw).and_then(GoTime::printable) } else { None };
                match (self.redactor.hide(secrecy, raw), time) {
                    (Some(marker), _) => marker.write(self.out),
                    (None, Some(time)) => self.time(time),
                    (None, None) => json_text::base64(self.out, raw),
                }
            }
            Token::Array(0) => self.out.extend_from_slice(b"[]"),
            Token::Map(0) => self.out.extend_from_slice(b"{}"),
            Token::Array(_) => {
                for (i, item) in tokens.items(at).enumerate() {
                    self.out.push(if i == 0 { b'[' } else { b',' });
                    self.value(item, (secrecy.item(), form))?;
                }
                self.out.push(b']');
            }
            Token::Map(_) => {
                if tokens.list.get(at).is_some_and(|map| map.sorted) {
                    for (i, (key, value)) in tokens.pairs(at).enumerate() {
                        let Token::Raw(key) = tokens.token(key) else { continue };
                        self.pair(i, key, json_text::quoted, value, secrecy)?;
                    }
                } else {
                    // If a key occurs twice, the last one counts, as it does in Nomad's decoder.
                    let pairs: BTreeMap<_, _> = tokens.pairs(at).map(|(key, value)| (tokens.key(key), value)).collect();
                    for (i, (key, value)) in pairs.into_iter().enumerate() {
                        self.pair(i, &key, json_text::string_or_base64, value, secrecy)?;
                    }
                }
                self.out.push(b'}');
            }
        }
        Ok(())
    }

    /// Writes pair number `i` of a map that has this secrecy, with the brace or comma before it.
    #[inline(always)]
    fn pair(
        &mut self,
        i: usize,
        key: &[u8],
        write_key: fn(&mut Vec<u8>, &[u8]),
        value: usize,
        secrecy: Secrecy,
    ) -> Result<()> {
        self.out.push(if i == 0 { b'{' } else { b',' });
        write_key(self.out, key);
        self.out.push(b':');
        if self.out.len() > self.limit {
            return Err(DecodeError::TooLarge);
        }
        // Most values are empty. Writing those here saves a call and the lookup of their secrecy.
        match self.tokens.token(value) {
            Token::Nil => self.out.extend_from_slice(b"null"),
            Token::False => self.out.extend_from_slice(b"false"),
            Token::Int(0) | Token::Uint(0) => self.out.push(b'0'),
            Token::Raw([]) => self.out.extend_from_slice(b"\"\""),
            _ => self.value(value, self.tokens.secrecy_of(value, secrecy, key))?,
        }
        Ok(())
    }

    fn time(&mut self, time: GoTime) {
        // Writing to a Vec cannot fail.
        let _ = write!(self.out, "\"{time}\"");
    }

    fn raw(&mut self, raw: &[u8], secrecy: Secrecy, form: Form) {
        let raw = if form == Form::Payload { decompressed(raw) } else { Cow::Borrowed(raw) };
        match (self.redactor.hide(secrecy, &raw), time_at(&raw, form)) {
            (Some(marker), _) => marker.write(self.out),
            (None, Some(time)) => self.time(time),
            (None, None) if matches!(form, Form::Bytes | Form::Payload) => json_text::base64(self.out, &raw),
            (None, None) => self.redactor.write(secrecy, &raw, self.out),
        }
    }
}

/// Returns the time that `raw` holds in a field of this form, if it holds one.
///
/// If the field is not known to hold a time, only Go's binary form of the years 1904 to 2448 and Go's zero time count,
/// because no text begins with those bytes (docs/nomad/storage.md 3.3).
pub fn time_at(raw: &[u8], form: Form) -> Option<GoTime> {
    let is_time = match form {
        Form::Bytes | Form::Payload => false,
        Form::Time => raw.iter().any(|b| !(0x20..0x7f).contains(b)),
        Form::Plain => {
            raw.len() == 15
                && matches!(raw, [1, 0, 0, 0, 0x0e..=0x11, ..] | [1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, ..])
        }
    };
    if is_time { GoTime::from_raw(raw).and_then(GoTime::printable) } else { None }
}

/// Decompresses a dispatch payload, which Nomad compresses with snappy. Other bytes are returned as they are.
fn decompressed(raw: &[u8]) -> Cow<'_, [u8]> {
    // A block's header can claim any length, but no real block expands to more than 64 times its size.
    let claimed = snap::raw::decompress_len(raw).unwrap_or(usize::MAX);
    if claimed > raw.len().saturating_mul(64).min(MAX_STRING_BYTES) {
        return Cow::Borrowed(raw);
    }
    snap::raw::Decoder::new().decompress_vec(raw).map_or(Cow::Borrowed(raw), Cow::Owned)
}

#[cfg(test)]
mod tests;
