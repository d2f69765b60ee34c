//! Adds the entries of a file after the last entry of the log. The file has one entry on each line, as `logs` prints
//! it.

use std::fs::File;
use std::io::{BufRead, BufReader};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::entry::encode;
use crate::entry::message_type::numbers::JOB_BATCH_DEREGISTER;
use crate::entry::message_type::{MAX_NUMBER, MessageTypes};
use crate::error::Error;
use crate::evidence::{Evidence, EvidenceError, Log, LogLayer, LogSink, LogType, Record, Scanned};
use crate::replay::notes::Notes;
use crate::types::{Index, IndexSpan, Position, Term};

const IGNORE_FLAG: u8 = 0x80;

/// The one byte that msgpack never uses.
const UNDECODABLE: u8 = 0xc1;

/// The encoder replaces the body of an entry, so a new entry starts with this one.
const EMPTY_BODY: &[u8] = b"\x80";

/// The initial body of a new batch deregister entry. It shows the encoder that the keys of `Jobs` are maps.
const BATCH_BODY: &[u8] = b"\x81\xa4Jobs\x81\x82\xa2ID\xa0\xa9Namespace\xa0\xc0";

/// Extends the log in memory, with a warning. Returns a phrase for each file that had entries.
pub(super) fn apply(
    files: &[PathBuf],
    evidence: &mut Evidence,
    types: &MessageTypes,
    mut notes: impl Notes,
) -> Result<Vec<String>, Error> {
    let mut added = Vec::<AddedEntry>::new();
    let mut phrases = Vec::new();
    for path in files {
        let end = added.last().map_or_else(|| end_of(evidence), |last| Ok(last.position()))?;
        let entries =
            read(path, end, types).map_err(|why| Error::Usage(format!("--append {}: {why}", path.display())))?;
        if let (Some(first), Some(last)) = (entries.first(), entries.last()) {
            phrases.push(format!("append {} to {} from {}", first.index, last.index, path.display()));
        }
        added.extend(entries);
    }
    if let Some(first) = added.first() {
        // Later snapshots belong to the real history.
        evidence.snapshots.retain(|snapshot| snapshot.info().index < first.index);
        evidence.wrap_log(AppendedEntries { added });
        notes.warn(format!("this history did not happen ({}); the output is not evidence", phrases.join("; ")));
    }
    Ok(phrases)
}

/// The last entry, or the newest snapshot if there is no log.
fn end_of(evidence: &Evidence) -> Result<Position, EvidenceError> {
    let Some((_, last)) = evidence.log.bounds() else {
        let snapshots = evidence.snapshots.iter().map(|snapshot| (snapshot.info().index, snapshot.info().term));
        return Ok(snapshots.max().unwrap_or_default());
    };
    let mut term = Term(0);
    evidence.log.entries(last..=last, &mut |record| term = record.term)?;
    Ok((last, term))
}

fn read(path: &Path, end: Position, types: &MessageTypes) -> Result<Vec<AddedEntry>, String> {
    let file = File::open(path).map_err(|error| error.to_string())?;
    let mut entries: Vec<AddedEntry> = Vec::new();
    for (number, line) in (1u64..).zip(BufReader::new(file).lines()) {
        let line = line.map_err(|error| format!("line {number}: {error}"))?;
        if !line.trim().is_empty() {
            let entry = AddedEntry::parse(&line, entries.last().map_or(end, AddedEntry::position), types);
            entries.push(entry.map_err(|why| format!("line {number}: {why}"))?);
        }
    }
    Ok(entries)
}

struct AddedEntry {
    index: Index,
    term: Term,
    kind: LogType,
    data: Vec<u8>,
    appended_at: Option<Timestamp>,
}

impl AddedEntry {
    /// Errors never quote the line, which can hold secrets.
    fn parse(text: &str, (previous, term): Position, types: &MessageTypes) -> Result<Self, String> {
        let line = JsonLine(serde_json::from_str(text).map_err(|_| "not a JSON object; give one entry per line")?);
        let index = previous.next();
        if let Some(other) = line.get::<Index>("Index", "a number")?.filter(|other| *other != index) {
            return Err(format!("the entry has index {other}, but {index} comes next; leave Index out"));
        }
        let kind = line.log_type()?;
        Ok(AddedEntry {
            index,
            term: line.get("Term", "a number")?.unwrap_or(term),
            kind,
            data: line.payload(kind, types)?,
            appended_at: line.get("AppendedAt", "a time such as 2026-11-30T14:05:00Z")?,
        })
    }

