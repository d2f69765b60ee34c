//! Reads the few facts of a ledger that its metrics need. Unlike `info`, they cost no more in a large file.

use rusqlite::{Connection, Result};

use super::store::meta::MetaKey;
use super::unrecorded::Unrecorded;
use super::{LedgerGap, store};
use crate::types::Index;

pub struct LedgerSummary {
    pub(crate) cluster_id: Option<String>,
    /// The entry after which every problem was recorded, without a gap.
    pub(crate) unbroken_since: Index,
    pub(crate) gaps: usize,
    /// The size of the file.
    pub(crate) bytes: u64,
}

impl LedgerSummary {
    pub(super) fn read(conn: &Connection, gaps: &[LedgerGap]) -> Result<Self> {
        let bytes = store::database::size_in_bytes(conn)?.unsigned_abs();
        let unbroken_since = first_examined(conn)?.max(end_of_gaps(conn, gaps)?);
        Ok(LedgerSummary {
            cluster_id: store::meta::get(conn, MetaKey::ClusterId)?,
            unbroken_since,
            gaps: gaps.len(),
            bytes,
        })
    }
}

/// Returns the entry after which every problem was recorded, apart from those in gaps.
pub(super) fn first_examined(conn: &Connection) -> Result<Index> {
    let base = store::states::oldest_snapshot(conn)?.unwrap_or_default();
    Ok(base.max(Unrecorded::Problems.through(conn)?.unwrap_or_default()))
}

/// Returns the last snapshot that the ledger had to continue from, because it lacks earlier entries or their state.
fn end_of_gaps(conn: &Connection, gaps: &[LedgerGap]) -> Result<Index> {
    let after_unreplayed = store::states::last_snapshot_after_gap(conn)?.unwrap_or_default();
    let Some(last_missing) = gaps.iter().map(|gap| gap.last_index).max() else { return Ok(after_unreplayed) };
    let after_missing = store::states::first_snapshot_from(conn, last_missing)?.unwrap_or(last_missing);
    Ok(after_missing.max(after_unreplayed))
}
