//! Saves the standing of each job and node whenever it changes, for the entries that this run knows best.

use rusqlite::{Result as Sqlite, params};
use serde::Serialize;

use super::LedgerWriter;
use crate::doctor::StandingChange;
use crate::ledger::reader::health::HealthObject;
use crate::ledger::sql::{CachedQueries, index, int, time_text};
use crate::ledger::unrecorded::Unrecorded;

/// The changes that wait until it is known whether they replace the ledger's.
#[derive(Default)]
pub(super) struct PendingHealth {
    changes: Vec<StandingChange>,
    /// Since the last commit, the ledger's rows up to this entry have been replaced.
    replaced_through: Option<i64>,
}

impl LedgerWriter<'_> {
    /// The first entry whose rows the next commit replaces.
    fn first_health(&self) -> Option<i64> {
        let is_whole = self.problems.is_none() && self.lacks(Unrecorded::Health) && self.has_changes();
        if is_whole { Some(self.base) } else { self.first_revised() }
    }

    /// Takes the changes since the last call, at any point of the replay.
    pub(crate) fn write_health(&mut self, changes: Vec<StandingChange>) {
        self.health.changes.extend(changes);
        let first = self.first_health();
        // If the ledger lacks these rows, any later change makes this run save all of its own.
        if !self.has_base || (first.is_none() && self.lacks(Unrecorded::Health)) {
            return;
        }
        let end = self.end;
        let reached = Vec::from_iter(self.health.changes.extract_if(.., |change| int(change.at.index.0) <= end));
        let Some(first) = first else { return };
        let unreplaced = self.health.replaced_through.replace(end).map_or(first, |through| through + 1);
        self.attempt(|writer| {
            if unreplaced <= writer.last {
                writer.ledger.conn.run("DELETE FROM health WHERE idx BETWEEN ? AND ?", [unreplaced, end])?;
            }
            let mut news = reached.iter().filter(|change| int(change.at.index.0) >= first);
            Ok(news.try_for_each(|change| writer.insert_health(change))?)
        });
    }

    /// Call this before each commit, and before the problems are written.
    pub(super) fn finish_health(&mut self) {
        self.write_health(Vec::new());
        if self.first_health() == Some(self.base) {
            let (base, end) = (index(self.base), index(self.end));
            self.attempt(|writer| Ok(Unrecorded::Health.filled(&writer.ledger.conn, base, end)?));
        }
        self.health = PendingHealth::default();
    }

    fn insert_health(&self, change: &StandingChange) -> Sqlite<()> {
        let StandingChange { at, object, standing, availability, correction } = change;
        let Some(HealthObject { kind, namespace, id }) = HealthObject::of(object) else { return Ok(()) };
        let correction = (!correction.is_empty()).then(|| json(correction)).transpose()?;
        let capacity = availability.map(|job| job.capacity);
        let sql = "INSERT INTO health (idx, time, object_kind, namespace, object, condition, working, wanted, facts,
                                       unknown, state, correction)
                   VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)";
        let values = params![
            int(at.index.0),
            at.time.map(time_text),
            kind,
            namespace,
            id,
            standing.name(),
            capacity.map(|capacity| capacity.working),
            capacity.map(|capacity| capacity.wanted),
            json(standing)?,
            capacity.map(|capacity| capacity.unknown),
            availability.map(|job| job.state.name()),
            correction,
        ];
        self.ledger.conn.run(sql, values).map(drop)
    }
}

fn json(value: &impl Serialize) -> Sqlite<String> {
    serde_json::to_string(value).map_err(|error| rusqlite::Error::ToSqlConversionFailure(error.into()))
}
