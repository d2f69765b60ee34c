//! Answers `audit` and `timeline` from a ledger.
//!
//! This file finds the entries of a range for which the ledger has counts. `jobs.rs` reads the changes of jobs, and
//! `findings.rs` and `faults.rs` read what the audits of the log have found. `audit.rs` makes a report of them.

mod audit;
mod faults;
pub(in crate::ledger) mod findings;
mod jobs;

use rusqlite::{Connection, Result as Sqlite, Transaction};

use super::LedgerFile;
use super::gaps::state_before;
use crate::audit::answer::reconstructed::{ReconstructedRange, ReconstructedRanges};
use crate::error::Error;
use crate::ledger::ranges::EntryRanges;
use crate::ledger::sql::{CachedQueries, index, int};
use crate::ledger::unrecorded::Unrecorded;
use crate::ledger::{CountGap, LedgerError, LedgerGap};
use crate::replay::notes::Notes;
use crate::replay::range::{LogMoment, Range};
use crate::types::{Index, Position, Term};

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
    pub reconstructed: ReconstructedRanges,
}

impl LedgerFile {
    /// The range can begin and end among the reconstructed entries before the oldest state. Returns `None` for an empty
    /// range, which a note explains.
    #[doc(hidden)]
    pub fn counts(&self, range: &Range, notes: impl Notes) -> Result<Option<StoredCounts<'_>>, Error> {
        let transaction = self.query(|_| self.conn.unchecked_transaction())?;
        let Some(base) = self.query(|conn| conn.value("SELECT min(idx) FROM snapshot", []))?.map(index) else {
            return Err(Error::OutOfEvidence(format!("{}: this ledger has no state, and so no counts", self.name)));
        };
        let early = self.query(|conn| reconstructed_ranges(conn, base))?;
        let oldest = early.0.first().map_or(base, |range| range.first_index);
        let span = self.span_from(oldest.max(Index(1)), range, notes)?;
        let Some((first, to)) = span.entries else { return Ok(None) };
        let from = if range.since.is_some() { first } else { Index(0) };
        let reached = self.query(|conn| last_state(conn, to))?;
        let mut gaps = self.query(|conn| entries_without_counts(conn, base, reached))?;
        gaps.retain(|gap| gap.touches(from, to));
        if reached < to && self.excerpt().is_none() {
            gaps.push(gap_after(reached, to));
        }
        let known: EntryRanges = gaps.iter().map(|gap| gap.first_index..=gap.last_index).collect();
        let later = span.gaps.into_iter().filter(|gap| gap.first_index > base);
        gaps.extend(later.filter(|gap| !known.touches(gap.first_index, gap.last_index)));
        gaps.sort_by_key(|gap| gap.first_index);
        // A recorder can have added entries since the ledger was opened.
        let is_last = self.query(|conn| conn.last_idx())? == Some(int(to.0));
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
        Ok((self.last, self.query(|conn| term_at(conn, self.last))?))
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
            let expired = conn.value("SELECT value FROM meta WHERE key = 'expired_through'", [])?.map(index);
            if let Some(last) = expired.filter(|last| *last >= self.from) {
                clauses.push(format!(
                    "the ledger's retention has removed the entries up to {last}, with their counts, most findings and \
                     the faults that had healed by then"
                ));
            }
            // The times in the bodies of entries came with the same schema as the acts of nodes.
            let is_undated = "SELECT 1 FROM entry WHERE idx = ? AND appended_at IS NULL";
            if let Some(last) = Unrecorded::Nodes.through(conn)?.filter(|last| *last >= self.from)
                && conn.has(is_undated, [int(last.0)])?
            {
                clauses.push(format!("an older schema did not record the times of the entries up to {last}"));
            }
            Ok(clauses)
        })
    }
}

fn last_state(conn: &Connection, at: Index) -> Sqlite<Index> {
    if conn.knows_state(at)? { Ok(at) } else { state_before(conn, at) }
}

/// Returns the entries that no run has replayed between two states. The ledger can have the entries themselves.
fn entries_without_counts(conn: &Connection, base: Index, last: Index) -> Sqlite<Vec<LedgerGap>> {
    let mut gaps = Vec::new();
    for parts in CountGap::read_all(conn)?.chunk_by(|a, b| a.counted == b.counted) {
        if let Some(&CountGap { counted: Some(counted), last_index, .. }) = parts.last()
            && base < last_index
            && last_index <= last
        {
            gaps.push(gap_after(counted, last_index));
        }
    }
    Ok(gaps)
}

/// Returns the runs of entries without a state that have counts all the same, and begin by the entry `last`.
fn reconstructed_ranges(conn: &Connection, last: Index) -> Sqlite<ReconstructedRanges> {
    let snapshots = "SELECT DISTINCT idx FROM snapshot WHERE role IN ('base', 'gap') ORDER BY idx";
    let first_entry = "SELECT min(idx) FROM entry
                        WHERE idx > ?1 AND idx <= ?2 AND EXISTS (SELECT 1 FROM count_row WHERE idx > ?1 AND idx < ?2)";
    let mut ranges = Vec::new();
    for snapshot in conn.rows(snapshots, [], |row| row.get(0))? {
        let first = conn.value(first_entry, [int(state_before(conn, index(snapshot))?.0), snapshot])?.map(index);
        if let Some(first_index) = first.filter(|first| *first <= last) {
            ranges.push(ReconstructedRange { first_index, last_index: index(snapshot) });
        }
    }
    Ok(ReconstructedRanges(ranges))
}

fn gap_after(known: Index, last_index: Index) -> LedgerGap {
    LedgerGap { first_index: known.next(), last_index, ..LedgerGap::default() }
}

fn term_at(conn: &Connection, at: Index) -> Sqlite<Term> {
    let sql = "SELECT term FROM entry WHERE idx = ?1 UNION ALL SELECT term FROM snapshot WHERE idx = ?1";
    Ok(term(conn.value(sql, [int(at.0)])?.unwrap_or_default()))
}

fn term(stored: i64) -> Term {
    Term(stored.unsigned_abs())
}
