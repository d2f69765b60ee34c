//! Builds the largest indexes of a new ledger at its first commit. Sorting all rows once costs less than inserting each
//! into several indexes, above all when those no longer fit in SQLite's cache.

use rusqlite::{Connection, Result};

use super::schema::{self, Definition};

/// No query that runs for each entry may need one of these.
const POSTPONED: [&str; 7] = [
    "count_row_by_idx",
    "event_by_job",
    "event_by_object",
    "event_by_sender",
    "event_by_verb",
    "health_by_idx",
    "job_row_by_idx",
];

#[derive(Default)]
pub(crate) struct PostponedIndexes(Vec<Definition>);

impl PostponedIndexes {
    /// Drops the indexes inside the open transaction, so a run that fails loses none of them.
    pub fn remove(conn: &Connection) -> Result<Self> {
        let mut indexes = schema::definitions(conn, "index")?;
        indexes.retain(|index| POSTPONED.contains(&&*index.name));
        for index in &indexes {
            conn.execute_batch(&format!("DROP INDEX {}", index.name))?;
        }
        Ok(PostponedIndexes(indexes))
    }

    /// Builds the removed indexes. A second call does nothing.
    pub fn build(&mut self, conn: &Connection) -> Result<()> {
        self.0.drain(..).try_for_each(|index| conn.execute_batch(&index.sql))
    }
}
