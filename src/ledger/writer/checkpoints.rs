//! Saves the doctor's checkpoints, and finds the one that a later run can resume from.

use std::io;

use rusqlite::{Result as Sqlite, params};
use serde::Serialize;

use super::LedgerWriter;
use super::entries::EntryRow;
use crate::ledger::sql::{CachedQueries, index, int, time_text};
use crate::ledger::{LedgerError, stored_json};
use crate::replay::Replay;
use crate::types::Index;

/// A checkpoint has the doctor's own types, so only the release that wrote it can read it. The suffix rises
/// when those types change and the version does not.
const RELEASE: &str = concat!(env!("CARGO_PKG_VERSION"), "+9");

/// The text is compressed while it is written, because it is more than ten times as large as the result.
fn compressed_json(checkpoint: &impl Serialize) -> io::Result<Vec<u8>> {
    let mut encoder = zstd::Encoder::new(Vec::new(), 1)?;
    stored_json::write(&mut encoder, checkpoint)?;
    encoder.finish()
}

impl LedgerWriter<'_> {
    /// Returns the entry of the newest checkpoint that is part of the replay's history. If the replay has a state
    /// there, and the checkpoint's doctor began earlier, the ledger keeps its problems up to that entry.
    pub(crate) fn choose_checkpoint(&mut self, replay: &Replay) -> Result<Option<Index>, LedgerError> {
        let base = int(replay.base.index().0);
        let find = || {
            let sql = "SELECT idx, base_idx < ?1 AND idx >= ?1 FROM checkpoint WHERE raftscope = ?2 ORDER BY idx DESC";
            for (idx, is_older) in self.ledger.conn.rows(sql, params![base, RELEASE], |row| row.try_into())? {
                if self.shares_entry(index(idx), replay)? {
                    return Ok(Some((idx, is_older)));
                }
            }
            Ok::<Option<(i64, bool)>, rusqlite::Error>(None)
        };
        let Some((idx, is_older)) = find().map_err(|error| self.ledger.failed(error.into()))? else { return Ok(None) };
        self.keeps_problems_through = is_older.then_some(idx);
        Ok(Some(index(idx)))
    }

    /// Whether the ledger has the same entry at this index as the log, or as a snapshot that has replaced the entry.
    pub(super) fn shares_entry(&self, at: Index, replay: &Replay) -> Sqlite<bool> {
        let mut own = None;
        // The replay reports a log that cannot be read.
        let _ = replay.evidence.log.entries(at..=at, &mut |record| own = Some(EntryRow::of(&record, None)));
        let conn = &self.ledger.conn;
        if let Some(own) = own {
            let sql = "SELECT 1 FROM entry WHERE idx = ? AND term = ? AND hash = ? AND appended_at IS ?";
            return conn.has(sql, params![own.idx, own.term, own.hash, own.appended_at.map(time_text)]);
        }
        let mut snapshots = replay.evidence.snapshots.iter().map(|snapshot| snapshot.info());
        let Some(snapshot) = snapshots.find(|snapshot| snapshot.index == at) else { return Ok(false) };
        let sql = "SELECT 1 FROM entry WHERE idx = ?1 AND term = ?2
                   UNION ALL SELECT 1 FROM snapshot WHERE idx = ?1 AND term = ?2";
        conn.has(sql, [int(at.0), int(snapshot.term.0)])
    }

    /// Returns the checkpoint of the entry that the replay has come to. A run that already knows more than the ledger
    /// gets none, and neither does a run whose checkpoint is damaged: the recorded problems are enough to go on.
    pub(crate) fn read_checkpoint(&self, at: Index) -> Option<String> {
        if self.problems_from().is_some() {
            return None;
        }
        let block: Vec<u8> =
            self.ledger.conn.value("SELECT doctor FROM checkpoint WHERE idx = ?", [int(at.0)]).ok()??;
        io::read_to_string(zstd::Decoder::new(&*block).ok()?).ok()
    }

    /// Whether the ledger has this run's problems at the given entry, and knows no later state.
    pub(crate) fn accepts_checkpoint(&self, at: Index) -> bool {
        self.problems.is_some() && self.end == int(at.0) && self.ledger_resumes().is_ok_and(|later| later.is_none())
    }

    /// Saves a checkpoint of the current entry with the next commit. A new leader can overwrite that entry, so the newest
    /// checkpoint at a committed entry stays too, and so does the one that is to take its place.
    pub(crate) fn write_checkpoint(&mut self, base: Index, checkpoint: &impl Serialize) {
        self.attempt(|writer| {
            let block = compressed_json(checkpoint).map_err(|error| rusqlite::Error::ToSqlConversionFailure(error.into()))?;
            let remove = "WITH proven (idx) AS (SELECT coalesce(max(proven_idx), 0) FROM source)
                          DELETE FROM checkpoint WHERE raftscope != ? OR idx NOT IN (
                              SELECT coalesce(max(idx), -1) FROM checkpoint WHERE idx <= (SELECT idx FROM proven)
                              UNION SELECT coalesce(min(idx), -1) FROM checkpoint WHERE idx > (SELECT idx FROM proven))";
            let conn = &writer.ledger.conn;
            conn.run(remove, [RELEASE])?;
            let values = params![writer.end, int(base.0), RELEASE, block];
            conn.run("INSERT OR REPLACE INTO checkpoint VALUES (?, ?, ?, ?)", values)?;
            Ok(())
        });
    }
}
