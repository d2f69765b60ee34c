//! Reads the status of a job or a node at any entry of a ledger.

use std::ops::ControlFlow;

use rusqlite::{Connection, Result as Sqlite};

use super::LedgerFile;
use crate::cluster::acts::Subject;
use crate::doctor::{HealthStatus, IdleReason};
use crate::error::Error;
use crate::ledger::store;
use crate::ledger::store::health::HealthObject;
use crate::ledger::unrecorded::Unrecorded;
use crate::types::Index;

impl LedgerFile {
    /// Returns `None` if the subject had no status by that entry.
    pub(crate) fn status(&self, subject: &Subject, at: Index) -> Result<Option<HealthStatus>, Error> {
        let Some(object) = HealthObject::of(subject) else { return Ok(None) };
        let Some(last_unrecorded) = self.query(|conn| Unrecorded::Health.through(conn))? else {
            return Ok(self.query(|conn| recorded(conn, &object, at))?);
        };
        if at <= last_unrecorded {
            return self.status_by_acts(subject, at);
        }
        let status = self.query(|conn| recorded(conn, &object, at))?;
        if status.as_ref().is_some_and(|status| !status.is_idle()) {
            return Ok(status);
        }
        // Only the acts show who stopped a job before the ledger had the table `health`.
        Ok(match (status, self.status_by_acts(subject, last_unrecorded)?) {
            (Some(status), Some(earlier)) => Some(status.after(&earlier, false)),
            (None, earlier) => earlier.filter(HealthStatus::is_idle),
            (status, None) => status,
        })
    }
}

/// Returns the status that the table `health` has for an object at the index `at`.
///
/// A run that began from a snapshot knows less of the past than the rows before its own. So this goes back through the
/// rows with the same condition, up to the first gap, and adds what they know.
pub(super) fn recorded(conn: &Connection, object: &HealthObject<'_>, at: Index) -> Sqlite<Option<HealthStatus>> {
    let mut combined: Option<HealthStatus> = None;
    let mut reached = at;
    store::health::each_backwards(conn, object, at, &mut |row| {
        let row_status = row.status()?;
        if combined.as_ref().is_some_and(|later| later.name() != row_status.name()) {
            return Ok(ControlFlow::Break(()));
        }
        let is_unbroken = !store::states::is_interrupted(conn, row.index, reached)?;
        let status = match combined.take() {
            Some(later) => later.after(&row_status, is_unbroken),
            None if is_unbroken => row_status,
            // Every object that exists after a gap has a row there, so this one is gone.
            None => HealthStatus::idle(IdleReason::Gone, None).after(&row_status, true),
        };
        let goes_on = is_unbroken && status.may_continue();
        combined = Some(status);
        reached = row.index;
        Ok(if goes_on { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(combined)
}
