//! Reads `raft.db`, in which raft-boltdb keeps the log and the stable store as two buckets of a bolt file
//! (storage.md 3.1, 3.2).
//!
//! Each transaction gives the file a new state. A server may be writing to the file, so everything is read from one
//! state, and is trusted only if that state is still the newest afterwards. Otherwise the read continues in a newer
//! state. The end of the log stays where it was when the file was opened.

use std::ops::{ControlFlow, RangeInclusive};
use std::sync::{Mutex, OnceLock, PoisonError};

use super::bolt::facts::Stable;
use super::bolt::meta::Meta;
use super::bolt::page::{PageSet, Root};
use super::bolt::tree::{self, Item, LostKeys, TreeEvent, WalkError};
use super::bolt::{ATTEMPTS, BETWEEN_ATTEMPTS, Bolt, Buckets};
use super::log::{Damage, DamageKind, EvidenceError, Log, LogSink, Record, Remarks, Scanned};
use super::raft_log;
use super::sector::{self, SECTOR};
use super::sequence::{BadEntry, Sequence};
use crate::types::{Index, IndexSpan, Position};

const LOGS: &str = "logs";
const CONF: &str = "conf";

/// An open `raft.db`.
#[derive(Debug)]
pub struct RaftDb {
    /// The state in which the file was opened.
    opened: View,
    bounds: IndexSpan,
    pub stable: Stable,
    /// The newest state that has been seen.
    newest: Mutex<View>,
    pub remarks: Remarks,
    /// The result of [`Bolt::unaccounted`], which is computed when a scan first needs it.
    unaccounted: OnceLock<Option<String>>,
}

/// One state of the file.
#[derive(Clone, Debug)]
struct View {
    bolt: Bolt,
    /// The number of the meta page that `meta` comes from.
    active: usize,
    meta: Meta,
    /// The root of the bucket with the log.
    logs: Option<Root>,
    /// The root of the bucket with the stable store.
    conf: Option<Root>,
}

/// What a walk has found out about the ends of the log.
#[derive(Default)]
struct EntryBounds {
    /// The lowest and the highest index of a good entry.
    span: IndexSpan,
    has_damage: bool,
}

impl View {
    /// Returns the newest state of the file that can be read, and the remarks about it.
    fn of(bolt: &Bolt) -> Result<(View, Remarks), EvidenceError> {
        let mut remarks = meta_remarks(bolt);
        let Remarks { notes, doubts } = &mut remarks;
        let (active, meta, mut buckets) = choose_state(bolt, doubts)?;
        if let Some(name) = repair_logs_name(&mut buckets) {
            doubts.push(format!("the name of a bucket is damaged: {name:?} is read as {LOGS:?}"));
        }
        let logs = buckets.root(LOGS);
        let conf = buckets.root(CONF);
        if is_foreign(&buckets) {
            return Err(foreign_file_error(bolt, &buckets));
        }
        if logs.is_none() && buckets.lost.is_empty() {
            notes.push("the file has no log yet: no server has used it".into());
        }
        doubts.extend(buckets.lost.iter().map(|lost| format!("the list of buckets is damaged: {lost}")));
        let expected_len = u64::from(meta.page_size).saturating_mul(meta.high_water);
        if bolt.file().len() < expected_len {
            let len = bolt.file().len();
            notes.push(format!("the file is cut short: {len} bytes, where its meta page tells of {expected_len}"));
        }
        Ok((View { bolt: bolt.clone(), active, meta, logs, conf }, remarks))
    }

    fn walk(&self, root: Root, from: Option<&[u8]>, sink: &mut tree::Sink<'_>) -> Result<(), WalkError> {
        self.bolt.walk(&self.meta, root, from, sink)
    }

    fn unreadable(&self, detail: String) -> EvidenceError {
        EvidenceError::Unreadable { path: self.bolt.file().path().into(), detail }
    }

