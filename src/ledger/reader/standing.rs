//! The acts that are not certainly part of the current history: those that were undone, and those without proof.

use std::ops::RangeInclusive;

use rusqlite::Result as Sqlite;

use super::events::PlacedAct;
use super::{LedgerFile, LedgerSpan};
use crate::acts::ActStanding;
use crate::ledger::LedgerError;
use crate::ledger::sql::{CachedQueries, index, int};
use crate::replay::range::{LogTimes, Range};
use crate::types::Index;

impl LedgerFile {
    /// The last entry of the current history that is proven to be committed.
    #[doc(hidden)]
    pub fn proven(&self) -> Result<Index, LedgerError> {
        self.read(|_| Ok(self.proven_up_to(self.last)?))
    }

    /// A proof counts only within an unbroken run of entries; this one ends at `last`.
    fn proven_up_to(&self, last: Index) -> Sqlite<Index> {
        let by_snapshot = "SELECT max(idx) FROM snapshot WHERE idx <= ? AND role != 'rules'";
        let by_copy = "SELECT max(min(proven_idx, last_idx)) FROM source WHERE last_idx <= ?";
        let proven = self.conn.value::<i64>(by_snapshot, [int(last.0)])?.max(self.conn.value(by_copy, [int(last.0)])?);
        Ok(index(proven.unwrap_or_default()))
    }

    /// The last entries before each gap with an election in it.
    pub(super) fn unproven(&self) -> Sqlite<Vec<RangeInclusive<Index>>> {
        let mut before_gaps = Vec::new();
        for gap in &self.gaps {
            let last = gap.first_index.prev();
            // An older schema kept no proofs, and would put nearly everything in doubt.
            let is_in_doubt = "SELECT 1 FROM entry WHERE idx = ?1
                                  AND EXISTS (SELECT 1 FROM source WHERE last_idx = ?1 AND proven_idx NOT NULL)
                                  AND term < coalesce((SELECT term FROM snapshot WHERE idx = ?2),
                                                      (SELECT term FROM entry WHERE idx = ?2 + 1))";
            if self.conn.has(is_in_doubt, [int(last.0), int(gap.last_index.0)])? {
                before_gaps.push(self.proven_up_to(last)?.next()..=last);
            }
        }
        Ok(before_gaps)
    }

    /// The undone acts of a range, in order of time.
    pub(super) fn undone_acts(&self, span: &LedgerSpan) -> Sqlite<Vec<PlacedAct>> {
        // Without entries of the current history, only a range of times can have any.
        let (from, to) = span.entries.unwrap_or((Index(u64::MAX), Index(0)));
        let sql = "SELECT id, after_idx, reason = 'restore' FROM undone
                    ORDER BY (SELECT min(appended_at) FROM undone_entry WHERE undone = undone.id), id";
        let mut acts = Vec::new();
        for run in self.conn.rows(sql, [], |row| Ok((row.get::<_, i64>(0)?, index(row.get(1)?), row.get(2)?)))? {
            let (id, place, is_restore) = run;
            // An index means one of the current history, but a time can fall among the undone acts.
            let by_time = Range {
                since: span.range.since.filter(|end| end.is_time()),
                until: span.range.until.filter(|end| end.is_time()),
            };
            let is_in_range = (by_time.since.is_some() || from <= place.next())
                && (by_time.until.is_some() || place < to || to == self.last);
            let mut rows = if is_in_range { self.act_rows("undone_event", "undone = ?", [id])? } else { Vec::new() };
            let times = rows.iter().filter_map(|row| Some((row.act.at.index, row.act.at.time?.time)));
            let after = rows.last().map_or(place, |row| row.act.at.index).next();
            let now = self.conn.value::<String>("SELECT appended_at FROM entry WHERE idx = ?", [int(self.last.0)])?;
            let times: Vec<_> = times.chain(now.and_then(|now| Some((after, now.parse().ok()?)))).collect();
            let times = &mut || Ok(LogTimes { times: times.clone(), last: after });
            let wanted = by_time.among(times, Index(1), after, ()).ok().flatten();
            rows.retain(|row| wanted.is_some_and(|(first, last)| (first..=last).contains(&row.act.at.index)));
            for mut row in rows {
                row.act.standing = if is_restore { ActStanding::Undone } else { ActStanding::Replaced };
                acts.push(PlacedAct { place, act: row.act });
            }
        }
        Ok(acts)
    }
}
