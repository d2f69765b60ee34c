//! Finds the checkpoint from which a run's doctor can resume. A checkpoint has all that the doctor of an earlier run
//! remembered after one entry.

use rusqlite::{Connection, Result as Sqlite};

use super::entries::shares_entry;
use crate::ledger::store;
use crate::replay::Replay;
use crate::types::Index;

#[derive(Clone, Copy)]
pub(super) struct FoundCheckpoint {
    pub at: Index,
    /// True if the replay has a state at that entry, and the checkpoint's doctor began earlier than the replay.
    pub knows_more: bool,
}

/// Returns the newest checkpoint that is part of the replay's history. One whose doctor began later than the replay
/// comes last.
pub(super) fn choose(conn: &Connection, replay: &Replay) -> Sqlite<Option<FoundCheckpoint>> {
    let base = replay.base.index();
    for checkpoint in store::checkpoint::readable(conn, base)? {
        if shares_entry(conn, checkpoint.index, replay)? {
            let knows_more = checkpoint.base < base && base <= checkpoint.index;
            return Ok(Some(FoundCheckpoint { at: checkpoint.index, knows_more }));
        }
    }
    Ok(None)
}
