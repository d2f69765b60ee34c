//! Saves the status of each job and node whenever it changes.

use rusqlite::{Connection, Result as Sqlite, params};
use serde::Serialize;

use super::run::Run;
use crate::doctor::StatusChange;
use crate::ledger::reader::health::HealthObject;
use crate::ledger::sql::{CachedQueries, indexes, stored, time_text};
use crate::types::Index;

/// Replaces the rows from the entry `first` to the run's end.
pub(super) fn replace(run: &Run<'_>, first: Index, changes: &[StatusChange]) -> Sqlite<()> {
    if !run.ranges.is_past_ledger(first) {
        run.conn().run("DELETE FROM health WHERE idx BETWEEN ? AND ?", indexes([first, run.ranges.end]))?;
    }
    changes.iter().try_for_each(|change| insert(run.conn(), change))
}

fn insert(conn: &Connection, change: &StatusChange) -> Sqlite<()> {
    let StatusChange { at, object, status, availability, correction } = change;
    let Some(HealthObject { kind, namespace, id }) = HealthObject::of(object) else { return Ok(()) };
    let correction = (!correction.is_empty()).then(|| json(correction)).transpose()?;
    let capacity = availability.map(|job| job.capacity);
    let sql = "INSERT INTO health (idx, time, object_kind, namespace, object, condition, working, wanted, facts,
                                   unknown, state, correction)
               VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)";
    let values = params![
        stored(at.index),
        at.time.map(time_text),
        kind,
        namespace,
        id,
        status.name(),
        capacity.map(|capacity| capacity.working),
        capacity.map(|capacity| capacity.wanted),
        json(status)?,
        capacity.map(|capacity| capacity.unknown),
        availability.map(|job| job.state.name()),
        correction,
    ];
    conn.run(sql, values).map(drop)
}

fn json(value: &impl Serialize) -> Sqlite<String> {
    serde_json::to_string(value).map_err(|error| rusqlite::Error::ToSqlConversionFailure(error.into()))
}
