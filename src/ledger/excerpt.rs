//! Keeps an *excerpt*, which is a log with missing entries that was read with `--ignore-gaps`, in a ledger of its own.
//!
//! The counts of an excerpt are true only if its missing entries changed nothing. Any other evidence could have those
//! entries, and its rows would then continue from counts that never were.

use std::io;

use rusqlite::Connection;

use super::store::meta::MetaKey;
use super::{LedgerProblem, store};
use crate::evidence::excerpt::Excerpt;

/// Returns `None` unless the ledger was recorded from an excerpt.
pub(super) fn read(conn: &Connection) -> Result<Option<Excerpt>, LedgerProblem> {
    let Some(json) = store::meta::get(conn, MetaKey::Excerpt)? else { return Ok(None) };
    serde_json::from_str(&json).map_err(|_| super::error::damaged("its excerpt cannot be read"))
}

/// Marks a new ledger as that of the `excerpt`, and refuses a run that would mix an excerpt with other evidence.
pub(super) fn admit(conn: &Connection, excerpt: Option<&Excerpt>) -> Result<(), LedgerProblem> {
    let refusal = match (read(conn)?, excerpt) {
        (None, None) => return Ok(()),
        (Some(kept), Some(excerpt)) if kept.checksum == excerpt.checksum => return Ok(()),
        (None, Some(excerpt)) if store::states::last_index(conn)?.is_none() => {
            let json = serde_json::to_string(excerpt).map_err(io::Error::other)?;
            return Ok(store::meta::put(conn, MetaKey::Excerpt, &json)?);
        }
        (None, Some(_)) => "this ledger has other evidence, so it cannot take an excerpt with --ignore-gaps",
        (Some(_), Some(_)) => "this ledger has another excerpt, and two excerpts cannot be merged",
        (Some(_), None) => "this ledger has an excerpt that was read with --ignore-gaps, so it takes no other evidence",
    };
    Err(io::Error::other(format!("{refusal}; name another file")).into())
}
