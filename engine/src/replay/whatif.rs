//! Alters a log to answer "what if": it leaves entries out, changes them, or ends the log earlier.
//!
//! The altered log can be replayed like any other. Its history did not happen, so a command that prints the results
//! must say so.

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

/// Rewrites the body of an entry.
pub trait Patch {
    /// Returns the patch as the user wrote it.
    fn code(&self) -> &str;

    /// Returns the new body as JSON. An error may quote only `hidden`, which is the body with its secrets replaced.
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

    /// Replaces the evidence's log with the altered one, and warns of that. Returns a phrase for each alteration.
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
        // The later snapshots belong to the real history, and not to the altered one.
        if let Some(first) = altered.patched.keys().chain(&altered.skipped).min() {
            evidence.snapshots.retain(|snapshot| snapshot.info().index < *first);
        }
        let alterations = altered.told.clone();
        notes.warn(format!("this history did not happen ({}); what is printed is no evidence", alterations.join("; ")));
        evidence.log = Box::new(altered);
        Ok(alterations)
    }
}

pub struct Altered<L> {
    log: L,
    /// The entries after this one are left out.
    last: Index,
    /// The payloads that entries have instead of their own.
    patched: BTreeMap<Index, Vec<u8>>,
    /// A no-op takes the place of each of these entries.
    skipped: Vec<Index>,
    /// A phrase for each alteration, such as `skip 5`, in the order in which they were made.
    pub told: Vec<String>,
}

impl<L: Log> Altered<L> {
    /// Wraps a log without altering it yet.
    pub fn new(log: L) -> Self {
        let skipped = log.facts().skipped.to_vec();
        Altered { log, last: Index(u64::MAX), patched: BTreeMap::new(), skipped, told: Vec::new() }
    }

    /// The log as it was when it ended at `last`.
    pub fn up_to(log: L, last: Index) -> Self {
        Altered { last, ..Altered::new(log) }
    }

    /// Leaves an entry out. A raft no-op takes its index.
    pub fn skip(&mut self, index: Index) -> Result<(), Error> {
        self.entry("--skip", index)?;
        if self.skipped.contains(&index) || self.patched.contains_key(&index) {
            return Err(Error::Usage(format!("--skip {index}: the entry is altered by another option already")));
        }
        self.skipped.push(index);
        self.told.push(format!("skip {index}"));
        Ok(())
    }

    /// Replaces an entry's body with the result of the patch. Several patches of one entry are applied in order.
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

    /// Returns the type and payload of an entry, with the alterations so far.
    fn entry(&self, option: &str, index: Index) -> Result<(LogType, Vec<u8>), Error> {
        let mut entry = None;
        self.entries(index..=index, &mut |record| entry = Some((record.kind, record.data.to_vec())))?;
        entry.ok_or_else(|| {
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
        if index > self.last {
            return Ok(None);
        }
        match self.patched.get(&index) {
            Some(payload) => Ok(Some(payload.clone())),
            None if self.skipped.contains(&index) => Ok(Some(Vec::new())),
            None => self.log.data(index),
        }
    }
}
