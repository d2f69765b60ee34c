//! Names the trigger behind an error, which SQLite does not do. Every trigger in a ledger is a user's.

use std::io;

use rusqlite::{Connection, ErrorCode, Result as Sqlite};

use super::LedgerProblem;
use super::sql::CachedQueries;
use crate::cluster::words::joined_by;

struct Trigger {
    name: String,
    table: String,
    sql: String,
}

/// Returns the problem unchanged unless a trigger can have caused it.
pub(super) fn explain(conn: &Connection, problem: LedgerProblem) -> LedgerProblem {
    let LedgerProblem::Sqlite(error) = &problem else { return problem };
    let is_from_statement = matches!(error, rusqlite::Error::SqlInputError { .. })
        || matches!(
            error.sqlite_error_code(),
            Some(ErrorCode::Unknown | ErrorCode::ConstraintViolation | ErrorCode::TypeMismatch)
        );
    let names = if is_from_statement { suspects(conn, &error.to_string()).unwrap_or_default() } else { Vec::new() };
    if names.is_empty() {
        return problem;
    }
    let names = joined_by(&names, "or");
    io::Error::other(format!(
        "a write failed, probably in the trigger {names}: {error}; everything saved earlier is intact, so repair the \
         trigger or remove it with DROP TRIGGER, and run again"
    ))
    .into()
}

/// Returns the triggers that raise this message or cannot be compiled, or else all of them.
fn suspects(conn: &Connection, message: &str) -> Sqlite<Vec<String>> {
    let sql = "SELECT name, tbl_name, sql FROM main.sqlite_schema WHERE type = 'trigger' ORDER BY name";
    let triggers = conn.rows(sql, [], |row| Ok(Trigger { name: row.get(0)?, table: row.get(1)?, sql: row.get(2)? }))?;
    let (likely, others): (Vec<_>, Vec<_>) = triggers
        .into_iter()
        .partition(|trigger| trigger.sql.contains(message) || !can_compile_writes(conn, &trigger.table));
    let suspects = if likely.is_empty() { others } else { likely };
    Ok(suspects.into_iter().map(|trigger| trigger.name).collect())
}

fn can_compile_writes(conn: &Connection, table: &str) -> bool {
    let table = table.replace('"', "\"\"");
    conn.prepare(&format!("INSERT INTO \"{table}\" DEFAULT VALUES")).is_ok()
        && conn.prepare(&format!("DELETE FROM \"{table}\"")).is_ok()
}