    /// Looks up an entry, and returns the result of calling `take` with it, or `None` if the log does not have it. The
    /// inner error says why the entry cannot be read.
    fn find<T>(&self, index: Index, take: impl Fn(Record<'_>) -> T) -> Result<Result<Option<T>, String>, WalkError> {
        let Some(root) = self.logs else { return Ok(Ok(None)) };
        let key = index.0.to_be_bytes();
        let mut result = Ok(None);
        self.walk(root, Some(&key), &mut |event| {
            match event {
                TreeEvent::Lost(lost) => result = Err(lost.reason),
                TreeEvent::Item(item) if item.key < &key[..] => {}
                TreeEvent::Item(item) => match decode_item(&item) {
                    decoded if item.key == key => {
                        result = decoded.map(|record| Some(take(record))).map_err(|bad| bad.detail);
                        return ControlFlow::Break(());
                    }
                    Ok(_) if item.in_bounds => return ControlFlow::Break(()),
                    // An item with a damaged key does not show whether the entry still follows.
                    _ => {}
                },
            }
            ControlFlow::Continue(())
        })?;
        Ok(result)
    }

    /// Finds the lowest and the highest good entry, starting at the page with the key `from`. With `first_page_only`,
    /// the walk ends after the first page that has a good entry.
    fn walk_bounds(&self, from: Option<&[u8]>, first_page_only: bool) -> Result<EntryBounds, WalkError> {
        let mut bounds = EntryBounds::default();
        let Some(root) = self.logs else { return Ok(bounds) };
        let mut page = 0;
        self.walk(root, from, &mut |event| {
            match event {
                TreeEvent::Item(item) if first_page_only && bounds.span.is_some() && item.page != page => {
                    return ControlFlow::Break(());
                }
                TreeEvent::Item(item) => match decode_item(&item) {
                    Ok(record) if item.in_bounds => {
                        let (first, last) = bounds.span.unwrap_or((record.index, record.index));
                        bounds.span = Some((first.min(record.index), last.max(record.index)));
                        page = item.page;
                    }
                    _ => bounds.has_damage = true,
                },
                TreeEvent::Lost(_) => bounds.has_damage = true,
            }
            ControlFlow::Continue(())
        })?;
        Ok(bounds)
    }

    /// Returns the first and the last good entry of the log.
    ///
    /// The last page is enough to find the end, unless there is damage. The whole log is then walked from the front, as
    /// a scan will do, because a page that two branches lead to belongs to the branch that is visited first.
    fn bounds(&self) -> IndexSpan {
        // If the root cannot be used, the first scan reports that.
        let mut at_end = self.walk_bounds(Some(&[0xff; 8]), false).unwrap_or_default();
        if at_end.span.is_none() || at_end.has_damage {
            at_end = self.walk_bounds(None, false).unwrap_or_default();
        }
        let (first, _) = self.walk_bounds(None, true).unwrap_or_default().span?;
        let (_, last) = at_end.span?;
        Some((first, last))
    }

    /// Reads the stable store, and adds a note for each part of it that cannot be read.
    fn stable(&self, notes: &mut Vec<String>) -> Stable {
        let mut stable = Stable::default();
        let Some(root) = self.conf else { return stable };
        let take = &mut |key: &[u8], value: &[u8]| stable.take(key, value, u64::from_be_bytes);
        let lost = self.bolt.pairs(&self.meta, root, take).unwrap_or_else(|error| vec![error.to_string()]);
        notes.extend(lost.iter().map(|lost| format!("the stable store is damaged: {lost}")));
        stable
    }
}

impl RaftDb {
    /// Reads the meta pages, the buckets, and both ends of the log.
    pub fn open(bolt: &Bolt) -> Result<Self, EvidenceError> {
        let opened = bolt.newest(|bolt| {
            let (view, mut remarks) = View::of(bolt)?;
            let stable = view.stable(&mut remarks.notes);
            let bounds = view.bounds();
            let newest = Mutex::new(view.clone());
            Ok(RaftDb { opened: view, bounds, stable, newest, remarks, unaccounted: OnceLock::new() })
        });
        opened.unwrap_or_else(|| Err(busy_error(bolt)))
    }

