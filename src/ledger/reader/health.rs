//! How a job or a node stood at any entry of a ledger.

use std::borrow::Cow;

use rusqlite::types::Type;
use rusqlite::{Connection, Result as Sqlite, Row, params};
use serde::de::DeserializeOwned;

use super::LedgerFile;
use crate::cluster::acts::Subject;
use crate::doctor::{HealthStatus, IdleReason};
use crate::error::Error;
use crate::ledger::sql::{CachedQueries, index, int};
use crate::ledger::unrecorded::Unrecorded;
use crate::types::Index;

/// The columns that name an object in the table `health`.
pub(in crate::ledger) struct HealthObject<'s> {
    pub kind: &'static str,
    pub namespace: &'s str,
    pub id: Cow<'s, str>,
}

impl<'s> HealthObject<'s> {
    /// `None` unless the subject is a job or a node.
    pub fn of(subject: &'s Subject) -> Option<Self> {
        match subject {
            Subject::Job(key) => Some(HealthObject { kind: "job", namespace: &key.namespace, id: (*key.id).into() }),
            Subject::Node(id, _) => Some(HealthObject { kind: "node", namespace: "", id: id.to_string().into() }),
            _ => None,
        }
    }
}

struct HealthRow {
    idx: i64,
    status: HealthStatus,
}

impl LedgerFile {
    /// `None` if the subject had no status by that entry.
    pub(crate) fn status(&self, subject: &Subject, at: Index) -> Result<Option<HealthStatus>, Error> {
        let Some(object) = HealthObject::of(subject) else { return Ok(None) };
        let unrecorded = self.read(|conn| Ok(Unrecorded::Health.through(conn)?))?;
        let recorded =
            if unrecorded >= Some(at) { None } else { self.read(|conn| Ok(recorded(conn, &object, int(at.0))?))? };
        let Some(through) = unrecorded.filter(|_| recorded.as_ref().is_none_or(HealthStatus::is_idle)) else {
            return Ok(recorded);
        };
        // Only the acts show who stopped a job before the ledger had this table.
        Ok(match (recorded, self.status_by_acts(subject, through.min(at))?) {
            (Some(recorded), Some(earlier)) => Some(recorded.after(&earlier, false)),
            (None, earlier) => earlier.filter(|earlier| through >= at || earlier.is_idle()),
            (recorded, None) => recorded,
        })
    }
}

/// A run that began from a snapshot knows less of the past than the rows before its own, so those are added to its last.
pub(super) fn recorded(conn: &Connection, object: &HealthObject<'_>, at: i64) -> Sqlite<Option<HealthStatus>> {
    let has_gap = |after: i64, through: i64| {
        conn.has("SELECT 1 FROM snapshot WHERE role IN ('gap', 'restored') AND idx > ? AND idx <= ?", [after, through])
    };
    let sql = "SELECT idx, facts FROM health WHERE idx <= ? AND object = ? AND namespace = ? AND object_kind = ?
                ORDER BY idx DESC, id DESC";
    let mut statement = conn.prepare(sql)?;
    let mut rows = statement.query_map(params![at, object.id, object.namespace, object.kind], health_row)?;
    let Some(HealthRow { mut idx, mut status }) = rows.next().transpose()? else { return Ok(None) };
    // Every object that exists after a gap has a row there.
    if has_gap(idx, at)? {
        return Ok(Some(HealthStatus::idle(IdleReason::Gone, None).after(&status, true)));
    }
    while status.may_continue()
        && let Some(earlier) = rows.next().transpose()?.filter(|earlier| earlier.status.name() == status.name())
    {
        let is_unbroken = !has_gap(earlier.idx, idx)?;
        status = status.after(&earlier.status, is_unbroken);
        idx = earlier.idx;
        if !is_unbroken {
            break;
        }
    }
    Ok(Some(status))
}

/// Returns the first entry after `after`, and up to `through`, at which the object's status may have changed.
pub(super) fn next_change(
    conn: &Connection,
    object: &HealthObject<'_>,
    after: Index,
    through: Index,
) -> Sqlite<Option<Index>> {
    let sql =
        "SELECT min(idx) FROM health WHERE idx > ? AND idx <= ? AND object = ? AND namespace = ? AND object_kind = ?";
    Ok(conn.value(sql, params![int(after.0), int(through.0), object.id, object.namespace, object.kind])?.map(index))
}

fn health_row(row: &Row<'_>) -> Sqlite<HealthRow> {
    Ok(HealthRow { idx: row.get(0)?, status: json_at(row, 1)? })
}

pub(super) fn json_at<T: DeserializeOwned>(row: &Row<'_>, column: usize) -> Sqlite<T> {
    let value = serde_json::from_str(row.get_ref(column)?.as_str()?);
    value.map_err(|error| rusqlite::Error::FromSqlConversionFailure(column, Type::Text, error.into()))
}
