//! Evidence that keeps up with a running server. Each refresh reads only the new entries. Entries and snapshots stay
//! readable after the server has deleted them, until their reader releases them.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use super::json::TypeNumber;
use super::locate::{Located, locate};
use super::place::Dir;
use super::snapshot::{self, Snapshot};
use super::spool::{EntryMark, Spool, SpoolView};
use super::store::Store;
use super::wal::Wal;
use super::window::{self, StoreKind, Window};
use super::{Damage, Evidence, EvidenceError, Log, NoLog, Remarks, at_or_after, last_entry_of};
use crate::types::{Index, IndexSpan, Position};

/// File systems round modification times, so a younger one does not prove that a file is unchanged.
const TIME_RESOLUTION: Duration = Duration::from_secs(3);

/// Reading ahead stops after so many bytes, so that a reader that hangs does not fill the disk.
const MOST_READ_AHEAD: u64 = 1 << 30;

/// How the server's log departed from the entries that were read before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Departure {
    /// It is an unrelated log.
    Replaced,
    /// A new leader overwrote this entry and all later ones.
    Overwritten(Index),
    /// A recovery by peers.json put everything up to this entry into a snapshot (storage.md 7, 7).
    Recovered(Index),
}

struct MirroredSnapshot {
    snapshot: Snapshot,
    /// It stays open after its server has deleted it.
    is_held: bool,
}

pub(crate) struct Mirror {
    path: PathBuf,
    numbers: TypeNumber,
    spool: Arc<Spool>,
    snapshots: Vec<MirroredSnapshot>,
    /// Snapshots that bridge the gaps which reading ahead has met.
    bridges: Vec<Snapshot>,
    /// The size of the spool after the last refresh.
    refreshed_bytes: u64,
    window: Window,
    /// As of the last refresh; it knows which batches are verified.
    wal: Option<Box<Wal>>,
    /// Of a path that names a file. An archive is too costly to open for nothing.
    modified: Option<SystemTime>,
    pub departure: Option<Departure>,
    /// What was wrong with the log at the last refresh, a sentence each.
    pub doubts: Vec<String>,
}

impl Mirror {
    pub fn new(path: &Path, numbers: TypeNumber) -> Self {
        Mirror {
            path: path.to_path_buf(),
            numbers,
            spool: Arc::default(),
            snapshots: Vec::new(),
            bridges: Vec::new(),
            refreshed_bytes: 0,
            window: Window::default(),
            wal: None,
            modified: None,
            departure: None,
            doubts: Vec::new(),
        }
    }

    /// The last entry that was copied; 0 without one.
    pub fn last(&self) -> Index {
        self.spool.bounds().unwrap_or_default().1
    }

    /// By index.
    pub fn snapshots(&self) -> impl DoubleEndedIterator<Item = &Snapshot> {
        self.snapshots.iter().map(|mirrored| &mirrored.snapshot)
    }

    /// With the entries up to `last`. Its log loses those that are released or overwritten later.
    pub fn evidence(&self, last: Index) -> Evidence {
        let log = Box::new(SpoolView { spool: self.spool.clone(), last });
        let (first_index, last_index) = log.bounds().unzip();
        let window = Window { first_index, last_index, terms: self.spool.terms(last), ..self.window.clone() };
        Evidence { log, snapshots: self.snapshots().cloned().collect(), window }
    }

    pub fn hold_snapshots_from(&mut self, first: Index) {
        self.snapshots.iter_mut().for_each(|mirrored| mirrored.is_held |= mirrored.snapshot.info().index >= first);
    }

    /// Releases older entries and snapshots.
    pub fn release_before(&mut self, first: Index) {
        self.spool.retain(first..=Index(u64::MAX));
        self.snapshots.iter_mut().for_each(|mirrored| mirrored.is_held &= mirrored.snapshot.info().index >= first);
    }