    pub fn bolt(&self) -> &Bolt {
        &self.opened.bolt
    }

    /// Returns the number and the content of the meta page that was used when the file was opened.
    pub fn meta(&self) -> (usize, &Meta) {
        (self.opened.active, &self.opened.meta)
    }

    /// Returns the leaf pages on which every element is an entry of the log. `salvage` can skip those pages, whereas
    /// any other page may hold entries that the log does not have.
    pub fn whole_pages(&self) -> PageSet {
        let mut whole = PageSet::default();
        let mut mixed = PageSet::default();
        let view = &self.opened;
        let Some(root) = view.logs else { return whole };
        // If a server writes or the tree is damaged, the set is smaller, and `salvage` merely has more work.
        let _ = view.walk(root, None, &mut |event| {
            if let TreeEvent::Item(item) = event {
                if item.in_bounds && decode_item(&item).is_ok() {
                    whole.insert(item.page);
                } else {
                    mixed.insert(item.page);
                }
            }
            ControlFlow::Continue(())
        });
        whole - mixed
    }

    /// Returns a reason why entries may be missing although a scan has met no damage.
    fn unaccounted(&self) -> Option<String> {
        // The user already knows that entries may be missing.
        if !self.remarks.doubts.is_empty() {
            return None;
        }
        let view = &self.opened;
        let roots: Vec<Root> = [view.logs, view.conf].into_iter().flatten().collect();
        self.unaccounted.get_or_init(|| view.bolt.unaccounted(&view.meta, &roots)).clone()
    }

    /// Prepares a scan to continue in `view`, a newer state of the file. Fails if that state lacks the entry that the
    /// scan reported last or, if it has reported none, the first entry that it wants.
    fn resume(&self, view: &View, scan: &mut Scan<'_>) -> Result<(), EvidenceError> {
        let (first, last) = self.bounds.unwrap_or_default();
        let wanted = first.max(scan.start);
        let is_gone = match scan.last {
            Some((index, term)) => view.find(index, |record| record.term).is_ok_and(|found| found != Ok(Some(term))),
            None if self.bounds.is_none() || wanted > last => false,
            None => view.walk_bounds(None, true).is_ok_and(|now| now.span.is_none_or(|(first, _)| first > wanted)),
        };
        if is_gone {
            let what = format!("removed or replaced entries around {wanted}");
            return Err(EvidenceError::overtaken(view.bolt.file().path(), &what));
        }
        // This also forgets pending damage, which may only have been a page that the server was writing.
        scan.sequence.stop_at(last);
        Ok(())
    }

    /// Reads the file's newest state in place of the outdated `view`, and remembers it for later reads.
    fn reopen(&self, view: &View) -> Result<View, EvidenceError> {
        let (newer, _) = view.bolt.newest(View::of).unwrap_or_else(|| Err(busy_error(&view.bolt)))?;
        *self.newest.lock().unwrap_or_else(PoisonError::into_inner) = newer.clone();
        Ok(newer)
    }

