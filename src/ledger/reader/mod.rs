//! Answers from a ledger alone, for what the log has lost.

mod events;
pub(super) mod problems;
mod specs;

use std::path::Path;

use rusqlite::Connection;

use super::coverage::{self, LedgerGap, LedgerInfo};
use super::sql::{CachedQueries, index, time_at};
use super::unrecorded::Unrecorded;
use super::{LedgerError, LedgerProblem, file, migrate};
use crate::error::Error;
use crate::replay::notes::Notes;
use crate::replay::range::{LogMoment, LogTimes, Range};
use crate::types::{Index, IndexSpan};
pub use events::LedgerReader;
pub use specs::SpecDoubts;

/// A ledger that is open for reading.
pub struct LedgerFile {
    pub(super) conn: Connection,
    /// For messages.
    pub(super) name: String,
    pub(super) schema: i64,
    first: Index,
    last: Index,
    gaps: Vec<LedgerGap>,
}

/// A range of a ledger.
#[non_exhaustive]
pub struct LedgerSpan {
    /// The first and last index; `None` if the range is empty.
    pub entries: IndexSpan,
    /// The gaps that it touches.
    pub gaps: Vec<LedgerGap>,
}

impl LedgerFile {
    /// `None` if `path` is not a SQLite file.
    pub fn open(path: &Path) -> Result<Option<Self>, LedgerError> {
        Self::open_with(path, |_| Ok(())).map(|opened| opened.map(|(file, ())| file))
    }

    /// Also calls `read`, in the same transaction.
    fn open_with<T>(
        path: &Path,
        read: impl FnOnce(&Self) -> rusqlite::Result<T>,
    ) -> Result<Option<(Self, T)>, LedgerError> {
        let name = path.display().to_string();
        let open = || -> Result<_, LedgerProblem> {
            let Some(conn) = file::open_to_read(path)? else { return Ok(None) };
            conn.execute_batch("BEGIN")?;
            migrate::imitate_coverage(&conn)?;
            let last = index(conn.last_idx()?.unwrap_or_default());
            let first = conn.value("SELECT min(first_idx) FROM source", [])?.map_or(last, index).min(last);
            let (schema, gaps) = (migrate::version(&conn)?, coverage::gaps(&conn)?);
            let file = LedgerFile { conn, name: name.clone(), schema, first, last, gaps };
            let more = read(&file)?;
            file.conn.execute_batch("COMMIT")?;
            Ok(Some((file, more)))
        };
        open().map_err(|problem| LedgerError { file: name, problem })
    }

    pub fn info(&self) -> Result<LedgerInfo, LedgerError> {
        self.read(|conn| Ok(LedgerInfo::read(&*conn.unchecked_transaction()?, self.name.clone())?))
    }

    /// A warning for each thing that an older schema left out.
    pub fn unrecorded(&self) -> Result<Vec<String>, LedgerError> {
        self.read(|conn| {
            Ok(Unrecorded::ALL.iter().filter_map(|what| what.warning(conn).transpose()).collect::<Result<_, _>>()?)
        })
    }

    pub fn span(&self, range: &Range, notes: impl Notes) -> Result<LedgerSpan, Error> {
        self.span_from(self.first, range, notes)
    }

    /// `oldest` can be before the first entry, because snapshots show older versions of jobs.
    fn span_from(&self, oldest: Index, range: &Range, mut notes: impl Notes) -> Result<LedgerSpan, Error> {
        let times = &mut || Ok(self.times()?);
        let mut range = *range;
        if !matches!(range.since, None | Some(LogMoment::At(_) | LogMoment::AtMost(_) | LogMoment::Back(_))) {
            // A time in a gap can be that of any of its entries.
            let from = Range { until: None, ..range }.among(times, oldest, self.last, ())?;
            let before = from.map_or(self.last, |(from, _)| from.prev());
            let gap = self.gaps.iter().find(|gap| gap.last_index == before);
            range.since = gap.map(|gap| LogMoment::At(gap.first_index.0)).or(range.since);
        }
        let entries = range.among(times, oldest, self.last, &mut notes)?;
        let Some((from, to)) = entries else { return Ok(LedgerSpan { entries, gaps: Vec::new() }) };
        let mut gaps: Vec<LedgerGap> = self.gaps.iter().filter(|gap| gap.touches(from, to)).copied().collect();
        if to < self.first {
            gaps.push(LedgerGap { first_index: Index(1), last_index: self.first.prev(), ..LedgerGap::default() });
        } else if range.since.is_some() && from < self.first {
            notes.note(format!("the ledger begins at entry {}", self.first));
        }
        Ok(LedgerSpan { entries, gaps })
    }

    /// The times of the entries at which an answer can change. Those of all entries would not fit in memory.
    fn times(&self) -> Result<LogTimes, LedgerError> {
        let mut sql = "SELECT idx, appended_at FROM entry
                        WHERE idx IN (SELECT first_idx FROM source UNION SELECT last_idx FROM source)"
            .to_owned();
        if self.schema >= migrate::WITH_EVENTS {
            sql += " UNION SELECT idx, coalesce(appended_at, time) FROM event JOIN entry USING (idx)";
            sql += " UNION SELECT idx, time FROM event WHERE kind = 'restored'";
        }
        if self.schema >= migrate::WITH_SOURCES {
            sql += " UNION SELECT idx, appended_at FROM entry
                      WHERE idx IN (SELECT idx FROM problem UNION SELECT until_idx FROM problem)";
        }
        self.read(|conn| {
            let rows =
                conn.rows(&(sql + " ORDER BY 1"), [], |row| Ok(Some(index(row.get(0)?)).zip(time_at(row, 1)?)))?;
            let times = rows.into_iter().flatten().filter(|(index, _)| *index <= self.last).collect();
            Ok(LogTimes { times, last: self.last })
        })
    }

    pub(super) fn read<T>(&self, read: impl FnOnce(&Connection) -> Result<T, LedgerProblem>) -> Result<T, LedgerError> {
        read(&self.conn).map_err(|problem| LedgerError { file: self.name.clone(), problem })
    }
}
