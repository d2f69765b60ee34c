//! raft-boltdb: the log and the stable store in the buckets of one bolt file (storage.md 3.1, 3.2).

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

/// A `raft.db`.
///
/// A server may be writing to it. Everything is read from one state of the file and believed only
/// when that state is still the newest afterwards; else it is read again from a newer one. The
/// log's end is where it was when the file was opened.
#[derive(Debug)]
pub struct RaftDb {
    opened: View,
    bounds: IndexSpan,
    pub stable: Stable,
    /// The newest state that is known.
    newest: Mutex<View>,
    pub remarks: Remarks,
    /// See [`Bolt::unaccounted`].
    unaccounted: OnceLock<Option<String>>,
}

/// One state of the file.
#[derive(Clone, Debug)]
struct View {
    bolt: Bolt,
    active: usize,
    meta: Meta,
    logs: Option<Root>,
    conf: Option<Root>,
}

impl View {
    /// The newest state of a file that can be read, with notes.
    fn of(bolt: &Bolt) -> Result<(View, Remarks), EvidenceError> {
        let mut remarks = meta_remarks(bolt);
        let Remarks { notes, doubts } = &mut remarks;
        let (active, meta, mut buckets) = choose_state(bolt, doubts)?;
        if let Some(name) = mend_name(&mut buckets) {
            doubts.push(format!("the name of a bucket is damaged: {name:?} is read as {LOGS:?}"));
        }
        let logs = buckets.root(LOGS);
        let conf = buckets.root(CONF);
        if is_foreign(&buckets) {
            return Err(foreign(bolt, &buckets));
        }
        if logs.is_none() && buckets.lost.is_empty() {
            notes.push("the file has no log yet: no server has used it".into());
        }
        doubts.extend(buckets.lost.iter().map(|lost| format!("the list of buckets is damaged: {lost}")));
        let need = u64::from(meta.page_size).saturating_mul(meta.high_water);
        if bolt.file().len() < need {
            let len = bolt.file().len();
            notes.push(format!("the file is cut short: {len} bytes, where its meta page tells of {need}"));
        }
        Ok((View { bolt: bolt.clone(), active, meta, logs, conf }, remarks))
    }

    fn walk(&self, root: Root, from: Option<&[u8]>, sink: &mut tree::Sink<'_>) -> Result<(), WalkError> {
        self.bolt.walk(&self.meta, root, from, sink)
    }

    fn unreadable(&self, detail: String) -> EvidenceError {
        EvidenceError::Unreadable { path: self.bolt.file().path().into(), detail }
    }