    fn position(&self) -> Position {
        (self.index, self.term)
    }
}

/// An entry with the keys of `logs`.
struct JsonLine(Map<String, Value>);

impl JsonLine {
    fn value(&self, key: &str) -> Option<&Value> {
        self.0.get(key).filter(|value| !value.is_null())
    }

    fn get<T: DeserializeOwned>(&self, key: &str, expected: &str) -> Result<Option<T>, String> {
        self.value(key).map(T::deserialize).transpose().map_err(|_| format!("{key} must be {expected}"))
    }

    fn log_type(&self) -> Result<LogType, String> {
        let Some(name) = self.get::<String>("LogType", "a name")? else { return Ok(LogType::Command) };
        let named = LogType::NAMED.iter().find(|(_, known)| *known == name).map(|(kind, _)| *kind);
        let kind = named.or_else(|| name.parse().ok().map(LogType::from_number));
        kind.ok_or_else(|| "unknown LogType; most entries are LogCommand".into())
    }

    fn payload(&self, kind: LogType, types: &MessageTypes) -> Result<Vec<u8>, String> {
        let encoded =
            |start: &[u8], body: &Value| encode::with_body(kind, start, body).map_err(|error| error.to_string());
        let body = self.value("Body");
        if kind != LogType::Command {
            return body.map_or(Ok(Vec::new()), |body| encoded(EMPTY_BODY, body));
        }
        let number = match self.value("CommandType") {
            Some(Value::String(name)) => types.lookup(name),
            Some(number) => number.as_u64().and_then(|number| u8::try_from(number).ok()),
            // `logs` prints an empty command like this.
            None if body.is_none() => return Ok(Vec::new()),
            None => return Err("a Body needs a CommandType".into()),
        };
        let number =
            number.filter(|number| *number <= MAX_NUMBER).ok_or("unknown CommandType; name it with --message-type")?;
        let can_be_ignored = self.get("IgnoreUnknownTypeFlag", "true or false")?.unwrap_or(false);
        let mut data = vec![if can_be_ignored { number | IGNORE_FLAG } else { number }];
        let Some(body) = body else {
            data.extend(self.value("Error").map(|_| UNDECODABLE));
            return Ok(data);
        };
        data.extend_from_slice(if number == JOB_BATCH_DEREGISTER { BATCH_BODY } else { EMPTY_BODY });
        encoded(&data, body)
    }
}

struct AppendedEntries {
    /// In order of index, and never empty.
    added: Vec<AddedEntry>,
}

impl AppendedEntries {
    fn added_in(&self, range: RangeInclusive<Index>) -> impl Iterator<Item = &AddedEntry> {
        let earlier = self.added.partition_point(|entry| entry.index < *range.start());
        self.added.iter().skip(earlier).take_while(move |entry| range.contains(&entry.index))
    }
}

impl LogLayer for AppendedEntries {
    fn bounds(&self, log: &dyn Log) -> IndexSpan {
        let first = log.bounds().map_or(self.added.first()?.index, |(first, _)| first);
        Some((first, self.added.last()?.index))
    }

    fn scan(&self, log: &dyn Log, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        let mut has_stopped = false;
        log.scan(range.clone(), &mut |scanned| {
            let flow = sink(scanned);
            has_stopped = flow.is_break();
            flow
        })?;
        for &AddedEntry { index, term, kind, ref data, appended_at } in self.added_in(range) {
            if has_stopped || sink(Scanned::Entry(Record { index, term, kind, data, appended_at })).is_break() {
                break;
            }
        }
        Ok(())
    }

    fn data(&self, log: &dyn Log, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        match self.added_in(index..=index).next() {
            Some(entry) => Ok(Some(entry.data.clone())),
            None => log.data(index),
        }
    }
}
