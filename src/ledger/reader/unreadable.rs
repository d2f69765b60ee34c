//! Finds the entries that could not be replayed, because their type is unknown or they cannot be decoded.

use rusqlite::{Connection, Result as Sqlite};

use crate::entry::message_type::{MessageTypes, is_enterprise};
use crate::ledger::sql::{CachedQueries, index, int};
use crate::ledger::{LedgerError, LedgerFile};
use crate::replay::Reached;
use crate::types::Index;

/// In every schema, each such entry has a finding. Unlike `entry.outcome`, the findings can be searched without reading
/// all entries, and their severity shows the flag that lets a server ignore an unknown type.
const UNREADABLE: &str = "
    SELECT DISTINCT idx, kind = 'undecodable_entry', coalesce(entry, '') FROM finding
     WHERE idx <= ? AND idx > (SELECT min(idx) FROM snapshot)
       AND (kind = 'undecodable_entry' OR (kind = 'unknown_type' AND severity != 'note'))
     ORDER BY idx";

impl LedgerFile {
    /// Returns the entries up to `last` that could not be replayed. The state after `last` depends on all of them.
    #[doc(hidden)]
    pub fn unreadable_up_to(&self, last: Index) -> Result<Reached, LedgerError> {
        self.query(|conn| read(conn, last))
    }
}

/// Returns the entries as a replay lists them, so that a ledger and its log give the same warnings.
fn read(conn: &Connection, last: Index) -> Sqlite<Reached> {
    let rows: Vec<(i64, bool, String)> = conn.rows(UNREADABLE, [int(last.0)], |row| row.try_into())?;
    let types = MessageTypes::new();
    let mut reached = Reached::default();
    for (idx, is_undecodable, type_name) in rows {
        if is_undecodable {
            reached.undecodable.push(index(idx));
            continue;
        }
        reached.unknown_type.push(index(idx));
        if types.lookup(&type_name).is_some_and(is_enterprise) {
            reached.enterprise.push(index(idx));
        }
    }
    Ok(reached)
}
