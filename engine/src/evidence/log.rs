//! The `Log` trait, which every log store implements. It yields raft entries in order of index, and the damage between
//! them.

use std::ops::{ControlFlow, Deref, RangeInclusive};

use jiff::Timestamp;
use serde::Serialize;

use super::excerpt::Excerpt;
use super::json::JsonFacts;
use super::layer::LogLayer;
use super::server_files::FileListing;
use crate::types::{Index, IndexSpan, Position, Term};

/// Raft's types of entries. Each comment begins with the type's number in the log (storage.md 3.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogType {
    /// 0: a message for the state machine. No other type reaches the state machine.
    Command,
    /// 1: the empty entry with which a leader begins its term.
    Noop,
    /// 2: a list of peers, in raft protocol 1 and older.
    AddPeerDeprecated,
    /// 3: a list of peers, in raft protocol 1 and older.
    RemovePeerDeprecated,
    /// 4: an empty entry, which a leader writes to wait until all earlier entries have been applied.
    Barrier,
    /// 5: the servers of the cluster.
    Configuration,
    Other(u64),
}

impl LogType {
    /// The types that have a name, in the order of their numbers. `nomad operator raft logs` prints these names
    /// (fsm.md 1).
    pub const NAMED: [(Self, &str); 6] = [
        (LogType::Command, "LogCommand"),
        (LogType::Noop, "LogNoop"),
        (LogType::AddPeerDeprecated, "LogAddPeerDeprecated"),
        (LogType::RemovePeerDeprecated, "LogRemovePeerDeprecated"),
        (LogType::Barrier, "LogBarrier"),
        (LogType::Configuration, "LogConfiguration"),
    ];

    pub fn from_number(n: u64) -> Self {
        let named = usize::try_from(n).ok().and_then(|n| Self::NAMED.get(n));
        named.map_or(LogType::Other(n), |(kind, _)| *kind)
    }

    /// Returns the type's name, or its number if it has no name.
    pub fn name(self) -> String {
        match self {
            LogType::Other(n) => n.to_string(),
            _ => Self::NAMED.iter().find(|(kind, _)| *kind == self).map_or("", |(_, name)| name).into(),
        }
    }
}

/// One entry of a raft log.
#[derive(Clone, Copy, Debug)]
pub struct Record<'a> {
    pub index: Index,
    pub term: Term,
    pub kind: LogType,
    /// The payload. For a command, it is the byte of the message type and then the msgpack body.
    pub data: &'a [u8],
    /// The leader's clock when it appended the entry. Logs have it since Nomad 1.3.
    pub appended_at: Option<Timestamp>,
}

impl Record<'_> {
    /// Returns the CRC-64/XZ of the payload. It distinguishes entries, unless somebody has forged them.
    pub fn hash(&self) -> u64 {
        let mut digest = crc64fast::Digest::new();
        digest.write(self.data);
        digest.sum64()
    }
}

/// A part of the evidence that could not be read, or must not be trusted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Damage {
    pub kind: DamageKind,
    /// The first index that is affected, if that is known.
    pub first: Option<Index>,
    /// The last index that is affected, if that is known.
    pub last: Option<Index>,
    /// The offset of the unreadable bytes in their file. It is `None` for entries that are simply absent,
    /// and 0 for lost entries without a position.
    pub offset: Option<u64>,
    pub detail: String,
}

impl Damage {
    /// Returns damage for which it is unknown which entries it affects.
    pub fn somewhere(detail: String) -> Self {
        Damage { kind: DamageKind::Gap, first: None, last: None, offset: None, detail }
    }

