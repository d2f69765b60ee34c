//! Reads the stops of jobs from a ledger's record of health.

use rusqlite::Error::FromSqlConversionFailure;
use rusqlite::types::Type;

use super::LedgerFile;
use crate::doctor::{JobStop, Mark, StopLog};
use crate::ledger::LedgerError;
use crate::ledger::sql::{index, int, time_at};
use crate::ledger::unrecorded::Unrecorded;
use crate::types::{Index, JobKey};

impl LedgerFile {
    pub(crate) fn stops(&self, last: Index) -> Result<Vec<JobStop>, LedgerError> {
        let sql = "SELECT idx, time, idx IN (SELECT idx FROM snapshot WHERE role = 'gap'), namespace, object,
                          wanted, iif(condition = 'idle', facts, NULL)
                     FROM health WHERE idx <= ? AND object_kind = 'job'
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
                match row.get::<_, Option<String>>(6)?.as_deref().map(serde_json::from_str) {
                    Some(idle) => log
                        .note_idle(&job, idle.map_err(|error| FromSqlConversionFailure(6, Type::Text, error.into()))?),
                    None => log.note_active(&job, at, row.get(5)?),
                }
            }
            Ok(log.finish())
        })
    }
}
