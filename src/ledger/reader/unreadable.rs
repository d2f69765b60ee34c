//! Finds the entries that could not be replayed, because their type is unknown or they cannot be decoded.

use rusqlite::{Connection, Result as Sqlite};

use crate::entry::message_type::{MessageTypes, is_enterprise};
use crate::ledger::{LedgerError, LedgerFile, store};
use crate::replay::Reached;
use crate::types::Index;

impl LedgerFile {
    /// Returns the entries up to `last` that could not be replayed. The state after `last` depends on all of them.
    #[doc(hidden)]
    pub fn unreadable_up_to(&self, last: Index) -> Result<Reached, LedgerError> {
        self.query(|conn| read(conn, last))
    }
}

/// Returns the entries as a replay lists them, so that a ledger and its log give the same warnings.
fn read(conn: &Connection, last: Index) -> Sqlite<Reached> {
    let types = MessageTypes::new();
    let mut reached = Reached::default();
    for entry in store::finding::unreadable_entries(conn, last)? {
        if entry.is_undecodable {
            reached.undecodable.push(entry.index);
            continue;
        }
        reached.unknown_type.push(entry.index);
        if types.lookup(&entry.type_name).is_some_and(is_enterprise) {
            reached.enterprise.push(entry.index);
        }
    }
    Ok(reached)
}
