//! What every store offers: raft entries in order of index, and the damage between them.

use std::ops::{ControlFlow, Deref, RangeInclusive};

use jiff::Timestamp;
use serde::Serialize;

use super::excerpt::Excerpt;
use super::json::JsonFacts;
use super::layer::LogLayer;
use crate::types::{Index, IndexSpan, Position, Term};

/// raft's log types, by their number in the log (storage.md 3.1).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogType {
    /// 0: a message for the FSM; the only one that reaches it.
    Command,
    /// 1: the first entry of a leader's term, empty.
    Noop,
    /// 2: raft protocol 1 and older, a list of peers.
    AddPeerDeprecated,
    /// 3: raft protocol 1 and older, a list of peers.
    RemovePeerDeprecated,
    /// 4: written to know that all before it has been applied, empty.
    Barrier,
    Configuration,
    Other(u64),
}

impl LogType {
    /// Those that have a name, by number. `nomad operator raft logs` prints the names (fsm.md 1).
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

    /// A number for a type without a name.
    pub fn name(self) -> String {
        match self {
            LogType::Other(n) => n.to_string(),
            _ => Self::NAMED.iter().find(|(kind, _)| *kind == self).map_or("", |(_, name)| name).into(),
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Record<'a> {
    pub index: Index,
    pub term: Term,
    pub kind: LogType,
    /// The payload: for a command the message type byte and the msgpack body.
    pub data: &'a [u8],
    /// The leader's clock when it was appended, where the log knows it (Nomad 1.3 and newer).
    pub appended_at: Option<Timestamp>,
}

impl Record<'_> {
    /// CRC-64/XZ of the payload. It tells logs apart that were not made to deceive.
    pub fn hash(&self) -> u64 {
        let mut digest = crc64fast::Digest::new();
        digest.write(self.data);
        digest.sum64()
    }
}

/// A place in the evidence that could not be read, or must not be believed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Damage {
    pub kind: DamageKind,
    pub first: Option<Index>,
    pub last: Option<Index>,
    pub offset: Option<u64>,
    pub detail: String,
}

impl Damage {
    /// Damage of which nobody knows what entries it concerns.
    pub fn somewhere(detail: String) -> Self {
        Damage { kind: DamageKind::Gap, first: None, last: None, offset: None, detail }
    }