    fn newest(&self) -> View {
        self.newest.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

fn busy_error(bolt: &Bolt) -> EvidenceError {
    let detail = "a server writes to it faster than it can be read; give a copy made by `nomad operator snapshot save` \
                  or of the stopped server";
    EvidenceError::Unreadable { path: bolt.file().path().into(), detail: detail.into() }
}

impl Log for RaftDb {
    fn bounds(&self) -> IndexSpan {
        self.bounds
    }

    fn scan(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        if range.is_empty() {
            return Ok(());
        }
        let start = *range.start();
        let end = *range.end();
        let starts_inside = self.bounds.is_some_and(|(first, _)| start > first);
        let mut view = self.newest();
        let sequence = Sequence::new(starts_inside.then_some(start), end, sink);
        let mut scan = Scan { sequence, start, last: None, is_resumed: false, misplaced_page: None };
        if view.meta.txid != self.opened.meta.txid {
            self.resume(&view, &mut scan)?;
        }
        for _ in 0..ATTEMPTS {
            let Some(root) = view.logs else { return Ok(()) };
            let mut has_stopped = false;
            let walk_start = scan.start;
            let from = walk_start.0.to_be_bytes();
            let walked = view.walk(root, Some(&from), &mut |event| {
                // The page that has the start can also have earlier entries.
                if matches!(&event, TreeEvent::Item(item) if item.in_bounds && is_before(item, walk_start)) {
                    return ControlFlow::Continue(());
                }
                let flow = scan.take(event, view.meta.page_size.into());
                has_stopped = flow.is_break();
                flow
            });
            match walked {
                Ok(()) if has_stopped => return Ok(()),
                Ok(()) => {
                    let flow = scan.sequence.finish(None);
                    if flow.is_continue()
                        && self.bounds.is_none_or(|(_, last)| end > last)
                        && let Some(detail) = self.unaccounted()
                    {
                        // The scan ends here, so it does not matter whether the sink asks to stop.
                        let _ = sink(Scanned::Damaged(Damage::somewhere(detail)));
                    }
                    return Ok(());
                }
                Err(WalkError::Root(error)) => {
                    return Err(view.unreadable(format!("the log cannot be read: {error}; try `logs --salvage`")));
                }
                Err(WalkError::Changed) => {
                    view = self.reopen(&view)?;
                    self.resume(&view, &mut scan)?;
                    scan.is_resumed = true;
                    if scan.start == walk_start {
                        std::thread::sleep(BETWEEN_ATTEMPTS);
                    }
                }
            }
        }
        Err(busy_error(&view.bolt))
    }

    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        let mut view = self.newest();
        for _ in 0..ATTEMPTS {
            let detail = match view.find(index, |record| record.data.to_vec()) {
                Ok(Ok(data)) => return Ok(data),
                Ok(Err(detail)) => detail,
                Err(WalkError::Root(error)) => error.to_string(),
                Err(WalkError::Changed) => {
                    view = self.reopen(&view)?;
                    continue;
                }
            };
            return Err(view.unreadable(format!("entry {index} cannot be read: {detail}")));
        }
        Err(busy_error(&view.bolt))
    }
}

/// The progress of a scan, which continues over several states of the file if a server writes to it.
struct Scan<'s> {
    sequence: Sequence<'s>,
    /// The first index that has not been reported yet.
    start: Index,
    /// The index and the term of the entry that was reported last.
    last: Option<Position>,
    /// True once the file has changed during a walk.
    is_resumed: bool,
    /// The last page that was reported for holding misplaced entries. Each such page is reported only once.
    misplaced_page: Option<u64>,
}

impl Scan<'_> {
    fn take(&mut self, event: TreeEvent<'_>, page_size: u64) -> ControlFlow<()> {
        let item = match event {
            TreeEvent::Lost(lost) => {
                self.sequence.hole(damage_of(lost, page_size));
                return ControlFlow::Continue(());
            }
            TreeEvent::Item(item) => item,
        };
        match decode_item(&item) {
            Ok(record) if record.index < self.start => ControlFlow::Continue(()),
            Ok(record) if item.in_bounds && !self.sequence.is_past(record.index) => {
                self.start = record.index.next();
                self.last = Some((record.index, record.term));
                self.sequence.entry(record)
            }
            Ok(record) => {
                if self.misplaced_page != Some(item.page) {
                    self.misplaced_page = Some(item.page);
                    let detail =
                        format!("page {} holds entry {}, which does not belong there", item.page, record.index);
                    self.sequence.hole(Damage { offset: Some(item.offset), ..Damage::somewhere(detail) });
                }
                ControlFlow::Continue(())
            }
            // This bad entry was already reported from an older state of the file.
            Err(bad) if self.is_resumed && bad.key.is_some_and(|key| self.sequence.is_past(key)) => {
                ControlFlow::Continue(())
            }
            Err(bad) => self.sequence.bad(bad),
        }
    }
}

