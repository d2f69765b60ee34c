//! The few facts of a ledger that its metrics need. Unlike `info`, they cost no more in a large file.

use rusqlite::{Connection, Result};

use super::sql::{CachedQueries, index};
use super::unrecorded::Unrecorded;
use crate::types::Index;

pub struct LedgerSummary {
    pub(crate) cluster_id: Option<String>,
    pub(crate) first_examined: Index,
    pub(crate) gaps: usize,
    pub(crate) bytes: u64,
}

impl LedgerSummary {
    pub(super) fn read(conn: &Connection, gaps: usize) -> Result<Self> {
        let sql = "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size";
        let bytes = conn.value::<i64>(sql, [])?.unwrap_or_default().unsigned_abs();
        Ok(LedgerSummary { cluster_id: conn.meta("cluster_id")?, first_examined: first_examined(conn)?, gaps, bytes })
    }
}

/// The entry after which every problem was recorded, apart from those in gaps.
pub(super) fn first_examined(conn: &Connection) -> Result<Index> {
    let base = conn.value("SELECT min(idx) FROM snapshot", [])?.map(index);
    Ok(base.max(Unrecorded::Problems.through(conn)?).unwrap_or_default())
}
