//! Answers every question about the states that a ledger knows, and about its gaps.
//!
//! The ledger *knows the state* at an index if it has the statuses and counts of all jobs right after that index. That
//! is so at a snapshot, and after each entry that a run has replayed. A *gap* is a range of entries that the ledger
//! lacks. A *count gap* is any range that no run has replayed, whether or not the ledger has its entries.

use std::fmt;
use std::ops::RangeInclusive;

use rusqlite::{Connection, Result};

use super::NEVER;
use super::snapshot::{
    BEGINS_OR_INTERRUPTS, BEGINS_REPLAY, CHANGES_RULES, CORRECTS_REPLAY, FOLLOWS_GAP, INTERRUPTS, IS_FROM_SERVER,
    IS_RESTORE,
};
use super::sql::{CachedQueries, ReadColumns, values};
use crate::ledger::{CountGap, LedgerGap, RangeCoverage};
use crate::query::history::why::UNKNOWN_OUTCOME;
use crate::types::{Index, Position, Term};

/// This condition holds for the rows of `entry` that a run has replayed.
pub(super) const IS_REPLAYED: ReplayedCondition = ReplayedCondition;

/// This displays as SQL. A constant string could not include another constant.
pub(super) struct ReplayedCondition;

impl fmt::Display for ReplayedCondition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "outcome != '{UNKNOWN_OUTCOME}'")
    }
}

/// Returns the last entry or snapshot, or `None` if the ledger is empty.
pub(crate) fn last_index(conn: &Connection) -> Result<Option<Index>> {
    let sql = "SELECT max(idx) FROM (SELECT max(idx) AS idx FROM entry UNION ALL SELECT max(idx) FROM snapshot)";
    conn.find_index(sql, [])
}

/// Returns the term of an entry or a snapshot, or 0 if the ledger has neither.
pub(crate) fn term_at(conn: &Connection, at: Index) -> Result<Term> {
    let sql = "SELECT term FROM entry WHERE idx = ?1 UNION ALL SELECT term FROM snapshot WHERE idx = ?1";
    Ok(conn.first_row(sql, values![at], |row| row.term_at(0))?.unwrap_or_default())
}

/// Returns the highest index and the highest term among all entries, including the undone ones.
pub(crate) fn highest_position(conn: &Connection) -> Result<Position> {
    let sql = "SELECT coalesce(max(idx), 0), coalesce(max(term), 0)
                 FROM (SELECT idx, term FROM entry UNION ALL SELECT idx, term FROM undone_entry)";
    Ok(conn.first_row(sql, [], |row| Ok((row.index_at(0)?, row.term_at(1)?)))?.unwrap_or_default())
}

pub(crate) fn is_replayed(conn: &Connection, entry: Index) -> Result<bool> {
    conn.has(&format!("SELECT 1 FROM entry WHERE idx = ? AND {IS_REPLAYED}"), values![entry])
}

pub(crate) fn is_known(conn: &Connection, at: Index) -> Result<bool> {
    Ok(is_replayed(conn, at)? || conn.has("SELECT 1 FROM snapshot WHERE idx = ?", values![at])?)
}

/// Returns the last replayed entry up to `at`, or the last snapshot before `at`, whichever is later. A snapshot at `at`
/// itself does not count, so for a snapshot after a gap this is the last state before the gap. Without any, it is 0.
pub(crate) fn before(conn: &Connection, at: Index) -> Result<Index> {
    let sql = format!(
        "SELECT coalesce((SELECT max(idx) FROM entry WHERE idx > state AND idx <= ?1 AND {IS_REPLAYED}), state)
           FROM (SELECT coalesce(max(idx), 0) AS state FROM snapshot WHERE idx < ?1)"
    );
    Ok(conn.find_index(&sql, values![at])?.unwrap_or(at))
}

/// Returns the last index up to `at` whose state is known.
pub(crate) fn last_up_to(conn: &Connection, at: Index) -> Result<Index> {
    if is_known(conn, at)? { Ok(at) } else { before(conn, at) }
}

/// Returns the index from which the ledger knows later states than the one at `at`. That is the next snapshot, or the
/// index before the next replayed entry, which can be `at` itself.
pub(crate) fn resumption_after(conn: &Connection, at: Index) -> Result<Option<Index>> {
    let sql = format!(
        "SELECT min(idx) FROM (SELECT min(idx) AS idx FROM snapshot WHERE idx > ?1
                               UNION ALL SELECT min(idx) - 1 FROM entry WHERE idx > ?1 AND {IS_REPLAYED})"
    );
    conn.find_index(&sql, values![at])
}

