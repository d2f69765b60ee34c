//! Evidence that keeps up with a running server. Each refresh reads only the new entries. Entries and snapshots stay
//! readable after the server has deleted them, until their reader releases them.

use std::path::Path;
use std::sync::Arc;

use super::json::TypeNumber;
use super::locate::Located;
use super::relocate::Relocator;
use super::snapshot::{Snapshot, SnapshotInfo};
use super::spool::{EntryMark, Spool, SpoolView};
use super::store::Store;
use super::window::{self, StoreKind, Window};
use super::{Damage, Evidence, EvidenceError, Log, NoLog, Remarks, at_or_after, last_entry_of};
use crate::types::{Index, IndexSpan, Position};

/// The limit on reading ahead, in bytes. It keeps the disk from filling up when the reader hangs.
const MOST_READ_AHEAD: u64 = 1 << 30;

/// How the server's log departed from the entries that were read before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Departure {
    /// It is an unrelated log.
    Replaced,
    /// A new leader overwrote this entry and all later ones, or the server went on without them in another store.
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
    files: Relocator,
    spool: Arc<Spool>,
    snapshots: Vec<MirroredSnapshot>,
    /// Snapshots that bridge the gaps which reading ahead has met.
    bridges: Vec<Snapshot>,
    /// The size of the spool after the last refresh.
    refreshed_bytes: u64,
    /// Of the store that the last entry came from.
    window: Window,
    /// The store that the server has changed to, until the reader takes note.
    pub new_store: Option<String>,
    pub departure: Option<Departure>,
    /// What was wrong with the log at the last refresh, a sentence each.
    pub doubts: Vec<String>,
}

