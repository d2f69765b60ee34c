//! Answers questions from a ledger alone, for the time that the log has lost. Each module adds methods to
//! [`LedgerFile`].

pub(super) mod counts;
mod entries;
mod errors;
mod events;
mod gaps;
mod health;
pub(super) mod job_phases;
mod names;
mod older_health;
mod operations;
pub(super) mod period;
mod problems;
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
use super::coverage::{LedgerGap, LedgerInfo};
use super::unrecorded::Unrecorded;
use super::{LedgerError, LedgerProblem, excerpt, file, older, store};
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
    /// Messages call the file by this name.
    pub(super) name: String,
    /// The first and the last index, and the gaps between them, as they were when the file was opened.
    first: Index,
    last: Index,
    gaps: Vec<LedgerGap>,
    excerpt: Option<Excerpt>,
    /// This keeps other code in the process from opening the file.
    _files: LedgerFiles,
}

/// A range of a ledger.
#[non_exhaustive]
pub struct LedgerSpan {
    /// The first and the last index, or `None` if the range is empty.
    pub entries: IndexSpan,
    /// The gaps that the range touches.
    pub gaps: Vec<LedgerGap>,
    /// Lists the entries that bear on the range and could not be replayed.
    #[doc(hidden)]
    pub unreadable: Reached,
    /// The range as it was asked for.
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
    /// Returns `None` if `path` is not a SQLite file.
    pub fn open(path: &Path) -> Result<Option<Self>, LedgerError> {
        Self::try_open(path).map_err(|problem| LedgerError { file: path.display().to_string(), problem })
    }

    fn try_open(path: &Path) -> Result<Option<Self>, LedgerProblem> {
        let Some(conn) = file::open_to_read(path)? else { return Ok(None) };
        store::database::begin_reading(&conn)?;
        older::show_as_today(&conn)?;
        let last = store::states::last_index(&conn)?.unwrap_or_default();
        let first = store::source::first_index(&conn)?.unwrap_or(last).min(last);
        let gaps = store::states::gaps(&conn)?;
        let excerpt = excerpt::read(&conn)?;
        store::database::commit(&conn)?;
        let name = path.display().to_string();
        Ok(Some(LedgerFile { conn, name, first, last, gaps, excerpt, _files: LedgerFiles::reserve(path) }))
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

    /// Returns a warning for each thing that an older schema left out.
    pub fn unrecorded(&self) -> Result<Vec<String>, LedgerError> {
        self.read(|conn| {
            // The three that are left out here get a warning only from the answers that need them.
            let all = Unrecorded::ALL
                .iter()
                .filter(|what| !matches!(what, Unrecorded::Nodes | Unrecorded::Revisions | Unrecorded::Health));
            Ok(all.filter_map(|what| what.warning(conn).transpose()).collect::<Result<_, _>>()?)
        })
    }

    /// Resolves a range among the ledger's entries.
    pub fn span(&self, range: &Range, notes: impl Notes) -> Result<LedgerSpan, Error> {
        self.span_from(self.first, range, notes)
    }

    /// Resolves a range that can reach back to [`LedgerFile::first_event`].
    pub fn event_span(&self, range: &Range, notes: impl Notes) -> Result<LedgerSpan, Error> {
        self.span_from(self.first_event()?.map_or(self.first, |oldest| oldest.min(self.first)), range, notes)
    }

    /// Resolves a range among the indexes from `oldest` to the ledger's last.
    fn span_from(&self, oldest: Index, range: &Range, mut notes: impl Notes) -> Result<LedgerSpan, Error> {
        let times = self.read(|_| Ok(self.times_for(*range)?))?;
        let read_times = &mut || Ok(LogTimes { times: times.times.clone(), last: times.last });
        let asked = *range;
        let entries = range.among(read_times, oldest, self.last, &mut notes)?;
        let cutoffs = range.cutoffs(&times);
        let mut gaps = self.gaps_around_times(range, &times);
        let Some((from, to)) = entries else {
            return Ok(LedgerSpan { entries, gaps, unreadable: Reached::default(), range: asked, cutoffs });
        };
        // Of the gaps around a time, only those after the last entry are not among the gaps that the entries touch.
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

    /// Runs a query, and names the file in its error.
    pub(super) fn query<T>(&self, query: impl FnOnce(&Connection) -> rusqlite::Result<T>) -> Result<T, LedgerError> {
        self.read(|conn| Ok(query(conn)?))
    }

    /// Runs a step that can also fail outside SQLite, and names the file in its error.
    pub(super) fn read<T>(&self, read: impl FnOnce(&Connection) -> Result<T, LedgerProblem>) -> Result<T, LedgerError> {
        read(&self.conn).map_err(|problem| LedgerError { file: self.name.clone(), problem })
    }
}
