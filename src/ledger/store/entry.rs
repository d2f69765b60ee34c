//! Reads and writes the table `entry`. The table `entry_time` adds the time in the body of an entry that has no other.

use std::borrow::Cow;
use std::ops::{ControlFlow, RangeInclusive};

use jiff::Timestamp;
use rusqlite::{Connection, Params, Result, Row};

use super::sql::{self, CachedQueries, ReadColumns, insert, values};
use crate::evidence::Record;
use crate::query::history::why::UNKNOWN_OUTCOME;
use crate::replay::clock::{EntryRef, EntryTime, TimeSource};
use crate::types::{Index, Term};

/// An entry without its payload. A row that is about to be written borrows its texts.
pub(crate) struct EntryRow<'r> {
    pub index: Index,
    pub term: Term,
    /// The type that raft gives the entry, such as `LogCommand`.
    pub log_type: String,
    /// The type of a command's message.
    pub message_type: Option<Cow<'r, str>>,
    pub bytes: usize,
    /// The time on the leader's clock, which Nomad 1.3 and newer store with each entry.
    pub appended_at: Option<Timestamp>,
    /// The time in the entry's body. It is stored only if `appended_at` is missing.
    pub body_time: Option<Timestamp>,
    pub outcome: Cow<'r, str>,
    /// The reason for the outcome, unless the entry was simply applied.
    pub detail: Option<String>,
    pub hash: Cow<'r, str>,
}

/// A row that was read from the ledger.
pub(crate) type KeptEntry = EntryRow<'static>;

const SELECT: &str = "SELECT idx, term, log_type, type, bytes, appended_at, time, outcome, detail, hash
                        FROM entry LEFT JOIN entry_time USING (idx)";

fn read(row: &Row<'_>) -> Result<KeptEntry> {
    Ok(EntryRow {
        index: row.index_at(0)?,
        term: row.term_at(1)?,
        log_type: row.get(2)?,
        message_type: row.get::<_, Option<String>>(3)?.map(Cow::Owned),
        bytes: usize::try_from(row.get::<_, i64>(4)?).unwrap_or_default(),
        appended_at: row.time_at(5)?,
        body_time: row.time_at(6)?,
        outcome: Cow::Owned(row.get(7)?),
        detail: row.get(8)?,
        hash: Cow::Owned(row.get(9)?),
    })
}

impl EntryRow<'_> {
    pub fn is_replayed(&self) -> bool {
        self.outcome != UNKNOWN_OUTCOME
    }

    pub fn is_unreadable(&self) -> bool {
        matches!(&*self.outcome, "undecodable" | "empty")
    }

    /// Returns true for the empty entry with which a leader begins its term.
    pub fn is_noop(&self) -> bool {
        self.log_type == "LogNoop"
    }

    /// Returns the type of the message, or raft's type if the entry is not a command.
    pub fn type_name(&self) -> &str {
        self.message_type.as_deref().unwrap_or(&self.log_type)
    }

    /// Returns the leader's time for the entry, or else the time in its body.
    pub fn time(&self) -> Option<EntryTime> {
        if let Some(time) = self.appended_at {
            return Some(EntryTime { time, time_from: None });
        }
        self.body_time.map(|time| EntryTime { time, time_from: Some(TimeSource::Body) })
    }

    pub fn to_ref(&self) -> EntryRef {
        EntryRef { index: self.index, term: self.term, entry: self.type_name().into(), time: self.time() }
    }
}

/// Returns the value of the column `hash` for an entry of a log.
pub(crate) fn hash_of(record: &Record<'_>) -> String {
    format!("{:016x}", record.hash())
}

/// Inserts a row into `entry`, or into a table with further columns before those of `entry`.
macro_rules! insert_entry {
    ($conn:expr, $into:literal, $row:expr $(, $column:ident: $value:expr)?) => {
        insert!($conn, $into, {
            $($column: $value,)?
            idx: $row.index,
            term: $row.term,
            log_type: $row.log_type,
            type: $row.message_type,
            bytes: $row.bytes,
            appended_at: $row.appended_at,
            outcome: $row.outcome,
            detail: $row.detail,
            hash: $row.hash,
        })
    };
}

/// Adds an entry to the current history, in place of any other at its index.
pub(crate) fn put(conn: &Connection, row: &EntryRow<'_>) -> Result<()> {
    if let Some(time) = row.body_time {
        insert!(conn, "INSERT OR REPLACE INTO entry_time", { idx: row.index, time: time })?;
    }
    insert_entry!(conn, "INSERT OR REPLACE INTO entry", row)
}

/// Adds an entry to the undone range with the ID `undone`.
pub(crate) fn insert_undone(conn: &Connection, undone: i64, row: &EntryRow<'_>) -> Result<()> {
    insert_entry!(conn, "INSERT INTO undone_entry", row, undone: undone)
}