/// Returns true if an item lies before `start`. That is false if only its damaged key does, and the entry in it is a
/// later one.
fn is_before(item: &Item<'_>, start: Index) -> bool {
    let Ok(key) = item.key.try_into().map(u64::from_be_bytes) else { return false };
    if key >= start.0 {
        return false;
    }
    match decode_item(item) {
        Err(BadEntry { inner: Some(inner), .. }) => inner < start,
        _ => true,
    }
}

/// Decodes an item of the log's bucket. An entry is good if its key is its index, its envelope can be decoded, and none
/// of its sectors was lost.
fn decode_item<'a>(item: &Item<'a>) -> Result<Record<'a>, BadEntry> {
    let key = item.key.try_into().ok().map(u64::from_be_bytes);
    let bad = |kind, inner, detail| BadEntry { kind, key: key.map(Index), inner, offset: item.offset, detail };
    let index = match key {
        Some(index) if !item.is_bucket => index,
        _ => {
            let detail = format!("page {}: a key of {} bytes is no index", item.page, item.key.len());
            return Err(bad(DamageKind::KeyMismatch, None, detail));
        }
    };
    match raft_log::decode(item.value) {
        Ok(record) if record.index.0 == index && !sector::is_lost(item.value, item.offset, record.data) => Ok(record),
        Ok(record) if record.index.0 == index => {
            let detail = format!("{SECTOR} bytes of entry {index} are zeros, as a disk leaves a sector that it lost");
            Err(bad(DamageKind::UndecodableEntry, None, detail))
        }
        Ok(record) => {
            let detail = format!("the entry stored as {index} says that it is {}", record.index);
            Err(bad(DamageKind::KeyMismatch, Some(record.index), detail))
        }
        Err(error) => {
            let detail = format!("the entry stored as {index} cannot be decoded: {error}");
            Err(bad(DamageKind::UndecodableEntry, None, detail))
        }
    }
}

fn damage_of(lost: LostKeys, page_size: u64) -> Damage {
    let index = |key: Option<Vec<u8>>| key.and_then(|key| key.try_into().ok()).map(u64::from_be_bytes).map(Index);
    Damage {
        first: index(lost.from),
        last: index(lost.to).filter(|to| *to > Index(0)).map(Index::prev),
        // A damaged page ID can be so large that the offset overflows.
        offset: Some(lost.page.checked_mul(page_size).unwrap_or_default()),
        ..Damage::somewhere(lost.reason)
    }
}

/// Returns a remark for each invalid meta page. It is a doubt if that page may have been the newer one.
fn meta_remarks(bolt: &Bolt) -> Remarks {
    let mut remarks = Remarks::default();
    for (n, page) in bolt.metas().pages.iter().enumerate() {
        let Err(error) = page else { continue };
        let text = format!("meta page {n} is not valid: {error}; the other one is used");
        if bolt.is_older(n) {
            remarks.notes.push(text);
        } else {
            remarks.doubts.push(format!("{text}, and the newest entries may be missing"));
        }
    }
    remarks
}

/// If the file has a stable store but no log, this assumes that the other bucket is the log with a damaged name, and
/// renames it. Returns the damaged name.
fn repair_logs_name(buckets: &mut Buckets) -> Option<String> {
    if buckets.root(LOGS).is_some() || buckets.root(CONF).is_none() {
        return None;
    }
    let bucket = buckets.found.iter_mut().find(|bucket| bucket.name != CONF.as_bytes())?;
    let name = std::mem::replace(&mut bucket.name, LOGS.into());
    Some(String::from_utf8_lossy(&name).into_owned())
}

