//! Answers `audit` and `timeline` from a ledger.
//!
//! This file finds the entries of a range for which the ledger has counts. `jobs.rs` reads the changes of jobs, and
//! `findings.rs` and `faults.rs` read what the audits of the log have found. `steps.rs` reads the entries
//! behind each fault, and `audit.rs` makes a report of all that.

mod audit;
mod faults;
mod findings;
mod jobs;
mod steps;

use rusqlite::{Connection, Result as Sqlite, Transaction};

use super::LedgerFile;
use crate::audit::answer::reconstructed::{ReconstructedRange, ReconstructedRanges};
use crate::error::Error;
use crate::ledger::ranges::EntryRanges;
use crate::ledger::unrecorded::Unrecorded;
use crate::ledger::{CountGap, LedgerError, LedgerGap, store};
use crate::replay::notes::Notes;
use crate::replay::range::{LogMoment, Range};
use crate::types::{Index, Position};

/// The counts in a range of a ledger. It holds one read transaction, so a recorder cannot change what it reads.
pub struct StoredCounts<'l> {
    ledger: &'l LedgerFile,
    _transaction: Transaction<'l>,
    /// The oldest state in the ledger.
    base: Index,
    /// The first index of the range, or 0 if none was given.
    from: Index,
    to: Index,
    /// The last index up to `to` for which the ledger has the counts.
    reached: Index,
    /// True if the range includes all that the ledger has after its start, even damage after the last entry.
    is_open_ended: bool,
    /// The entries of the range whose effect on the counts is unknown, in order.
    gaps: Vec<LedgerGap>,
    /// The entries without a state whose counts of children were worked out from the entries alone.
    pub reconstructed: ReconstructedRanges,
}

impl LedgerFile {
    /// The range can begin and end among the reconstructed entries before the oldest state. Returns `None` for an empty
    /// range, which a note explains.
    #[doc(hidden)]
    pub fn counts(&self, range: &Range, notes: impl Notes) -> Result<Option<StoredCounts<'_>>, Error> {
        let transaction = self.query(|_| self.conn.unchecked_transaction())?;
        let Some(base) = self.query(store::states::oldest_snapshot)? else {
            return Err(Error::OutOfEvidence(format!("{}: this ledger has no state, and so no counts", self.name)));
        };
        let early = self.query(|conn| reconstructed_ranges(conn, base))?;
        let oldest = early.0.first().map_or(base, |range| range.first_index);
        let span = self.span_from(oldest.max(Index(1)), range, notes)?;
        let Some((first, to)) = span.entries else { return Ok(None) };
        let from = if range.since.is_some() { first } else { Index(0) };
        let reached = self.query(|conn| store::states::last_up_to(conn, to))?;
        let mut gaps = self.query(|conn| entries_without_counts(conn, base, reached))?;
        gaps.retain(|gap| gap.touches(from, to));
        if reached < to && self.excerpt().is_none() {
            gaps.push(gap_after(reached, to));
        }
        let listed: EntryRanges = gaps.iter().map(|gap| gap.first_index..=gap.last_index).collect();
        let later = span.gaps.into_iter().filter(|gap| gap.first_index > base);
        gaps.extend(later.filter(|gap| !listed.touches(gap.first_index, gap.last_index)));
        gaps.sort_by_key(|gap| gap.first_index);
        // A recorder can have added entries since the ledger was opened.
        let is_last = self.query(store::states::last_index)? == Some(to);
        let is_open_ended = is_last && range.until != Some(LogMoment::At(to.0));
        let reconstructed = self.query(|conn| reconstructed_ranges(conn, to))?;
        Ok(Some(StoredCounts {
            ledger: self,
            _transaction: transaction,
            base,
            from,
            to,
            reached,
            is_open_ended,
            gaps,
            reconstructed,
        }))
    }

    /// Returns the index and the term of the last entry or snapshot.
    #[doc(hidden)]
    pub fn last_position(&self) -> Result<Position, LedgerError> {
        Ok((self.last, self.query(|conn| store::states::term_at(conn, self.last))?))
    }
}

impl StoredCounts<'_> {
    /// Fails if the range ends before the ledger's oldest state.
    pub fn check_last_state(&self) -> Result<(), Error> {
        if self.to < self.base {
            return Err(Error::OutOfEvidence(format!(
                "{}: the ledger has no state for entry {}; before index {}, it has only reconstructed counts of \
                 children",
                self.ledger.name, self.to, self.base
            )));
        }
        Ok(())
    }

    /// Returns a clause for each thing that the retention or an older schema hides in the range.
    pub fn omissions(&self) -> Result<Vec<String>, LedgerError> {
        self.ledger.query(|conn| {
            let mut clauses = Vec::new();
            if let Some(last) = store::meta::expired_through(conn)?
                && last >= self.from
            {
                clauses.push(format!(
                    "the ledger's retention has removed the entries up to {last}, with their counts, most findings and \
                     the faults that had healed by then"
                ));
            }
            // The times in the bodies of entries came with the same schema as the acts of nodes.
            if let Some(last) = Unrecorded::Nodes.through(conn)?
                && last >= self.from
                && store::entry::get(conn, last)?.is_some_and(|entry| entry.appended_at.is_none())
            {
                clauses.push(format!("an older schema did not record the times of the entries up to {last}"));
            }
            Ok(clauses)
        })
    }
}

/// Returns the entries that no run has replayed between two states. The ledger can have the entries themselves.
fn entries_without_counts(conn: &Connection, base: Index, last: Index) -> Sqlite<Vec<LedgerGap>> {
    let mut gaps = Vec::new();
    // Adjacent count gaps have the same last known state.
    for parts in store::states::count_gaps(conn)?.chunk_by(|a, b| a.counted == b.counted) {
        if let Some(&CountGap { counted: Some(counted), last_index, .. }) = parts.last()
            && base < last_index
            && last_index <= last
        {
            gaps.push(gap_after(counted, last_index));
        }
    }
    Ok(gaps)
}

/// Returns the ranges of entries without a state that have counts all the same, and begin by the entry `last`.
fn reconstructed_ranges(conn: &Connection, last: Index) -> Sqlite<ReconstructedRanges> {
    let mut ranges = Vec::new();
    for snapshot in store::states::beginnings_of_replays(conn)? {
        let first_unreplayed = store::states::before(conn, snapshot)?.next();
        if store::count_row::has_any(conn, first_unreplayed..=snapshot.prev())?
            && let Some(first_index) = store::entry::first_in(conn, first_unreplayed..=snapshot)?
            && first_index <= last
        {
            ranges.push(ReconstructedRange { first_index, last_index: snapshot });
        }
    }
    Ok(ReconstructedRanges(ranges))
}

fn gap_after(last_state: Index, last_index: Index) -> LedgerGap {
    LedgerGap { first_index: last_state.next(), last_index, ..LedgerGap::default() }
}
