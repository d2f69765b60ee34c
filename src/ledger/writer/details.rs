//! Keeps the times and senders that only one of two copies of an entry has.
//!
//! `nomad operator raft logs` leaves out the time of each entry, and `raftscope logs` hides the secrets that identify
//! its sender. Acts are written long after their entries, so they get these details at the commit.

use std::ops::RangeInclusive;

use rusqlite::{Connection, Result as Sqlite};

use super::entries::LogEntry;
use crate::cluster::acts::senders::Sender;
use crate::ledger::store;
use crate::ledger::store::entry::KeptEntry;
use crate::types::Index;

#[derive(Default)]
pub(super) struct EntryDetails {
    /// This range covers all entries since the last commit that have a time in only one copy.
    dated_once: Option<RangeInclusive<Index>>,
    /// The stored senders of the entries whose acts are being replaced.
    senders: Vec<(Index, Sender)>,
}

impl EntryDetails {
    /// If only one of the log and the ledger has the leader's time for an entry, this gives it to the other.
    pub fn share_time(&mut self, conn: &Connection, entry: &mut LogEntry, kept: &KeptEntry) -> Sqlite<()> {
        match (entry.appended_at, kept.appended_at) {
            (None, Some(time)) => entry.set_time(time),
            (Some(time), None) => {
                store::entry::set_appended_at(conn, entry.index, time)?;
            }
            _ => return Ok(()),
        }
        let first = self.dated_once.as_ref().map_or(entry.index, |range| *range.start());
        self.dated_once = Some(first..=entry.index);
        Ok(())
    }

    /// Remembers who sent an entry, before its acts are deleted.
    pub fn keep_sender(&mut self, conn: &Connection, entry: Index) -> Sqlite<()> {
        let mut senders = store::event::of_entry(conn, entry)?.into_iter().map(|row| row.act.sender);
        if let Some(sender) = senders.find(|sender| !matches!(sender, Sender::Unnamed | Sender::UnknownToken)) {
            self.senders.push((entry, sender));
        }
        Ok(())
    }

    /// Completes the acts and the health that the ledger has at the commit.
    pub fn complete_rows(&mut self, conn: &Connection) -> Sqlite<()> {
        if let Some(entries) = self.dated_once.take() {
            store::event::copy_times_of_entries(conn, &entries)?;
            store::health::copy_times_of_entries(conn, &entries)?;
        }
        for (entry, sender) in self.senders.drain(..) {
            restore_sender(conn, entry, &sender)?;
        }
        Ok(())
    }
}

/// Gives the stored sender back to the acts whose token the new copy did not know.
fn restore_sender(conn: &Connection, entry: Index, sender: &Sender) -> Sqlite<()> {
    for mut row in store::event::of_entry(conn, entry)? {
        if row.act.sender == Sender::UnknownToken {
            row.act.sender = sender.clone();
            store::event::update_sender(conn, &row)?;
        }
    }
    Ok(())
}
