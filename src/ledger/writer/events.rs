//! Saves the events of a history.

use rusqlite::{Result as Sqlite, params};

use super::{LedgerWriter, sources};
use crate::acts::Scope;
use crate::ledger::sql::{CachedQueries, index, int, time_text};
use crate::ledger::unrecorded::Unrecorded;
use crate::words::{Event, kind};

impl LedgerWriter<'_> {
    /// Saves what people did, except at entries that a better-informed copy has described.
    pub fn write_events(&mut self, events: &[Event]) {
        self.attempt(|writer| {
            writer.write_waiting(None)?;
            events.chunk_by(|a, b| a.index == b.index).try_for_each(|events| writer.write_events_at(events))?;
            let (conn, end) = (&writer.ledger.conn, index(writer.end));
            Unrecorded::Events.filled(conn, index(writer.before_log), end)?;
            Ok(Unrecorded::Accessors.filled(conn, index(writer.base), end)?)
        });
    }

    /// This run's events replace those that the ledger has of an entry.
    pub(super) fn take_over_events(&mut self, idx: i64) -> Sqlite<()> {
        self.sources.win(idx);
        if idx <= self.last {
            self.ledger.conn.run("DELETE FROM event WHERE idx = ? AND until_idx IS NULL", [idx])?;
        }
        Ok(())
    }

    /// All `events` have the same index.
    fn write_events_at(&self, events: &[Event]) -> Sqlite<()> {
        let (conn, idx) = (&self.ledger.conn, events.first().map_or(0, |event| int(event.index.0)));
        if self.sources.has_won(idx) {
            return events.iter().try_for_each(|event| self.insert_event(event, event.scope).map(drop));
        }
        let entry_before = self.sources.entry_up_to(idx);
        if entry_before == Some(idx) || sources::covers(&self.stale, idx) {
            return Ok(());
        }
        // This copy has no entry here: it shows a restore, a recovery, a version in a snapshot, or its own gap.
        let is_restore = events.iter().any(|event| event.kind == kind::RESTORED);
        if is_restore && !conn.has("SELECT 1 FROM snapshot WHERE idx = ? AND role = 'restored'", [idx])? {
            let missed = self.evidence.as_ref().and_then(|evidence| evidence.missed_before_restore(index(idx)));
            let before = entry_before.filter(|_| missed.is_none());
            sources::add_restore(conn, before.map_or(idx, |before| before + 1), idx)?;
        }
        let events: Vec<&Event> = events.iter().filter(|event| is_restore || event.kind != kind::GAP).collect();
        if conn.has("SELECT 1 FROM entry WHERE idx = ?", [idx])? {
            // A recovery has the index of the last entry before it.
            for event in events.into_iter().filter(|event| event.kind != kind::OLDER) {
                if !conn.has("SELECT 1 FROM event WHERE idx = ? AND text = ?", params![idx, event.text])? {
                    self.insert_event(event, event.scope)?;
                }
            }
            return Ok(());
        }
        let kept = conn.rows("SELECT kind, coalesce(done_by, ''), text FROM event WHERE idx = ?", [idx], |row| {
            Ok(Event { kind: row.get::<_, String>(0)?.into(), by: row.get(1)?, text: row.get(2)?, ..Event::default() })
        })?;
        if detail(&events) > detail(&Vec::from_iter(&kept)) {
            conn.run("DELETE FROM event WHERE idx = ?", [idx])?;
            for event in events {
                self.insert_event(event, if event.kind == kind::OLDER { Scope::Job } else { event.scope })?;
            }
        }
        Ok(())
    }

    /// Returns the ID of the row.
    pub(super) fn insert_event(&self, event: &Event, scope: Scope) -> Sqlite<i64> {
        let Event { index, term, time, by, accessor, kind, namespace, job, object, text, .. } = event;
        let time = time.map(|at| time_text(at.time));
        let scope = if scope == Scope::Cluster { "cluster" } else { "job" };
        self.ledger.conn.run(
            "INSERT INTO event VALUES (NULL, ?, ?, nullif(?, ''), ?, nullif(?, ''), nullif(?, ''), nullif(?, ''), ?, ?,
                                       nullif(?, ''), ?, NULL, NULL)",
            params![int(index.0), time, by, kind, namespace, job, object, text, scope, accessor, int(term.0)],
        )?;
        let id = self.ledger.conn.last_insert_rowid();
        self.name_tokens_of(event)?;
        Ok(id)
    }
}

/// Ranks accounts of an index without an entry: a complete one first, then one with a sender, then the longer one.
fn detail(events: &[&Event]) -> impl Ord + use<> {
    let is_complete = events.iter().all(|event| event.kind != kind::GAP);
    let has_sender = events.iter().any(|event| !event.by.is_empty());
    (!events.is_empty(), is_complete, has_sender, events.iter().map(|event| event.text.len()).sum::<usize>())
}
