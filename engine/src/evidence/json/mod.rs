//! This module reads a log that `nomad operator raft logs` or `raftscope logs` printed as JSON. The file is either one
//! array or a sequence of objects.
//!
//! `JsonLog` scans the file once with `split` to find the offset of each entry. When a caller asks for an entry,
//! `encode` turns its body back into msgpack, so later code treats it like an entry from any other store.

pub(crate) mod encode;
mod split;

use std::io;
use std::ops::RangeInclusive;

use jiff::Timestamp;
use serde::Deserialize;
use serde_json::value::RawValue;

use super::file::{File, Pieces};
use super::log::{Damage, DamageKind, EvidenceError, Log, LogSink, LogType, Record, Remarks};
use super::sequence::{BadEntry, Sequence};
use crate::types::{Index, IndexSpan, Term};
use split::ObjectFault;

/// The message type whose body has maps as keys.
const BATCH_DEREGISTER: u8 = 26;

/// What this form has lost, for a note.
const LOST: &str = "the log is read from JSON, which does not preserve binary values; counts and statuses do not \
                    depend on them";

/// More places that cannot be read are not told apart.
const MOST_LOST: usize = 1000;

/// The number of a message type by its name. Only Nomad has names.
pub type TypeNumber = fn(&str) -> Option<u8>;

#[derive(Debug)]
pub struct JsonLog {
    pub(super) file: File,
    numbers: TypeNumber,
    /// By index.
    entries: Vec<EntryText>,
    /// What cannot be read and may have been an entry, behind the entry of which index, in the order of the file.
    lost: Vec<(Index, Damage)>,
    pub(super) remarks: Remarks,
}

/// Where an entry stands.
#[derive(Clone, Copy, Debug)]
struct EntryText {
    index: Index,
    offset: u64,
    len: u32,
}

/// The head of an entry. A number stands where Nomad knows no name.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Head<'a> {
    #[serde(rename = "LogType")]
    kind: Option<NameOrNumber>,
    index: Index,
    #[serde(default)]
    term: Term,
    command_type: Option<NameOrNumber>,
    #[serde(default)]
    ignore_unknown_type_flag: bool,
    appended_at: Option<Timestamp>,
    #[serde(borrow)]
    body: Option<&'a RawValue>,
    error: Option<String>,
}

impl<'a> Head<'a> {
    /// An entry with a CommandType needs no LogType, because it can only be a command.
    fn parse(text: &'a [u8]) -> serde_json::Result<Self> {
        let head: Head<'_> = serde_json::from_slice(text)?;
        if head.kind.is_none() && head.command_type.is_none() {
            return Err(serde::de::Error::custom("it has neither a CommandType nor a LogType"));
        }
        Ok(head)
    }
}

#[derive(Deserialize)]
#[serde(untagged)]
enum NameOrNumber {
    Number(u64),
    Name(String),
}

impl NameOrNumber {
    fn log_type(&self) -> Option<LogType> {
        match self {
            NameOrNumber::Number(n) => Some(LogType::from_number(*n)),
            NameOrNumber::Name(name) => {
                let known = (0..6).map(LogType::from_number).find(|kind| kind.name() == *name);
                known.or_else(|| name.parse().ok().map(LogType::from_number))
            }
        }
    }

    fn message_type(&self, numbers: TypeNumber) -> Option<u8> {
        let number = match self {
            NameOrNumber::Number(n) => u8::try_from(*n).ok(),
            NameOrNumber::Name(name) => numbers(name),
        };
        number.filter(|n| *n < 128)
    }
}

/// Whether a file that begins with `head` may be a JSON log. Stray lines, such as a warning of sudo, can come first.
pub(super) fn looks_like(head: &[u8]) -> bool {
    let text = head.split(|byte| *byte == 0).next().unwrap_or_default();
    begins_with_bracket(text) || has_entry(text)
}

/// Returns true if the text has a key that gives the type of a log entry.
pub(super) fn has_entry(text: &[u8]) -> bool {
    [split::FIRST_KEY, b"\"CommandType\""].iter().any(|key| memchr::memmem::find(text, key).is_some())
}