/// Returns the number and the content of the meta page to use, with its buckets. That is the active page, or the older
/// one if the active page's log cannot be read. If neither log can be read, it is the first page that has any buckets.
fn choose_state(bolt: &Bolt, doubts: &mut Vec<String>) -> Result<(usize, Meta, Buckets), EvidenceError> {
    let active = bolt.metas().active();
    // If the other meta page is invalid, it may have been the newer one.
    let torn = bolt.metas().pages[1 - active].as_ref().err();
    let mut reasons = Vec::new();
    if let Some(error) = torn {
        reasons.push(format!("meta page {} is not valid: {error}", 1 - active));
    }
    let mut partial = None;
    for n in [active, 1 - active] {
        let Ok(meta) = &bolt.metas().pages[n] else { continue };
        match usable_buckets(bolt, meta) {
            // An older state without entries would hide that the log had any.
            Ok(buckets) if (n != active || torn.is_some()) && is_empty(bolt, meta, &buckets) => {
                reasons.push(format!("the state before it (transaction {}) has no entries", meta.txid));
            }
            Ok(buckets) => {
                if n != active {
                    let detail = reasons.join("; ");
                    doubts.push(format!("the newest state cannot be read ({detail}); this is the one before it"));
                }
                return Ok((n, *meta, buckets));
            }
            Err((reason, buckets)) => {
                reasons.push(reason);
                if partial.is_none()
                    && let Some(buckets) = buckets
                {
                    partial = Some((n, *meta, buckets));
                }
            }
        }
    }
    if let Some(partial) = partial {
        return Ok(partial);
    }
    let detail = format!("no state of the file can be read: {}; try `logs --salvage`", reasons.join("; "));
    Err(EvidenceError::Unreadable { path: bolt.file().path().into(), detail })
}

/// Returns the buckets of a state, if the root of its log can be read or it has no log. The error has the reason, and
/// the buckets if they could be listed.
fn usable_buckets(bolt: &Bolt, meta: &Meta) -> Result<Buckets, (String, Option<Buckets>)> {
    let buckets = bolt.buckets(meta).map_err(|error| (error.to_string(), None))?;
    let reason = match buckets.root(LOGS) {
        Some(root) => match bolt.pager(meta).root(root) {
            Ok(_) => return Ok(buckets),
            Err(error) => error.to_string(),
        },
        None if buckets.lost.is_empty() => return Ok(buckets),
        None => buckets.lost.join("; "),
    };
    Err((reason, Some(buckets)))
}

/// Returns true if the state has no entry. It is false for the file of another program, so that
/// [`foreign_file_error`] can explain that file.
fn is_empty(bolt: &Bolt, meta: &Meta, buckets: &Buckets) -> bool {
    if is_foreign(buckets) {
        return false;
    }
    let Some(root) = buckets.root(LOGS) else { return true };
    bolt.pager(meta).root(root).is_ok_and(|page| page.count() == 0)
}

/// Returns true if the file has buckets, but none of those of a `raft.db`.
fn is_foreign(buckets: &Buckets) -> bool {
    buckets.root(LOGS).is_none() && buckets.root(CONF).is_none() && !buckets.found.is_empty()
}

fn foreign_file_error(bolt: &Bolt, buckets: &Buckets) -> EvidenceError {
    let names = buckets.names();
    let what = if buckets.root("wal-meta").is_some() {
        "it describes a write-ahead log; give the directory that holds it"
    } else if buckets.root("meta").is_some() || buckets.root("allocations").is_some() {
        "it looks like a client's state.db; give the server's raft.db"
    } else if buckets.root("config").is_some() && buckets.root("data").is_some() {
        "it looks like Vault's vault.db; give a Nomad server's raft.db"
    } else {
        "give a server's raft.db"
    };
    let detail = format!("this bolt file holds no raft log but the buckets {names}: {what}");
    EvidenceError::NotEvidence { path: bolt.file().path().into(), detail }
}