    /// After an error, the next refresh continues where this one ended.
    pub fn refresh(&mut self) -> Result<(), EvidenceError> {
        if self.is_unchanged() {
            return Ok(());
        }
        let modified = self.modified().filter(|time| time.elapsed().is_ok_and(|age| age > TIME_RESOLUTION));
        let earlier = self.wal.take();
        let mut found = self.open(earlier.as_deref())?;
        if found.has_snapshot_after_log() {
            found = self.open(earlier.as_deref())?;
        }
        self.doubts.clear();
        self.align(found.store.log().unwrap_or(&NoLog))?;
        if self.spool.bounds().is_none() {
            found = found.only_nomads()?;
            self.copy_all(&mut found)?;
        } else {
            self.copy_new(&found, earlier.as_deref())?;
        }
        self.merge_snapshots(found.snapshots);
        let doubts = self.remember(found.store);
        self.doubts.extend(doubts);
        (self.modified, self.refreshed_bytes) = (modified, self.spool.bytes());
        Ok(())
    }

    /// Copies new entries while the reader is busy. Changes nothing that the reader has seen; a refresh does the rest.
    pub fn read_ahead(&mut self) -> Result<(), EvidenceError> {
        let is_live = matches!(self.window.store, StoreKind::Boltdb | StoreKind::Wal) && !self.is_unchanged();
        let has_room = self.spool.bytes() < self.refreshed_bytes + MOST_READ_AHEAD;
        let Some(ours) = last_entry_of(&self.spool).filter(|_| is_live && has_room) else { return Ok(()) };
        let found = self.open(self.wal.as_deref())?;
        let log = found.store.log().unwrap_or(&NoLog);
        let Some(theirs) = last_entry_of(log) else { return Ok(()) };
        if self.compare(log, ours, theirs)?.is_some() {
            return Ok(());
        }
        let earlier = self.wal.take();
        self.copy_new(&found, earlier.as_deref())?;
        let lacks = |index| self.spool.at_or_before(index).is_some_and(|before| before.index < index);
        let is_bridge = |index| ours.0 < index && index < theirs.0 && lacks(index);
        self.bridges.extend(found.snapshots.into_iter().filter(|snapshot| is_bridge(snapshot.info().index)));
        self.remember(found.store);
        Ok(())
    }

    fn modified(&self) -> Option<SystemTime> {
        fs::metadata(&self.path).ok().filter(fs::Metadata::is_file)?.modified().ok()
    }

    fn is_unchanged(&self) -> bool {
        self.modified.is_some() && self.modified == self.modified()
    }

    /// Keeps a write-ahead log for the next reading, and returns the doubts about any log.
    fn remember(&mut self, store: Store) -> Vec<String> {
        match store {
            Store::RaftDb(db) => db.remarks.doubts,
            Store::Wal(wal) if matches!(wal.dir, Dir::Disk(_)) => self.wal.insert(wal).remarks.doubts.clone(),
            _ => Vec::new(),
        }
    }

    fn open(&self, earlier: Option<&Wal>) -> Result<Located, EvidenceError> {
        let Some(earlier) = earlier else { return Ok(locate(&self.path, self.numbers)?) };
        let store = Store::Wal(Box::new(earlier.reopen()?));
        let snapshots = earlier.dir.parent().map(|raft| snapshot::beside(&raft)).unwrap_or_default();
        Ok(Located { store, snapshots, remarks: Remarks::default() })
    }

    /// Drops the entries in whose place the server has others.
    fn align(&mut self, log: &dyn Log) -> Result<(), EvidenceError> {
        let Some((ours, theirs)) = last_entry_of(&self.spool).zip(last_entry_of(log)) else { return Ok(()) };
        let departure = self.compare(log, ours, theirs)?;
        match departure {
            Some(Departure::Overwritten(first)) => self.spool.retain(Index(0)..=first.prev()),
            Some(_) => (self.spool, self.snapshots, self.bridges) = Default::default(),
            // Only the next entries can show whether ours were overwritten, or whether the server is catching up.
            None if theirs.0 < ours.0 => self.doubts.push(format!(
                "the log was replaced: it ended with entry {} of term {} and ends with entry {} of term {}",
                ours.0, ours.1, theirs.0, theirs.1
            )),
            None => {}
        }
        self.departure = self.departure.into_iter().chain(departure).min();
        Ok(())
    }

