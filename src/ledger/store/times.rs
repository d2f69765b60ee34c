//! Finds the time of an entry, and the entries at a time.
//!
//! An entry is *dated* if it has the leader's time (`appended_at`), or else a time in its body. Before Nomad 1.3, and
//! in a log that was printed as JSON, many entries have neither. As in a replay, those take the time of the last dated
//! entry before them.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

use jiff::Timestamp;
use rusqlite::{Connection, Params, Result};

use super::NEVER;
use super::entry::{self, KeptEntry};
use super::snapshot::FOLLOWS_GAP;
use super::sql::{CachedQueries, ReadColumns, values};
use super::states::{self, IS_REPLAYED};
use crate::audit::restore;
use crate::doctor::Mark;
use crate::replay::clock::{EntryRef, EntryTime, TimeSource};
use crate::types::{Index, Term};

const IS_DATED: &str = "coalesce(appended_at, time) NOT NULL";

/// The search for a time ends after this many entries, because a ledger of an older schema can have no times at all.
const MAX_UNDATED_ENTRIES: i64 = 1000;

/// Returns the time of an entry, or of the state at an index.
///
/// No time carries across a gap. So a missing entry has none, and a reconstructed state has only that of its own entry.
pub(crate) fn of(conn: &Connection, at: &EntryRef) -> Result<Option<EntryTime>> {
    if restore::is_at(at) {
        // A restore has the time of the entry after it.
        return carried_to(conn, at.index.next(), 0, at.is_state());
    }
    carried_to(conn, at.index, MAX_UNDATED_ENTRIES, at.is_state())
}

/// Returns the time of the last dated entry up to `at`, if that is at most `reach` entries earlier.
fn carried_to(conn: &Connection, at: Index, reach: i64, is_state: bool) -> Result<Option<EntryTime>> {
    let condition = format!(
        "idx BETWEEN ?1 - ?2 AND ?1 AND {IS_DATED}
         AND iif(?3, iif(?1 IN (SELECT idx FROM snapshot), {IS_REPLAYED}, idx = ?1), ?1 IN (SELECT idx FROM entry))
         AND NOT EXISTS (SELECT 1 FROM snapshot s WHERE {FOLLOWS_GAP} AND s.idx > entry.idx AND s.idx <= ?1)
         ORDER BY idx DESC"
    );
    Ok(entry::first_where(conn, &condition, values![at, reach, is_state])?.and_then(|row| row.time()))
}

/// Returns a reference to an entry of this type, with its term and its time.
pub(crate) fn dated_entry(conn: &Connection, index: Index, type_name: Arc<str>) -> Result<EntryRef> {
    let at = EntryRef { index, term: states::term_at(conn, index)?, entry: type_name, time: None };
    Ok(EntryRef { time: of(conn, &at)?, ..at })
}

/// Returns the leader's time for an entry if the ledger has it, and otherwise `time`, which can be rounded or taken
/// from a body. The time of a snapshot stays as it is.
pub(crate) fn most_exact(conn: &Connection, at: &EntryRef, time: Option<EntryTime>) -> Result<Option<EntryTime>> {
    let is_time_of_state = match time.and_then(|time| time.time_from) {
        Some(source) => source == TimeSource::Snapshot,
        None => at.is_state(),
    };
    if is_time_of_state {
        return Ok(time);
    }
    let stored = of(conn, at)?;
    Ok(stored.filter(|stored| stored.time_from.is_none()).or(time))
}

/// Returns an entry or a snapshot with its time, as `doctor` refers to it.
pub(crate) fn mark(conn: &Connection, index: Index) -> Result<Mark> {
    let mut time = conn.find_time("SELECT appended_at FROM entry WHERE idx = ?", values![index])?;
    if time.is_none() {
        let sql = "SELECT time FROM entry_time WHERE idx <= ?1 AND EXISTS (SELECT 1 FROM entry WHERE idx = ?1)
                    ORDER BY idx DESC LIMIT 1";
        time = conn.find_time(sql, values![index])?;
    }
    if time.is_none() {
        // A snapshot has a time even if the ledger lacks its entry.
        time = conn.find_time("SELECT time FROM health WHERE idx = ? AND time NOT NULL", values![index])?;
    }
    Ok(Mark { index, time, or_earlier: false })
}

/// Returns the last entry or snapshot up to `at` that [`mark`] can date. An index in a gap has no time of its own.
pub(crate) fn last_mark_up_to(conn: &Connection, at: Index) -> Result<Mark> {
    let sql = "SELECT max(idx) FROM (SELECT max(idx) AS idx FROM entry WHERE idx <= ?1
                            UNION ALL SELECT max(idx) FROM health WHERE idx <= ?1 AND time NOT NULL)";
    mark(conn, conn.find_index(sql, values![at])?.unwrap_or(at))
}

/// Returns the leader's time for the first entry at or after `first`, or else the next time in a body. Unlike
/// [`first_in`], it never scans, which matters in a ledger whose entries have no times.
pub(crate) fn next_from(conn: &Connection, first: Index) -> Result<Option<Timestamp>> {
    let sql = "SELECT coalesce((SELECT appended_at FROM entry WHERE idx >= ?1 ORDER BY idx LIMIT 1),
                               (SELECT time FROM entry_time WHERE idx >= ?1 ORDER BY idx LIMIT 1))";
    conn.find_time(sql, values![first])
}

/// Returns the time of the first dated entry among these indexes.
pub(crate) fn first_in(conn: &Connection, indexes: RangeInclusive<Index>) -> Result<Option<Timestamp>> {
    outermost_time(conn, indexes, "ASC")
}

/// Returns the time of the last dated entry among these indexes.
pub(crate) fn last_in(conn: &Connection, indexes: RangeInclusive<Index>) -> Result<Option<Timestamp>> {
    outermost_time(conn, indexes, "DESC")
}

