//! Names the trigger behind an error, which SQLite does not do. Every trigger in a ledger is a user's.

use std::io;

use rusqlite::{Connection, ErrorCode, Result as Sqlite};

use super::{LedgerProblem, store};
use crate::cluster::words::joined_by;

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
    let (likely, others): (Vec<_>, Vec<_>) = store::schema::triggers(conn)?
        .into_iter()
        .partition(|trigger| trigger.sql.contains(message) || !store::schema::can_compile_writes(conn, &trigger.table));
    let suspects = if likely.is_empty() { others } else { likely };
    Ok(suspects.into_iter().map(|trigger| trigger.name).collect())
}
