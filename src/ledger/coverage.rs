//! Describes which entries a ledger has replayed, which it has without their states, and which it lacks.

use std::fmt;

use jiff::Timestamp;
use rusqlite::{Connection, Result};
use serde::Serialize;

use super::store::meta::MetaKey;
use super::store::{self, NEVER};
use crate::cluster::acts::released::ReleasedEvent;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{Act, Action, Scope, Stamp, Target};
use crate::cluster::words::{kind, times};
use crate::types::Index;

/// Entries that no copy of the log has contributed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct LedgerGap {
    pub first_index: Index,
    pub last_index: Index,
    /// The time of the last entry before the gap.
    pub after: Option<Timestamp>,
    /// The time of the first entry after it.
    pub before: Option<Timestamp>,
}

impl LedgerGap {
    pub(super) fn touches(&self, first: Index, last: Index) -> bool {
        self.first_index <= last && first <= self.last_index
    }

    /// Returns the gap's line in a history that ends at `until`.
    pub(super) fn act(&self, until: Index) -> Act {
        let text = format!("the ledger lacks {}", LedgerGap { after: None, ..*self });
        let event = ReleasedEvent { target: Target::default(), kind: kind::GAP.into(), text, scope: Scope::Cluster };
        let at = Stamp { index: self.last_index.min(until), ..Stamp::default() };
        Act::new(at, Sender::Unnamed, Action::Released(event))
    }
}

impl fmt::Display for LedgerGap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let first = self.first_index;
        let last = self.last_index;
        if first == last { write!(f, "entry {first}") } else { write!(f, "entries {first} to {last}") }?;
        let Some((after, before)) = self.after.zip(self.before) else { return Ok(()) };
        write!(f, " ({})", times::span(after, before))
    }
}

/// What a ledger has of a range of indexes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum RangeCoverage {
    Replayed,
    /// The ledger has the entries and their acts, but no copy had the state to replay them.
    EntriesOnly,
    Missing,
}

/// A range that no run has replayed, so that its counts are unknown or only reconstructed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct CountGap {
    pub first_index: Index,
    pub last_index: Index,
    pub coverage: RangeCoverage,
    /// The last index before the range at which all counts are known. It is `None` if a replay went on past the range.
    #[serde(skip)]
    pub(super) counted: Option<Index>,
}

impl CountGap {
    /// Returns the gaps that have one of the entries from `first` to `last`. The `gaps` must be in order.
    pub(super) fn touching(gaps: &[Self], first: Index, last: Index) -> &[Self] {
        let later = &gaps[gaps.partition_point(|gap| gap.last_index < first)..];
        &later[..later.partition_point(|gap| gap.first_index <= last)]
    }

    /// Returns the range, without any times.
    pub fn entries(&self) -> LedgerGap {
        LedgerGap { first_index: self.first_index, last_index: self.last_index, ..LedgerGap::default() }
    }
}

/// What `info` prints of a ledger.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct LedgerInfo {
    pub path: String,
    /// Always `ledger`.
    pub store: &'static str,
    pub size: i64,
    pub ledger_schema: i64,
    pub cluster_id: Option<String>,
    pub rules: Option<String>,
    pub first_index: Option<Index>,
    pub last_index: Option<Index>,
    pub first_time: Option<Timestamp>,
    pub last_time: Option<Timestamp>,
    pub entries: i64,
    /// The entries that no copy had a state for. Their acts have less detail.
    pub entries_without_state: i64,
    /// True if the ledger has no gap.
    pub complete: bool,
    pub gaps: Vec<LedgerGap>,
    /// The last entry that `--retention` removed.
    pub expired_through: Option<Index>,
    pub events: i64,
    pub specs: i64,
    pub problems: i64,
    #[doc(hidden)]
    pub count_gaps: Vec<CountGap>,
}

impl LedgerInfo {
    pub(super) fn read(conn: &Connection, path: String) -> Result<Self> {
        let gaps = store::states::gaps(conn)?;
        Ok(LedgerInfo {
            path,
            store: "ledger",
            size: store::database::size_in_bytes(conn)?,
            ledger_schema: store::schema::version(conn)?,
            cluster_id: store::meta::get(conn, MetaKey::ClusterId)?,
            rules: store::meta::get(conn, MetaKey::Rules)?,
            first_index: store::entry::first_index(conn)?,
            last_index: store::entry::last_index(conn)?,
            first_time: store::times::first_appended_from(conn, Index(0))?.map(|entry| entry.time),
            last_time: store::times::last_appended(conn)?.map(|entry| entry.time),
            entries: store::entry::count(conn)?,
            entries_without_state: store::states::count_unreplayed(conn, Index(0), NEVER)?,
            complete: gaps.is_empty(),
            gaps,
            expired_through: store::meta::expired_through(conn)?,
            events: store::event::count(conn)?,
            specs: store::spec::count(conn)?,
            problems: store::problem::count(conn)?,
            count_gaps: store::states::count_gaps(conn)?,
        })
    }
}