/// A stricter test for files that nobody named: it passes over a manual or script that quotes an entry.
pub(super) fn begins_with_entries(head: &[u8]) -> bool {
    const MOST_STRAY_LINES: usize = 5;
    let has = |key: &[u8]| memchr::memmem::find(head, key).is_some();
    let mut first_lines = head.split(|byte| *byte == b'\n').take(MOST_STRAY_LINES + 1);
    has_entry(head) && has(b"\"Index\"") && first_lines.any(begins_with_bracket)
}

fn begins_with_bracket(text: &[u8]) -> bool {
    let text = text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text);
    matches!(text.trim_ascii_start(), [b'[' | b'{', ..])
}

impl JsonLog {
    /// Goes through the file once. `None` when nothing in it is an entry.
    pub fn open(file: File, numbers: TypeNumber) -> io::Result<Option<Self>> {
        let mut log = JsonLog { file, numbers, entries: Vec::new(), lost: Vec::new(), remarks: Remarks::default() };
        log.remarks.notes.push(LOST.to_string());
        let (mut clocks, mut before) = (false, Index(0));
        // Objects that are no entries.
        let (mut strangers, mut first_stranger) = (0, 0);
        // The problem with the first object that is meant to be an entry, if no good one precedes it.
        let mut bad_start = None;
        let mut first_too_long = None;
        split::objects(&log.file, |offset, object| {
            let detail = match object.map(|text| (text, Head::parse(text))) {
                Ok((text, Ok(head))) if head.index > Index(0) => {
                    clocks |= head.appended_at.is_some();
                    if log.entries.is_empty() && head.index == Index(1) && bad_start.is_none() {
                        // Whatever precedes entry 1 is stray text.
                        log.lost.clear();
                    }
                    before = head.index;
                    return log.entries.push(EntryText { index: before, offset, len: text.len() as u32 });
                }
                Ok((text, Err(error))) if error.is_data() && !is_like_entry(text) => {
                    first_stranger = if strangers == 0 { offset } else { first_stranger };
                    strangers += 1;
                    return;
                }
                Ok((text, Err(error))) => {
                    let detail = format!("the object at byte {offset} is damaged: {error}");
                    if log.entries.is_empty() && has_entry(text) {
                        bad_start.get_or_insert_with(|| detail.clone());
                    }
                    detail
                }
                Ok(_) => format!("the entry at byte {offset} has index 0"),
                Err(fault) => {
                    if fault == ObjectFault::TooLong {
                        first_too_long.get_or_insert_with(|| fault.words(offset));
                    }
                    fault.words(offset)
                }
            };
            if log.lost.len() < MOST_LOST {
                log.lost.push((before, Damage { offset: Some(offset), ..Damage::somewhere(detail) }));
            }
        })?;
        if log.entries.is_empty() {
            let error = |why| io::Error::new(io::ErrorKind::InvalidData, format!("no entry can be read: {why}"));
            return bad_start.or(first_too_long).map_or(Ok(None), |why| Err(error(why)));
        }
        let Remarks { notes, doubts } = &mut log.remarks;
        notes.extend(bad_start.map(|why| format!("the first entry cannot be read: {why}")));
        if !begins_with_bracket(&log.file.read_up_to(0, 4096)?) {
            notes.push("ignoring the text before the first entry".into());
        }
        if strangers > 0 {
            notes.push(format!(
                "{strangers} objects are not log entries, the first at byte {first_stranger}; they are not read"
            ));
        }
        if !clocks {
            notes.push("the JSON has no AppendedAt: when an entry was appended is not known".into());
        }
        if !log.entries.is_sorted_by(|a, b| a.index < b.index) {
            notes.push("the entries in the file are out of order, so they were sorted by index".into());
            log.entries.sort_by_key(|entry| entry.index);
            let text = |entry: &EntryText| log.file.read_up_to(entry.offset, entry.len as usize).unwrap_or_default();
            let mut differ = false;
            let before = log.entries.len();
            log.entries.dedup_by(|b, a| {
                a.index == b.index && {
                    differ = differ || text(a) != text(b);
                    true
                }
            });
            let twice = before - log.entries.len();
            if differ {
                doubts.push(format!("{twice} indexes appear twice, with other content; the first of each is read"));
            } else if twice > 0 {
                notes.push(format!("{twice} indexes appear twice; the first of each is read"));
            }
        }
        Ok(Some(log))
    }

