//! Reads the new entries of a followed log, tolerates a server that is away, and tracks which entries are committed.

use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use crate::entry::message::Message;
use crate::entry::message_type::number_of;
use crate::error::Error;
use crate::evidence::mirror::{Departure, Mirror};
use crate::evidence::server_files::FileListing;
use crate::evidence::snapshot::{Snapshot, SnapshotInfo};
use crate::evidence::{Evidence, EvidenceError, LogType};
use crate::replay::notes::Notes;
use crate::replay::{backups, committed};
use crate::types::Index;

/// The number of consecutive reads that must fail before a warning is given. A running server's files are
/// often inconsistent for a moment.
const WARN_AFTER_FAILURES: u64 = 3;

/// A follower learns of a new root key from the log, and only then fetches the key's file from another server.
const TIME_TO_FETCH_KEY: Duration = Duration::from_secs(10);

pub(super) struct LogTail {
    pub path: PathBuf,
    mirror: Arc<Mutex<Mirror>>,
    /// Set by each refresh, and cleared by the thread that reads ahead.
    is_keeping_up: Arc<AtomicBool>,
    /// The last entry that is proven to be committed.
    pub proven: Index,
    /// The total size of all payloads that have been read.
    pub bytes: u64,
    /// The last entry that `proven` and `bytes` account for.
    last_read: Index,
    committed_only: bool,
    /// With `committed_only`, the unproven entries before each doubtful gap. A range can be empty.
    unproven: Vec<RangeInclusive<Index>>,
    /// False until the first read, when an error more likely means a wrong path than a server that is away.
    has_begun: bool,
    /// How many reads in a row have failed.
    pub failures_in_a_row: u64,
    /// All reads whose failure had lasted long enough for a warning.
    pub failed_reads: u64,
    /// When a read after the first one last found a new root key.
    new_key_read_at: Option<Instant>,
}

impl LogTail {
    pub fn new(path: &Path, committed_only: bool) -> Self {
        LogTail {
            path: path.to_path_buf(),
            mirror: Arc::new(Mutex::new(Mirror::new(path, number_of))),
            is_keeping_up: Arc::default(),
            proven: Index(0),
            bytes: 0,
            last_read: Index(0),
            committed_only,
            unproven: Vec::new(),
            has_begun: is_unused(path),
            failures_in_a_row: 0,
            failed_reads: 0,
            new_key_read_at: None,
        }
    }

    pub fn mirror(&self) -> MutexGuard<'_, Mirror> {
        self.mirror.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts a thread that reads the log after each interval without a refresh. It ends when `self` is dropped.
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
        let is_first_read = !std::mem::replace(&mut self.has_begun, true);
        self.failures_in_a_row = if failure.is_some() { self.failures_in_a_row + 1 } else { 0 };
        if self.failures_in_a_row >= WARN_AFTER_FAILURES {
            self.failed_reads += 1;
        }
        if self.failures_in_a_row == WARN_AFTER_FAILURES
            && let Some(failure) = failure
        {
            notes.warn(failure);
        }
        match departure {
            Some(Departure::Replaced) => {
                self.proven = Index(0);
                self.last_read = Index(0);
                self.unproven.clear();
            }
            Some(Departure::Overwritten(first)) => {
                self.proven = self.proven.min(first.prev());
                self.last_read = self.last_read.min(first.prev());
            }
            _ => {}
        }
        if self.committed_only {
            self.find_unproven(&evidence, &mut notes);
        }
        if let Some(snapshot) = self.newest_snapshot(Index(u64::MAX)) {
            self.proven = self.proven.max(snapshot.index);
        }
        evidence.log.entries(self.last_read.next()..=Index(u64::MAX), &mut |record| {
            let message = if record.kind == LogType::Command { Message::read(record.data) } else { None };
            self.proven = self.proven.max(committed::proves(&record, message.as_ref(), || None).unwrap_or_default());
            if !is_first_read && matches!(message, Some(Ok(Message::RootKeyMetaUpsert(_)))) {
                self.new_key_read_at = Some(Instant::now());
            }
            self.bytes += record.data.len() as u64;
            self.last_read = record.index;
        })
    }

    /// Updates `unproven`. This must run before the snapshot after a new gap raises `proven`.
    fn find_unproven(&mut self, evidence: &Evidence, mut notes: impl Notes) {
        let earlier_ranges = std::mem::take(&mut self.unproven);
        for end in committed::doubtful_ends(evidence) {
            if let Some(range) = earlier_ranges.iter().find(|range| *range.end() == end) {
                self.unproven.push(range.clone());
                continue;
            }
            let range = committed::unproven_up_to(evidence, end, self.proven);
            if !range.is_empty() {
                notes.note(committed::left_out(&evidence.window.path, &range));
            }
            self.unproven.push(range);
        }
    }

    /// Adds the backups in these files and folders, as far as they fit the entries that have been read.
    pub fn add_backups(&mut self, paths: &[PathBuf], notes: impl Notes) -> Result<(), Error> {
        let evidence = self.mirror().evidence(self.last_read);
        let backups = backups::fitting(&evidence, paths, notes)?;
        self.proven = backups.iter().map(|backup| backup.info().index).fold(self.proven, Index::max);
        self.mirror().add_backups(backups);
        Ok(())
    }

    pub fn newest_snapshot(&self, up_to: Index) -> Option<SnapshotInfo> {
        let is_wanted = |snapshot: &&Snapshot| snapshot.is_usable() && snapshot.info().index <= up_to;
        self.mirror().snapshots().rfind(is_wanted).map(|snapshot| snapshot.info().clone())
    }

    /// Returns the last entry that the follower may deliver, or 0 if it may deliver none.
    pub fn last(&self) -> Index {
        let last = if self.committed_only { self.last_read.min(self.proven) } else { self.last_read };
        self.unproven.iter().find(|range| range.contains(&last)).map_or(last, |range| range.start().prev())
    }

    pub fn is_empty(&self) -> bool {
        self.last() == Index(0) && self.newest_snapshot(Index(u64::MAX)).is_none()
    }

    pub fn evidence(&self) -> Evidence {
        let mut evidence = self.mirror().evidence(self.last());
        evidence.omit(self.unproven.iter().filter(|range| !range.is_empty()).cloned().collect());
        if let Some(listing) = self.listing() {
            evidence.wrap_log(listing);
        }
        evidence
    }

    /// Returns the server's other files. Its keystore counts as unknown while it may be fetching a key.
    fn listing(&self) -> Option<FileListing> {
        let mut listing = self.mirror().listing.clone()?;
        if self.new_key_read_at.is_some_and(|read_at| read_at.elapsed() < TIME_TO_FETCH_KEY) {
            listing.files.keystore = None;
        }
        Some(listing)
    }

    /// Returns true if the server's other files describe this entry, and are no longer those of the `earlier` evidence.
    pub fn have_files_changed(&self, entry: Index, earlier: &Evidence) -> bool {
        let Some(listing) = self.listing() else { return false };
        let earlier_files = earlier.log.facts().server_files.map(|earlier| earlier.files.clone()).unwrap_or_default();
        listing.last_entry == entry && listing.files != earlier_files
    }
}

/// Returns true if the path exists and holds no data, as before a server's first start.
fn is_unused(path: &Path) -> bool {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| entry.path()).all(|path| !path.is_symlink() && is_unused(&path)),
        Err(_) => fs::metadata(path).is_ok_and(|file| file.is_file() && file.len() == 0),
    }
}
