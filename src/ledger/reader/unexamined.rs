//! Finds the *unexamined* entries of a ledger, at which no run has looked for problems, and reads their acts.

use std::ops::RangeInclusive;

use rusqlite::{Connection, Result as Sqlite};

use super::LedgerFile;
use crate::cluster::acts::Act;
use crate::ledger::LedgerError;
use crate::ledger::store::{self, NEVER};
use crate::ledger::summary::first_examined;
use crate::types::Index;

impl LedgerFile {
    /// Returns the ranges in order. Each ends at the next known state, or at the largest index if no state follows.
    pub(crate) fn unexamined_ranges(&self) -> Result<Vec<RangeInclusive<Index>>, LedgerError> {
        self.read(|conn| {
            let Some(newest) = store::states::newest_snapshot(conn)? else {
                return Ok(vec![Index(1)..=Index(u64::MAX)]);
            };
            let base = first_examined(conn)?;
            let mut ranges = vec![Index(1)..=base];
            let after_gaps = store::states::snapshots_after_gaps(conn)?;
            for snapshot in store::states::interruptions(conn, base, NEVER)? {
                let range = store::states::before(conn, snapshot)?.max(base).next()..=snapshot;
                if after_gaps.binary_search(&snapshot).is_ok() || !self.is_skipped_by_restore(conn, &range)? {
                    ranges.push(range);
                }
            }
            let last_state = store::states::before(conn, self.last)?.max(newest).max(base);
            if last_state < self.last {
                ranges.push(last_state.next()..=Index(u64::MAX));
            }
            ranges.retain(|range| !range.is_empty());
            Ok(ranges)
        })
    }

    /// Returns true if a range that ends at a restore has only indexes that the restore skipped. Nothing happened at
    /// those.
    fn is_skipped_by_restore(&self, conn: &Connection, range: &RangeInclusive<Index>) -> Sqlite<bool> {
        let first = *range.start();
        let last = *range.end();
        let has_entries = store::entry::has_any(conn, first..=last.prev())?;
        Ok(!has_entries && !self.gaps.iter().any(|gap| gap.touches(first, last)))
    }

    /// Passes on every stored act of the entries, including those of servers and clients.
    pub(crate) fn each_act_in(
        &self,
        entries: RangeInclusive<Index>,
        take: &mut dyn FnMut(&Act),
    ) -> Result<(), LedgerError> {
        self.query(|conn| store::event::search::each_act(conn, entries, &mut |act| take(&act)))
    }
}