/// Returns the ranges whose states are unknown, after the index `after` and up to `last`, in order.
pub(crate) fn unknown_ranges(conn: &Connection, after: Index, last: Index) -> Result<Vec<RangeInclusive<Index>>> {
    let mut ranges = Vec::new();
    for snapshot in snapshots(conn, ANY_ROLE, after.next()..=last)? {
        ranges.push(before(conn, snapshot)?.max(after).next()..=snapshot.prev());
    }
    if !is_known(conn, last)? {
        ranges.push(before(conn, last)?.max(after).next()..=last);
    }
    ranges.retain(|range| !range.is_empty());
    Ok(ranges)
}

/// Returns how many entries after the index `after`, and up to `last`, a run has replayed.
pub(crate) fn count_replayed(conn: &Connection, after: Index, last: Index) -> Result<i64> {
    let sql = format!("SELECT count(*) FROM entry WHERE idx > ? AND idx <= ? AND {IS_REPLAYED}");
    conn.count_rows(&sql, values![after, last])
}

/// Returns how many entries after the index `after`, and up to `last`, the ledger has without their states.
pub(crate) fn count_unreplayed(conn: &Connection, after: Index, last: Index) -> Result<i64> {
    let sql = format!("SELECT count(*) FROM entry WHERE idx > ? AND idx <= ? AND NOT {IS_REPLAYED}");
    conn.count_rows(&sql, values![after, last])
}

pub(crate) fn has_unreplayed_commands(conn: &Connection) -> Result<bool> {
    conn.has(&format!("SELECT 1 FROM entry WHERE NOT {IS_REPLAYED} AND type NOT NULL"), [])
}

/// Returns the gaps in order.
pub(crate) fn gaps(conn: &Connection) -> Result<Vec<LedgerGap>> {
    conn.rows("SELECT first_idx, last_idx, after_time, before_time FROM gap ORDER BY 1", [], |row| {
        Ok(LedgerGap {
            first_index: row.index_at(0)?,
            last_index: row.index_at(1)?,
            after: row.time_at(2)?,
            before: row.time_at(3)?,
        })
    })
}

/// Returns the count gaps in order. All other entries between the ledger's first and last were replayed.
pub(crate) fn count_gaps(conn: &Connection) -> Result<Vec<CountGap>> {
    let sql = "SELECT first_idx, last_idx, coverage = 'missing', counted_idx FROM count_gap ORDER BY 1";
    conn.rows(sql, [], |row| {
        Ok(CountGap {
            first_index: row.index_at(0)?,
            last_index: row.index_at(1)?,
            coverage: if row.get(2)? { RangeCoverage::Missing } else { RangeCoverage::EntriesOnly },
            counted: row.optional_index_at(3)?,
        })
    })
}

/// Returns true if the ledger has the entry before a gap, and what follows the gap has a later term.
pub(crate) fn has_election_in(conn: &Connection, gap: &LedgerGap) -> Result<bool> {
    let sql = "SELECT 1 FROM entry WHERE idx = ?1
                  AND term < coalesce((SELECT term FROM snapshot WHERE idx = ?2),
                                      (SELECT term FROM entry WHERE idx = ?2 + 1))";
    conn.has(sql, values![gap.first_index.prev(), gap.last_index])
}

pub(crate) fn oldest_snapshot(conn: &Connection) -> Result<Option<Index>> {
    conn.find_index("SELECT min(idx) FROM snapshot", [])
}

pub(crate) fn newest_snapshot(conn: &Connection) -> Result<Option<Index>> {
    conn.find_index("SELECT max(idx) FROM snapshot", [])
}

pub(crate) fn all_snapshots(conn: &Connection) -> Result<Vec<Index>> {
    snapshots(conn, ANY_ROLE, Index(0)..=NEVER)
}

pub(crate) fn first_snapshot_from(conn: &Connection, first: Index) -> Result<Option<Index>> {
    first_snapshot(conn, ANY_ROLE, first..=NEVER)
}

/// Returns the snapshots that follow a count gap, in order.
pub(crate) fn snapshots_after_gaps(conn: &Connection) -> Result<Vec<Index>> {
    snapshots(conn, FOLLOWS_GAP, Index(0)..=NEVER)
}

pub(crate) fn last_snapshot_after_gap(conn: &Connection) -> Result<Option<Index>> {
    last_snapshot(conn, FOLLOWS_GAP, Index(0)..=NEVER)
}

/// Returns the base and the snapshots that follow a count gap, in order.
pub(crate) fn beginnings_of_replays(conn: &Connection) -> Result<Vec<Index>> {
    snapshots(conn, BEGINS_REPLAY, Index(0)..=NEVER)
}

