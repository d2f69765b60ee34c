//! Reads and writes the table `checkpoint`. A checkpoint has all that the doctor remembered after an entry, so that the
//! next run can go on from there.

use std::io;

use rusqlite::{Connection, Result};
use serde::Serialize;

use super::sql::{CachedQueries, ReadColumns, insert, values};
use super::stored_json;
use crate::types::Index;

/// A checkpoint has the doctor's own types, so only the release that wrote it can read it. The suffix rises
/// when those types change and the version does not.
const RELEASE: &str = concat!(env!("CARGO_PKG_VERSION"), "+14");

/// A row without the doctor's memory.
#[derive(Clone, Copy)]
pub(crate) struct CheckpointRow {
    pub index: Index,
    /// The state from which the doctor had followed every entry.
    pub base: Index,
}

/// Returns the checkpoints that this release can read, the newest first. Those whose doctor began after the index
/// `base` come last.
pub(crate) fn readable(conn: &Connection, base: Index) -> Result<Vec<CheckpointRow>> {
    let sql = "SELECT idx, base_idx FROM checkpoint WHERE raftscope = ?2 ORDER BY base_idx > ?1, idx DESC";
    conn.rows(sql, values![base, RELEASE], |row| Ok(CheckpointRow { index: row.index_at(0)?, base: row.index_at(1)? }))
}

/// Returns the doctor's memory as JSON. It returns `None` for a damaged checkpoint, because the recorded problems are
/// enough to go on.
pub(crate) fn memory_at(conn: &Connection, at: Index) -> Option<String> {
    let block: Vec<u8> = conn.value("SELECT doctor FROM checkpoint WHERE idx = ?", values![at]).ok()??;
    io::read_to_string(zstd::Decoder::new(&*block).ok()?).ok()
}

/// Saves a checkpoint, and deletes all earlier ones but two.
///
/// A new leader can overwrite the entry of this checkpoint. So the newest checkpoint at a committed entry stays, and so
/// does the one that is to take its place. The checkpoint of a copy that ends before the ledger does is for the next
/// copy that fills the same gap, and lasts until another is saved.
pub(crate) fn save(conn: &Connection, row: CheckpointRow, memory: &impl Serialize) -> Result<()> {
    let block = compressed_json(memory).map_err(stored_json::failed)?;
    let remove = "WITH proven (idx) AS (SELECT coalesce(max(proven_idx), 0) FROM source)
                  DELETE FROM checkpoint WHERE raftscope != ? OR idx NOT IN (
                      SELECT coalesce(max(idx), -1) FROM checkpoint WHERE idx <= (SELECT idx FROM proven)
                      UNION SELECT coalesce(min(idx), -1) FROM checkpoint WHERE idx > (SELECT idx FROM proven))";
    conn.run(remove, [RELEASE])?;
    insert!(conn, "INSERT OR REPLACE INTO checkpoint", {
        idx: row.index,
        base_idx: row.base,
        raftscope: RELEASE,
        doctor: block,
    })
}

/// The text is compressed while it is written, because it is more than ten times as large as the result.
fn compressed_json(checkpoint: &impl Serialize) -> io::Result<Vec<u8>> {
    let mut encoder = zstd::Encoder::new(Vec::new(), 1)?;
    stored_json::write(&mut encoder, checkpoint)?;
    encoder.finish()
}

pub(crate) fn delete_from(conn: &Connection, first: Index) -> Result<()> {
    conn.run("DELETE FROM checkpoint WHERE idx >= ?", values![first])
}
