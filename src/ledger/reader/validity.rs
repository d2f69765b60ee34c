//! The acts that are not certainly part of the current history: those that were undone, and those without proof.

use std::collections::BTreeMap;

use rusqlite::{Connection, Result as Sqlite};

use super::events::PlacedAct;
use super::{LedgerFile, LedgerSpan};
use crate::cluster::acts::ActValidity;
use crate::ledger::LedgerError;
use crate::ledger::ranges::EntryRanges;
use crate::ledger::sql::{CachedQueries, index, indexes, int};
use crate::replay::range::{LogTimes, Range};
use crate::types::Index;

/// For the last entry of each copy with a proof, this has the last entry that the copies up to it have proven.
struct CommitProofs(BTreeMap<Index, Index>);

impl CommitProofs {
    fn read(conn: &Connection) -> Sqlite<Self> {
        let sql = "SELECT last_idx, max(min(proven_idx, last_idx)) OVER (ORDER BY last_idx) FROM source
                    WHERE proven_idx NOT NULL";
        let proofs = conn.rows(sql, [], |row| Ok((index(row.get(0)?), index(row.get(1)?))))?;
        Ok(CommitProofs(proofs.into_iter().collect::<BTreeMap<_, _>>()))
    }

    /// A proof counts only within an unbroken run of entries; this one ends at `last`.
    fn proven_up_to(&self, conn: &Connection, last: Index) -> Sqlite<Index> {
        let by_snapshot = "SELECT max(idx) FROM snapshot WHERE idx <= ? AND role != 'rules'";
        let by_copy = self.0.range(..=last).next_back().map(|(_, proven)| *proven);
        Ok(conn.find_index(by_snapshot, indexes([last]))?.max(by_copy).unwrap_or_default())
    }
}

impl LedgerFile {
    /// The last entry of the current history that is proven to be committed.
    #[doc(hidden)]
    pub fn proven(&self) -> Result<Index, LedgerError> {
        self.query(|conn| CommitProofs::read(conn)?.proven_up_to(conn, self.last))
    }

    /// The last entries before each gap with an election in it.
    pub(super) fn unproven(&self) -> Sqlite<EntryRanges> {
        let proofs = CommitProofs::read(&self.conn)?;
        let has_election = "SELECT 1 FROM entry WHERE idx = ?1
                               AND term < coalesce((SELECT term FROM snapshot WHERE idx = ?2),
                                                   (SELECT term FROM entry WHERE idx = ?2 + 1))";
        let mut before_gaps = Vec::new();
        for gap in &self.gaps {
            let last = gap.first_index.prev();
            // An older schema kept no proofs, and would put nearly everything in doubt.
            if proofs.0.contains_key(&last) && self.conn.has(has_election, indexes([last, gap.last_index]))? {
                before_gaps.push(proofs.proven_up_to(&self.conn, last)?.next()..=last);
            }
        }
        Ok(before_gaps.into_iter().collect())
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
                row.act.validity = if is_restore { ActValidity::Undone } else { ActValidity::Replaced };
                acts.push(PlacedAct { place, act: row.act });
            }
        }
        Ok(acts)
    }
}
