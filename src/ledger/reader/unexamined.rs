//! The entries of a ledger at which no run has looked for problems, and their acts.

use std::ops::RangeInclusive;

use rusqlite::{Connection, Result as Sqlite};

use super::LedgerFile;
use super::gaps::state_before;
use crate::cluster::acts::Act;
use crate::ledger::LedgerError;
use crate::ledger::sql::{CachedQueries, index, indexes, int};
use crate::ledger::summary::first_examined;
use crate::types::Index;

/// The acts of at most this many entries are in memory at once.
const ENTRIES_PER_PAGE: u64 = 4096;

impl LedgerFile {
    /// Returns the ranges in order. Each ends at the next known state, or at the largest index if no state follows.
    pub(crate) fn unexamined_ranges(&self) -> Result<Vec<RangeInclusive<Index>>, LedgerError> {
        self.read(|conn| {
            let Some(newest) = conn.find_index("SELECT max(idx) FROM snapshot", [])? else {
                return Ok(vec![Index(1)..=Index(u64::MAX)]);
            };
            let base = first_examined(conn)?;
            let mut ranges = vec![Index(1)..=base];
            let sql = "SELECT idx, max(role = 'gap') FROM snapshot WHERE role IN ('gap', 'restored') AND idx > ?
                        GROUP BY idx ORDER BY idx";
            let snapshots: Vec<(Index, bool)> =
                conn.rows(sql, [int(base.0)], |row| Ok((index(row.get(0)?), row.get(1)?)))?;
            for (snapshot, follows_gap) in snapshots {
                let range = state_before(conn, snapshot)?.max(base).next()..=snapshot;
                if follows_gap || !self.is_skipped_by_restore(conn, &range)? {
                    ranges.push(range);
                }
            }
            let last_state = state_before(conn, self.last)?.max(newest).max(base);
            if last_state < self.last {
                ranges.push(last_state.next()..=Index(u64::MAX));
            }
            ranges.retain(|range| !range.is_empty());
            Ok(ranges)
        })
    }

    /// A restore skips some indexes, and nothing has happened at those.
    fn is_skipped_by_restore(&self, conn: &Connection, range: &RangeInclusive<Index>) -> Sqlite<bool> {
        let first = *range.start();
        let last = *range.end();
        let has_entries = conn.has("SELECT 1 FROM entry WHERE idx >= ? AND idx < ?", indexes([first, last]))?;
        Ok(!has_entries && !self.gaps.iter().any(|gap| gap.touches(first, last)))
    }

    /// Passes on every stored act of the entries, including those of servers and clients.
    pub(crate) fn each_act_in(
        &self,
        entries: RangeInclusive<Index>,
        take: &mut dyn FnMut(&Act),
    ) -> Result<(), LedgerError> {
        let (mut from, end) = entries.into_inner();
        let sql = "SELECT min(idx) FROM event WHERE idx BETWEEN ? AND ?";
        while let Some(first) = self.query(|conn| conn.find_index(sql, indexes([from, end])))? {
            let last = Index(first.0.saturating_add(ENTRIES_PER_PAGE - 1)).min(end);
            for row in self.query(|_| self.act_rows("event", "idx BETWEEN ? AND ?", indexes([first, last])))? {
                take(&row.act);
            }
            if last == end {
                break;
            }
            from = last.next();
        }
        Ok(())
    }
}