    /// What `take` makes of an entry, if the log holds it; or why it cannot be read.
    fn find<T>(&self, index: Index, take: impl Fn(Record<'_>) -> T) -> Result<Result<Option<T>, String>, WalkError> {
        let Some(root) = self.logs else { return Ok(Ok(None)) };
        let key = index.0.to_be_bytes();
        let mut found = Ok(None);
        self.walk(root, Some(&key), &mut |met| {
            match met {
                TreeEvent::Lost(lost) => found = Err(lost.reason),
                TreeEvent::Item(item) if item.key < &key[..] => {}
                TreeEvent::Item(item) => match judge(&item) {
                    judged if item.key == key => {
                        found = judged.map(|record| Some(take(record))).map_err(|bad| bad.detail);
                        return ControlFlow::Break(());
                    }
                    Ok(_) if item.in_bounds => return ControlFlow::Break(()),
                    // A damaged key says nothing of what comes behind it.
                    _ => {}
                },
            }
            ControlFlow::Continue(())
        })?;
        Ok(found)
    }

    /// The lowest and the highest good entry from the key `from` on, or only of the first page with any; and whether
    /// damage was met.
    fn extent(&self, from: Option<&[u8]>, one_page: bool) -> Result<(IndexSpan, bool), WalkError> {
        let Some(root) = self.logs else { return Ok((None, false)) };
        let mut found = None;
        let mut page = 0;
        let mut damaged = false;
        self.walk(root, from, &mut |met| {
            match met {
                TreeEvent::Item(item) if one_page && found.is_some() && item.page != page => {
                    return ControlFlow::Break(());
                }
                TreeEvent::Item(item) => match judge(&item) {
                    Ok(record) if item.in_bounds => {
                        let (first, last) = found.unwrap_or((record.index, record.index));
                        found = Some((first.min(record.index), last.max(record.index)));
                        page = item.page;
                    }
                    _ => damaged = true,
                },
                TreeEvent::Lost(_) => damaged = true,
            }
            ControlFlow::Continue(())
        })?;
        Ok((found, damaged))
    }

    /// The first and the last good entry of the log. A page that two branches lead to belongs to the one that is met
    /// first, so that behind damage the end is where a walk from the front comes to it.
    fn bounds(&self) -> IndexSpan {
        // A root that cannot be used is told by the first scan.
        let extent = |from, one_page| self.extent(from, one_page).unwrap_or_default();
        let last = match extent(Some(&[0xff; 8]), false) {
            (Some(last), false) => Some(last),
            _ => extent(None, false).0,
        };
        Some((extent(None, true).0?.0, last?.1))
    }

    /// The stable store; what of it cannot be read becomes a note.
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
    /// Reads the meta pages and the buckets, and both ends of the log.
    pub fn open(bolt: &Bolt) -> Result<Self, EvidenceError> {
        let opened = bolt.newest(|bolt| {
            let (view, mut remarks) = View::of(bolt)?;
            let stable = view.stable(&mut remarks.notes);
            let bounds = view.bounds();
            let newest = Mutex::new(view.clone());
            Ok(RaftDb { opened: view, bounds, stable, newest, remarks, unaccounted: OnceLock::new() })
        });
        opened.unwrap_or_else(|| Err(busy(bolt)))
    }

    pub fn bolt(&self) -> &Bolt {
        &self.opened.bolt
    }

    pub fn meta(&self) -> (usize, &Meta) {
        (self.opened.active, &self.opened.meta)
    }

    /// The leaf pages of which every element is an entry of the log. What such a page holds needs no
    /// carving; a page with something else on it may hold more than the log tells.
    pub fn whole_pages(&self) -> PageSet {
        let mut whole = PageSet::default();
        let mut others = PageSet::default();
        let view = &self.opened;
        let Some(root) = view.logs else { return whole };
        // Beside a writing server or past damage the set is smaller, and more is carved and compared.
        let _ = view.walk(root, None, &mut |met| {
            if let TreeEvent::Item(item) = met {
                let good = item.in_bounds && judge(&item).is_ok();
                if good { &mut whole } else { &mut others }.insert(item.page);
            }
            ControlFlow::Continue(())
        });
        whole - others
    }

    /// Why entries may be missing though no damage was met.
    fn unaccounted(&self) -> Option<String> {
        let view = &self.opened;
        let roots: Vec<Root> = view.logs.into_iter().chain(view.conf).collect();
        let account = || view.bolt.unaccounted(&view.meta, &roots).filter(|_| self.remarks.doubts.is_empty());
        self.unaccounted.get_or_init(account).clone()
    }

    /// Lets a scan go on in a newer state of the file. An error where that does not hold the entry that was told last,
    /// or not the first one that is wanted.
    fn resume(&self, view: &View, pass: &mut Pass<'_>) -> Result<(), EvidenceError> {
        let (first, last) = self.bounds.unwrap_or_default();
        let wanted = first.max(pass.start);
        let begins_later = |found: IndexSpan| found.is_none_or(|(first, _)| first > wanted);
        let gone = match pass.last {
            Some((index, term)) => view.find(index, |record| record.term).is_ok_and(|found| found != Ok(Some(term))),
            None if self.bounds.is_none() || wanted > last => false,
            None => view.extent(None, true).is_ok_and(|(found, _)| begins_later(found)),
        };
        if gone {
            let what = format!("removed or replaced entries around {wanted}");
            return Err(EvidenceError::overtaken(view.bolt.file().path(), &what));
        }
        // Pages that were only seen while the server wrote are no damage.
        pass.sequence.stop_at(last);
        Ok(())
    }

    /// A newer state of the file than `view`, for this and for later reads.
    fn again(&self, view: &View) -> Result<View, EvidenceError> {
        let (newer, _) = view.bolt.newest(View::of).unwrap_or_else(|| Err(busy(&view.bolt)))?;
        *self.newest.lock().unwrap_or_else(PoisonError::into_inner) = newer.clone();
        Ok(newer)
    }

    fn newest(&self) -> View {
        self.newest.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

fn busy(bolt: &Bolt) -> EvidenceError {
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
        let inside = self.bounds.is_some_and(|(first, _)| start > first);
        let mut view = self.newest();
        let sequence = Sequence::new(inside.then_some(start), end, sink);
        let mut pass = Pass { sequence, start, last: None, again: false, misplaced: None };
        if view.meta.txid != self.opened.meta.txid {
            self.resume(&view, &mut pass)?;
        }
        for _ in 0..ATTEMPTS {
            let Some(root) = view.logs else { return Ok(()) };
            let mut broken = false;
            let before = pass.start;
            let from = before.0.to_be_bytes();
            let walked = view.walk(root, Some(&from), &mut |met| {
                // The page on which the start lies may begin before it.
                if matches!(&met, TreeEvent::Item(item) if item.in_bounds && is_before(item, before)) {
                    return ControlFlow::Continue(());
                }
                let flow = pass.take(met, view.meta.page_size.into());
                broken = flow.is_break();
                flow
            });
            match walked {
                Ok(()) if broken => return Ok(()),
                Ok(()) => {
                    let flow = pass.sequence.finish(None);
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
                    view = self.again(&view)?;
                    self.resume(&view, &mut pass)?;
                    pass.again = true;
                    if pass.start == before {
                        std::thread::sleep(BETWEEN_ATTEMPTS);
                    }
                }
            }
        }
        Err(busy(&view.bolt))
    }

    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        let mut view = self.newest();
        for _ in 0..ATTEMPTS {
            let detail = match view.find(index, |record| record.data.to_vec()) {
                Ok(Ok(data)) => return Ok(data),
                Ok(Err(detail)) => detail,
                Err(WalkError::Root(error)) => error.to_string(),
                Err(WalkError::Changed) => {
                    view = self.again(&view)?;
                    continue;
                }
            };
            return Err(view.unreadable(format!("entry {index} cannot be read: {detail}")));
        }
        Err(busy(&view.bolt))
    }
}

/// A scan, which goes on over several states of the file where a server writes meanwhile.
struct Pass<'s> {
    sequence: Sequence<'s>,
    /// The first index that has not been told.
    start: Index,
    /// The entry that was told last, with its term.
    last: Option<Position>,
    /// This is not the first state of the file.
    again: bool,
    /// The page of which it has been told that it holds foreign entries.
    misplaced: Option<u64>,
}