fn outermost_time(conn: &Connection, indexes: RangeInclusive<Index>, order: &str) -> Result<Option<Timestamp>> {
    let condition = format!("idx BETWEEN ? AND ? AND {IS_DATED} ORDER BY idx {order}");
    let row = entry::first_where(conn, &condition, values![indexes.start(), indexes.end()])?;
    Ok(row.and_then(|row| row.time()).map(|at| at.time))
}

/// An entry that has the leader's time. Only that time can tell two histories with the same indexes apart.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct AppendedEntry {
    pub index: Index,
    pub term: Term,
    pub time: Timestamp,
}

/// Returns the first entry from the index `first` on that has the leader's time.
pub(crate) fn first_appended_from(conn: &Connection, first: Index) -> Result<Option<AppendedEntry>> {
    Ok(entry::first_where(conn, "appended_at NOT NULL AND idx >= ? ORDER BY idx", values![first])?
        .and_then(as_appended))
}

/// Returns the last entry that has the leader's time.
pub(crate) fn last_appended(conn: &Connection) -> Result<Option<AppendedEntry>> {
    Ok(entry::first_where(conn, "appended_at NOT NULL ORDER BY idx DESC", [])?.and_then(as_appended))
}

fn as_appended(row: KeptEntry) -> Option<AppendedEntry> {
    Some(AppendedEntry { index: row.index, term: row.term, time: row.appended_at? })
}

/// Returns the first of these indexes whose entry the leader appended after `time`.
pub(crate) fn first_appended_after(
    conn: &Connection,
    indexes: RangeInclusive<Index>,
    time: Timestamp,
) -> Result<Option<Index>> {
    let sql = "SELECT min(idx) FROM entry WHERE idx BETWEEN ? AND ? AND appended_at > ?";
    conn.find_index(sql, values![indexes.start(), indexes.end(), time])
}

/// Returns the time from which the retention counts back. It is the leader's time for the last entry, or else the time
/// of the last act.
pub(crate) fn newest(conn: &Connection) -> Result<Option<Timestamp>> {
    let sql = "SELECT coalesce((SELECT appended_at FROM entry ORDER BY idx DESC LIMIT 1),
                               (SELECT time FROM event WHERE time NOT NULL ORDER BY idx DESC LIMIT 1))";
    conn.find_time(sql, [])
}

/// Returns the last entry that the retention removes, if its period begins at `cutoff`. The times of acts stand in for
/// the leader's, because the ledgers of early releases have no other.
pub(crate) fn last_expired(conn: &Connection, cutoff: Timestamp) -> Result<Option<Index>> {
    let time = "coalesce(appended_at, (SELECT max(time) FROM event WHERE event.idx = entry.idx))";
    let sql = format!(
        "SELECT idx FROM entry
          WHERE idx < (SELECT idx FROM entry WHERE {time} >= ? ORDER BY idx LIMIT 1) AND {time} NOT NULL
          ORDER BY idx DESC LIMIT 1"
    );
    conn.find_index(&sql, values![cutoff])
}

/// Collects the times of a few chosen entries. A clock can step back anywhere, so no sample or bisection finds the
/// first entry after a time. SQLite scans for it.
pub(crate) struct TimeSearch<'c> {
    conn: &'c Connection,
    /// Later entries are ignored, because a recorder can have added them since the ledger was opened.
    last: Index,
    /// Each query has the columns `idx` and `at`, and is one source of times.
    sources: Vec<String>,
    pub found: BTreeMap<Index, Timestamp>,
}

impl<'c> TimeSearch<'c> {
    /// Begins a search, and adds the first and the last entry that has a time.
    pub fn begin(conn: &'c Connection, last: Index) -> Result<Self> {
        let sources = ["SELECT idx, appended_at AS at FROM entry", "SELECT idx, time AS at FROM entry_time"];
        let mut search = TimeSearch { conn, last, sources: sources.map(str::to_owned).into(), found: BTreeMap::new() };
        search.add_first("TRUE ORDER BY idx", [])?;
        let first_dated = search.found.keys().next().copied().unwrap_or(NEVER);
        // Earlier releases kept the time in an entry's body only with its events. An event can also have the time
        // of an entry before it, so only the first one with each time counts.
        search.sources.push(format!(
            "SELECT min(idx) AS idx, time AS at FROM event JOIN entry USING (idx)
              WHERE idx < {first_dated} GROUP BY time"
        ));
        search.add_first("TRUE ORDER BY idx", [])?;
        search.add_first("TRUE ORDER BY idx DESC", [])?;
        Ok(search)
    }

    /// Adds the first entry after a time, and the last one up to it.
    pub fn add_around(&mut self, time: Timestamp) -> Result<()> {
        self.add_first("at > ? ORDER BY idx", values![time])?;
        self.add_first("at <= ? ORDER BY idx DESC", values![time])
    }

    /// Adds the last entry with a time before an index.
    pub fn add_before(&mut self, index: Index) -> Result<()> {
        self.add_first("idx < ? ORDER BY idx DESC", values![index])
    }

    /// Adds the first row of each source that meets an SQL condition, which ends with an order.
    fn add_first(&mut self, condition: &str, values: impl Params + Copy) -> Result<()> {
        let last = self.last;
        for source in &self.sources {
            let sql =
                format!("SELECT idx, at FROM ({source}) WHERE at NOT NULL AND idx <= {last} AND {condition} LIMIT 1");
            let row = self.conn.first_row(&sql, values, |row| Ok((row.index_at(0)?, row.time_at(1)?)))?;
            if let Some((index, Some(time))) = row {
                self.found.insert(index, time);
            }
        }
        Ok(())
    }
}
