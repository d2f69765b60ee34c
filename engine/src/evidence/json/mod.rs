//! This module reads a log that `nomad operator raft logs` or `raftscope logs` printed as JSON. The file is either one
//! array or a sequence of objects.
//!
//! `contents` scans the file once with `split` to find the offset of each entry. When a caller asks for an entry,
//! `head` reads its keys and `encode` turns its body back into msgpack, so later code treats it like an entry from any
//! other store. `facts` and `lines` let a message name the key and the line of a mistake.

mod contents;
pub(crate) mod encode;
mod facts;
mod head;
mod lines;
mod split;

use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;

use super::file::{File, Pieces};
use super::log::{Damage, DamageKind, EvidenceError, Log, LogFacts, LogSink, Record, Remarks};
use super::sequence::Sequence;
use crate::types::{Index, IndexSpan};
use contents::{JsonContents, LostText};
use facts::EntryPlaces;
#[doc(hidden)]
pub use facts::JsonFacts;
use head::Head;

/// A function that returns the number of a message type for its name. The caller supplies it, because this module does
/// not know Nomad's messages.
pub type TypeNumber = fn(&str) -> Option<u8>;

/// A log in a JSON file. Only the position of each entry is kept in memory.
#[derive(Debug)]
pub struct JsonLog {
    pub(super) file: File,
    numbers: TypeNumber,
    places: Arc<EntryPlaces>,
    facts: JsonFacts,
    /// The unreadable texts, in the order of the file.
    lost: Vec<LostText>,
    pub(super) remarks: Remarks,
}

/// The position of an entry's text in the file.
#[derive(Clone, Copy, Debug)]
struct EntryText {
    index: Index,
    offset: u64,
    len: u32,
}

/// Returns true if a file that begins with `head` may be a JSON log. Stray lines, such as a warning from sudo, can come
/// before the JSON.
pub(super) fn looks_like(head: &[u8]) -> bool {
    let text = head.split(|byte| *byte == 0).next().unwrap_or_default();
    begins_with_bracket(text) || has_entry(text)
}

/// Returns true if the text has a key that gives the type of a log entry.
pub(super) fn has_entry(text: &[u8]) -> bool {
    [split::FIRST_KEY, b"\"CommandType\""].iter().any(|key| memchr::memmem::find(text, key).is_some())
}

/// A stricter test than [`looks_like`], for files that were found in a folder. It rejects a manual or a script that
/// quotes an entry.
pub(super) fn begins_with_entries(head: &[u8]) -> bool {
    const MAX_STRAY_LINES: usize = 5;
    let has_index = memchr::memmem::find(head, b"\"Index\"").is_some();
    let mut first_lines = head.split(|byte| *byte == b'\n').take(MAX_STRAY_LINES + 1);
    has_entry(head) && has_index && first_lines.any(begins_with_bracket)
}

fn begins_with_bracket(text: &[u8]) -> bool {
    let text = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text);
    matches!(text.trim_ascii_start(), [b'[' | b'{', ..])
}

impl JsonLog {
    /// Reads through the file once to find its entries. Returns `None` if nothing in it is an entry.
    pub fn open(file: File, numbers: TypeNumber) -> io::Result<Option<Self>> {
        let Some(JsonContents { places, facts, lost, remarks }) = contents::read(&file)? else { return Ok(None) };
        Ok(Some(JsonLog { file, numbers, places, facts, lost, remarks }))
    }

    /// Reads an entry, and stores its payload in `data`. The outer error means that the file cannot be read, and the
    /// inner one says what is wrong with the entry.
    fn record<'d>(
        &self,
        entry: &EntryText,
        pieces: &mut Pieces,
        data: &'d mut Vec<u8>,
    ) -> Result<Result<Record<'d>, String>, EvidenceError> {
        let text = pieces.read(entry.offset, entry.len as usize);
        let text = text.map_err(|source| EvidenceError::Io { path: self.file.path().into(), source })?;
        data.clear();
        let record = Head::parse(text).map_err(|error| error.to_string()).and_then(|head| {
            let kind = head.decode(self.numbers, data)?;
            let term = head.term.unwrap_or_default();
            Ok(Record { index: entry.index, term, kind, data, appended_at: head.appended_at })
        });
        Ok(record.map_err(|why| format!("{}: {why}", self.places.lines.place(entry.offset))))
    }
}

impl Log for JsonLog {
    fn facts(&self) -> LogFacts<'_> {
        LogFacts { json: Some(&self.facts), ..LogFacts::default() }
    }

    fn bounds(&self) -> IndexSpan {
        let entries = &self.places.entries;
        Some((entries.first()?.index, entries.last()?.index))
    }

    fn scan(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        let start = *range.start();
        let end = *range.end();
        let starts_inside = self.bounds().is_some_and(|(first, _)| start > first);
        let mut sequence = Sequence::new(starts_inside.then_some(start), end, sink);
        let mut lost_texts = self.lost.iter().filter(|lost| !starts_inside || lost.after >= start.prev()).peekable();
        let mut pieces = Pieces::new(self.file.clone());
        let mut data = Vec::new();
        let from = self.places.entries.partition_point(|entry| entry.index < start);
        for entry in self.places.entries.get(from..).unwrap_or_default() {
            while let Some(lost) = lost_texts.next_if(|lost| lost.after < entry.index) {
                sequence.hole(lost.damage.clone());
            }
            let flow = match self.record(entry, &mut pieces, &mut data)? {
                Ok(record) => sequence.entry(record),
                // The entry's index could be read, so the damage has that index even if it is next to a gap.
                Err(detail) => {
                    let kind = DamageKind::UndecodableEntry;
                    let damage = Damage { kind, offset: Some(entry.offset), ..Damage::somewhere(detail) };
                    sequence.lost(entry.index, entry.index, damage)
                }
            };
            if flow.is_break() {
                return Ok(());
            }
        }
        for lost in lost_texts {
            sequence.hole(lost.damage.clone());
        }
        // The scan ends here, so it does not matter whether the sink asks to stop.
        let _ = sequence.finish(None);
        Ok(())
    }

    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        let Some(entry) = self.places.entry(index) else { return Ok(None) };
        let mut data = Vec::new();
        let record = self.record(entry, &mut Pieces::new(self.file.clone()), &mut data)?;
        record.map(|record| Some(record.data.to_vec())).map_err(|why| EvidenceError::Unreadable {
            path: self.file.path().into(),
            detail: format!("entry {index}, {why}"),
        })
    }
}