    pub(crate) fn missing(first: Option<Index>, last: Option<Index>) -> Self {
        let detail = match (first, last) {
            (Some(first), Some(last)) if first == last => format!("entry {first} is missing"),
            (Some(first), Some(last)) => format!("entries {first} to {last} are missing"),
            (Some(first), None) => format!("entry {first} and any later entries are missing"),
            (None, Some(last)) => format!("entries up to {last} are missing"),
            (None, None) => "entries are missing".into(),
        };
        Damage { first, last, ..Damage::somewhere(detail) }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum DamageKind {
    Gap,
    KeyMismatch,
    Checksum,
    UndecodableEntry,
}

/// One item that a scan of a log yields.
#[derive(Clone, Debug)]
pub enum Scanned<'a> {
    Entry(Record<'a>),
    /// Damage is reported at its position in the order of indexes.
    Damaged(Damage),
}

/// Receives the items of a scan, and can stop the scan by returning `Break`.
pub type LogSink<'s> = &'s mut dyn FnMut(Scanned<'_>) -> ControlFlow<()>;

/// A log that can be scanned in order and asked for single entries, from several threads.
pub trait Log: Send + Sync {
    /// Returns the first and the last readable index, or `None` for an empty log.
    fn bounds(&self) -> IndexSpan;

    /// Calls `sink` for each entry of `range` in order of index, and for the damage between them, until the sink
    /// returns `Break`.
    fn scan(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError>;

    /// Calls `take` for each readable entry of `range`, and skips damage.
    fn entries(&self, range: RangeInclusive<Index>, take: &mut dyn FnMut(Record<'_>)) -> Result<(), EvidenceError> {
        self.scan(range, &mut |scanned| {
            if let Scanned::Entry(record) = scanned {
                take(record);
            }
            ControlFlow::Continue(())
        })
    }

    /// Returns the payload of one entry, as in [`Record::data`], or `None` if the log does not have that entry.
    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError>;

    /// [`Evidence::wrap_log`](super::Evidence::wrap_log) keeps these facts when it changes a log.
    #[doc(hidden)]
    fn facts(&self) -> LogFacts<'_> {
        LogFacts::default()
    }
}

/// What is known about a log apart from its entries.
#[doc(hidden)]
#[derive(Default)]
pub struct LogFacts<'l> {
    /// This is `None` unless some of the entries were read from JSON.
    pub json: Option<&'l JsonFacts>,
    /// What a replay assumes, if the user has said that the gaps of this log are deliberate.
    pub excerpt: Option<&'l Excerpt>,
    /// The entries that `--skip` has replaced with empty ones, which would otherwise look like elections.
    pub skipped: &'l [Index],
    /// The indexes of all empty entries in order, if a pass over the log has noted them.
    pub noops: Option<&'l [Index]>,
    /// The text of the file `node-id` in the log's data directory. A log that is followed has none.
    pub node_id: Option<&'l str>,
    /// The other files of the server whose log this is. `Replay::server_files` says whether they apply to a state.
    pub server_files: Option<&'l FileListing>,
    /// The reasons why the user may have meant other evidence in the same folder.
    pub search_warnings: &'l [String],
}

impl<'l> LogFacts<'l> {
    /// Returns the facts for a log that wraps this one. It may have other empty entries, so their list is left out.
    pub(crate) fn inherited_from(log: &'l dyn Log) -> Self {
        LogFacts { noops: None, ..log.facts() }
    }

    /// Returns false if the range is known to have no empty entry, without reading it.
    pub(crate) fn may_have_noop_in(&self, range: &RangeInclusive<Index>) -> bool {
        let Some(noops) = self.noops else { return true };
        let next = noops.get(noops.partition_point(|noop| noop < range.start()));
        next.is_some_and(|noop| range.contains(noop))
    }
}

impl<P: Deref<Target: Log> + Send + Sync> Log for P {
    fn facts(&self) -> LogFacts<'_> {
        (**self).facts()
    }

    fn bounds(&self) -> IndexSpan {
        (**self).bounds()
    }

    fn scan(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        (**self).scan(range, sink)
    }

    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        (**self).data(index)
    }
}

/// An empty log, for evidence that has only snapshots.
#[derive(Clone, Copy, Debug)]
pub struct NoLog;

impl Log for NoLog {
    fn bounds(&self) -> IndexSpan {
        None
    }

    fn scan(&self, _: RangeInclusive<Index>, _: LogSink<'_>) -> Result<(), EvidenceError> {
        Ok(())
    }

    fn data(&self, _: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        Ok(None)
    }
}

/// The reason why evidence cannot be read at all. Each message names the file and says what to do next.
#[derive(Debug, thiserror::Error)]
pub enum EvidenceError {
    #[error("{path}: {source}")]
    Io { path: String, source: std::io::Error },
    #[error("{path}: {detail}")]
    NotEvidence { path: String, detail: String },
    #[error("{path}: {detail}")]
    Unreadable { path: String, detail: String },
}

/// The detail of an error ends with this text if a running server caused it.
const OVERTAKEN: &str = " during the read; run again";

impl EvidenceError {
    /// Returns the error for a read that a running server disturbed. `what` says what the server did.
    pub(super) fn overtaken(path: &str, what: &str) -> Self {
        EvidenceError::Unreadable { path: path.into(), detail: format!("the server {what}{OVERTAKEN}") }
    }

