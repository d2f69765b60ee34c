//! Finds out what became of the last act that an earlier run printed.

use crate::evidence::{Evidence, LogType, at_or_after};
use crate::query::history::{EventId, Scope};
use crate::replay::Replay;
use crate::types::Index;

/// A leader without a majority steps down before it has logged this many entries.
const MOST_UNCOMMITTED: u64 = 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ActFate {
    /// The log has not reached the act's entry yet.
    Pending,
    /// Nothing shows that the log has lost the act.
    Kept,
    /// A new leader overwrote this entry and all later ones.
    Overwritten(Index),
    /// The log is that of a rebuilt cluster, or of an unrelated one.
    OtherCluster,
}

impl ActFate {
    /// Judges an ID that is not among the log's acts of `scope`. In doubt, lines are repeated rather than lost or
    /// retracted.
    pub fn of_missing(id: EventId, replay: &Replay, scope: Scope) -> Self {
        let evidence = &*replay.evidence;
        let Some((first, last)) = evidence.log.bounds() else { return ActFate::Pending };
        // The term of a compacted entry is unknown.
        if id.term.0 == 0 || id.index < first {
            return ActFate::Kept;
        }
        if is_rebuilt_by(id.index, first, replay) {
            return ActFate::OtherCluster;
        }
        // Go back from the act's entry through the terms that contradict its ID, and take the earliest of them. Such a
        // term is usually later, but a server that changes its store can fall back to an earlier term.
        let terms_up_to_act = evidence.window.terms.iter().rev().skip_while(|span| span.first_index > id.index);
        let contradicting = terms_up_to_act
            .take_while(|span| span.term > id.term || (span.term < id.term && span.last_index >= id.index));
        match contradicting.last() {
            Some(span) if span.term > id.term && can_overwrite(evidence, span.first_index, id.index) => {
                ActFate::Overwritten(span.first_index)
            }
            Some(span) if is_elected_after_snapshot(evidence, span.first_index, first) => {
                ActFate::Overwritten(span.first_index)
            }
            Some(_) => ActFate::OtherCluster,
            None if last < id.index => ActFate::Pending,
            // Wider scopes have acts that depend on where the replay began.
            None if scope == Scope::Cluster && has_entry(evidence, id.index) => ActFate::OtherCluster,
            None => ActFate::Kept,
        }
    }
}

/// Returns true if the log reached `index` by restoring a backup, without having had the entries that led to it.
fn is_rebuilt_by(index: Index, first: Index, replay: &Replay) -> bool {
    let evidence = &replay.evidence;
    let mut jumps = replay.holdings.holes.iter().filter(|hole| hole.first <= index && hole.first < hole.last);
    evidence.restored_at(first.prev()) || jumps.any(|hole| !hole.is_damage && evidence.restore_explains_gap(hole.last))
}

/// Returns true if a leader whose term begins at `first` can have overwritten the entry `index`.
fn can_overwrite(evidence: &Evidence, first: Index, index: Index) -> bool {
    index.0 - first.0 < MOST_UNCOMMITTED && has_entry(evidence, first.prev())
}

fn has_entry(evidence: &Evidence, index: Index) -> bool {
    at_or_after(&*evidence.log, index).is_some_and(|(next_entry, _)| next_entry == index)
}

/// Returns true if the server continued from a snapshot, with an election at `index`. The log begins at `first`.
fn is_elected_after_snapshot(evidence: &Evidence, index: Index, first: Index) -> bool {
    let mut is_election = false;
    // The replay reports a log that cannot be read.
    let _ = evidence.log.entries(index..=index, &mut |record| is_election = record.kind == LogType::Noop);
    let has_snapshot = evidence.snapshots.iter().any(|snapshot| snapshot.info().index == index.prev());
    is_election && (has_snapshot || index > first && !has_entry(evidence, index.prev()))
}
