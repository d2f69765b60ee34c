//! Decides how certain it is that an entry was committed (`docs/nomad/storage.md` 7, 3 and 4).
//!
//! A log shows that an entry was received, but no server stores its commit index. Three things can still prove a
//! commit: a snapshot that includes the entry, a later entry that refers to it as applied, and the logs of other
//! servers. Such proof does not reach back across a gap with an election in it, because the new leader may have
//! replaced the entries before the gap.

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
    /// The entry is near the end of the log, and nothing proves that it was committed.
    Unknown,
}

impl Committed {
    /// Judges the entry `at`, given that the entries up to `proven` were committed and that the log ends at `last`.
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

/// Returns the last entry that a usable snapshot includes. A server had applied that entry, so it was committed.
pub fn by_snapshots(evidence: &Evidence) -> Index {
    // This reads every byte of the snapshots that have not been verified yet.
    let usable = evidence.snapshots.par_iter().filter(|snapshot| snapshot.is_usable());
    usable.map(|snapshot| snapshot.info().index).max().unwrap_or_default()
}

/// Returns the last entry that the log proves to be committed, or `known` if other evidence has proven more.
pub fn proven(evidence: &Evidence, known: Index) -> Result<Index, EvidenceError> {
    let mut last_proven = known;
    evidence.log.entries(Index(0)..=Index(u64::MAX), &mut |record| {
        last_proven = last_proven.max(proven_by_record(evidence, &record).unwrap_or_default());
    })?;
    Ok(last_proven)
}

/// Decodes an entry, and returns the last entry that its writer must have applied.
fn proven_by_record(evidence: &Evidence, record: &Record<'_>) -> Option<Index> {
    let message = if record.kind == LogType::Command { Message::read(record.data) } else { None };
    let term_start = || evidence.window.terms.iter().find(|span| span.term == record.term).map(|span| span.first_index);
    proves(record, message.as_ref(), term_start)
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

/// Returns true if the log has this entry and no damage right after it. Damage hides entries that the server did have.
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

/// Returns the entries up to `end` that no earlier snapshot and no entry up to `end` proves to be committed. The
/// entries up to `known` count as proven.
pub(super) fn unproven_up_to(evidence: &Evidence, end: Index, known: Index) -> RangeInclusive<Index> {
    let snapshots = evidence.snapshots.iter().map(|snapshot| snapshot.info().index);
    let before_log = evidence.log.bounds().map(|(first, _)| first.prev());
    let mut last_proven =
        snapshots.chain([known]).chain(before_log).filter(|index| *index <= end).max().unwrap_or_default();
    // An entry that cannot be read proves nothing.
    let _ = evidence.log.scan(last_proven.next()..=end, &mut |scanned| {
        let proven = match scanned {
            Scanned::Entry(record) => proven_by_record(evidence, &record),
            // After a gap that is not damage, the server continued from a snapshot.
            Scanned::Damaged(gap) if gap.offset.is_none() => gap.last,
            Scanned::Damaged(_) => None,
        };
        last_proven = last_proven.max(proven.unwrap_or_default());
        ControlFlow::Continue(())
    });
    last_proven.next()..=end
}

/// Returns the note which says that these unproven entries are not replayed.
pub(super) fn left_out(path: &str, range: &RangeInclusive<Index>) -> String {
    let first = range.start();
    let last = range.end();
    let count = last.0 - first.0 + 1;
    format!("{path}: entries {first} to {last} ({count}) are left out: nothing proves that they were committed")
}

/// Returns the last entry that the writer of `record` must have applied. `term` returns the first entry of its term.
pub fn proves(
    record: &Record<'_>,
    message: Option<&Decoded<Message<'_>>>,
    term: impl FnOnce() -> Option<Index>,
) -> Option<Index> {
    // A leader accepts no change of the configuration before its first entry is committed. Entry 1 has no leader.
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
