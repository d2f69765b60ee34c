//! What is known about the evidence without reading all of it.

use serde::Serialize;

use super::bolt::facts::{BoltFacts, Stable};
use super::configuration::{self, Server};
use super::log::{Log, LogType, Remarks, at_or_after};
use super::store::Store;
use crate::types::{Index, Term};

/// Spans of terms are looked for one after the other; a log with more elections than this is told in part.
const MOST_TERM_SPANS: usize = 1000;

/// How many entries at the log's start, at its end and after each election are looked at for the servers.
const LOOKED_AT: u64 = 64;

/// Logs of up to this many bytes, or entries, are looked through for the servers as a whole.
const SMALL: u64 = 16 << 20;
const FEW: u64 = 1000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum StoreKind {
    Boltdb,
    /// The write-ahead log of Nomad 2.0 and newer.
    Wal,
    #[default]
    Snapshot,
    /// What `nomad operator raft logs` printed.
    Json,
}

#[derive(Clone, Debug, Default)]
pub struct Window {
    pub path: String,
    pub store: StoreKind,
    /// Size of the file in bytes; of all files of a write-ahead log.
    pub size: Option<u64>,
    pub first_index: Option<Index>,
    pub last_index: Option<Index>,
    /// The bolt file that the log is in, or that describes the write-ahead log.
    pub bolt: Option<BoltFacts>,
    pub stable: Stable,
    /// Runs of entries of one term, found by bisection: right where terms never go down.
    pub terms: Vec<TermSpan>,
    pub servers: Option<KnownServers>,
    /// What a reader should know, a sentence each; for standard error.
    pub notes: Vec<String>,
}

/// A run of entries of one term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct TermSpan {
    pub term: Term,
    pub first_index: Index,
    pub last_index: Index,
}

/// The servers as one entry names them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct KnownServers {
    pub index: Index,
    /// True when no later entry can hold another: the log was small enough to be looked through.
    /// Else only the places near elections and both ends of the log were.
    pub newest: bool,
    pub servers: Vec<Server>,
}

/// The window of a store, and why its log may lack entries; `remarks` are those that were made on the way to it.
pub fn of(store: &Store, mut remarks: Remarks) -> (Window, Vec<String>) {
    let mut window = Window { path: store.path().into(), ..Window::default() };
    match store {
        Store::RaftDb(db) => {
            window.store = StoreKind::Boltdb;
            window.size = Some(db.bolt().file().len());
            window.bolt = Some(BoltFacts::new(db.bolt().metas(), db.meta()));
            window.stable = db.stable.clone();
            remarks.extend(db.remarks.clone());
        }
        Store::Wal(wal) => {
            window.store = StoreKind::Wal;
            window.size = Some(wal.size);
            window.bolt = wal.bolt.clone();
            window.stable = wal.stable.clone();
            remarks.extend(wal.remarks.clone());
        }
        Store::Json(json) => {
            window.store = StoreKind::Json;
            window.size = Some(json.file.len());
            remarks.extend(json.remarks.clone());
        }
        Store::Lost(file) => {
            window.store = StoreKind::Boltdb;
            window.size = Some(file.len());
        }
        Store::None(_) | Store::Missing(_) => {}
    }
    if let Some(log) = store.log() {
        let bounds = log.bounds();
        window.first_index = bounds.map(|(first, _)| first);
        window.last_index = bounds.map(|(_, last)| last);
        window.terms = term_spans(log, &mut remarks.notes);
        let few = bounds.is_some_and(|(first, last)| last.0.saturating_sub(first.0) < FEW);
        window.servers = find_servers(log, &window.terms, few || window.size.is_some_and(|size| size <= SMALL));
    }
    // What doubt there is of a snapshot, its own sum settles.
    let doubts = if matches!(store, Store::None(_)) { Vec::new() } else { std::mem::take(&mut remarks.doubts) };
    window.notes = remarks.notes;
    window.notes.extend(remarks.doubts);
    (window, doubts)
}

/// Adds the next entry of a log to its runs of one term.
pub(super) fn extend_terms(spans: &mut Vec<TermSpan>, index: Index, term: Term) {
    match spans.last_mut() {
        Some(span) if span.term == term => span.last_index = index,
        _ => spans.push(TermSpan { term, first_index: index, last_index: index }),
    }
}

/// Runs of entries of one term. Terms never go down in a healthy log, so each run's end is bisected.
fn term_spans(log: &dyn Log, notes: &mut Vec<String>) -> Vec<TermSpan> {
    let mut spans = Vec::new();
    let Some((first, last)) = log.bounds() else { return spans };
    let Some((_, last_term)) = at_or_after(log, last) else { return spans };
    let mut start = at_or_after(log, first);
    while let Some((first_index, term)) = start {
        if spans.len() == MOST_TERM_SPANS {
            notes.push(format!("the log has more than {MOST_TERM_SPANS} terms; the first are listed"));
            break;
        }
        if term >= last_term {
            spans.push(TermSpan { term, first_index, last_index: last });
            break;
        }
        // Invariant: `low` is of this term, and the first entry at or after `high` is of a later one.
        let mut low = first_index;
        let mut high = last;
        let mut next = (last, last_term);
        while low.next() < high {
            let middle = Index(low.0 + (high.0 - low.0) / 2);
            match at_or_after(log, middle) {
                Some((found, at)) if at <= term => low = found,
                Some(found) => {
                    next = found;
                    high = middle;
                }
                None => high = middle,
            }
            if low >= high {
                break;
            }
        }
        spans.push(TermSpan { term, first_index, last_index: low });
        start = Some(next).filter(|next| next.0 > first_index);
    }
    spans
}

/// The newest configuration: of the whole log, or near the places where one is likely to stand.
fn find_servers(log: &dyn Log, terms: &[TermSpan], whole: bool) -> Option<KnownServers> {
    let (first, last) = log.bounds()?;
    if whole {
        return newest_configuration(log, first, last).map(|found| KnownServers { newest: true, ..found });
    }
    let starts = terms.iter().rev().map(|span| (span.first_index, span.last_index)).take(8);
    let tail = Index(last.0.saturating_sub(LOOKED_AT)).max(first);
    let mut places = std::iter::once((tail, last)).chain(starts).chain([(first, last)]);
    places.find_map(|(from, to)| newest_configuration(log, from, Index(from.0.saturating_add(LOOKED_AT)).min(to)))
}

fn newest_configuration(log: &dyn Log, from: Index, to: Index) -> Option<KnownServers> {
    let mut found = None;
    // A log that cannot be read says so to whoever scans it next.
    let _ = log.entries(from..=to, &mut |record| {
        if record.kind == LogType::Configuration
            && let Ok(servers) = configuration::servers(record.data)
        {
            found = Some(KnownServers { index: record.index, newest: false, servers });
        }
    });
    found
}
