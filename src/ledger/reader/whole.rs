//! Reads all events of a ledger into memory, for programs that use the library.

use std::path::Path;

use super::LedgerFile;
use crate::error::Error;
use crate::ledger::LedgerError;
use crate::query::history::Event;
use crate::query::questions::spec::JobSpec;
use crate::replay::notes::Notes;
use crate::replay::range::Range;
use crate::types::{Index, IndexSpan, JobKey};

/// For a large ledger, use [`LedgerFile`], which also describes these methods.
pub struct LedgerReader {
    file: LedgerFile,
    /// The events are in the order of the log.
    pub events: Vec<Event>,
}

impl LedgerReader {
    /// Returns `None` if `path` is not a SQLite file.
    pub fn open(path: &Path) -> Result<Option<Self>, LedgerError> {
        let Some(file) = LedgerFile::open(path)? else { return Ok(None) };
        let events = file.acts_where(&mut |_| true)?.iter().map(Event::from).collect();
        Ok(Some(LedgerReader { file, events }))
    }

    /// Returns the first and the last index of a range. If the range is empty, it returns `None` and gives a note.
    pub fn resolve(&self, range: &Range, notes: impl Notes) -> Result<IndexSpan, Error> {
        Ok(self.file.event_span(range, notes)?.entries)
    }

    pub fn unrecorded_events(&self) -> Result<Option<String>, LedgerError> {
        self.file.unrecorded_events()
    }

    pub fn unrecorded_specs(&self) -> Result<Option<String>, LedgerError> {
        self.file.unrecorded_specs()
    }

    pub fn spec(&self, key: &JobKey, version: Option<u64>, until: Index) -> Result<Option<JobSpec>, LedgerError> {
        self.file.spec(key, version, until)
    }
}
