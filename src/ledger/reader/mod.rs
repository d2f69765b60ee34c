//! Answers from a ledger alone, for what the log has lost.

pub(super) mod counts;
mod entries;
mod errors;
mod events;
pub(super) mod gaps;
pub(super) mod health;
pub(super) mod job_phases;
mod names;
mod older_health;
mod operations;
pub(super) mod period;
pub(super) mod problems;
mod specs;
mod stops;
mod summaries;
mod times;
mod unexamined;
mod unreadable;
mod validity;
mod whole;

use std::path::Path;

use jiff::Timestamp;
use rusqlite::Connection;

use super::companions::LedgerFiles;
use super::coverage::{self, LedgerGap, LedgerInfo};
use super::sql::{CachedQueries, index};
use super::unrecorded::Unrecorded;
use super::{LedgerError, LedgerProblem, excerpt, file, older};
use crate::error::Error;
use crate::evidence::excerpt::Excerpt;
use crate::replay::Reached;
use crate::replay::notes::Notes;
use crate::replay::range::{LogTimes, Range};
use crate::types::{Index, IndexSpan};
pub use entries::StoredEntry;
pub use specs::SpecDoubts;
pub use whole::LedgerReader;

/// A ledger that is open for reading.
pub struct LedgerFile {
    pub(super) conn: Connection,
    /// For messages.
    pub(super) name: String,
    first: Index,
    last: Index,
    gaps: Vec<LedgerGap>,
    excerpt: Option<Excerpt>,
    _files: LedgerFiles,
}

/// A range of a ledger.
#[non_exhaustive]
pub struct LedgerSpan {
    /// The first and last index; `None` if the range is empty.
    pub entries: IndexSpan,
    /// The gaps that it touches.
    pub gaps: Vec<LedgerGap>,
    /// Lists the entries that bear on the range and could not be replayed.
    #[doc(hidden)]
    pub unreadable: Reached,
    /// As it was asked for.
    range: Range,
    /// The last instant before the range and its own last instant, for the ends that were given as times.
    cutoffs: [Option<Timestamp>; 2],
}

impl LedgerSpan {
    /// Returns true if the range has no gap, and no entry that could not be replayed.
    #[doc(hidden)]
    pub fn is_sure(&self) -> bool {
        self.gaps.is_empty() && self.unreadable.is_sure()
    }
}

impl LedgerFile {
    /// `None` if `path` is not a SQLite file.
    pub fn open(path: &Path) -> Result<Option<Self>, LedgerError> {
        let name = path.display().to_string();
        let open = || -> Result<_, LedgerProblem> {
            let Some(conn) = file::open_to_read(path)? else { return Ok(None) };
            conn.execute_batch("BEGIN")?;
            older::show_as_today(&conn)?;
            let last = index(conn.last_idx()?.unwrap_or_default());
            let first = conn.value("SELECT min(first_idx) FROM source", [])?.map_or(last, index).min(last);
            let gaps = coverage::gaps(&conn)?;
            let excerpt = excerpt::read(&conn)?;
            conn.execute_batch("COMMIT")?;
            Ok(Some(LedgerFile {
                conn,
                name: name.clone(),
                first,
                last,
                gaps,
                excerpt,
                _files: LedgerFiles::reserve(path),
            }))
        };
        open().map_err(|problem| LedgerError { file: name, problem })
    }

    /// Returns true if the ledger has neither an entry nor a state.
    #[doc(hidden)]
    pub fn is_empty(&self) -> bool {
        self.last == Index(0)
    }

    /// Returns what was assumed, if the ledger was recorded from an excerpt.
    #[doc(hidden)]
    pub fn excerpt(&self) -> Option<&Excerpt> {
        self.excerpt.as_ref()
    }

    pub fn info(&self) -> Result<LedgerInfo, LedgerError> {
        self.read(file::check_large)?;
        self.read(|conn| Ok(LedgerInfo::read(&*conn.unchecked_transaction()?, self.name.clone())?))
    }

    /// A warning for each thing that an older schema left out.
    pub fn unrecorded(&self) -> Result<Vec<String>, LedgerError> {
        self.read(|conn| {
            // Only the answers that need these warn of their lack.
            let all = Unrecorded::ALL
                .iter()
                .filter(|what| !matches!(what, Unrecorded::Nodes | Unrecorded::Revisions | Unrecorded::Health));
            Ok(all.filter_map(|what| what.warning(conn).transpose()).collect::<Result<_, _>>()?)
        })
    }

    pub fn span(&self, range: &Range, notes: impl Notes) -> Result<LedgerSpan, Error> {
        self.span_from(self.first, range, notes)
    }

    /// The same, reaching back to [`LedgerFile::first_event`].
    pub fn event_span(&self, range: &Range, notes: impl Notes) -> Result<LedgerSpan, Error> {
        self.span_from(self.first_event()?.map_or(self.first, |oldest| oldest.min(self.first)), range, notes)
    }

    fn span_from(&self, oldest: Index, range: &Range, mut notes: impl Notes) -> Result<LedgerSpan, Error> {
        let times = self.read(|_| Ok(self.times_for(*range)?))?;
        let copy = &mut || Ok(LogTimes { times: times.times.clone(), last: times.last });
        let asked = *range;
        let entries = range.among(copy, oldest, self.last, &mut notes)?;
        let cutoffs = range.cutoffs(&times);
        let mut gaps = self.gaps_around_times(range, &times);
        let Some((from, to)) = entries else {
            return Ok(LedgerSpan { entries, gaps, unreadable: Reached::default(), range: asked, cutoffs });
        };
        gaps.retain(|gap| gap.first_index > to);
        gaps.splice(0..0, self.gaps.iter().filter(|gap| gap.touches(from, to)).copied());
        if to < self.first {
            gaps.push(LedgerGap { first_index: Index(1), last_index: self.first.prev(), ..LedgerGap::default() });
        } else if range.since.is_some() && from < self.first {
            notes.note(format!("the ledger begins at entry {}", self.first));
        }
        let unreadable = self.unreadable_up_to(to)?;
        Ok(LedgerSpan { entries, gaps, unreadable, range: asked, cutoffs })
    }

    /// As [`LedgerFile::read`], for what can only fail in SQLite.
    fn query<T>(&self, query: impl FnOnce(&Connection) -> rusqlite::Result<T>) -> Result<T, LedgerError> {
        self.read(|conn| Ok(query(conn)?))
    }

    pub(super) fn read<T>(&self, read: impl FnOnce(&Connection) -> Result<T, LedgerProblem>) -> Result<T, LedgerError> {
        read(&self.conn).map_err(|problem| LedgerError { file: self.name.clone(), problem })
    }
}
