//! What a ledger has of one entry.

use serde::Serialize;

use super::LedgerFile;
use crate::cluster::acts::{Act, ActValidity, Action};
use crate::cluster::words::Event;
use crate::error::Error;
use crate::ledger::LedgerError;
use crate::ledger::sql::{CachedQueries, int, time_at};
use crate::query::history::Wanted;
use crate::query::history::why::UNKNOWN_OUTCOME;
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
    pub what: Vec<String>,
    pub by: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub accessor: String,
    pub bytes: i64,
    pub outcome: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    pub counters: Vec<StoredCountMove>,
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
    /// The acts at one index, undone ones too.
    #[doc(hidden)]
    pub fn acts_at(&self, at: Index) -> Result<Vec<Act>, Error> {
        let mut acts = self.query(|_| {
            let all = Range::default();
            self.undone_acts(&super::LedgerSpan {
                entries: Some((Index(0), self.last)),
                gaps: Vec::new(),
                unreadable: Reached::default(),
                range: all,
                cutoffs: [None; 2],
            })
        })?;
        acts.retain(|placed| placed.act.at.index == at);
        let mut acts: Vec<Act> = acts.into_iter().map(|placed| placed.act).collect();
        let moment = Some(LogMoment::At(at.0));
        let span = self.event_span(&Range { since: moment, until: moment }, ())?;
        self.acts(&Wanted { all: true, ..Wanted::default() }, &span, &mut |page| {
            let is_own = |act: &Act| act.at.index == at && act.validity <= ActValidity::Unproven;
            acts.extend(page.into_iter().filter(|act| is_own(act) && !matches!(act.action, Action::Summary(..))));
            Ok(())
        })?;
        Ok(acts)
    }

    /// `None` if the ledger lacks it. `acts` are those at its index.
    #[doc(hidden)]
    pub fn entry(&self, index: Index, acts: &[Act]) -> Result<Option<StoredEntry>, LedgerError> {
        let events: Vec<_> = acts.iter().filter(|act| act.validity <= ActValidity::Unproven).map(Event::from).collect();
        let Event { by, accessor, .. } = events.first().cloned().unwrap_or_default();
        self.read(|conn| {
            let moves = "SELECT namespace, parent, child, coalesce(old_status, ''), new_status, pending, running, dead
                           FROM count_row WHERE idx = ? AND child NOT NULL ORDER BY id";
            let counters = conn.rows(moves, [int(index.0)], |row| {
                let (namespace, parent, child, from, to, pending, running, dead) = row.try_into()?;
                let after = crate::fsm::row::Children { pending, running, dead };
                Ok(StoredCountMove { namespace, parent, child, from, to, after })
            })?;
            let sql = "SELECT term, log_type, coalesce(type, log_type), appended_at, bytes, outcome, detail
                         FROM entry WHERE idx = ?";
            let mut found = conn.rows(sql, [int(index.0)], |row| {
                Ok(StoredEntry {
                    index,
                    term: Term(row.get::<_, i64>(0)?.unsigned_abs()),
                    log_type: row.get(1)?,
                    entry: row.get(2)?,
                    time: time_at(row, 3)?,
                    what: events.iter().map(Event::sentence).collect(),
                    by: by.clone(),
                    accessor: accessor.clone(),
                    bytes: row.get(4)?,
                    outcome: row.get(5)?,
                    detail: row.get(6)?,
                    counters: Vec::new(),
                    reconstructed: row.get_ref(5)?.as_str()? == UNKNOWN_OUTCOME && !counters.is_empty(),
                })
            })?;
            Ok(found.pop().map(|entry| StoredEntry { counters, ..entry }))
        })
    }
}
