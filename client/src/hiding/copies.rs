//! Finds known secrets in a text, even if a program has escaped, wrapped or cut them.
//!
//! Both the secrets and the text are unescaped first, and each byte of the text remembers where it came from. The
//! secrets are kept in a sorted map. At each position of the text, the neighbours of the remaining text in that map are
//! the secrets that can begin there. A hash set of their first bytes lets the search skip most positions.

use std::collections::BTreeMap;
use std::ops::Bound;

use foldhash::HashSet;

use super::forms::{is_address, is_plain_path};
use super::{SHORTEST_COPY, SecretSpan};

/// Even a value that is certain to be a secret is not searched for if it has fewer bytes.
const SHORTEST_WORD: usize = 4;
/// A longer secret is stored in pieces of this size, which bounds the time for each position in a text.
const PIECE_BYTES: usize = 256;

#[derive(Default)]
pub struct KnownSecrets {
    /// The keys are unescaped.
    secrets: BTreeMap<Vec<u8>, KnownSecret>,
    /// The first bytes of each key in `secrets`.
    prefixes: HashSet<[u8; SHORTEST_WORD]>,
}

#[derive(Clone, Copy)]
struct KnownSecret {
    /// The name of the marker that replaces the secret.
    marker: &'static str,
    /// A short secret counts only as a whole word.
    is_short: bool,
    /// This many bytes at the end only serve to recognise the secret, and stay readable.
    readable_end: usize,
}

impl KnownSecrets {
    /// Adds a value unless it is so short that it could be any word.
    pub fn add(&mut self, marker: &'static str, value: &str) {
        if value.len() >= SHORTEST_COPY {
            self.add_even_if_short(marker, value);
        }
    }

    pub fn add_even_if_short(&mut self, marker: &'static str, value: &str) {
        self.insert(value, KnownSecret { marker, is_short: value.len() < SHORTEST_COPY, readable_end: 0 });
    }

    /// Adds the start of a value as a secret, such as the host before a port. A short start is hidden only where the
    /// rest of the value follows it.
    pub fn add_start_of(&mut self, marker: &'static str, value: &str, start: &str) {
        if start.len() >= SHORTEST_COPY {
            self.add(marker, start);
        } else if !start.is_empty() && value.len() >= SHORTEST_COPY {
            self.insert(value, KnownSecret { marker, is_short: false, readable_end: value.len() - start.len() });
        }
    }

    fn insert(&mut self, value: &str, secret: KnownSecret) {
        for spelling in [value.to_owned(), value.replace('%', "%25"), value.replace('\t', "\\t")] {
            let bytes = Unescaped::of(&spelling).bytes;
            // The pieces overlap, so that their matches in a text merge into one marker.
            let pieces = bytes.windows(PIECE_BYTES).step_by(PIECE_BYTES / 2).chain(bytes.rchunks(PIECE_BYTES).take(1));
            for piece in pieces {
                if let Some(prefix) = piece.first_chunk() {
                    self.prefixes.insert(*prefix);
                    let stored = self.secrets.entry(piece.to_vec()).or_insert(secret);
                    stored.readable_end = stored.readable_end.min(secret.readable_end);
                }
            }
        }
    }

    /// Returns the parts of a text that are a known secret, or the start of one that was cut off.
    pub fn copies_in(&self, text: &str) -> Vec<SecretSpan> {
        let Unescaped { bytes, sources } = Unescaped::of(text);
        let mut spans = Vec::new();
        for (at, source) in sources.iter().enumerate() {
            let rest = bytes.get(at..bytes.len().min(at + PIECE_BYTES)).unwrap_or_default();
            if !rest.first_chunk().is_some_and(|prefix| self.prefixes.contains(prefix)) {
                continue;
            }
            for (value, secret) in self.candidates(rest) {
                let length = common_length(value, rest);
                let Some(last) = sources.get(at + length - 1) else { continue };
                let range = source.start..last.end;
                let before = text.get(..range.start).unwrap_or_default();
                let after = text.get(range.end..).unwrap_or_default();
                let is_word = !before.ends_with(char::is_alphanumeric) && !after.starts_with(char::is_alphanumeric);
                let is_copy = if length == value.len() {
                    is_word || !secret.is_short
                } else {
                    is_cut(text.get(range.clone()).unwrap_or_default(), after)
                };
                let hidden_length = length.min(value.len().saturating_sub(secret.readable_end)).max(1);
                if is_copy && let Some(last_hidden) = sources.get(at + hidden_length - 1) {
                    spans.push(SecretSpan { range: range.start..last_hidden.end, name: secret.marker });
                }
            }
        }
        spans
    }

