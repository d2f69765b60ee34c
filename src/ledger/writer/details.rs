//! Keeps the times and senders that only one of two copies of an entry has.
//!
//! `nomad operator raft logs` leaves out the time of each entry, and `raftscope logs` hides the secrets that identify its
//! sender. Acts are written long after their entries, so they get these details at the commit.

use std::ops::RangeInclusive;

use rusqlite::{Connection, Result as Sqlite, params};

use super::entries::{EntryRow, KeptEntry};
use crate::cluster::acts::senders::Sender;
use crate::cluster::words::Event;
use crate::ledger::act_row::{self, ActRow, VerbFacts};
use crate::ledger::sql::{CachedQueries, indexes, non_empty, stored, time_text};
use crate::types::Index;

#[derive(Default)]
pub(super) struct EntryDetails {
    /// This range covers all entries since the last commit that have a time in only one copy.
    dated_once: Option<RangeInclusive<Index>>,
    /// The stored senders of the entries whose acts are being replaced.
    senders: Vec<(Index, Sender)>,
}

impl EntryDetails {
    /// If only one of the row and the ledger has the entry's time, gives it to the other.
    pub fn share_time(&mut self, conn: &Connection, row: &mut EntryRow, kept: &KeptEntry) -> Sqlite<()> {
        match (row.appended_at, kept.appended_at) {
            (None, Some(time)) => row.set_time(time),
            (Some(time), None) => {
                conn.run(
                    "UPDATE entry SET appended_at = ? WHERE idx = ?",
                    params![time_text(time), stored(row.index)],
                )?;
                conn.run("DELETE FROM entry_time WHERE idx = ?", indexes([row.index]))?;
            }
            _ => return Ok(()),
        }
        let first = self.dated_once.as_ref().map_or(row.index, |range| *range.start());
        self.dated_once = Some(first..=row.index);
        Ok(())
    }

    /// Remembers who sent an entry, before its acts are deleted.
    pub fn keep_sender(&mut self, conn: &Connection, entry: Index) -> Sqlite<()> {
        let mut senders = acts_at(conn, entry)?.into_iter().map(|row| row.act.sender);
        if let Some(sender) = senders.find(|sender| !matches!(sender, Sender::Unnamed | Sender::UnknownToken)) {
            self.senders.push((entry, sender));
        }
        Ok(())
    }

    /// Completes the acts and the health that the ledger has at the commit.
    pub fn complete_rows(&mut self, conn: &Connection) -> Sqlite<()> {
        if let Some(entries) = self.dated_once.take() {
            copy_times(conn, entries)?;
        }
        for (entry, sender) in self.senders.drain(..) {
            restore_sender(conn, entry, &sender)?;
        }
        Ok(())
    }
}

fn acts_at(conn: &Connection, entry: Index) -> Sqlite<Vec<ActRow>> {
    let sql = format!("SELECT {} FROM event WHERE idx = ? AND until_idx IS NULL", act_row::COLUMNS);
    conn.rows(&sql, indexes([entry]), act_row::read)
}

fn copy_times(conn: &Connection, entries: RangeInclusive<Index>) -> Sqlite<()> {
    let events = "UPDATE event SET time = appended_at, facts = json_remove(facts, '$.time_from') FROM entry
                   WHERE event.idx BETWEEN ? AND ? AND entry.idx = event.idx AND until_idx IS NULL
                     AND appended_at NOT NULL AND (time IS NOT appended_at OR facts ->> 'time_from' NOT NULL)";
    let health = "UPDATE health SET time = appended_at FROM entry
                   WHERE health.idx BETWEEN ? AND ? AND entry.idx = health.idx
                     AND appended_at NOT NULL AND time IS NOT appended_at";
    for sql in [events, health] {
        conn.run(sql, indexes([*entries.start(), *entries.end()]))?;
    }
    Ok(())
}

fn restore_sender(conn: &Connection, entry: Index, sender: &Sender) -> Sqlite<()> {
    for ActRow { id, mut act, .. } in acts_at(conn, entry)? {
        if act.sender != Sender::UnknownToken {
            continue;
        }
        act.sender = sender.clone();
        let Event { by, accessor, text, .. } = Event::from(&act);
        let kind = act_row::sender_kind(sender);
        let facts = VerbFacts::of(&act).facts;
        let sql = "UPDATE event SET done_by = ?, accessor = ?, text = ?, sender_kind = ?, facts = ? WHERE id = ?";
        conn.run(sql, params![non_empty(&by), non_empty(&accessor), text, kind, facts, id])?;
    }
    Ok(())
}
