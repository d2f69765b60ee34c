//! How sure it is that an entry was committed (`docs/nomad/storage.md` 7, 3 and 4).
//!
//! A log proves that an entry was received, and nobody stores how far it was committed. What proves it all the same:
//! a snapshot that holds its effect, a later entry that mentions it as applied, and the logs of other servers. Such
//! proof does not reach back across a gap with an election in it: the new leader may have replaced the entries there.

use std::ops::{ControlFlow, RangeInclusive};

use serde::Serialize;

use rayon::prelude::*;

use crate::entry::message::Message;
use crate::evidence::msgpack::Result as Decoded;
use crate::evidence::{Evidence, EvidenceError, LogType, Record, Scanned};
use crate::types::Index;

/// Entries this close to the end of the log may not have been committed.
const DOUBTFUL_TAIL: u64 = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Committed {
    /// A later entry refers to it as applied, or a snapshot or a majority of servers holds it.
    Proven,
    /// The entry is far enough from the end of the log, or an audit has seen that the cluster's only voter wrote it.
    Inferred,
    /// Near the end of the log.
    Unknown,
}

impl Committed {
    /// How sure it is that the entry `at` was committed, if those up to `proven` were and the log ends at `last`.
    pub fn of(at: Index, proven: Index, last: Index) -> Self {
        if at <= proven {
            Committed::Proven
        } else if at.0.saturating_add(DOUBTFUL_TAIL) <= last.0 {
            Committed::Inferred
        } else {
            Committed::Unknown
        }
    }
}

/// The last entry that snapshots beside a log prove to be committed: a server had applied all that they hold.
pub fn by_snapshots(evidence: &Evidence) -> Index {
    // This reads every byte of the snapshots that have not been verified yet.
    let usable = evidence.snapshots.par_iter().filter(|snapshot| snapshot.is_usable());
    usable.map(|snapshot| snapshot.info().index).max().unwrap_or_default()
}

/// The last entry that is proven to be committed: `known` from elsewhere, or by the log's own entries; 0 if none is.
pub fn proven(evidence: &Evidence, known: Index) -> Result<Index, EvidenceError> {
    let mut found = known;
    let terms = &evidence.window.terms;
    evidence.log.entries(Index(0)..=Index(u64::MAX), &mut |record| {
        let message = (record.kind == LogType::Command).then(|| Message::read(record.data)).flatten();
        let term = || terms.iter().find(|span| span.term == record.term).map(|span| span.first_index);
        found = found.max(proves(&record, message.as_ref(), term).unwrap_or_default());
    })?;
    Ok(found)
}

/// The entries before gaps that nothing proves to be committed, in order.
#[doc(hidden)]
pub fn unproven_before_gaps(evidence: &Evidence) -> Vec<RangeInclusive<Index>> {
    let ranges = doubtful_ends(evidence).into_iter().map(|end| unproven_up_to(evidence, end, Index(0)));
    ranges.filter(|range| !range.is_empty()).collect()
}

/// The last entry before each gap with an election in it. A snapshot after the log also leaves a gap.
pub(super) fn doubtful_ends(evidence: &Evidence) -> Vec<Index> {
    // The gaps of an excerpt do not show that a server missed entries.
    if evidence.log.facts().excerpt.is_some() {
        return Vec::new();
    }
    let terms = &evidence.window.terms;
    let snapshots = || evidence.snapshots.iter().map(|snapshot| snapshot.info());
    let mut ends = Vec::new();
    for (at, span) in terms.iter().enumerate() {
        let end = span.last_index;
        let is_cut_off = match terms.get(at + 1) {
            Some(next) => next.term > span.term && next.first_index > end.next(),
            None => snapshots().any(|info| info.index > end && info.term > span.term),
        };
        // What a leader commits includes all of its own earlier entries.
        let is_confirmed = || snapshots().any(|info| info.index >= end && info.term == span.term);
        if is_cut_off && !is_confirmed() && ends_cleanly(evidence, end) {
            ends.push(end);
        }
    }
    ends
}

/// Whether the log has this entry and no damage right after it. A server had the entries that damage took.
fn ends_cleanly(evidence: &Evidence, end: Index) -> bool {
    let mut is_clean = false;
    // The replay reports a log that cannot be read.
    let _ = evidence.log.scan(end..=end.next(), &mut |scanned| {
        match scanned {
            Scanned::Entry(record) => is_clean = record.index == end,
            Scanned::Damaged(damage) => is_clean &= damage.offset.is_none(),
        }
        ControlFlow::Continue(())
    });
    is_clean
}

/// The entries up to `end` that neither earlier snapshots nor these entries prove. Those up to `known` are proven.
pub(super) fn unproven_up_to(evidence: &Evidence, end: Index, known: Index) -> RangeInclusive<Index> {
    let snapshots = evidence.snapshots.iter().map(|snapshot| snapshot.info().index);
    let before_log = evidence.log.bounds().map(|(first, _)| first.prev());
    let mut found = snapshots.chain([known]).chain(before_log).filter(|index| *index <= end).max().unwrap_or_default();
    let terms = &evidence.window.terms;
    // An entry that cannot be read proves nothing.
    let _ = evidence.log.scan(found.next()..=end, &mut |scanned| {
        let proven = match scanned {
            Scanned::Entry(record) => {
                let message = (record.kind == LogType::Command).then(|| Message::read(record.data)).flatten();
                let term = || terms.iter().find(|span| span.term == record.term).map(|span| span.first_index);
                proves(&record, message.as_ref(), term)
            }
            // The server went on from a snapshot.
            Scanned::Damaged(gap) => gap.last.filter(|_| gap.offset.is_none()),
        };
        found = found.max(proven.unwrap_or_default());
        ControlFlow::Continue(())
    });
    found.next()..=end
}

pub(super) fn left_out(path: &str, range: &RangeInclusive<Index>) -> String {
    let first = range.start();
    let last = range.end();
    let count = last.0 - first.0 + 1;
    format!("{path}: entries {first} to {last} ({count}) are left out: nothing proves that they were committed")
}

/// The last entry that the writer of an entry must have applied. `term` tells the first entry of its term.
pub fn proves(
    record: &Record<'_>,
    message: Option<&Decoded<Message<'_>>>,
    term: impl FnOnce() -> Option<Index>,
) -> Option<Index> {
    // A leader takes no change of the servers before its first entry is committed; the bootstrap has no leader.
    if record.kind == LogType::Configuration && record.index > Index(1) {
        return term().filter(|first| *first < record.index);
    }
    let applied = match message?.as_ref().ok()? {
        Message::EvalUpdate(m) => m.evals.iter().map(|eval| eval.snapshot_index).max(),
        Message::ApplyPlanResults(m) => m.job.as_ref().map(|job| job.modify_index),
        _ => None,
    }?;
    (applied < record.index.0).then_some(Index(applied))
}
