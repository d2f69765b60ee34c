//! Reads what a ledger has of one entry, for `raftscope why`.

use rusqlite::Connection;
use serde::Serialize;

use super::LedgerFile;
use crate::cluster::acts::{Act, ActValidity, Action};
use crate::cluster::words::Event;
use crate::error::Error;
use crate::ledger::{LedgerError, store};
use crate::query::history::Wanted;
use crate::replay::Reached;
use crate::replay::range::{LogMoment, Range};
use crate::types::{Index, Term};

/// An entry without its payload. It has those keys of `why --json` that a ledger can fill.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct StoredEntry {
    pub index: Index,
    pub term: Term,
    pub log_type: String,
    /// The type of its message.
    pub entry: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<jiff::Timestamp>,
    /// One sentence for each of its acts.
    pub what: Vec<String>,
    /// The sender.
    pub by: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub accessor: String,
    pub bytes: i64,
    pub outcome: String,
    /// The reason for the outcome.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    pub counters: Vec<StoredCountMove>,
    /// True if no run has replayed the entry, and `counters` was worked out without a state.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub reconstructed: bool,
}

/// A child's move from one counter of its parent to another.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct StoredCountMove {
    pub namespace: String,
    pub parent: String,
    pub child: String,
    pub from: String,
    pub to: String,
    pub after: crate::fsm::row::Children,
}

impl LedgerFile {
    /// Returns the acts at one index, including undone ones.
    #[doc(hidden)]
    pub fn acts_at(&self, at: Index) -> Result<Vec<Act>, Error> {
        let whole_ledger = super::LedgerSpan {
            entries: Some((Index(0), self.last)),
            gaps: Vec::new(),
            unreadable: Reached::default(),
            range: Range::default(),
            cutoffs: [None; 2],
        };
        let undone = self.query(|_| self.undone_acts(&whole_ledger))?;
        let mut acts: Vec<Act> = undone.into_iter().map(|placed| placed.act).filter(|act| act.at.index == at).collect();
        let moment = Some(LogMoment::At(at.0));
        let span = self.event_span(&Range { since: moment, until: moment }, ())?;
        self.acts(&Wanted { all: true, ..Wanted::default() }, &span, &mut |page| {
            let is_of_entry = |act: &Act| act.at.index == at && act.validity <= ActValidity::Unproven;
            acts.extend(page.into_iter().filter(|act| is_of_entry(act) && !matches!(act.action, Action::Summary(..))));
            Ok(())
        })?;
        Ok(acts)
    }

    /// Returns `None` if the ledger lacks the entry. `acts` are those at its index.
    #[doc(hidden)]
    pub fn entry(&self, index: Index, acts: &[Act]) -> Result<Option<StoredEntry>, LedgerError> {
        let events: Vec<_> = acts.iter().filter(|act| act.validity <= ActValidity::Unproven).map(Event::from).collect();
        let Event { by, accessor, .. } = events.first().cloned().unwrap_or_default();
        let Some(row) = self.query(|conn| store::entry::get(conn, index))? else { return Ok(None) };
        let counters = self.query(|conn| moves_at(conn, index))?;
        Ok(Some(StoredEntry {
            index,
            term: row.term,
            entry: row.type_name().to_owned(),
            time: row.appended_at,
            what: events.iter().map(Event::sentence).collect(),
            by,
            accessor,
            bytes: i64::try_from(row.bytes).unwrap_or(i64::MAX),
            reconstructed: !row.is_replayed() && !counters.is_empty(),
            counters,
            log_type: row.log_type,
            outcome: row.outcome.into_owned(),
            detail: row.detail,
        }))
    }
}

fn moves_at(conn: &Connection, entry: Index) -> rusqlite::Result<Vec<StoredCountMove>> {
    let mut moves = Vec::new();
    for (parent, row) in store::count_row::in_range(conn, &(entry..=entry))? {
        let (Some(moved), Some(after)) = (row.moved, row.counts) else { continue };
        moves.push(StoredCountMove {
            namespace: parent.namespace.to_string(),
            parent: parent.id.to_string(),
            child: moved.id.to_string(),
            from: moved.old.as_str().to_owned(),
            to: moved.new.as_str().to_owned(),
            after,
        });
    }
    Ok(moves)
}