    pub(crate) fn missing(first: Option<Index>, last: Option<Index>) -> Self {
        let detail = match (first, last) {
            (Some(a), Some(b)) if a == b => format!("entry {a} is missing"),
            (Some(a), Some(b)) => format!("entries {a} to {b} are missing"),
            (Some(a), None) => format!("entry {a} and any later entries are missing"),
            (None, Some(b)) => format!("entries up to {b} are missing"),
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

#[derive(Clone, Debug)]
pub enum Scanned<'a> {
    Entry(Record<'a>),
    /// Damage, told at the place in index order where it matters.
    Damaged(Damage),
}

/// Takes what a scan meets, until it breaks off.
pub type LogSink<'s> = &'s mut dyn FnMut(Scanned<'_>) -> ControlFlow<()>;

/// A log that can be walked in order and asked for single entries, from several threads.
pub trait Log: Send + Sync {
    /// The first and last readable index; `None` for an empty log.
    fn bounds(&self) -> IndexSpan;

    /// Calls `sink` for each entry of `range` in order of index, and for damage between them,
    /// until the sink breaks off.
    fn scan(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError>;

    /// Calls `take` for each readable entry of `range`, and passes over damage.
    fn entries(&self, range: RangeInclusive<Index>, take: &mut dyn FnMut(Record<'_>)) -> Result<(), EvidenceError> {
        self.scan(range, &mut |scanned| {
            if let Scanned::Entry(record) = scanned {
                take(record);
            }
            ControlFlow::Continue(())
        })
    }

    /// The payload of one entry, as in [`Record::data`]; `None` where the log does not hold it.
    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError>;

    /// [`Evidence::wrap_log`](super::Evidence::wrap_log) keeps these facts when it changes a log.
    #[doc(hidden)]
    fn facts(&self) -> LogFacts<'_> {
        LogFacts::default()
    }
}

/// What is known of a log beside its entries.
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

/// Why evidence gives no answer at all. Each message names the file and the next step.
#[derive(Debug, thiserror::Error)]
pub enum EvidenceError {
    #[error("{path}: {source}")]
    Io { path: String, source: std::io::Error },
    #[error("{path}: {detail}")]
    NotEvidence { path: String, detail: String },
    #[error("{path}: {detail}")]
    Unreadable { path: String, detail: String },
}

/// Ends the detail of an error that a running server caused.
const OVERTAKEN: &str = " during the read; run again";

impl EvidenceError {
    /// `what` says what the server did.
    pub(super) fn overtaken(path: &str, what: &str) -> Self {
        EvidenceError::Unreadable { path: path.into(), detail: format!("the server {what}{OVERTAKEN}") }
    }

    /// Whether a running server removed entries while they were read. Opening the log again helps.
    pub fn is_overtaken(&self) -> bool {
        matches!(self, EvidenceError::Unreadable { detail, .. } if detail.ends_with(OVERTAKEN))
    }
}

/// The first entry at or after `index`: its index and term.
pub fn at_or_after(log: &dyn Log, index: Index) -> Option<Position> {
    let first_of = |range| {
        let mut found = None;
        let _ = log.scan(range, &mut |met| match met {
            Scanned::Entry(record) => {
                found = Some((record.index, record.term));
                ControlFlow::Break(())
            }
            Scanned::Damaged(_) => ControlFlow::Continue(()),
        });
        found
    };
    // It is nearly always the very next, and a short scan reads less.
    first_of(index..=index).or_else(|| first_of(index..=Index(u64::MAX)))
}

/// The last readable entry of a log: its index and term.
pub fn last_entry(log: &dyn Log) -> Option<Position> {
    at_or_after(log, log.bounds()?.1)
}

/// Asks a log without a readable entry whether it is empty: an error where entries may have been lost.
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

/// Damage before the entry `from` and after the last readable one, where a scan from one to the other does not come. A
/// gap before a snapshot is none: servers leave such, and then no place is unreadable.
pub fn damage_outside(log: &dyn Log, from: Index) -> Result<Vec<Damage>, EvidenceError> {
    const MOST: usize = 1000;
    let mut found = Vec::new();
    let last = log.bounds().map(|(_, last)| last);
    let before = last.map(|last| Index(0)..=from.prev().min(last));
    let behind = last.map_or(Index(0), Index::next)..=Index(u64::MAX);
    for (range, is_behind) in before.map(|range| (range, false)).into_iter().chain([(behind, true)]) {
        let scanned = log.scan(range, &mut |scanned| {
            if let Scanned::Damaged(damage) = scanned
                && (is_behind || damage.offset.is_some())
            {
                found.push(damage);
            }
            if found.len() < MOST { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        match scanned {
            // Snapshots beside it can still be read.
            Err(EvidenceError::Unreadable { detail, .. }) if last.is_none() => found.push(Damage::somewhere(detail)),
            scanned => scanned?,
        }
    }
    Ok(found)
}

/// What is said of evidence besides its entries, a sentence each.
#[derive(Clone, Debug, Default)]
pub struct Remarks {
    /// What a reader should know.
    pub notes: Vec<String>,
    /// Why entries may be missing or wrong though none shows it: with one of these no answer is complete.
    pub doubts: Vec<String>,
}

impl Remarks {
    pub fn extend(&mut self, other: Remarks) {
        self.notes.extend(other.notes);
        self.doubts.extend(other.doubts);
    }
}

/// The reasons why a log may lack entries, although no entry shows that. A scan past the last entry reports them.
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