impl Mirror {
    pub fn new(path: &Path, numbers: TypeNumber) -> Self {
        Mirror {
            files: Relocator::new(path, numbers),
            spool: Arc::default(),
            snapshots: Vec::new(),
            bridges: Vec::new(),
            refreshed_bytes: 0,
            window: Window::default(),
            new_store: None,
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
        Evidence { log, snapshots: self.snapshots().cloned().collect(), window }.with_lost_entries()
    }

    /// Holds these backups like snapshots that the server has deleted, until they are released.
    pub fn add_backups(&mut self, backups: Vec<Snapshot>) {
        self.snapshots.extend(backups.into_iter().map(|snapshot| MirroredSnapshot { snapshot, is_held: true }));
        self.snapshots.sort_by_key(|mirrored| mirrored.snapshot.info().index);
    }

    pub fn hold_snapshots_from(&mut self, first: Index) {
        for mirrored in &mut self.snapshots {
            mirrored.is_held |= mirrored.snapshot.info().index >= first;
        }
    }

    /// Releases older entries and snapshots.
    pub fn release_before(&mut self, first: Index) {
        self.spool.retain(first..=Index(u64::MAX));
        for mirrored in &mut self.snapshots {
            mirrored.is_held &= mirrored.snapshot.info().index >= first;
        }
    }

    /// After an error, the next refresh continues where this one ended.
    pub fn refresh(&mut self) -> Result<(), EvidenceError> {
        if self.files.is_unchanged() {
            return Ok(());
        }
        let modified = self.files.settled_time();
        let mut found = self.files.open()?;
        if found.has_snapshot_after_log() {
            found = self.files.open()?;
        }
        self.doubts.clear();
        self.align(&found)?;
        if self.spool.bounds().is_none() {
            found = found.only_nomads()?;
            self.copy_all(&mut found)?;
        } else {
            self.copy_new(&found)?;
        }
        self.merge_snapshots(std::mem::take(&mut found.snapshots));
        self.doubts.extend_from_slice(found.store.doubts());
        self.files.remember(found, self.window.store);
        self.files.last_read = modified;
        self.refreshed_bytes = self.spool.bytes();
        Ok(())
    }

    /// Copies new entries while the reader is busy. Changes nothing that the reader has seen; a refresh does the rest.
    pub fn read_ahead(&mut self) -> Result<(), EvidenceError> {
        let is_live = matches!(self.window.store, StoreKind::Boltdb | StoreKind::Wal) && !self.files.is_unchanged();
        let has_room = self.spool.bytes() < self.refreshed_bytes + MOST_READ_AHEAD;
        let Some(ours) = last_entry_of(&self.spool).filter(|_| is_live && has_room) else { return Ok(()) };
        let mut found = self.files.open()?;
        let Some(theirs) = found.store.last_entry() else { return Ok(()) };
        if self.compare(&found, ours, theirs)?.is_some() {
            return Ok(());
        }
        self.copy_new(&found)?;
        let lacks = |index| self.spool.at_or_before(index).is_some_and(|before| before.index < index);
        let is_bridge = |index| ours.0 < index && index < theirs.0 && lacks(index);
        self.bridges.extend(found.snapshots.drain(..).filter(|snapshot| is_bridge(snapshot.info().index)));
        self.files.remember(found, self.window.store);
        Ok(())
    }

    /// Whether the server has gone from `raft.db` to the write-ahead log or back since the last entry.
    fn has_changed_store(&self, found: &Located) -> bool {
        matches!(
            (self.window.store, &found.store),
            (StoreKind::Boltdb, Store::Wal(_)) | (StoreKind::Wal, Store::RaftDb(_))
        )
    }

    /// Drops the entries in whose place the server has others.
    fn align(&mut self, found: &Located) -> Result<(), EvidenceError> {
        let Some((ours, theirs)) = last_entry_of(&self.spool).zip(found.store.last_entry()) else { return Ok(()) };
        let departure = self.compare(found, ours, theirs)?;
        match departure {
            Some(Departure::Overwritten(first)) => self.spool.retain(Index(0)..=first.prev()),
            Some(_) => (self.spool, self.snapshots, self.bridges) = Default::default(),
            None if theirs.0 < ours.0 && self.has_changed_store(found) => self.doubts.push(format!(
                "{} ends at entry {}, and the store before it ended at {}; waiting for the server to go on",
                found.store.path(),
                theirs.0,
                ours.0
            )),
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
    fn compare(&self, found: &Located, ours: Position, theirs: Position) -> Result<Option<Departure>, EvidenceError> {
        let log = found.store.log().unwrap_or(&NoLog);
        let first_of = |bounds: IndexSpan| bounds.unwrap_or_default().0;
        let our_first = first_of(self.spool.bounds());
        let their_first = first_of(log.bounds());
        // Each store keeps its own term, so the terms of two stores can fall, or repeat with other entries.
        let is_other_store = self.has_changed_store(found) || found.retired.is_some();
        let mut next = theirs.0;
        let mut overwritten = None;
        let mut shares_entry = None;
        while let Some(own) = self.spool.at_or_before(next).filter(|own| own.index >= their_first.max(Index(1))) {
            let mut other = None;
            log.entries(own.index..=own.index, &mut |record| other = Some(EntryMark::of(&record)))?;
            match other {
                Some(other) if other == own || other.term == own.term && !is_other_store => {
                    shares_entry = Some(other == own);
                    break;
                }
                Some(_) => overwritten = Some(own.index),
                None => {}
            }
            next = own.index.prev();
        }
        let is_related = shares_entry.unwrap_or_else(|| {
            let mut snapshots = found.snapshots.iter().map(Snapshot::info);
            match overwritten {
                // Only a snapshot can join logs that share no entry. A rebuilt cluster reuses indexes without one.
                Some(first) => snapshots.any(|info| info.index.next() == first && self.leads_to(info)),
                None if is_other_store && snapshots.any(|info| info.index > ours.0 || self.leads_to(info)) => true,
                None => their_first > our_first && theirs.1 >= ours.1,
            }
        });
        let was_committed = |first| self.snapshots().any(|snapshot| snapshot.info().index >= first);
        if !is_related || overwritten.is_some_and(was_committed) {
            return Ok(Some(Departure::Replaced));
        }
        Ok(overwritten.map(Departure::Overwritten))
    }

    /// Whether a snapshot is of the copied log.
    fn leads_to(&self, info: &SnapshotInfo) -> bool {
        self.snapshots().any(|known| known.info() == info)
            || self.spool.at_or_before(info.index).is_some_and(|own| (own.index, own.term) == (info.index, info.term))
    }

    fn copy_all(&mut self, found: &mut Located) -> Result<(), EvidenceError> {
        found.check_log_reaches_snapshots();
        let spool = Spool::default();
        let fills = found.fills();
        let (window, doubts) = found.window(&fills);
        spool.extend(&found.joined(fills), Index(u64::MAX), None)?;
        spool.doubt(doubts);
        self.spool = Arc::new(spool);
        self.window = window;
        Ok(())
    }

    fn copy_new(&mut self, found: &Located) -> Result<(), EvidenceError> {
        let next = self.last().next();
        let lacks_next = |log: &dyn Log| match log.bounds() {
            Some((_, last)) => last > next && EntryMark::at(log, next).is_none(),
            None => true,
        };
        let log = &found.joined(if lacks_next(&found.joined(Vec::new())) { found.fills() } else { Vec::new() });
        if lacks_next(log) {
            self.copy_deleted(&found.snapshots)?;
        }
        let Some((first, last)) = log.bounds() else { return Ok(()) };
        if last >= next && self.has_changed_store(found) {
            (self.window, _) = window::of(&found.store, Remarks::default());
            self.new_store = Some(self.window.path.clone());
        }
        let end = self.last();
        let mut lost = None;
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
                let first = Some(end.next());
                let last = Some(info.index);
                lost = Some(Damage { first, last, offset: Some(0), ..Damage::somewhere(detail) });
            }
        }
        self.spool.extend(log, last, lost)
    }

    /// A restore deletes the whole write-ahead log, and an operator can move it away, but its last segment is still open
    /// here. Entries of the same leader as a snapshot's cannot have been overwritten.
    fn copy_deleted(&self, snapshots: &[Snapshot]) -> Result<(), EvidenceError> {
        let Some(deleted) = self.files.earlier_wal().filter(|_| self.window.store == StoreKind::Wal) else {
            return Ok(());
        };
        let end = deleted.bounds().unwrap_or_default().1;
        let covered = |info: &SnapshotInfo| {
            EntryMark::at(&deleted, end.min(info.index)).filter(|last| last.term == info.term).map(|last| last.index)
        };
        match snapshots.iter().map(Snapshot::info).filter_map(covered).max() {
            Some(last) => self.spool.extend(&deleted, last, None),
            None => Ok(()),
        }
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
