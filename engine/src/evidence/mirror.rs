//! Evidence that keeps up with a running server.
//!
//! A `Mirror` copies the server's entries into a spool, which is a temporary log of its own, and keeps the server's
//! snapshots open. Each refresh reads only the new entries. Entries and snapshots stay readable after the server has
//! deleted them, until the mirror's reader releases them.

use std::path::Path;
use std::sync::Arc;

use super::json::TypeNumber;
use super::locate::Located;
use super::place::Dir;
use super::relocate::Relocator;
use super::server_files::FileListing;
use super::snapshot::{Snapshot, SnapshotInfo};
use super::spool::{EntryMark, Spool, SpoolView};
use super::store::Store;
use super::window::{self, StoreKind, Window};
use super::{Damage, Evidence, EvidenceError, Log, NoLog, Remarks, at_or_after, last_entry_of};
use crate::types::{Index, Position};

/// The limit on reading ahead, in bytes. It keeps the disk from filling up when the reader hangs.
const MAX_READ_AHEAD: u64 = 1 << 30;

/// The way in which the server's log stopped matching the entries that were copied before. If there are several, the
/// smallest one is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Departure {
    /// The server now has an unrelated log.
    Replaced,
    /// A new leader overwrote this entry and all later ones, or the server went on without them in another store.
    Overwritten(Index),
    /// A recovery by peers.json put everything up to this entry into a snapshot (storage.md 7, 7).
    Recovered(Index),
}

struct MirroredSnapshot {
    snapshot: Snapshot,
    /// True if the snapshot stays open after its server has deleted it.
    is_held: bool,
}

