//! The window is a summary of a log and its store: its first and last index, its terms and its servers. It is found
//! without reading the whole log.

use serde::Serialize;

use super::bolt::facts::{BoltFacts, Stable};
use super::configuration::{self, Server};
use super::log::{Log, LogType, Remarks, at_or_after};
use super::store::Store;
use crate::types::{Index, Term};

/// Each run of one term takes a search of its own, so at most this many are listed.
const MAX_TERM_SPANS: usize = 1000;

/// In a large log, the servers are looked for in this many entries at its start, at its end and after an election.
const SAMPLED_ENTRIES: u64 = 64;

/// In a large log, the servers are looked for after this many of the last elections.
const SAMPLED_ELECTIONS: usize = 8;

/// A log of up to this many bytes is searched for the servers as a whole.
const SMALL_LOG_BYTES: u64 = 16 << 20;

/// A log of up to this many entries is searched for the servers as a whole.
const SMALL_LOG_ENTRIES: u64 = 1000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum StoreKind {
    /// A `raft.db`.
    Boltdb,
    /// The write-ahead log of Nomad 2.0 and newer.
    Wal,
    /// The evidence has no log.
    #[default]
    Snapshot,
    /// The output of `nomad operator raft logs`.
    Json,
}

/// A summary of a log and its store.
#[derive(Clone, Debug, Default)]
pub struct Window {
    pub path: String,
    pub store: StoreKind,
    /// The size of the file in bytes, or the total size of the segments of a write-ahead log.
    pub size: Option<u64>,
    pub first_index: Option<Index>,
    pub last_index: Option<Index>,
    /// The layout of the bolt file that holds the log, or that lists the segments of a write-ahead log.
    pub bolt: Option<BoltFacts>,
    pub stable: Stable,
    /// The runs of entries of one term. They are found by bisection, so they are right only if terms never decrease.
    pub terms: Vec<TermSpan>,
    pub servers: Option<KnownServers>,
    /// Sentences that the user should read, for standard error.
    pub notes: Vec<String>,
}

/// A run of entries of one term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct TermSpan {
    pub term: Term,
    pub first_index: Index,
    pub last_index: Index,
}

/// The servers according to the configuration entry at `index`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct KnownServers {
    pub index: Index,
    /// True if the whole log was searched, so that no later entry has another configuration. Otherwise only both ends
    /// of the log and the entries after elections were searched.
    pub newest: bool,
    pub servers: Vec<Server>,
}

/// Returns the window of a store, and the reasons why its log may lack entries. `remarks` are those that were made
/// while the store was located.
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
        let has_few_entries = bounds.is_some_and(|(first, last)| last.0.saturating_sub(first.0) < SMALL_LOG_ENTRIES);
        let is_small = has_few_entries || window.size.is_some_and(|size| size <= SMALL_LOG_BYTES);
        window.servers = find_servers(log, &window.terms, is_small);
    }
    // If no log is expected, the doubts become mere notes, because a snapshot's checksum shows whether it is whole.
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

/// Returns the runs of entries of one term. Terms never decrease in a healthy log, so bisection finds the end of each
/// run.
fn term_spans(log: &dyn Log, notes: &mut Vec<String>) -> Vec<TermSpan> {
    let mut spans = Vec::new();
    let Some((first, last)) = log.bounds() else { return spans };
    let Some((_, last_term)) = at_or_after(log, last) else { return spans };
    let mut start = at_or_after(log, first);
    while let Some((first_index, term)) = start {
        if spans.len() == MAX_TERM_SPANS {
            notes.push(format!("the log has more than {MAX_TERM_SPANS} terms; the first are listed"));
            break;
        }
        if term >= last_term {
            spans.push(TermSpan { term, first_index, last_index: last });
            break;
        }
        // `low` is always an entry of this term. `next` is the first entry at or after `high`, and has a later term.
        let mut low = first_index;
        let mut high = last;
        let mut next = (last, last_term);
        while low.next() < high {
            let middle = Index(low.0 + (high.0 - low.0) / 2);
            match at_or_after(log, middle) {
                Some((index, middle_term)) if middle_term <= term => low = index,
                Some(later) => {
                    next = later;
                    high = middle;
                }
                None => high = middle,
            }
            if low >= high {
                break;
            }
        }
        spans.push(TermSpan { term, first_index, last_index: low });
        let (next_index, _) = next;
        start = (next_index > first_index).then_some(next);
    }
    spans
}

/// Returns the newest configuration of a small log. A large log is searched only where a configuration is likely.
fn find_servers(log: &dyn Log, terms: &[TermSpan], is_small: bool) -> Option<KnownServers> {
    let (first, last) = log.bounds()?;
    if is_small {
        return newest_configuration(log, first, last).map(|servers| KnownServers { newest: true, ..servers });
    }
    let tail_start = Index(last.0.saturating_sub(SAMPLED_ENTRIES)).max(first);
    let last_terms = terms.iter().rev().take(SAMPLED_ELECTIONS).map(|span| (span.first_index, span.last_index));
    // The ranges go from the newest to the oldest, and only the beginning of each is read.
    let mut ranges = std::iter::once((tail_start, last)).chain(last_terms).chain([(first, last)]);
    ranges.find_map(|(from, to)| newest_configuration(log, from, Index(from.0.saturating_add(SAMPLED_ENTRIES)).min(to)))
}

fn newest_configuration(log: &dyn Log, from: Index, to: Index) -> Option<KnownServers> {
    let mut newest = None;
    // If the log cannot be read, the next scan reports the error.
    let _ = log.entries(from..=to, &mut |record| {
        if record.kind == LogType::Configuration
            && let Ok(servers) = configuration::servers(record.data)
        {
            newest = Some(KnownServers { index: record.index, newest: false, servers });
        }
    });
    newest
}
