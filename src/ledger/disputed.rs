//! Remembers the entries on which two copies of the log disagreed.

use rusqlite::{Connection, Result};

use super::sql::{CachedQueries, index, indexes};
use crate::types::Index;

/// A sentence names at most this many entries.
const MOST_NAMED: usize = 5;

/// Each entry has its own key, so that retention and rebuilds can remove it together with the entry.
pub(super) fn add(conn: &Connection, entry: Index) -> Result<()> {
    conn.run("INSERT OR IGNORE INTO meta VALUES ('disputed_' || ?1, ?1)", indexes([entry])).map(drop)
}

/// Returns the disputed entries up to `last`, in order.
pub(super) fn read(conn: &Connection, last: Index) -> Result<Vec<Index>> {
    let sql = "SELECT value FROM meta WHERE key GLOB 'disputed_*' AND value <= ? ORDER BY value";
    conn.rows(sql, indexes([last]), |row| row.get(0).map(index))
}

/// Returns `None` if no entry is disputed.
pub(super) fn clause(entries: &[Index]) -> Option<String> {
    let (first, later) = entries.split_first()?;
    let mut list = format!("{} {first}", if later.is_empty() { "entry" } else { "entries" });
    for entry in later.iter().take(MOST_NAMED - 1) {
        list += &format!(", {entry}");
    }
    if entries.len() > MOST_NAMED {
        list += &format!(" and {} more", entries.len() - MOST_NAMED);
    }
    Some(format!(
        "two copies of the log disagreed on {list}; the ledger follows the copy that was added later, which may be the \
         damaged one"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clause_names_five_entries_and_counts_the_others() {
        for (last, list) in [(1, "entry 1"), (5, "entries 1, 2, 3, 4, 5"), (7, "entries 1, 2, 3, 4, 5 and 2 more")] {
            let clause = clause(&(1..=last).map(Index).collect::<Vec<_>>()).unwrap();
            assert!(clause.starts_with(&format!("two copies of the log disagreed on {list};")), "{clause}");
        }
    }
}
