//! Reads the stops of services and system jobs from a ledger's record of health.

use super::LedgerFile;
use crate::doctor::{JobStop, Mark, StopLog};
use crate::ledger::LedgerError;
use crate::ledger::sql::{index, int, time_at};
use crate::ledger::unrecorded::Unrecorded;
use crate::types::{Index, JobKey};

impl LedgerFile {
    pub(crate) fn stops(&self, last: Index) -> Result<Vec<JobStop>, LedgerError> {
        let sql = "SELECT idx, time, idx IN (SELECT idx FROM snapshot WHERE role = 'gap'), namespace, object,
                          coalesce(wanted, 0), facts
                     FROM health WHERE idx <= ? AND object_kind = 'job' AND (wanted > 0 OR condition = 'idle')
                    ORDER BY idx, id";
        self.read(|conn| {
            if Unrecorded::Health.through(conn)?.is_some_and(|through| through >= last) {
                return Ok(Vec::new());
            }
            let mut log = StopLog::default();
            let mut statement = conn.prepare(sql)?;
            let mut rows = statement.query([int(last.0)])?;
            while let Some(row) = rows.next()? {
                let at = Mark { index: index(row.get(0)?), time: time_at(row, 1)?, or_earlier: row.get(2)? };
                let job = JobKey::new(row.get::<_, String>(3)?, row.get::<_, String>(4)?);
                let facts: String = row.get(6)?;
                log.note(&job, at, row.get(5)?, || serde_json::from_str(&facts).ok());
            }
            Ok(log.finish())
        })
    }
}
