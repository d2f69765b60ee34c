//! What only a log in JSON has: a line for each entry, and keys that somebody may have typed.

use super::EntryText;
use super::lines::FileLines;
use crate::evidence::msgpack::{DecodeError, Reader, Token};
use crate::types::{Index, text};

/// A message quotes at most this many characters of a key.
const LONGEST_KEY: usize = 40;

#[derive(Debug)]
pub struct JsonFacts {
    pub(super) lines: FileLines,
    /// By index.
    pub(super) entries: Vec<EntryText>,
    pub(super) has_times: bool,
    /// True if entry 1 is a command. A server's first entry is the configuration of its cluster.
    pub begins_with_command: bool,
}

impl JsonFacts {
    /// Returns a note for each thing that the JSON does not preserve.
    pub fn losses(&self) -> Vec<&'static str> {
        let mut notes = vec![
            "the log is read from JSON, which does not preserve binary values; counts and statuses do not depend on them",
        ];
        if !self.has_times {
            notes.push("the JSON has no AppendedAt: when an entry was appended is not known");
        }
        notes
    }

    /// Returns the last index that is missing before an entry, or `None` if the entries count up from 1.
    pub fn last_missing(&self) -> Option<Index> {
        self.last_missing_between_entries().or_else(|| {
            let first = self.entries.first()?.index;
            (first > Index(1)).then(|| first.prev())
        })
    }

    pub fn last_missing_between_entries(&self) -> Option<Index> {
        let mut pairs = self.entries.iter().zip(self.entries.iter().skip(1));
        pairs.rfind(|(earlier, later)| earlier.index.next() < later.index).map(|(_, later)| later.index.prev())
    }

    pub(super) fn entry(&self, index: Index) -> Option<&EntryText> {
        self.entries.get(self.entries.binary_search_by_key(&index, |entry| entry.index).ok()?)
    }

    /// Says which key of an entry is wrong. The offset in `error` is in the `payload`, which is not in the file.
    pub(crate) fn explain(&self, index: Index, payload: &[u8], error: DecodeError) -> Option<String> {
        let why = match error {
            DecodeError::Eof { .. } if payload.len() == 1 => "the entry has no Body".to_owned(),
            DecodeError::Type { at, wanted, found } => {
                format!("{} holds {found} where {wanted} belongs", key_path(payload, at)?)
            }
            _ => return None,
        };
        Some(format!("{}: {why}", self.lines.place(self.entry(index)?.offset)))
    }
}

/// Returns the keys that lead to the value at an offset of a command, as in `Body.Job.TaskGroups[0].Count`.
fn key_path(payload: &[u8], offset: usize) -> Option<String> {
    let mut path = String::from("Body");
    let mut reader = Reader::at(payload, 1);
    while reader.position() < offset {
        let (count, has_keys) = match reader.token().ok()? {
            Token::Map(count) => (count, true),
            Token::Array(count) => (count, false),
            _ => break,
        };
        for position in 0..count {
            let key = if has_keys { reader.key().ok()? } else { None };
            let mut after = reader.clone();
            after.skip().ok()?;
            if after.position() <= offset {
                reader = after;
                continue;
            }
            path += &match key {
                Some(key) => format!(".{}", text::cut(&String::from_utf8_lossy(key), LONGEST_KEY)),
                None => format!("[{position}]"),
            };
            break;
        }
    }
    Some(path)
}