    /// Returns the secrets that share the longest start with a text, and the longest secret with which the text begins.
    fn candidates(&self, text: &[u8]) -> Vec<(&Vec<u8>, &KnownSecret)> {
        let mut candidates = Vec::new();
        if let Some(next) = self.secrets.range::<[u8], _>((Bound::Excluded(text), Bound::Unbounded)).next() {
            candidates.push(next);
        }
        // Each round takes the last secret that sorts at or before `start`, and cuts `start` to what the two share.
        let mut start = text;
        while let Some((value, secret)) =
            self.secrets.range::<[u8], _>((Bound::Unbounded, Bound::Included(start))).next_back()
        {
            candidates.push((value, secret));
            start = &start[..common_length(value, start)];
            if start.len() == value.len() || start.len() < SHORTEST_WORD {
                break;
            }
        }
        candidates.retain(|(value, _)| value.get(..SHORTEST_WORD) == text.get(..SHORTEST_WORD));
        candidates
    }
}

fn common_length(a: &[u8], b: &[u8]) -> usize {
    a.iter().zip(b).take_while(|(a, b)| a == b).count()
}

/// Returns true if a secret seems to be cut off after `start`: the text or the line ends there, or an ellipsis follows.
/// A plain path or an IP address never counts as a cut secret.
fn is_cut(start: &str, after: &str) -> bool {
    let ends_line = start.len() >= SHORTEST_COPY && (after.starts_with('\n') || start.contains('\n'));
    let has_sign = after.is_empty() || after.starts_with("..") || after.starts_with('…') || ends_line;
    let first_line = start.lines().next().unwrap_or_default();
    has_sign && !is_plain_path(first_line) && !is_address(first_line)
}

/// A text in a form that is the same however it was escaped. It has no backslashes, single quotes or line feeds.
struct Unescaped {
    bytes: Vec<u8>,
    /// For each byte, this has the range of its character or escape in the original text.
    sources: Vec<std::ops::Range<usize>>,
}

impl Unescaped {
    fn of(text: &str) -> Self {
        let mut plain = Unescaped { bytes: Vec::new(), sources: Vec::new() };
        let mut at = 0;
        while let Some(rest) = text.get(at..).filter(|rest| !rest.is_empty()) {
            let mut buffer = [0; 4];
            let (bytes, length) = first_character(rest, &mut buffer);
            for &byte in bytes.iter().filter(|byte| !matches!(byte, b'\\' | b'\'' | b'\n' | 0)) {
                plain.bytes.push(if byte == b'+' { b' ' } else { byte });
                plain.sources.push(at..at + length);
            }
            at += length;
        }
        plain
    }
}

/// Returns the bytes of the character or escape with which a text begins, and its length in the text.
fn first_character<'b>(text: &str, buffer: &'b mut [u8; 4]) -> (&'b [u8], usize) {
    const ENTITIES: [(&str, char); 5] =
        [("&amp;", '&'), ("&lt;", '<'), ("&gt;", '>'), ("&quot;", '"'), ("&#39;", '\'')];
    let first = text.chars().next().unwrap_or_default();
    let parse_hex = |start: usize, end: usize| u32::from_str_radix(text.get(start..end)?, 16).ok();
    let escaped = match text.as_bytes() {
        [b'\\', b'u', ..] => parse_hex(2, 6).and_then(char::from_u32).map(|letter| (letter, 6)),
        [b'&', ..] => {
            ENTITIES.iter().find(|(name, _)| text.starts_with(name)).map(|(name, letter)| (*letter, name.len()))
        }
        [b'%', ..] | [b'\\', b'x', ..] => {
            let length = if first == '%' { 3 } else { 4 };
            if let Some(byte) = parse_hex(length - 2, length) {
                *buffer = byte.to_le_bytes();
                return (buffer.split_at(1).0, length);
            }
            None
        }
        _ => None,
    };
    let (letter, length) = escaped.unwrap_or((first, first.len_utf8()));
    (letter.encode_utf8(buffer).as_bytes(), length)
}