/// Returns the restores and the snapshots that follow a count gap, after the index `after` and up to `last`, in order.
pub(crate) fn interruptions(conn: &Connection, after: Index, last: Index) -> Result<Vec<Index>> {
    snapshots(conn, INTERRUPTS, after.next()..=last)
}

/// Returns true if a restore or the end of a count gap comes after the index `after`, and up to `last`.
pub(crate) fn is_interrupted(conn: &Connection, after: Index, last: Index) -> Result<bool> {
    Ok(first_snapshot(conn, INTERRUPTS, after.next()..=last)?.is_some())
}

/// Returns the first snapshot after the index `after` to which no replay leads.
pub(crate) fn next_discontinuity(conn: &Connection, after: Index) -> Result<Option<Index>> {
    first_snapshot(conn, BEGINS_OR_INTERRUPTS, after.next()..=NEVER)
}

/// Returns the first restore among these indexes whose state the ledger has.
pub(crate) fn first_restored_state(conn: &Connection, indexes: RangeInclusive<Index>) -> Result<Option<Index>> {
    first_snapshot(conn, IS_RESTORE, indexes)
}

/// Returns the restores from `first` to `last` in order, including those whose state no run has had.
pub(crate) fn restores(conn: &Connection, first: Index, last: Index) -> Result<Vec<Index>> {
    let sql = format!(
        "SELECT idx FROM snapshot WHERE {IS_RESTORE} AND idx BETWEEN ?1 AND ?2
         UNION SELECT last_idx FROM source WHERE kind = 'restore' AND last_idx BETWEEN ?1 AND ?2 ORDER BY 1"
    );
    conn.find_indexes(&sql, values![first, last])
}

/// Returns the last index up to `last` at which other rules began to apply.
pub(crate) fn last_change_of_rules(conn: &Connection, last: Index) -> Result<Option<Index>> {
    last_snapshot(conn, CHANGES_RULES, Index(0)..=last)
}

/// Returns the last snapshot among these indexes that differed from the replay.
pub(crate) fn last_correction(conn: &Connection, indexes: RangeInclusive<Index>) -> Result<Option<Index>> {
    last_snapshot(conn, CORRECTS_REPLAY, indexes)
}

/// Returns the last snapshot among these indexes that a server wrote.
pub(crate) fn last_server_snapshot(conn: &Connection, indexes: RangeInclusive<Index>) -> Result<Option<Index>> {
    last_snapshot(conn, IS_FROM_SERVER, indexes)
}

/// Returns true if a server's snapshot ends with one of the ledger's entries from `first` to `last`.
pub(crate) fn has_entry_in_snapshot(conn: &Connection, first: Index, last: Index) -> Result<bool> {
    let sql =
        format!("SELECT 1 FROM snapshot JOIN entry USING (idx, term) WHERE idx BETWEEN ? AND ? AND {IS_FROM_SERVER}");
    conn.has(&sql, values![first, last])
}

/// Returns the snapshots whose own entry was not replayed, in order. The search begins after the index `after`, and
/// ends with the first snapshot after the index `end`.
pub(crate) fn unreplayed_snapshots(conn: &Connection, after: Index, end: Index) -> Result<Vec<Index>> {
    let sql = format!(
        "SELECT idx FROM snapshot
          WHERE idx > ?1 AND idx <= coalesce((SELECT min(idx) FROM snapshot WHERE idx > ?2), ?2)
            AND NOT EXISTS (SELECT 1 FROM entry WHERE entry.idx = snapshot.idx AND {IS_REPLAYED})
          ORDER BY idx"
    );
    conn.find_indexes(&sql, values![after, end])
}

const ANY_ROLE: &str = "TRUE";

/// `role` is one of the conditions in `snapshot.rs`.
fn snapshots(conn: &Connection, role: &str, indexes: RangeInclusive<Index>) -> Result<Vec<Index>> {
    let sql = format!("SELECT DISTINCT idx FROM snapshot WHERE idx BETWEEN ? AND ? AND {role} ORDER BY idx");
    conn.find_indexes(&sql, values![indexes.start(), indexes.end()])
}

fn first_snapshot(conn: &Connection, role: &str, indexes: RangeInclusive<Index>) -> Result<Option<Index>> {
    let sql = format!("SELECT min(idx) FROM snapshot WHERE idx BETWEEN ? AND ? AND {role}");
    conn.find_index(&sql, values![indexes.start(), indexes.end()])
}

fn last_snapshot(conn: &Connection, role: &str, indexes: RangeInclusive<Index>) -> Result<Option<Index>> {
    let sql = format!("SELECT max(idx) FROM snapshot WHERE idx BETWEEN ? AND ? AND {role}");
    conn.find_index(&sql, values![indexes.start(), indexes.end()])
}
