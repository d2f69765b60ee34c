//! Defines two compact types for the text in rows: [`Id`] for IDs, which are nearly always UUIDs, and [`Word`] for
//! statuses and other words from small vocabularies.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::{Arc, LazyLock};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The ID of an evaluation, allocation, deployment or node. IDs compare as their text does, but Nomad ignores the case
/// of a UUID. A UUID with capitals is kept as `Text`, so that it prints as it was written.
#[derive(Clone, Eq, Default)]
pub enum Id {
    #[default]
    Empty,
    Uuid([u8; 16]),
    Text(Arc<str>),
}

impl Id {
    pub fn new(text: &str) -> Self {
        if text.is_empty() {
            return Id::Empty;
        }
        match parse_uuid(text.as_bytes()) {
            Some(bytes) => Id::Uuid(bytes),
            None => Id::Text(text.into()),
        }
    }

    pub fn is_empty(&self) -> bool {
        matches!(self, Id::Empty)
    }

    /// Returns the bytes of a UUID, whatever its case.
    #[inline]
    fn uuid(&self) -> Option<[u8; 16]> {
        match self {
            Id::Empty => None,
            Id::Uuid(bytes) => Some(*bytes),
            Id::Text(text) => {
                let mut text: [u8; 36] = text.as_bytes().try_into().ok()?;
                text.make_ascii_lowercase();
                parse_uuid(&text)
            }
        }
    }

    /// Returns the text by which the ID sorts, in which a UUID is in lower case.
    fn sort_text(&self) -> String {
        match self.uuid() {
            Some(bytes) => Id::Uuid(bytes).to_string(),
            None => self.to_string(),
        }
    }
}

impl PartialEq for Id {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Id::Uuid(a), Id::Uuid(b)) => a == b,
            (Id::Empty, other) | (other, Id::Empty) => other.is_empty(),
            (Id::Text(a), Id::Text(b)) if a == b => true,
            _ => self.uuid().is_some_and(|bytes| other.uuid() == Some(bytes)),
        }
    }
}

impl Hash for Id {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        if let Some(bytes) = self.uuid() {
            hasher.write_u128(u128::from_ne_bytes(bytes));
        } else if let Id::Text(text) = self {
            text.hash(hasher);
        }
    }
}

/// The offset of each byte's two digits in the text of a UUID.
const HEX_PAIRS: [usize; 16] = [0, 2, 4, 6, 9, 11, 14, 16, 19, 21, 24, 26, 28, 30, 32, 34];
const HEX_DIGITS: &[u8; 16] = b"0123456789abcdef";

/// The value of each hexadecimal digit, and 0xff for other bytes. The digits of a UUID are random, so a branch that
/// tells letters from numerals would often be mispredicted.
const DIGIT_VALUES: [u8; 256] = {
    let mut values = [0xff; 256];
    let mut value = 0;
    while value < HEX_DIGITS.len() {
        values[HEX_DIGITS[value] as usize] = value as u8;
        value += 1;
    }
    values
};

fn nibble(digit: u8) -> Option<u8> {
    let value = DIGIT_VALUES[usize::from(digit)];
    if value < 16 { Some(value) } else { None }
}

fn parse_uuid(text: &[u8]) -> Option<[u8; 16]> {
    if text.len() != 36 || [8, 13, 18, 23].iter().any(|&i| text[i] != b'-') {
        return None;
    }
    let mut out = [0; 16];
    for (byte, at) in out.iter_mut().zip(HEX_PAIRS) {
        *byte = nibble(text[at])? << 4 | nibble(text[at + 1])?;
    }
    Some(out)
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Id::Empty => Ok(()),
            Id::Text(text) => f.write_str(text),
            Id::Uuid(bytes) => {
                let mut text = [b'-'; 36];
                for (byte, at) in bytes.iter().zip(HEX_PAIRS) {
                    text[at] = HEX_DIGITS[usize::from(byte >> 4)];
                    text[at + 1] = HEX_DIGITS[usize::from(byte & 0xf)];
                }
                f.write_str(std::str::from_utf8(&text).map_err(|_| fmt::Error)?)
            }
        }
    }
}

impl Serialize for Id {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Id {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(|text| Id::new(&text))
    }
}

impl fmt::Debug for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

impl PartialOrd for Id {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Id {
    fn cmp(&self, other: &Self) -> Ordering {
        match (self, other) {
            (Id::Uuid(a), Id::Uuid(b)) => u128::from_be_bytes(*a).cmp(&u128::from_be_bytes(*b)),
            _ => self.sort_text().cmp(&other.sort_text()),
        }
    }
}

/// A status, a job type or a similar word. The words that Nomad is known to write need no allocation.
#[derive(Clone, Default, PartialEq, Eq, Serialize)]
pub struct Word(Cow<'static, str>);

/// The words that Nomad writes, frequent ones first.
static WORDS: LazyLock<Vec<&str>> = LazyLock::new(|| {
    let words = "pending running complete run dead batch service job-register job-deregister stop ready eligible failed \
                 lost unknown blocked canceled cancelled successful system sysbatch _core periodic-job queued-allocs \
                 deployment-watcher alloc-failure alloc-stop node-update node-drain job-scaling scheduled down \
                 disconnected initializing ineligible evict paused unblocking preemption reconnect rolling-update \
                 failed-follow-up max-plan-attempts max-disconnect-timeout";
    words.split(' ').collect()
});

impl Word {
    pub const EMPTY: Word = Word::from_static("");
    pub const PENDING: Word = Word::from_static("pending");
    pub const RUNNING: Word = Word::from_static("running");
    pub const DEAD: Word = Word::from_static("dead");

    const fn from_static(text: &'static str) -> Self {
        Word(Cow::Borrowed(text))
    }

    pub fn new(text: &str) -> Self {
        if text.is_empty() {
            return Word::EMPTY;
        }
        match WORDS.iter().find(|word| **word == text) {
            Some(word) => Word::from_static(word),
            None => Word(Cow::Owned(text.to_owned())),
        }
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl PartialEq<&str> for Word {
    fn eq(&self, other: &&str) -> bool {
        self.0 == *other
    }
}

impl fmt::Display for Word {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl<'de> Deserialize<'de> for Word {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(|text| Word::new(&text))
    }
}

impl fmt::Debug for Word {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_prints_as_it_was_written() {
        for text in ["", "8beab86a-50b2-f8ef-dd7b-1c81ab8d2d16", "8BEAB86A-50b2-f8ef-dd7b-1c81ab8d2d16", "node-1"] {
            assert_eq!(Id::new(text).to_string(), text);
        }
    }

    #[test]
    fn only_a_uuid_ignores_case() {
        let text = "beeab86a-50b2-f8ef-dd7b-1c81ab8d2d16";
        let [lower, upper] = [Id::new(text), Id::new(&text.to_uppercase())];
        assert!(lower.cmp(&upper).is_eq());
        assert!(std::collections::HashSet::from([lower]).contains(&upper));
        assert_ne!(Id::new("node-1"), Id::new("NODE-1"));
    }

    #[test]
    fn ids_order_as_their_texts_do() {
        let mut texts = ["b0000000-0000-0000-0000-000000000000", "b", "a0000000-0000-0000-0000-000000000001", "", "zz"];
        let mut ids: Vec<Id> = texts.iter().map(|t| Id::new(t)).collect();
        ids.sort();
        texts.sort_unstable();
        assert_eq!(ids.iter().map(Id::to_string).collect::<Vec<_>>(), texts);
    }
}
