//! The few facts of a ledger that its metrics need. Unlike `info`, they cost no more in a large file.

use rusqlite::{Connection, Result};

use super::LedgerGap;
use super::sql::{CachedQueries, index, int};
use super::unrecorded::Unrecorded;
use crate::types::Index;

pub struct LedgerSummary {
    pub(crate) cluster_id: Option<String>,
    /// The entry after which every problem was recorded, without a gap.
    pub(crate) unbroken_since: Index,
    pub(crate) gaps: usize,
    pub(crate) bytes: u64,
}

impl LedgerSummary {
    pub(super) fn read(conn: &Connection, gaps: &[LedgerGap]) -> Result<Self> {
        let sql = "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size";
        let bytes = conn.value::<i64>(sql, [])?.unwrap_or_default().unsigned_abs();
        let unbroken_since = first_examined(conn)?.max(end_of_gaps(conn, gaps)?);
        Ok(LedgerSummary { cluster_id: conn.meta("cluster_id")?, unbroken_since, gaps: gaps.len(), bytes })
    }
}

/// The entry after which every problem was recorded, apart from those in gaps.
pub(super) fn first_examined(conn: &Connection) -> Result<Index> {
    let base = conn.value("SELECT min(idx) FROM snapshot", [])?.map(index);
    Ok(base.max(Unrecorded::Problems.through(conn)?).unwrap_or_default())
}

/// The last snapshot that the ledger had to continue from, because it lacks earlier entries or their state.
fn end_of_gaps(conn: &Connection, gaps: &[LedgerGap]) -> Result<Index> {
    let without_state = conn.value("SELECT max(idx) FROM snapshot WHERE role = 'gap'", [])?.map(index);
    let Some(missing) = gaps.iter().map(|gap| gap.last_index).max() else {
        return Ok(without_state.unwrap_or_default());
    };
    let resumed = conn.value("SELECT min(idx) FROM snapshot WHERE idx >= ?", [int(missing.0)])?.map_or(missing, index);
    Ok(resumed.max(without_state.unwrap_or_default()))
}