    /// An entry, with its payload in `data`; or what is wrong with it.
    fn record<'d>(
        &self,
        entry: &EntryText,
        pieces: &mut Pieces,
        data: &'d mut Vec<u8>,
    ) -> Result<Result<Record<'d>, String>, EvidenceError> {
        let text = pieces.read(entry.offset, entry.len as usize);
        let text = text.map_err(|source| EvidenceError::Io { path: self.file.path().into(), source })?;
        data.clear();
        let head = Head::parse(text).map_err(|error| error.to_string());
        Ok(match head.and_then(|head| Ok((decode(&head, self.numbers, data)?, head))) {
            Ok((kind, Head { term, appended_at, .. })) => {
                Ok(Record { index: entry.index, term, kind, data, appended_at })
            }
            Err(why) => Err(why),
        })
    }
}

/// Whether an object has any key that only entries have: one may be damaged.
fn is_like_entry(text: &[u8]) -> bool {
    let has = |key: &[u8]| text.windows(key.len()).any(|at| at == key);
    has(b"\"LogType\"") || has(b"\"Index\"") || has(b"\"Term\"")
}

/// The type of an entry; its payload is appended to `data`.
fn decode(head: &Head<'_>, numbers: TypeNumber, data: &mut Vec<u8>) -> Result<LogType, String> {
    let kind = head.kind.as_ref().map_or(Some(LogType::Command), NameOrNumber::log_type);
    let kind = kind.ok_or("it has an unknown LogType")?;
    let mut batch = false;
    if kind == LogType::Command {
        // Without a type the payload is empty, as it was in the log.
        let Some(command) = &head.command_type else {
            return match &head.error {
                Some(error) => Err(format!("it was already printed with an error: {error}")),
                None => Ok(kind),
            };
        };
        let number = command.message_type(numbers).ok_or("its CommandType is no name or number that is known")?;
        batch = number == BATCH_DEREGISTER;
        data.push(number | if head.ignore_unknown_type_flag { 0x80 } else { 0 });
    }
    if let Some(body) = head.body {
        encode::encode(body.get().as_bytes(), batch, data)
            .map_err(|error| format!("its Body cannot be read: {error}"))?;
    }
    Ok(kind)
}

impl Log for JsonLog {
    fn bounds(&self) -> IndexSpan {
        self.entries.first().zip(self.entries.last()).map(|(first, last)| (first.index, last.index))
    }

    fn scan(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        let (start, end) = (*range.start(), *range.end());
        let inside = self.bounds().is_some_and(|(first, _)| start > first);
        let mut sequence = Sequence::new(inside.then_some(start), end, sink);
        let mut lost = self.lost.iter().filter(|(before, _)| !inside || *before >= start.prev()).peekable();
        let mut pieces = Pieces::new(self.file.clone());
        let mut data = Vec::new();
        let from = self.entries.partition_point(|entry| entry.index < start);
        for entry in self.entries.get(from..).unwrap_or_default() {
            while let Some((_, span)) = lost.next_if(|(before, _)| *before < entry.index) {
                sequence.hole(span.clone());
            }
            let flow = match self.record(entry, &mut pieces, &mut data)? {
                Ok(record) => sequence.entry(record),
                Err(why) => sequence.bad(BadEntry {
                    kind: DamageKind::UndecodableEntry,
                    key: Some(entry.index),
                    inner: None,
                    offset: entry.offset,
                    detail: format!("entry {}: {why}", entry.index),
                }),
            };
            if flow.is_break() {
                return Ok(());
            }
        }
        lost.for_each(|(_, span)| sequence.hole(span.clone()));
        // The scan ends here, so it does not matter whether the sink asks to stop.
        let _ = sequence.finish(None);
        Ok(())
    }

    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        let Ok(at) = self.entries.binary_search_by_key(&index, |entry| entry.index) else { return Ok(None) };
        let Some(entry) = self.entries.get(at) else { return Ok(None) };
        let mut data = Vec::new();
        let record = self.record(entry, &mut Pieces::new(self.file.clone()), &mut data)?;
        record.map(|record| Some(record.data.to_vec())).map_err(|why| EvidenceError::Unreadable {
            path: self.file.path().into(),
            detail: format!("entry {index}, at byte {}: {why}", entry.offset),
        })
    }
}
