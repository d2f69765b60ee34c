//! Reads the stops of jobs from a ledger's record of health.

use super::LedgerFile;
use crate::doctor::{JobStop, Mark, StopLog};
use crate::ledger::unrecorded::Unrecorded;
use crate::ledger::{LedgerError, store};
use crate::types::Index;

impl LedgerFile {
    /// Returns each time up to the entry `last` that somebody stopped a job, purged it or scaled it to zero.
    pub(crate) fn stops(&self, last: Index) -> Result<Vec<JobStop>, LedgerError> {
        self.query(|conn| {
            if Unrecorded::Health.reaches(conn, last)? {
                return Ok(Vec::new());
            }
            let after_gaps = store::states::snapshots_after_gaps(conn)?;
            let mut log = StopLog::default();
            store::health::each_job_row(conn, Index(0)..=last, &mut |row| {
                if row.condition == "idle" {
                    log.note_idle(&row.job(), row.status()?);
                } else {
                    let at = Mark {
                        index: row.index,
                        time: row.time,
                        or_earlier: after_gaps.binary_search(&row.index).is_ok(),
                    };
                    log.note_active(&row.job(), at, row.capacity.map(|capacity| capacity.wanted));
                }
                Ok(())
            })?;
            Ok(log.finish())
        })
    }
}