    /// Returns true if a running server removed entries while they were being read. Opening the log again helps.
    pub fn is_overtaken(&self) -> bool {
        matches!(self, EvidenceError::Unreadable { detail, .. } if detail.ends_with(OVERTAKEN))
    }
}

/// Returns the index and the term of the first readable entry at or after `index`.
pub fn at_or_after(log: &dyn Log, index: Index) -> Option<Position> {
    let first_of = |range| {
        let mut position = None;
        let _ = log.scan(range, &mut |scanned| match scanned {
            Scanned::Entry(record) => {
                position = Some((record.index, record.term));
                ControlFlow::Break(())
            }
            Scanned::Damaged(_) => ControlFlow::Continue(()),
        });
        position
    };
    // The log nearly always has `index` itself, and a short scan reads less.
    first_of(index..=index).or_else(|| first_of(index..=Index(u64::MAX)))
}

/// Returns the index and the term of the last readable entry.
pub fn last_entry(log: &dyn Log) -> Option<Position> {
    let (_, last) = log.bounds()?;
    at_or_after(log, last)
}

/// Checks that a log without a readable entry is really empty. Fails if entries may have been lost.
pub fn check_empty(log: &dyn Log, path: &str) -> Result<(), EvidenceError> {
    let mut lost = None;
    log.scan(Index(0)..=Index(u64::MAX), &mut |scanned| {
        if let Scanned::Damaged(damage) = scanned {
            lost = Some(damage.detail);
        }
        ControlFlow::Break(())
    })?;
    match lost {
        None => Ok(()),
        Some(detail) => Err(EvidenceError::Unreadable {
            path: path.into(),
            detail: format!("no entry of the log can be read: {detail}; try --salvage, or another server's copy"),
        }),
    }
}

/// Returns the damage that a scan from `from` to the last readable entry would not report, because it lies before or
/// after that range.
///
/// Before `from`, only unreadable bytes count. Entries that are simply absent there are not damage, because servers
/// leave such gaps before a snapshot.
pub fn damage_outside(log: &dyn Log, from: Index) -> Result<Vec<Damage>, EvidenceError> {
    let mut damages = Vec::new();
    let Some((_, last)) = log.bounds() else {
        match collect_damage(log, Index(0)..=Index(u64::MAX), |_| true, &mut damages) {
            // The snapshots beside an unreadable log can still be read, so this is not an error.
            Err(EvidenceError::Unreadable { detail, .. }) => damages.push(Damage::somewhere(detail)),
            result => result?,
        }
        return Ok(damages);
    };
    collect_damage(log, Index(0)..=from.prev().min(last), |damage| damage.offset.is_some(), &mut damages)?;
    collect_damage(log, last.next()..=Index(u64::MAX), |_| true, &mut damages)?;
    Ok(damages)
}

/// Adds the damage in `range` that `is_wanted` accepts to `damages`, and stops once that list is full.
fn collect_damage(
    log: &dyn Log,
    range: RangeInclusive<Index>,
    is_wanted: fn(&Damage) -> bool,
    damages: &mut Vec<Damage>,
) -> Result<(), EvidenceError> {
    const MAX_DAMAGES: usize = 1000;
    log.scan(range, &mut |scanned| {
        if let Scanned::Damaged(damage) = scanned
            && is_wanted(&damage)
        {
            damages.push(damage);
        }
        if damages.len() < MAX_DAMAGES { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })
}

/// Sentences about the evidence as a whole.
#[derive(Clone, Debug, Default)]
pub struct Remarks {
    /// Things that the user should know, but that do not make an answer incomplete.
    pub notes: Vec<String>,
    /// Reasons why entries may be missing or wrong, although no entry shows that. Any doubt makes an answer incomplete.
    pub doubts: Vec<String>,
}

impl Remarks {
    pub fn extend(&mut self, other: Remarks) {
        self.notes.extend(other.notes);
        self.doubts.extend(other.doubts);
    }
}

/// A layer that holds the doubts about a log. A scan past the last entry reports each of them as damage.
pub(super) struct LogDoubts(pub Vec<String>);

impl LogLayer for LogDoubts {
    fn scan(&self, log: &dyn Log, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        if log.bounds().is_some_and(|(_, last)| *range.end() <= last) {
            return log.scan(range, sink);
        }
        let mut flow = ControlFlow::Continue(());
        log.scan(range, &mut |scanned| {
            flow = sink(scanned);
            flow
        })?;
        for detail in &self.0 {
            if flow.is_break() {
                break;
            }
            flow = sink(Scanned::Damaged(Damage::somewhere(detail.clone())));
        }
        Ok(())
    }
}