impl Pass<'_> {
    fn take(&mut self, met: TreeEvent<'_>, page_size: u64) -> ControlFlow<()> {
        let item = match met {
            TreeEvent::Lost(lost) => {
                self.sequence.hole(hole(lost, page_size));
                return ControlFlow::Continue(());
            }
            TreeEvent::Item(item) => item,
        };
        match judge(&item) {
            Ok(record) if record.index < self.start => ControlFlow::Continue(()),
            Ok(record) if item.in_bounds && !self.sequence.is_past(record.index) => {
                self.start = record.index.next();
                self.last = Some((record.index, record.term));
                self.sequence.entry(record)
            }
            Ok(record) => {
                if self.misplaced != Some(item.page) {
                    self.misplaced = Some(item.page);
                    let detail =
                        format!("page {} holds entry {}, which does not belong there", item.page, record.index);
                    self.sequence.hole(Damage { offset: Some(item.offset), ..Damage::somewhere(detail) });
                }
                ControlFlow::Continue(())
            }
            // Met again in a newer state of the file.
            Err(bad) if self.again && bad.key.is_some_and(|key| self.sequence.is_past(key)) => {
                ControlFlow::Continue(())
            }
            Err(bad) => self.sequence.bad(bad),
        }
    }
}

/// Whether an item lies before `start`, and holds nothing from behind it that a damaged key has put there.
fn is_before(item: &Item<'_>, start: Index) -> bool {
    let key = item.key.try_into().map(u64::from_be_bytes);
    key.is_ok_and(|key| key < start.0) && judge(item).err().and_then(|bad| bad.inner).is_none_or(|inner| inner < start)
}

