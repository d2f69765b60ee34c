//! Finds the few times that decide which entries `--since` and `--until` mean. [`LogTimes`] has the rule itself.

use rusqlite::Result as Sqlite;

use super::LedgerFile;
use crate::ledger::LedgerGap;
use crate::ledger::store::times::TimeSearch;
use crate::replay::range::{LogTimes, Range};

impl LedgerFile {
    /// Returns a selection of the entries' times that resolves `range` exactly as all of them would.
    pub(super) fn times_for(&self, range: Range) -> Sqlite<LogTimes> {
        if !range.has_time() {
            return Ok(LogTimes { times: Vec::new(), last: self.last });
        }
        let mut search = TimeSearch::begin(&self.conn, self.last)?;
        for cutoff in range.cutoffs(&self.found_times(&search)).into_iter().flatten() {
            search.add_around(cutoff)?;
            if let Some(later) = self.found_times(&search).first_after(cutoff) {
                search.add_before(later)?;
            }
        }
        Ok(self.found_times(&search))
    }

    fn found_times(&self, search: &TimeSearch<'_>) -> LogTimes {
        LogTimes { times: search.found.clone().into_iter().collect(), last: self.last }
    }

    /// Returns the gaps that a time of `range` can lie in, although no entry of the range does. `times` are those that
    /// [`LedgerFile::times_for`] has selected.
    pub(super) fn gaps_around_times(&self, range: &Range, times: &LogTimes) -> Vec<LedgerGap> {
        let [start, end] = range.cutoffs(times);
        // The start matters only if the range has no end, and no entry is later than its start.
        let start_after_all = start.filter(|start| range.until.is_none() && times.first_after(*start).is_none());
        let Some(cutoff) = end.or(start_after_all) else { return Vec::new() };
        let Some(before) = times.last_by(cutoff) else { return Vec::new() };
        let after = times.first_after(cutoff).unwrap_or(self.last);
        self.gaps.iter().filter(|gap| gap.touches(before, after)).copied().collect()
    }
}
