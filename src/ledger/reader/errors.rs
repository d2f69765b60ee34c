//! The entries in a ledger that an error or a panic is about.

use rusqlite::{Row, params};

use super::LedgerFile;
use super::events::entry_time;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{Act, Action, RefusedRequest, Stamp};
use crate::cluster::words::kind;
use crate::entry::message_type::MessageTypes;
use crate::entry::split;
use crate::evidence::{LogType, Record};
use crate::ledger::LedgerError;
use crate::ledger::sql::{CachedQueries, index, int, time_at};
use crate::query::history::panic::{PanicCandidate, PanicClue};
use crate::query::history::{ErrorText, best_fitting};
use crate::types::{Index, Term};

impl LedgerFile {
    /// The requests that were refused with the error `text`, as far as the ledger has them.
    #[doc(hidden)]
    pub fn refusals(&self, text: &str) -> Result<Vec<Act>, LedgerError> {
        let mut acts = self.acts_where(&mut |act| match &act.action {
            Action::Released(event) => event.kind == kind::REFUSED,
            action => matches!(action, Action::Refused(_)),
        })?;
        // Only the requests of users have an act, but every entry has its outcome.
        let sql = "SELECT idx, term, appended_at, detail FROM entry
                    WHERE outcome IN ('refused', 'partially_applied') AND detail NOT NULL";
        let mut others = self.read(|conn| Ok(conn.rows(sql, [], refusal)?))?;
        others.retain(|other| acts.binary_search_by_key(&other.at.index, Act::index).is_err());
        acts.extend(others);
        acts.sort_by_key(Act::index);
        let error = ErrorText::new(text);
        let mut found = Vec::new();
        for act in acts {
            let sql = "SELECT type FROM entry WHERE idx = ?";
            let name: Option<String> = self.read(|conn| Ok(conn.value(sql, [int(act.at.index.0)])?))?;
            found.extend(error.fit(&act, &name.unwrap_or_default()).map(|fit| (fit, act)));
        }
        Ok(best_fitting(found))
    }

    /// Whether it has entries that no run could replay, which may have been refused.
    #[doc(hidden)]
    pub fn has_unknown_outcomes(&self) -> Result<bool, LedgerError> {
        self.read(|conn| Ok(conn.has("SELECT 1 FROM entry WHERE outcome = 'unknown' AND type NOT NULL", [])?))
    }

    /// A ledger has only the type, the size and the hash of an entry. So the beginning of a payload fits every entry
    /// of its type that is long enough, and a part from the middle fits none.
    #[doc(hidden)]
    pub fn panic_candidates(&self, clue: &PanicClue, types: &MessageTypes) -> Result<Vec<PanicCandidate>, LedgerError> {
        let select = |condition: &str, values: &[&dyn rusqlite::ToSql]| {
            let sql = format!(
                "SELECT idx, term, appended_at, type, bytes FROM entry WHERE type NOT NULL AND {condition} ORDER BY idx"
            );
            self.read(|conn| Ok(conn.rows(&sql, values, candidate)?))
        };
        match clue {
            PanicClue::Whole(data) => {
                let record = Record { index: Index(0), term: Term(0), kind: LogType::Command, data, appended_at: None };
                select("bytes = ? AND hash = ?", params![int(data.len() as u64), format!("{:016x}", record.hash())])
            }
            PanicClue::Beginning(data) => {
                let name = split(data).map(|command| types.name(command.kind).into_owned());
                select("bytes >= ? AND type = ?", params![int(data.len() as u64), name])
            }
            PanicClue::Part(_) => Ok(Vec::new()),
            PanicClue::Calls(calls) => {
                let numbers = calls.iter().flatten().map(|n| int(*n)).collect::<serde_json::Value>().to_string();
                let mut found = select("idx IN (SELECT value FROM json_each(?))", params![numbers])?;
                found.retain(|entry| PanicClue::fits_call(calls, entry.index, entry.bytes));
                Ok(found)
            }
        }
    }
}

fn term(row: &Row<'_>) -> rusqlite::Result<Term> {
    Ok(Term(row.get::<_, i64>(1)?.unsigned_abs()))
}

fn refusal(row: &Row<'_>) -> rusqlite::Result<Act> {
    let at = Stamp { index: index(row.get(0)?), term: term(row)?, time: entry_time(row, 2)? };
    let request =
        RefusedRequest { error: row.get(3)?, job: None, object: None, is_by_user: false, is_stale_scaling: false };
    Ok(Act::new(at, Sender::Unnamed, Action::Refused(request)))
}

fn candidate(row: &Row<'_>) -> rusqlite::Result<PanicCandidate> {
    let bytes = usize::try_from(row.get::<_, i64>(4)?).unwrap_or_default();
    Ok(PanicCandidate {
        index: index(row.get(0)?),
        term: term(row)?,
        time: time_at(row, 2)?,
        entry: row.get(3)?,
        bytes,
    })
}