/// An entry is good when its key is its index and its envelope is whole.
fn judge<'a>(item: &Item<'a>) -> Result<Record<'a>, BadEntry> {
    let key = item.key.try_into().ok().map(u64::from_be_bytes);
    let bad = |kind, inner, detail| BadEntry { kind, key: key.map(Index), inner, offset: item.offset, detail };
    let Some(index) = key.filter(|_| !item.is_bucket) else {
        let detail = format!("page {}: a key of {} bytes is no index", item.page, item.key.len());
        return Err(bad(DamageKind::KeyMismatch, None, detail));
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

fn hole(lost: LostKeys, page_size: u64) -> Damage {
    let index = |key: Option<Vec<u8>>| key.and_then(|key| key.try_into().ok()).map(u64::from_be_bytes).map(Index);
    Damage {
        first: index(lost.from),
        last: index(lost.to).filter(|to| *to > Index(0)).map(Index::prev),
        // A damaged number of a page may lie beyond every file.
        offset: Some(lost.page.checked_mul(page_size).unwrap_or_default()),
        ..Damage::somewhere(lost.reason)
    }
}

/// What is wrong with the meta pages. One that is not valid may have been the newer one.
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

/// Gives the bucket beside the stable store the name of the log, where there is no log; its name until then.
fn mend_name(buckets: &mut Buckets) -> Option<String> {
    if buckets.root(LOGS).is_some() || buckets.root(CONF).is_none() {
        return None;
    }
    let other = buckets.found.iter_mut().find(|bucket| bucket.name != CONF.as_bytes())?;
    let name = std::mem::replace(&mut other.name, LOGS.into());
    Some(String::from_utf8_lossy(&name).into_owned())
}

/// The active state, or the older one where the active one's buckets cannot be read.
fn choose_state(bolt: &Bolt, doubts: &mut Vec<String>) -> Result<(usize, Meta, Buckets), EvidenceError> {
    let active = bolt.metas().active();
    // The meta page that is not valid may have been the newer one.
    let torn = bolt.metas().pages[1 - active].as_ref().err();
    let mut reasons: Vec<String> =
        torn.iter().map(|error| format!("meta page {} is not valid: {error}", 1 - active)).collect();
    let mut partial = None;
    for n in [active, 1 - active] {
        let Ok(meta) = &bolt.metas().pages[n] else { continue };
        match state_of(bolt, meta) {
            // An older state without a log would hide that there was one.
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
                partial = partial.or(buckets.map(|buckets| (n, *meta, buckets)));
            }
        }
    }
    if let Some(partial) = partial {
        return Ok(partial);
    }
    let detail = format!("no state of the file can be read: {}; try `logs --salvage`", reasons.join("; "));
    Err(EvidenceError::Unreadable { path: bolt.file().path().into(), detail })
}

/// The buckets of a state whose log can at least be begun; else why not, and what there is.
fn state_of(bolt: &Bolt, meta: &Meta) -> Result<Buckets, (String, Option<Buckets>)> {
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

/// Whether the state has no entry. One that has other buckets than a raft.db is of another program, which
/// [`foreign`] tells.
fn is_empty(bolt: &Bolt, meta: &Meta, buckets: &Buckets) -> bool {
    if is_foreign(buckets) {
        return false;
    }
    let root = buckets.root(LOGS).map(|root| bolt.pager(meta).root(root));
    root.is_none_or(|page| page.is_ok_and(|page| page.count() == 0))
}

fn is_foreign(buckets: &Buckets) -> bool {
    buckets.root(LOGS).is_none() && buckets.root(CONF).is_none() && !buckets.found.is_empty()
}

fn foreign(bolt: &Bolt, buckets: &Buckets) -> EvidenceError {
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
