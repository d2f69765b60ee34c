//! Histories that did not happen: a log with entries left out or changed, or one that ended earlier.
//!
//! The altered log is a log like any other, so everything that replays can replay it. Nothing of it is evidence:
//! whoever prints what came of it says so.

use std::collections::BTreeMap;
use std::mem;
use std::ops::RangeInclusive;

use crate::entry::encode;
use crate::entry::json::write_body;
use crate::entry::message::Message;
use crate::entry::redact::Redactor;
use crate::error::Error;
use crate::evidence::{Evidence, EvidenceError, Log, LogFacts, LogSink, LogType, NoLog, Record, Scanned};
use crate::replay::notes::Notes;
use crate::replay::range::LogMoment;
use crate::types::{Index, IndexSpan};

/// Makes another body of an entry's.
pub trait Patch {
    /// As the user wrote it.
    fn code(&self) -> &str;

    /// The new body, as JSON. Messages may quote only `hidden`, the body with its secrets replaced.
    fn apply(&self, body: &[u8], hidden: &[u8]) -> Result<Vec<u8>, String>;
}

/// What to alter: entries to leave out, and patches for others.
pub struct Alterations<P> {
    pub skip: Vec<LogMoment>,
    pub patch: Vec<(LogMoment, P)>,
}

impl<P: Patch> Alterations<P> {
    #[doc(hidden)]
    pub fn is_empty(&self) -> bool {
        self.skip.is_empty() && self.patch.is_empty()
    }

    /// Puts the altered log in the place of the evidence's own, with a warning. Returns what was altered.
    pub fn apply(&self, evidence: &mut Evidence, mut notes: impl Notes) -> Result<Vec<String>, Error> {
        if self.is_empty() {
            return Ok(Vec::new());
        }
        let mut altered = Altered::new(mem::replace(&mut evidence.log, Box::new(NoLog)));
        for at in &self.skip {
            altered.skip(altered.resolve(*at)?)?;
        }
        for (at, patch) in &self.patch {
            altered.patch(altered.resolve(*at)?, patch)?;
        }
        // What a server kept further on belongs to the history that did happen.
        if let Some(first) = altered.patched.keys().chain(&altered.skipped).min() {
            evidence.snapshots.retain(|snapshot| snapshot.info().index < *first);
        }
        let told = altered.told.clone();
        notes.warn(format!("this history did not happen ({}); what is printed is no evidence", told.join("; ")));
        evidence.log = Box::new(altered);
        Ok(told)
    }
}

pub struct Altered<L> {
    log: L,
    /// Entries behind this one are left out.
    last: Index,
    /// The payloads that entries have instead of their own.
    patched: BTreeMap<Index, Vec<u8>>,
    /// A no-op takes the place of each of these entries.
    skipped: Vec<Index>,
    /// What was altered, a phrase each, in the order in which it was asked for: `skip 5`.
    pub told: Vec<String>,
}

impl<L: Log> Altered<L> {
    /// The log as it is.
    pub fn new(log: L) -> Self {
        let skipped = log.facts().skipped.to_vec();
        Altered { log, last: Index(u64::MAX), patched: BTreeMap::new(), skipped, told: Vec::new() }
    }

    /// The log as it was when it ended at `last`.
    pub fn up_to(log: L, last: Index) -> Self {
        Altered { last, ..Altered::new(log) }
    }

    /// Leaves an entry out: its index is kept by a noop of raft's.
    pub fn skip(&mut self, index: Index) -> Result<(), Error> {
        self.entry("--skip", index)?;
        if self.skipped.contains(&index) || self.patched.contains_key(&index) {
            return Err(Error::Usage(format!("--skip {index}: the entry is altered by another option already")));
        }
        self.skipped.push(index);
        self.told.push(format!("skip {index}"));
        Ok(())
    }

    /// Replaces an entry's body by what the patch makes of it. Patches of one entry follow each other.
    pub fn patch(&mut self, index: Index, patch: &dyn Patch) -> Result<(), Error> {
        let fault = |text: String| Error::Usage(format!("--patch {index}: {text}"));
        let (kind, data) = self.entry("--patch", index)?;
        let body = |mut redactor: Redactor| {
            let mut json = Vec::new();
            match write_body(kind, &data, &mut redactor, &mut json) {
                Ok(true) => Ok(json),
                Ok(false) => Err(fault("the entry has no body".into())),
                Err(error) => Err(fault(format!("the entry's body cannot be decoded: {error}"))),
            }
        };
        let stored = body(Redactor::showing())?;
        let hidden = body(Redactor::hiding())?;
        let patched = patch.apply(&stored, &hidden).map_err(fault)?;
        let patched = serde_json::from_slice(&patched).map_err(|error| fault(error.to_string()))?;
        let payload = encode::with_body(kind, &data, &patched).map_err(|error| fault(error.to_string()))?;
        if kind == LogType::Command
            && matches!(Message::read(&data), Some(Ok(_)))
            && let Some(Err(error)) = Message::read(&payload)
        {
            return Err(fault(format!("what the expression makes of the body is none of its type: {error}")));
        }
        self.patched.insert(index, payload);
        self.told.push(format!("patch {index}: {}", patch.code()));
        Ok(())
    }

    fn resolve(&self, at: LogMoment) -> Result<Index, Error> {
        let (first, last) =
            self.bounds().ok_or_else(|| Error::Usage(format!("there is no entry {at}; the log is empty")))?;
        at.resolve(self, first, last)
    }

    /// The type and payload of an entry as it stands now.
    fn entry(&self, option: &str, index: Index) -> Result<(LogType, Vec<u8>), Error> {
        let mut found = None;
        self.entries(index..=index, &mut |record| found = Some((record.kind, record.data.to_vec())))?;
        found.ok_or_else(|| {
            let reach = self.bounds().map(|(first, last)| format!(", which reaches from {first} to {last}"));
            let reach = reach.unwrap_or_default();
            Error::Usage(format!("{option} {index}: there is no such entry in the log{reach}"))
        })
    }
}

impl<L: Log> Log for Altered<L> {
    fn facts(&self) -> LogFacts<'_> {
        LogFacts { skipped: &self.skipped, ..LogFacts::inherited_from(&self.log) }
    }

    fn bounds(&self) -> IndexSpan {
        let (first, last) = self.log.bounds()?;
        (first <= self.last).then(|| (first, last.min(self.last)))
    }

    fn scan(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        let range = *range.start()..=self.last.min(*range.end());
        if range.is_empty() || self.log.bounds().is_some_and(|(first, _)| first > self.last) {
            return Ok(());
        }
        self.log.scan(range, &mut |scanned| match scanned {
            Scanned::Entry(record) => sink(Scanned::Entry(match self.patched.get(&record.index) {
                Some(data) => Record { data, ..record },
                None if self.skipped.contains(&record.index) => Record { kind: LogType::Noop, data: &[], ..record },
                None => record,
            })),
            damaged => sink(damaged),
        })
    }

    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        match self.patched.get(&index) {
            _ if index > self.last => Ok(None),
            Some(payload) => Ok(Some(payload.clone())),
            None if self.skipped.contains(&index) => Ok(Some(Vec::new())),
            None => self.log.data(index),
        }
    }
}