    /// Logs that share an entry share all earlier ones (storage.md 7, 4), so this nearly always reads one entry.
    fn compare(&self, log: &dyn Log, ours: Position, theirs: Position) -> Result<Option<Departure>, EvidenceError> {
        let first_of = |bounds: IndexSpan| bounds.unwrap_or_default().0;
        let (our_first, their_first) = (first_of(self.spool.bounds()), first_of(log.bounds()));
        let (mut next, mut overwritten) = (theirs.0, None);
        let mut is_related = their_first > our_first && theirs.1 >= ours.1;
        while let Some(own) = self.spool.at_or_before(next).filter(|own| own.index >= their_first.max(Index(1))) {
            let mut other = None;
            log.entries(own.index..=own.index, &mut |record| other = Some(EntryMark::of(&record)))?;
            match other {
                Some(other) if other.term == own.term => {
                    is_related = other == own;
                    break;
                }
                Some(_) => overwritten = Some(own.index),
                None => {}
            }
            next = own.index.prev();
        }
        let was_committed = |first| self.snapshots().any(|snapshot| snapshot.info().index >= first);
        if !is_related || overwritten.is_some_and(was_committed) {
            return Ok(Some(Departure::Replaced));
        }
        Ok(overwritten.map(Departure::Overwritten))
    }

    fn copy_all(&mut self, found: &mut Located) -> Result<(), EvidenceError> {
        found.check_log_reaches_snapshots();
        let spool = Spool::default();
        spool.extend(found.store.log().unwrap_or(&NoLog), Index(u64::MAX), None)?;
        let (window, doubts) = window::of(&found.store, found.remarks.clone());
        spool.doubt(doubts);
        (self.spool, self.window) = (Arc::new(spool), window);
        Ok(())
    }

    fn copy_new(&mut self, found: &Located, earlier: Option<&Wal>) -> Result<(), EvidenceError> {
        let log = found.store.log().unwrap_or(&NoLog);
        if let Some(deleted) = earlier.filter(|_| log.bounds().is_none_or(|(first, _)| first > self.last().next())) {
            // A restore deletes the whole write-ahead log, but its last segment is still open here. Entries of the
            // same leader as the snapshot's cannot have been overwritten.
            let deleted = deleted.read_on();
            let covers = |(last, term): &Position| {
                found.snapshots.iter().any(|snapshot| snapshot.info().term == *term && snapshot.info().index >= *last)
            };
            if let Some((last, _)) = last_entry_of(&deleted).filter(covers) {
                self.spool.extend(&deleted, last, None)?;
            }
        }
        let Some((first, last)) = log.bounds() else { return Ok(()) };
        let (end, mut lost) = (self.last(), None);
        if let Some(snapshot) = found.snapshots.iter().find(|s| first > end && s.info().index.next() == first) {
            let info = snapshot.info();
            let is_new_term = at_or_after(log, first).is_some_and(|(_, term)| term > info.term);
            if info.index == end && info.configuration_index == Index(1) && is_new_term {
                self.departure.get_or_insert(Departure::Recovered(end));
            }
            // The restore of an older backup skips exactly one index, so the others had entries.
            if info.index > end.next() && snapshot.last_write() <= end {
                let detail =
                    format!("the server deleted entries {} to {} before they were read", end.next(), info.index);
                let (first, last) = (Some(end.next()), Some(info.index));
                lost = Some(Damage { first, last, offset: Some(0), ..Damage::somewhere(detail) });
            }
        }
        self.spool.extend(log, last, lost)
    }

    fn merge_snapshots(&mut self, mut listed: Vec<Snapshot>) {
        // A snapshot can lose its description first while its server deletes it.
        let has_others = listed.len() > 1;
        listed.retain(|snapshot| !snapshot.is_leftover() && (snapshot.info().id.is_some() || !has_others));
        let is_listed = |known: &Snapshot| listed.iter().any(|snapshot| snapshot.info() == known.info());
        self.snapshots.retain(|mirrored| mirrored.is_held || is_listed(&mirrored.snapshot));
        let bridges = std::mem::take(&mut self.bridges).into_iter().map(|snapshot| (snapshot, true));
        for (snapshot, is_held) in bridges.chain(listed.into_iter().map(|snapshot| (snapshot, false))) {
            // Rows name a snapshot by its index, so a second one at the same index must not take its place.
            let info = snapshot.info();
            if !self
                .snapshots()
                .any(|known| known.info() == info || known.info().index == info.index && known.is_usable())
            {
                // Its copies inherit the verdict.
                snapshot.verify();
                self.snapshots.push(MirroredSnapshot { snapshot, is_held });
            }
        }
        self.snapshots.sort_by_key(|mirrored| mirrored.snapshot.info().index);
    }
}
