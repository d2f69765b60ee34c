//! Saves the events of a history.

use std::collections::HashSet;

use rusqlite::params;

use super::{LedgerWriter, Written, int};
use crate::history::{Event, Scope, kind};
use crate::ledger::unrecorded::Unrecorded;
use crate::types::Index;

impl LedgerWriter<'_> {
    /// Replaces the events after the base. Up to the base, an earlier run may have had the state and so more detail:
    /// there it adds only the events of indexes that are new to the ledger, or whose events it did not record.
    pub(super) fn replace_events(&self, events: &[Event]) -> Written {
        let base = self.range.0;
        self.insert("DELETE FROM event WHERE idx > ?", params![int(base.0)])?;
        // What one copy of the log lacks, the ledger may have.
        let events = events.iter().filter(|event| ![kind::GAP, kind::OLDER].contains(&&*event.kind));
        let conn = &self.ledger.conn;
        let unrecorded = Unrecorded::Events.through(conn)?.map_or(0, |last| int(last.0));
        let mut is_known = conn.prepare(
            "SELECT EXISTS (SELECT 1 FROM entry WHERE idx = ?1 AND idx > ?2 UNION ALL SELECT 1 FROM event WHERE idx = ?1)",
        )?;
        let mut new: HashSet<Index> = self.added_before_base.clone();
        for event in events {
            let Event { index, term, time, by, accessor, kind, namespace, job, object, text, scope } = event;
            if *index <= base && !new.contains(index) {
                if is_known.query_row([int(index.0), unrecorded], |row| row.get(0))? {
                    continue;
                }
                new.insert(*index);
            }
            let time = time.map(|time| format!("{:.9}", time.time));
            let scope = if *scope == Scope::Cluster { "cluster" } else { "job" };
            self.insert(
                "INSERT INTO event VALUES (NULL, ?, ?, nullif(?, ''), ?, nullif(?, ''), nullif(?, ''), nullif(?, ''), ?, ?,
                                           nullif(?, ''), ?)",
                params![int(index.0), time, by, kind, namespace, job, object, text, scope, accessor, int(term.0)],
            )?;
        }
        Unrecorded::Events.filled_after(conn, self.before_log)?;
        Ok(Unrecorded::Accessors.filled_after(conn, base)?)
    }
}