pub(crate) struct Mirror {
    files: Relocator,
    spool: Arc<Spool>,
    snapshots: Vec<MirroredSnapshot>,
    /// Snapshots that cover the gaps which reading ahead has found. The next refresh adds them to `snapshots`.
    bridges: Vec<Snapshot>,
    /// The size of the spool after the last refresh.
    refreshed_bytes: u64,
    /// The description of the store that the last entry came from.
    window: Window,
    /// The path of the store that the server has changed to. The reader clears it.
    pub new_store: Option<String>,
    pub departure: Option<Departure>,
    /// A sentence for each thing that was wrong with the log at the last refresh.
    pub doubts: Vec<String>,
    /// The server's directory `raft`, as of the last refresh.
    raft: Option<Dir>,
    /// The server's other files, as of the last refresh.
    pub listing: Option<FileListing>,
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
            raft: None,
            listing: None,
        }
    }

    /// Returns the index of the last entry that was copied, or 0 if there is none.
    pub fn last(&self) -> Index {
        let (_, last) = self.spool.bounds().unwrap_or_default();
        last
    }

    /// Returns the snapshots in order of index.
    pub fn snapshots(&self) -> impl DoubleEndedIterator<Item = &Snapshot> {
        self.snapshots.iter().map(|mirrored| &mirrored.snapshot)
    }

    /// Returns evidence with the entries up to `last`. Its log shares the spool, so it loses the entries that are
    /// released or overwritten later.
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

    /// Releases the entries and snapshots before `first`.
    pub fn release_before(&mut self, first: Index) {
        self.spool.retain(first..=Index(u64::MAX));
        for mirrored in &mut self.snapshots {
            mirrored.is_held &= mirrored.snapshot.info().index >= first;
        }
    }

    /// Copies what is new at the server. After an error, the next refresh continues where this one ended.
    pub fn refresh(&mut self) -> Result<(), EvidenceError> {
        if self.files.is_unchanged() {
            // The other files can change while the log does not.
            self.listing = self.raft.as_ref().and_then(|raft| FileListing::read(raft, self.last()));
            return Ok(());
        }
        let modified = self.files.settled_time();
        let mut located = self.files.open()?;
        if located.has_snapshot_after_log() {
            located = self.files.open()?;
        }
        self.doubts.clear();
        self.align(&located)?;
        if self.spool.bounds().is_none() {
            located = located.refuse_other_products()?;
            self.copy_all(&mut located)?;
        } else {
            self.copy_new(&located)?;
        }
        self.merge_snapshots(std::mem::take(&mut located.snapshots));
        self.doubts.extend_from_slice(located.store.doubts());
        self.listing = located.list_files();
        self.raft = located.raft.take();
        self.files.remember(located, self.window.store);
        self.files.last_read = modified;
        self.refreshed_bytes = self.spool.bytes();
        Ok(())
    }

    /// Copies new entries while the reader is busy. This changes nothing that the reader has seen, and leaves all such
    /// changes to the next refresh.
    pub fn read_ahead(&mut self) -> Result<(), EvidenceError> {
        let has_news = matches!(self.window.store, StoreKind::Boltdb | StoreKind::Wal) && !self.files.is_unchanged();
        let has_room = self.spool.bytes() < self.refreshed_bytes + MAX_READ_AHEAD;
        let Some(copied_end) = last_entry_of(&self.spool) else { return Ok(()) };
        if !has_news || !has_room {
            return Ok(());
        }
        let mut located = self.files.open()?;
        let Some(server_end) = located.store.last_entry() else { return Ok(()) };
        if self.find_departure(&located, copied_end, server_end)?.is_some() {
            return Ok(());
        }
        self.copy_new(&located)?;
        let (copied_last, _) = copied_end;
        let (server_last, _) = server_end;
        let is_in_gap = |index| self.spool.at_or_before(index).is_some_and(|before| before.index < index);
        let is_bridge = |index| copied_last < index && index < server_last && is_in_gap(index);
        self.bridges.extend(located.snapshots.drain(..).filter(|snapshot| is_bridge(snapshot.info().index)));
        self.files.remember(located, self.window.store);
        Ok(())
    }

    /// Returns true if the server has changed from `raft.db` to the write-ahead log or back since the last entry.
    fn has_changed_store(&self, located: &Located) -> bool {
        matches!(
            (self.window.store, &located.store),
            (StoreKind::Boltdb, Store::Wal(_)) | (StoreKind::Wal, Store::RaftDb(_))
        )
    }

    /// Drops the copied entries that the server has replaced with others, and records the departure.
    fn align(&mut self, located: &Located) -> Result<(), EvidenceError> {
        let (Some(copied_end), Some(server_end)) = (last_entry_of(&self.spool), located.store.last_entry()) else {
            return Ok(());
        };
        let Some(departure) = self.find_departure(located, copied_end, server_end)? else {
            self.doubt_if_shorter(located, copied_end, server_end);
            return Ok(());
        };
        if let Departure::Overwritten(first) = departure {
            self.spool.retain(Index(0)..=first.prev());
        } else {
            self.spool = Arc::default();
            self.snapshots = Vec::new();
            self.bridges = Vec::new();
        }
        if self.departure.is_none_or(|earlier| departure < earlier) {
            self.departure = Some(departure);
        }
        Ok(())
    }

    /// Adds a doubt if the server's log ends before the copied entries do. Only its next entries can show whether the
    /// copied ones were overwritten, or whether the server is catching up.
    fn doubt_if_shorter(&mut self, located: &Located, copied_end: Position, server_end: Position) {
        let (copied_last, copied_term) = copied_end;
        let (server_last, server_term) = server_end;
        if server_last >= copied_last {
            return;
        }
        let doubt = if self.has_changed_store(located) {
            format!(
                "{} ends at entry {server_last}, and the store before it ended at {copied_last}; waiting for the \
                 server to go on",
                located.store.path()
            )
        } else {
            format!(
                "the log was replaced: it ended with entry {copied_last} of term {copied_term} and ends with entry \
                 {server_last} of term {server_term}"
            )
        };
        self.doubts.push(doubt);
    }

    /// Compares the server's log with the copied entries, and returns `None` if it continues them.
    ///
    /// The search goes backwards from the server's last entry until the two logs agree. Logs that share an entry share
    /// all earlier ones (storage.md 7, 4), so this nearly always reads a single entry. If no entry decides, the
    /// snapshots and the bounds of the logs have to show whether the logs are related.
    fn find_departure(
        &self,
        located: &Located,
        (copied_last, copied_term): Position,
        (server_last, server_term): Position,
    ) -> Result<Option<Departure>, EvidenceError> {
        let log = located.store.log().unwrap_or(&NoLog);
        let (copied_first, _) = self.spool.bounds().unwrap_or_default();
        let (server_first, _) = log.bounds().unwrap_or_default();
        // Each store keeps its own term, so the terms of two stores can fall, or repeat with other entries.
        let is_other_store = self.has_changed_store(located) || located.retired.is_some();
        let mut next = server_last;
        let mut first_overwritten = None;
        let mut shares_entry = None;
        while let Some(copied) = self.spool.at_or_before(next)
            && copied.index >= server_first.max(Index(1))
        {
            let mut at_server = None;
            log.entries(copied.index..=copied.index, &mut |record| at_server = Some(EntryMark::of(&record)))?;
            if let Some(at_server) = at_server {
                // Within one store, different entries with the same index and term prove that the logs are unrelated.
                if at_server == copied || (at_server.term == copied.term && !is_other_store) {
                    shares_entry = Some(at_server == copied);
                    break;
                }
                first_overwritten = Some(copied.index);
            }
            next = copied.index.prev();
        }
        let mut snapshots = located.snapshots.iter().map(Snapshot::info);
        let is_related = if let Some(shares_entry) = shares_entry {
            shares_entry
        } else if let Some(first) = first_overwritten {
            // Only a snapshot can join logs that share no entry. A rebuilt cluster reuses indexes without one.
            snapshots.any(|info| info.index.next() == first && self.is_of_copied_log(info))
        } else {
            let is_joined_by_snapshot =
                is_other_store && snapshots.any(|info| info.index > copied_last || self.is_of_copied_log(info));
            is_joined_by_snapshot || (server_first > copied_first && server_term >= copied_term)
        };
        let was_committed = |first| self.snapshots().any(|snapshot| snapshot.info().index >= first);
        if !is_related || first_overwritten.is_some_and(was_committed) {
            return Ok(Some(Departure::Replaced));
        }
        Ok(first_overwritten.map(Departure::Overwritten))
    }

    /// Returns true if the mirror already has this snapshot, or has copied the entry at which it was taken.
    fn is_of_copied_log(&self, info: &SnapshotInfo) -> bool {
        self.snapshots().any(|mirrored| mirrored.info() == info)
            || self
                .spool
                .at_or_before(info.index)
                .is_some_and(|entry| entry.index == info.index && entry.term == info.term)
    }

    /// Copies the server's whole log into a new spool.
    fn copy_all(&mut self, located: &mut Located) -> Result<(), EvidenceError> {
        located.check_log_reaches_snapshots();
        let spool = Spool::default();
        let fills = located.fills();
        let (window, doubts) = located.window(&fills);
        spool.extend(&located.joined(fills), Index(u64::MAX), None)?;
        spool.doubt(doubts);
        self.spool = Arc::new(spool);
        self.window = window;
        Ok(())
    }

    /// Appends the server's entries after the last copied one to the spool.
    fn copy_new(&mut self, located: &Located) -> Result<(), EvidenceError> {
        let next = self.last().next();
        let lacks_next = |log: &dyn Log| match log.bounds() {
            Some((_, last)) => last > next && EntryMark::at(log, next).is_none(),
            None => true,
        };
        // The retired store is searched only if the live one lacks the next entry.
        let fills = if lacks_next(&located.joined(Vec::new())) { located.fills() } else { Vec::new() };
        let log = &located.joined(fills);
        if lacks_next(log) {
            self.copy_deleted(&located.snapshots)?;
        }
        let Some((first, last)) = log.bounds() else { return Ok(()) };
        if last >= next && self.has_changed_store(located) {
            (self.window, _) = window::of(&located.store, Remarks::default());
            self.new_store = Some(self.window.path.clone());
        }
        let end = self.last();
        let mut lost = None;
        // The server's log begins after the copied entries, right after a snapshot.
        if first > end
            && let Some(snapshot) = located.snapshots.iter().find(|snapshot| snapshot.info().index.next() == first)
        {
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

    /// Copies the last entries of a write-ahead log that the server no longer has.
    ///
    /// A restore deletes the whole write-ahead log, and an operator can move it away, but its last segment is still
    /// open here. Its entries are copied only as far as they have the term of a snapshot, because those cannot have
    /// been overwritten.
    fn copy_deleted(&self, snapshots: &[Snapshot]) -> Result<(), EvidenceError> {
        let Some(deleted) = self.files.earlier_wal() else { return Ok(()) };
        if self.window.store != StoreKind::Wal {
            return Ok(());
        }
        let (_, end) = deleted.bounds().unwrap_or_default();
        let last_covered = |info: &SnapshotInfo| {
            EntryMark::at(&deleted, end.min(info.index)).filter(|last| last.term == info.term).map(|last| last.index)
        };
        match snapshots.iter().map(Snapshot::info).filter_map(last_covered).max() {
            Some(last) => self.spool.extend(&deleted, last, None),
            None => Ok(()),
        }
    }

    /// Updates the snapshots from those that the server has `listed` now. Held snapshots stay, and the bridges are
    /// added.
    fn merge_snapshots(&mut self, mut listed: Vec<Snapshot>) {
        // While a server deletes a snapshot, its description can disappear before its state does.
        let has_others = listed.len() > 1;
        listed.retain(|snapshot| !snapshot.is_leftover() && (snapshot.info().id.is_some() || !has_others));
        let is_listed = |mirrored: &Snapshot| listed.iter().any(|snapshot| snapshot.info() == mirrored.info());
        self.snapshots.retain(|mirrored| mirrored.is_held || is_listed(&mirrored.snapshot));
        for snapshot in std::mem::take(&mut self.bridges) {
            self.add_if_new(MirroredSnapshot { snapshot, is_held: true });
        }
        for snapshot in listed {
            self.add_if_new(MirroredSnapshot { snapshot, is_held: false });
        }
        self.snapshots.sort_by_key(|mirrored| mirrored.snapshot.info().index);
    }

    fn add_if_new(&mut self, mirrored: MirroredSnapshot) {
        let info = mirrored.snapshot.info();
        // Rows refer to a snapshot by its index, so a second one at the same index must not replace a usable one.
        let is_duplicate = self
            .snapshots()
            .any(|known| known.info() == info || (known.info().index == info.index && known.is_usable()));
        if !is_duplicate {
            // Verify it now, so that its clones inherit the result.
            mirrored.snapshot.verify();
            self.snapshots.push(mirrored);
        }
    }
}
