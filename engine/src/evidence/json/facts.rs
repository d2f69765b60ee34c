//! The facts that only a log in JSON has, such as the line of each entry. They serve to explain mistakes in a file that
//! somebody may have written by hand.

use std::ops::RangeInclusive;
use std::sync::Arc;

use super::EntryText;
use super::lines::FileLines;
use crate::evidence::msgpack::{DecodeError, Reader, Token};
use crate::types::{Index, text};

/// A message quotes at most this many characters of a key.
const MAX_KEY_CHARS: usize = 40;

/// The position of each entry in one file.
#[derive(Debug)]
pub(super) struct EntryPlaces {
    pub lines: FileLines,
    /// The entries, sorted by index.
    pub entries: Vec<EntryText>,
}

impl EntryPlaces {
    pub fn entry(&self, index: Index) -> Option<&EntryText> {
        self.entries.get(self.entries.binary_search_by_key(&index, |entry| entry.index).ok()?)
    }

    /// Returns the indexes that are missing before each entry, in order.
    pub fn gaps(&self) -> Vec<RangeInclusive<Index>> {
        let mut gaps = Vec::new();
        let mut expected = Index(1);
        for entry in &self.entries {
            if expected < entry.index {
                gaps.push(expected..=entry.index.prev());
            }
            expected = entry.index.next();
        }
        gaps
    }
}

/// What is known about a log that was read from one or more JSON files.
#[derive(Clone, Debug)]
pub struct JsonFacts {
    /// An entry that several files have is read from the first of them.
    pub(super) files: Vec<Arc<EntryPlaces>>,
    /// The indexes that are missing before an entry, in order.
    pub(super) gaps: Vec<RangeInclusive<Index>>,
    /// A sentence for each text that was meant as an entry and is not used, although no index is missing for it.
    pub(super) doubts: Vec<String>,
    /// True if the entries have the key `AppendedAt`.
    pub(super) has_times: bool,
    /// True if entry 1 is a command. A server's first entry is the configuration of its cluster.
    pub begins_with_command: bool,
}

impl JsonFacts {
    /// Returns the facts of a log after the `other` log has `filled` its gaps. Each filled range ends where its gap
    /// ends. A log that was not read from JSON has no facts, and is passed as `None`.
    pub(crate) fn of_join(log: Option<&Self>, other: Option<&Self>, filled: &[RangeInclusive<Index>]) -> Option<Self> {
        let Some(log) = log else {
            // Only `other` is JSON. The remaining gaps are in a server's store, so they are not gaps of the JSON.
            return Some(JsonFacts { gaps: Vec::new(), ..other?.clone() });
        };
        let mut joined = log.clone();
        for gap in &mut joined.gaps {
            if let Some(fill) = filled.iter().find(|fill| fill.end() == gap.end()) {
                *gap = *gap.start()..=fill.start().prev();
            }
        }
        joined.gaps.retain(|gap| !gap.is_empty());
        if let Some(other) = other {
            joined.files.extend_from_slice(&other.files);
            joined.has_times &= other.has_times;
            joined.begins_with_command |= other.begins_with_command;
        }
        Some(joined)
    }

    /// Returns the doubts about this file's entries, for an answer that also rests on other files.
    pub(crate) fn doubts_naming(&self, path: &str) -> Vec<String> {
        self.doubts.iter().map(|doubt| format!("{path}: {doubt}")).collect()
    }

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
        self.gaps.last().map(|gap| *gap.end())
    }

    /// Returns the last missing index, unless the only gap is the one before the first entry.
    pub fn last_missing_between_entries(&self) -> Option<Index> {
        let gap = self.gaps.last()?;
        (*gap.start() > Index(1)).then_some(*gap.end())
    }

    /// Returns the position of an entry in its file, such as `line 3`.
    pub(crate) fn place(&self, index: Index) -> Option<String> {
        self.files.iter().find_map(|file| Some(file.lines.place(file.entry(index)?.offset)))
    }

    /// Says which key of an entry has caused a decoding `error`. The error's offset refers to the msgpack `payload`, so
    /// it would not help the user to find the mistake in the file.
    pub(crate) fn explain(&self, index: Index, payload: &[u8], error: DecodeError) -> Option<String> {
        let why = match error {
            DecodeError::Eof { .. } if payload.len() == 1 => "the entry has no Body".to_owned(),
            DecodeError::Type { at, wanted, found } => {
                format!("{} holds {found} where {wanted} belongs", key_path(payload, at)?)
            }
            _ => return None,
        };
        Some(format!("{}: {why}", self.place(index)?))
    }
}

/// Returns the keys that lead to the value at an offset of a command, as in `Body.Job.TaskGroups[0].Count`.
fn key_path(payload: &[u8], offset: usize) -> Option<String> {
    let mut path = String::from("Body");
    let mut reader = Reader::at(payload, 1);
    // The reader starts after the type byte. Each round descends into the item that contains the offset.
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
                Some(key) => format!(".{}", text::cut(&String::from_utf8_lossy(key), MAX_KEY_CHARS)),
                None => format!("[{position}]"),
            };
            break;
        }
    }
    Some(path)
}
