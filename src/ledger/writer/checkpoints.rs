//! Saves the doctor's checkpoints, and finds the one that a later run can resume from.

use std::io;

use rusqlite::{Connection, Result as Sqlite, params};
use serde::Serialize;

use super::entries::shares_entry;
use super::run::Run;
use crate::ledger::sql::{CachedQueries, index, indexes, stored};
use crate::ledger::stored_json;
use crate::replay::Replay;
use crate::types::Index;

/// A checkpoint has the doctor's own types, so only the release that wrote it can read it. The suffix rises
/// when those types change and the version does not.
const RELEASE: &str = concat!(env!("CARGO_PKG_VERSION"), "+14");

/// The text is compressed while it is written, because it is more than ten times as large as the result.
fn compressed_json(checkpoint: &impl Serialize) -> io::Result<Vec<u8>> {
    let mut encoder = zstd::Encoder::new(Vec::new(), 1)?;
    stored_json::write(&mut encoder, checkpoint)?;
    encoder.finish()
}

#[derive(Clone, Copy)]
pub(super) struct FoundCheckpoint {
    pub at: Index,
    /// True if the replay has a state at that entry, and the checkpoint's doctor began earlier than the replay.
    pub knows_more: bool,
}

/// Returns the newest checkpoint that is part of the replay's history. One whose doctor began later than the replay
/// comes last.
pub(super) fn choose(conn: &Connection, replay: &Replay) -> Sqlite<Option<FoundCheckpoint>> {
    let sql = "SELECT idx, base_idx < ?1 AND idx >= ?1 FROM checkpoint WHERE raftscope = ?2
                ORDER BY base_idx > ?1, idx DESC";
    let checkpoints = conn.rows(sql, params![stored(replay.base.index()), RELEASE], |row| {
        Ok(FoundCheckpoint { at: index(row.get(0)?), knows_more: row.get(1)? })
    })?;
    for checkpoint in checkpoints {
        if shares_entry(conn, checkpoint.at, replay)? {
            return Ok(Some(checkpoint));
        }
    }
    Ok(None)
}

/// Returns `None` for a damaged checkpoint, because the recorded problems are enough to go on.
pub(super) fn read(conn: &Connection, at: Index) -> Option<String> {
    let block: Vec<u8> = conn.value("SELECT doctor FROM checkpoint WHERE idx = ?", indexes([at])).ok()??;
    io::read_to_string(zstd::Decoder::new(&*block).ok()?).ok()
}

/// Saves a checkpoint of the run's last entry. A new leader can overwrite that entry, so the newest checkpoint at a
/// committed entry stays too, and so does the one that is to take its place. The checkpoint of a copy that ends
/// before the ledger does is for the next copy that fills the same gap, and lasts until another is saved.
pub(super) fn write(run: &Run<'_>, base: Index, checkpoint: &impl Serialize) -> Sqlite<()> {
    let block = compressed_json(checkpoint).map_err(|error| rusqlite::Error::ToSqlConversionFailure(error.into()))?;
    let remove = "WITH proven (idx) AS (SELECT coalesce(max(proven_idx), 0) FROM source)
                  DELETE FROM checkpoint WHERE raftscope != ? OR idx NOT IN (
                      SELECT coalesce(max(idx), -1) FROM checkpoint WHERE idx <= (SELECT idx FROM proven)
                      UNION SELECT coalesce(min(idx), -1) FROM checkpoint WHERE idx > (SELECT idx FROM proven))";
    run.conn().run(remove, [RELEASE])?;
    let values = params![stored(run.ranges.end), stored(base), RELEASE, block];
    run.conn().run("INSERT OR REPLACE INTO checkpoint VALUES (?, ?, ?, ?)", values).map(drop)
}