/// Makes a row describe another encoding of the same entry, and keeps its outcome.
pub(crate) fn set_bytes(conn: &Connection, at: Index, bytes: usize, hash: &str) -> Result<()> {
    conn.run("UPDATE entry SET bytes = ?, hash = ? WHERE idx = ?", values![bytes, hash, at])
}

/// Gives an entry the leader's time, in place of the time in its body.
pub(crate) fn set_appended_at(conn: &Connection, at: Index, time: Timestamp) -> Result<()> {
    conn.run("UPDATE entry SET appended_at = ? WHERE idx = ?", values![time, at])?;
    conn.run("DELETE FROM entry_time WHERE idx = ?", values![at])
}

pub(crate) fn get(conn: &Connection, at: Index) -> Result<Option<KeptEntry>> {
    first_where(conn, "idx = ?", values![at])
}

/// Returns the first row that meets an SQL condition, which can end with an order.
pub(super) fn first_where(conn: &Connection, condition: &str, values: impl Params) -> Result<Option<KeptEntry>> {
    conn.first_row(&format!("{SELECT} WHERE {condition} LIMIT 1"), values, read)
}

pub(crate) fn first_index(conn: &Connection) -> Result<Option<Index>> {
    conn.find_index("SELECT min(idx) FROM entry", [])
}

pub(crate) fn last_index(conn: &Connection) -> Result<Option<Index>> {
    conn.find_index("SELECT max(idx) FROM entry", [])
}

pub(crate) fn count(conn: &Connection) -> Result<i64> {
    conn.count_rows("SELECT count(*) FROM entry", [])
}

/// Returns the first of these indexes at which the ledger has an entry.
pub(crate) fn first_in(conn: &Connection, indexes: RangeInclusive<Index>) -> Result<Option<Index>> {
    conn.find_index("SELECT min(idx) FROM entry WHERE idx BETWEEN ? AND ?", values![indexes.start(), indexes.end()])
}

pub(crate) fn has_any(conn: &Connection, indexes: RangeInclusive<Index>) -> Result<bool> {
    Ok(first_in(conn, indexes)?.is_some())
}

/// Returns true if one of the entries at these indexes is wanted.
pub(crate) fn has_wanted(
    conn: &Connection,
    indexes: RangeInclusive<Index>,
    is_wanted: impl Fn(&KeptEntry) -> bool,
) -> Result<bool> {
    let mut has_match = false;
    conn.each_row(&format!("{SELECT} WHERE idx BETWEEN ? AND ?"), values![indexes.start(), indexes.end()], |row| {
        has_match = is_wanted(&read(row)?);
        Ok(if has_match { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    })?;
    Ok(has_match)
}

/// Follows the entries after the index `after` for as long as their term is at most `term`, and returns the last one.
pub(crate) fn last_before_later_term(
    conn: &Connection,
    after: Index,
    term: Term,
    end: Option<Index>,
) -> Result<Option<Index>> {
    let sql = "SELECT max(idx) FROM entry
                WHERE idx <= coalesce((SELECT idx - 1 FROM entry WHERE idx > ?1 AND term > ?2 ORDER BY idx LIMIT 1),
                                      ?3)";
    conn.find_index(sql, values![after, term, end])
}

/// Returns the entries that the state machine refused, wholly or in part, with an error in their `detail`.
pub(crate) fn refused(conn: &Connection) -> Result<Vec<KeptEntry>> {
    conn.rows(&format!("{SELECT} WHERE outcome IN ('refused', 'partially_applied') AND detail NOT NULL"), [], read)
}

/// Returns the commands with a payload of this size and hash.
pub(crate) fn commands_with_hash(conn: &Connection, bytes: usize, hash: &str) -> Result<Vec<KeptEntry>> {
    commands_where(conn, "bytes = ? AND hash = ?", values![bytes, hash])
}

pub(crate) fn commands_of_type(conn: &Connection, message_type: &str, least_bytes: usize) -> Result<Vec<KeptEntry>> {
    commands_where(conn, "bytes >= ? AND type = ?", values![least_bytes, message_type])
}

pub(crate) fn commands_at(conn: &Connection, indexes: impl Iterator<Item = Index>) -> Result<Vec<KeptEntry>> {
    commands_where(conn, "idx IN (SELECT value FROM json_each(?))", [sql::index_list(indexes)])
}

fn commands_where(conn: &Connection, condition: &str, values: impl Params) -> Result<Vec<KeptEntry>> {
    conn.rows(&format!("{SELECT} WHERE type NOT NULL AND {condition} ORDER BY idx"), values, read)
}
