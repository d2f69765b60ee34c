//! Names an entry for an answer, finds the time at which it was written, and formats times in the user's zone.

use std::sync::{Arc, OnceLock};

use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};
use serde::{Deserialize, Serialize};

use super::Replayed;
use crate::entry::message::Message;
use crate::entry::message_type::MessageTypes;
use crate::evidence::snapshot::SnapshotInfo;
use crate::evidence::{EvidenceError, Log, LogType, Record};
use crate::types::{Index, Term};

static ZONE: OnceLock<TimeZone> = OnceLock::new();

/// Sets the zone in which people type and read times, once, before any time is parsed.
#[doc(hidden)]
pub fn set_zone(zone: TimeZone) {
    ZONE.get_or_init(|| zone);
}

/// Returns the zone in which people type and read times. It is UTC unless the program has set another.
#[doc(hidden)]
pub fn zone() -> TimeZone {
    ZONE.get().cloned().unwrap_or(TimeZone::UTC)
}

/// Formats a time in the [`zone`], as in `2026-11-30 15:30:00 UTC`.
pub(super) fn time_words(time: Timestamp) -> String {
    time.to_zoned(zone()).strftime("%F %T %Z").to_string()
}

/// Reads an offset as people write it: `+01:00`, `+0100`, `-5`, `UTC+1` or `GMT-05:30`. A plus is east of Greenwich,
/// although POSIX gives `UTC+1` the opposite meaning.
#[doc(hidden)]
pub fn parse_offset(text: &str) -> Option<Offset> {
    let text = text.trim().to_ascii_lowercase().replace('\u{2212}', "-");
    let number = ["utc", "gmt", "z"].iter().find_map(|name| text.strip_prefix(name)).unwrap_or(&text).trim_start();
    if number.is_empty() {
        return (!text.is_empty()).then_some(Offset::UTC);
    }
    let (sign, digits) = match number.strip_prefix('+') {
        Some(digits) => (1, digits),
        None => (-1, number.strip_prefix('-')?),
    };
    let (hours, minutes) = match digits.split_once(':') {
        Some(parts) => parts,
        None if digits.len() > 2 => digits.split_at_checked(digits.len() - 2)?,
        None => (digits, "00"),
    };
    let is_number = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
    if hours.len() > 2 || minutes.len() != 2 || !is_number(hours) || !is_number(minutes) {
        return None;
    }
    let minutes = minutes.parse::<i32>().ok().filter(|minutes| *minutes < 60)?;
    let offset = Offset::from_seconds(sign * 60 * (60 * hours.parse::<i32>().ok()? + minutes)).ok()?;
    // No zone is further from UTC.
    (Offset::constant(-12)..=Offset::constant(14)).contains(&offset).then_some(offset)
}

