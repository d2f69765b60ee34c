//! Rows of the table `entry`, and the entries before the base, whose outcome is unknown.

use std::borrow::Cow;

use jiff::Timestamp;
use rusqlite::{OptionalExtension, Result as Sqlite, params};

use super::{LedgerWriter, Written, int};
use crate::entry::split;
use crate::evidence::{LogType, Record};
use crate::history::why::UNKNOWN_OUTCOME;
use crate::types::{Index, Term};

/// An entry without its payload.
pub(super) struct EntryRow {
    pub index: Index,
    term: Term,
    kind: LogType,
    command: Option<u8>,
    bytes: usize,
    appended_at: Option<Timestamp>,
    pub hash: String,
}

impl EntryRow {
    pub fn of(record: &Record<'_>) -> Self {
        let Record { index, term, kind, data, appended_at } = *record;
        let command = split(data).filter(|_| kind == LogType::Command).map(|command| command.kind);
        EntryRow { index, term, kind, command, bytes: data.len(), appended_at, hash: format!("{:016x}", record.hash()) }
    }

    /// The first entries of all clusters are alike: a leader begins with an empty one.
    pub fn identifies_cluster(&self) -> bool {
        self.bytes > 16
    }
}

/// How the ledger knows an entry.
struct Fingerprint {
    term: i64,
    hash: String,
}

impl LedgerWriter<'_> {
    pub(super) fn insert_entry(&self, row: &EntryRow, outcome: &str, detail: Option<String>) -> Sqlite<()> {
        let name: Option<Cow<'_, str>> = row.command.map(|number| self.types.name(number));
        let (time, bytes) = (row.appended_at.map(|time| format!("{time:.9}")), int(row.bytes as u64));
        self.insert(
            "INSERT INTO entry VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)",
            params![int(row.index.0), int(row.term.0), row.kind.name(), name, bytes, time, outcome, detail, row.hash],
        )
    }

    fn fingerprint(&self, index: Index) -> Sqlite<Option<Fingerprint>> {
        let mut query = self.ledger.conn.prepare_cached("SELECT term, hash FROM entry WHERE idx = ?")?;
        query.query_row([int(index.0)], |row| Ok(Fingerprint { term: row.get(0)?, hash: row.get(1)? })).optional()
    }

    /// Adds the entries that the ledger lacks, once it is clear that they are of its cluster.
    pub(super) fn write_before_base(&mut self, rows: &[EntryRow]) -> Written {
        for row in rows.iter().filter(|row| row.identifies_cluster()) {
            self.is_same = self.is_same || self.fingerprint(row.index)?.is_some_and(|known| known.hash == row.hash);
        }
        for row in if self.is_same { rows } else { &[] } {
            match self.fingerprint(row.index)? {
                Some(known) if known.term < int(row.term.0) => {
                    self.replaced = Some((row.index, Index(self.last.unsigned_abs())));
                    self.forget_after(row.index.prev())?;
                }
                Some(_) => continue,
                None => self.insert("DELETE FROM event WHERE idx = ?", params![int(row.index.0)])?,
            }
            self.insert_entry(row, UNKNOWN_OUTCOME, None)?;
            self.added_before_base.insert(row.index);
        }
        Ok(())
    }
}
