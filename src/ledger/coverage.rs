//! Says which entries a ledger has replayed, which it only has, and which it lacks.

use std::fmt;

use jiff::Timestamp;
use rusqlite::{Connection, Result};
use serde::Serialize;

use super::schema;
use super::sql::{CachedQueries, index, time_at};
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

    /// Its line in a history that ends at `until`.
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

/// In order.
pub(super) fn gaps(conn: &Connection) -> Result<Vec<LedgerGap>> {
    conn.rows("SELECT first_idx, last_idx, after_time, before_time FROM gap ORDER BY 1", [], |row| {
        let first_index = index(row.get(0)?);
        let last_index = index(row.get(1)?);
        Ok(LedgerGap { first_index, last_index, after: time_at(row, 2)?, before: time_at(row, 3)? })
    })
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

/// A row of the view `count_gap`: a range that was not replayed.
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
    /// Returns the ranges in order. All other entries between the ledger's first and last were replayed.
    pub(super) fn read_all(conn: &Connection) -> Result<Vec<Self>> {
        let sql = "SELECT first_idx, last_idx, coverage = 'missing', counted_idx FROM count_gap ORDER BY 1";
        conn.rows(sql, [], |row| {
            Ok(CountGap {
                first_index: index(row.get(0)?),
                last_index: index(row.get(1)?),
                coverage: if row.get(2)? { RangeCoverage::Missing } else { RangeCoverage::EntriesOnly },
                counted: row.get::<_, Option<i64>>(3)?.map(index),
            })
        })
    }

    /// Returns the gaps that have one of the entries from `first` to `last`. The `gaps` must be in order.
    pub(super) fn touching(gaps: &[Self], first: Index, last: Index) -> &[Self] {
        let later = &gaps[gaps.partition_point(|gap| gap.last_index < first)..];
        &later[..later.partition_point(|gap| gap.first_index <= last)]
    }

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
    /// There is no gap.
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
        let number = |sql: &str| conn.value::<i64>(sql, []);
        let count = |rows: &str| number(&format!("SELECT count(*) FROM {rows}")).map(Option::unwrap_or_default);
        let time = |order: &str| {
            let sql = format!("SELECT appended_at FROM entry WHERE appended_at NOT NULL ORDER BY idx {order} LIMIT 1");
            conn.value::<String>(&sql, []).map(|text| text?.parse().ok())
        };
        let gaps = gaps(conn)?;
        Ok(LedgerInfo {
            path,
            store: "ledger",
            size: number("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size")?.unwrap_or_default(),
            ledger_schema: schema::version(conn)?,
            cluster_id: conn.meta("cluster_id")?,
            rules: conn.meta("rules")?,
            first_index: number("SELECT min(idx) FROM entry")?.map(index),
            last_index: number("SELECT max(idx) FROM entry")?.map(index),
            first_time: time("ASC")?,
            last_time: time("DESC")?,
            entries: count("entry")?,
            entries_without_state: count("entry WHERE outcome = 'unknown'")?,
            complete: gaps.is_empty(),
            gaps,
            expired_through: number("SELECT value FROM meta WHERE key = 'expired_through'")?.map(index),
            events: count("event")?,
            specs: count("spec")?,
            problems: count("problem")?,
            count_gaps: CountGap::read_all(conn)?,
        })
    }
}