/// Formats a period, as in `2026-11-30 15:30:00 to 15:40:00 UTC`. The date and the zone are repeated only if they
/// change.
#[doc(hidden)]
pub fn span_words(from: Timestamp, to: Timestamp, zone: &TimeZone) -> String {
    let [from, to] = [from, to].map(|time| time.to_zoned(zone.clone()));
    let first = if from.offset() == to.offset() { "%F %T" } else { "%F %T %Z" };
    let second = if from.date() == to.date() { "%T %Z" } else { "%F %T %Z" };
    format!("{} to {}", from.strftime(first), to.strftime(second))
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryRef {
    pub index: Index,
    pub term: Term,
    /// The message type's name, or that of raft's own log type; `snapshot` for the base, and empty for lost entries.
    #[serde(default, skip_serializing_if = "str::is_empty")]
    pub entry: Arc<str>,
    /// In JSON only faults have it. An entry without a time has that of the last one before it.
    #[serde(skip)]
    pub time: Option<EntryTime>,
}

impl EntryRef {
    pub fn snapshot(index: Index, term: Term) -> Self {
        EntryRef { index, term, entry: "snapshot".into(), time: None }
    }

    /// Returns a reference to the state after this entry, for something that the entry need not have done itself.
    #[doc(hidden)]
    pub fn or_earlier(&self) -> Self {
        EntryRef { time: self.time, ..EntryRef::snapshot(self.index, self.term) }
    }

    /// Returns true if this refers to a state, and so only shows that something had happened by its index.
    #[doc(hidden)]
    pub fn is_state(&self) -> bool {
        *self.entry == *"snapshot"
    }

    pub fn of(record: &Record<'_>, types: &MessageTypes) -> Self {
        let time = EntryTime::of_record(record);
        EntryRef { index: record.index, term: record.term, entry: entry_name(record, types), time }
    }
}

/// The name of an entry, as [`EntryRef`] has it.
pub fn entry_name(record: &Record<'_>, types: &MessageTypes) -> Arc<str> {
    match (record.kind, record.data.first()) {
        (LogType::Command, Some(byte)) => types.name(byte & 0x7f).into(),
        (kind, _) => kind.name().into(),
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryTime {
    pub time: Timestamp,
    /// This is set if raft recorded no time for the entry. The time is then approximate.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_from: Option<TimeSource>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TimeSource {
    /// The time comes from the message's body, as it must before Nomad 1.3.
    Body,
    /// The time is that of a snapshot which includes the entry's effect.
    Snapshot,
}

impl EntryTime {
    pub fn of(entry: &Replayed<'_>) -> Option<Self> {
        if let Some(time) = entry.record.appended_at {
            return Some(EntryTime { time, time_from: None });
        }
        Self::in_body(entry.message?.as_ref().ok()?)
    }

    /// Returns the time of an entry outside of a replay. It decodes the body if raft recorded no time.
    pub fn of_record(record: &Record<'_>) -> Option<Self> {
        match record.appended_at {
            Some(time) => Some(EntryTime { time, time_from: None }),
            None if record.kind == LogType::Command => Self::in_body(Message::read(record.data)?.as_ref().ok()?),
            None => None,
        }
    }

    /// Returns the time of the entry at `index`, if the log has that entry.
    pub fn at(log: &dyn Log, index: Index) -> Result<Option<Self>, EvidenceError> {
        let mut time = None;
        log.entries(index..=index, &mut |record| time = Self::of_record(&record))?;
        Ok(time)
    }

    /// `nanos` are unix nanoseconds.
    pub fn of_nanos(nanos: i64) -> Option<Self> {
        Some(EntryTime { time: Timestamp::from_nanosecond(i128::from(nanos)).ok()?, time_from: None })
    }

    fn in_body(message: &Message<'_>) -> Option<Self> {
        let nanos = written_at(message).filter(|nanos| *nanos > 0)?;
        Some(EntryTime { time_from: Some(TimeSource::Body), ..Self::of_nanos(nanos)? })
    }

    /// Formats the time as `2026-11-30 15:30:00`. An approximate time begins with `about `.
    pub fn words(self) -> String {
        format!("{}{}", if self.time_from.is_some() { "about " } else { "" }, self.time.strftime("%F %T"))
    }
}

/// Returns when a snapshot was taken. Its ID ends with that time in milliseconds (docs/nomad/storage.md 6.1).
pub fn taken_at(snapshot: &SnapshotInfo) -> Option<EntryTime> {
    Some(EntryTime { time: snapshot.taken_at()?, time_from: Some(TimeSource::Snapshot) })
}

/// Returns the time that a message itself carries, in Unix nanoseconds. It can be 0.
pub fn written_at(message: &Message<'_>) -> Option<i64> {
    match message {
        Message::AllocClientUpdate(m) => m.allocs.iter().map(|a| a.modify_time).max(),
        Message::ApplyPlanResults(m) if m.updated_at > 0 => Some(m.updated_at),
        Message::ApplyPlanResults(m) => m.updated.iter().chain(&m.allocs).map(|a| a.modify_time).max(),
        Message::AllocUpdateDesiredTransition(m) => m.evals.iter().map(|e| e.modify_time).max(),
        Message::EvalUpdate(m) => m.evals.iter().map(|e| e.modify_time).max(),
        Message::JobRegister(m) => {
            if let Some(eval) = &m.eval
                && eval.modify_time > 0
            {
                return Some(eval.modify_time);
            }
            // A scaling request sends a copy of the job, and can leave the job's old time in it.
            if m.enforce_index {
                return None;
            }
            m.job.as_ref().map(|job| job.submit_time)
        }
        Message::JobDeregister(m) => m.eval.as_ref().map(|eval| eval.modify_time),
        _ => None,
    }
}
