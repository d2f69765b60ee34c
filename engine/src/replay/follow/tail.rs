//! The end of a followed log: reads it, outlasts a server that is away, and knows how much of it is committed.

use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use crate::entry::message::Message;
use crate::entry::message_type::number_of;
use crate::error::Error;
use crate::evidence::mirror::{Departure, Mirror};
use crate::evidence::snapshot::{Snapshot, SnapshotInfo};
use crate::evidence::{Evidence, EvidenceError, LogType};
use crate::replay::notes::Notes;
use crate::replay::{backups, committed};
use crate::types::Index;

/// The number of consecutive reads that must fail before a warning is given. A running server's files are
/// often inconsistent for a moment.
const PATIENCE: u64 = 3;

pub(super) struct LogTail {
    pub path: PathBuf,
    mirror: Arc<Mutex<Mirror>>,
    /// Set by each refresh, and cleared by the thread that reads ahead.
    is_keeping_up: Arc<AtomicBool>,
    /// The last entry that is proven to be committed.
    pub proven: Index,
    /// Of all payloads so far.
    pub bytes: u64,
    /// The last entry that those two account for.
    counted: Index,
    committed_only: bool,
    /// With `committed_only`, the unproven entries before each doubtful gap. A range can be empty.
    unproven: Vec<RangeInclusive<Index>>,
    /// Until then an error more likely means a wrong path than a server that is away.
    has_begun: bool,
    /// How many reads in a row have failed.
    pub failures_in_a_row: u64,
    /// All reads whose failure had lasted long enough for a warning.
    pub failed_reads: u64,
}

impl LogTail {
    pub fn new(path: &Path, committed_only: bool) -> Self {
        LogTail {
            path: path.to_path_buf(),
            mirror: Arc::new(Mutex::new(Mirror::new(path, number_of))),
            is_keeping_up: Arc::default(),
            proven: Index(0),
            bytes: 0,
            counted: Index(0),
            committed_only,
            unproven: Vec::new(),
            has_begun: is_unused(path),
            failures_in_a_row: 0,
            failed_reads: 0,
        }
    }

    pub fn mirror(&self) -> MutexGuard<'_, Mirror> {
        self.mirror.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts a thread that reads the log after each interval without a refresh. It ends with this value.
    pub fn read_ahead(&self, interval: Duration) {
        let mirror = Arc::downgrade(&self.mirror);
        let is_keeping_up = self.is_keeping_up.clone();
        thread::spawn(move || {
            while let Some(mirror) = mirror.upgrade() {
                if !is_keeping_up.swap(false, Ordering::Relaxed)
                    && let Ok(mut mirror) = mirror.try_lock()
                {
                    // The next refresh reports an error that lasts.
                    let _ = mirror.read_ahead();
                }
                thread::sleep(interval);
            }
        });
    }

    pub fn refresh(&mut self, mut notes: impl Notes) -> Result<(), EvidenceError> {
        self.is_keeping_up.store(true, Ordering::Relaxed);
        let mut mirror = self.mirror();
        let failure = match mirror.refresh() {
            Ok(()) => mirror.doubts.first().map(|doubt| format!("{}: {doubt}", self.path.display())),
            Err(error) if self.has_begun || error.is_overtaken() => Some(format!("{error}; it is tried again")),
            Err(error) => return Err(error),
        };
        let departure = mirror.departure;
        let evidence = mirror.evidence(mirror.last());
        if let Some(store) = mirror.new_store.take() {
            notes.note(format!("the server has changed its log store; now reading {store}"));
        }
        drop(mirror);
        self.has_begun = true;
        self.failures_in_a_row = if failure.is_some() { self.failures_in_a_row + 1 } else { 0 };
        self.failed_reads += u64::from(self.failures_in_a_row >= PATIENCE);
        if let Some(failure) = failure.filter(|_| self.failures_in_a_row == PATIENCE) {
            notes.warn(failure);
        }
        match departure {
            Some(Departure::Replaced) => (self.proven, self.counted, self.unproven) = Default::default(),
            Some(Departure::Overwritten(first)) => {
                self.proven = self.proven.min(first.prev());
                self.counted = self.counted.min(first.prev());
            }
            _ => {}
        }
        if self.committed_only {
            self.find_unproven(&evidence, &mut notes);
        }
        self.proven = self.proven.max(self.newest_snapshot(Index(u64::MAX)).map_or(Index(0), |info| info.index));
        evidence.log.entries(self.counted.next()..=Index(u64::MAX), &mut |record| {
            let message = (record.kind == LogType::Command).then(|| Message::read(record.data)).flatten();
            self.proven = self.proven.max(committed::proves(&record, message.as_ref(), || None).unwrap_or_default());
            self.bytes += record.data.len() as u64;
            self.counted = record.index;
        })
    }

    /// Runs before the snapshot after a new gap has raised `proven`.
    fn find_unproven(&mut self, evidence: &Evidence, mut notes: impl Notes) {
        let known = std::mem::take(&mut self.unproven);
        for end in committed::doubtful_ends(evidence) {
            let range = known.iter().find(|range| *range.end() == end).cloned().unwrap_or_else(|| {
                let range = committed::unproven_up_to(evidence, end, self.proven);
                if !range.is_empty() {
                    notes.note(committed::left_out(&evidence.window.path, &range));
                }
                range
            });
            self.unproven.push(range);
        }
    }

    /// Adds the backups in these files and folders, as far as they fit the entries that have been read.
    pub fn add_backups(&mut self, paths: &[PathBuf], notes: impl Notes) -> Result<(), Error> {
        let evidence = self.mirror().evidence(self.counted);
        let backups = backups::fitting(&evidence, paths, notes)?;
        self.proven = backups.iter().map(|backup| backup.info().index).fold(self.proven, Index::max);
        self.mirror().add_backups(backups);
        Ok(())
    }

    pub fn newest_snapshot(&self, up_to: Index) -> Option<SnapshotInfo> {
        let is_wanted = |snapshot: &&Snapshot| snapshot.is_usable() && snapshot.info().index <= up_to;
        self.mirror().snapshots().rfind(is_wanted).map(|snapshot| snapshot.info().clone())
    }

    /// The last entry to hand out; 0 without one.
    pub fn last(&self) -> Index {
        let last = if self.committed_only { self.counted.min(self.proven) } else { self.counted };
        self.unproven.iter().find(|range| range.contains(&last)).map_or(last, |range| range.start().prev())
    }

    pub fn is_empty(&self) -> bool {
        self.last() == Index(0) && self.newest_snapshot(Index(u64::MAX)).is_none()
    }

    pub fn evidence(&self) -> Evidence {
        let mut evidence = self.mirror().evidence(self.last());
        evidence.omit(self.unproven.iter().filter(|range| !range.is_empty()).cloned().collect());
        evidence
    }
}

/// Whether the path exists and holds no data, as before a server's first start.
fn is_unused(path: &Path) -> bool {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| entry.path()).all(|path| !path.is_symlink() && is_unused(&path)),
        Err(_) => fs::metadata(path).is_ok_and(|file| file.is_file() && file.len() == 0),
    }
}
