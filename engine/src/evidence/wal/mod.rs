//! This module reads the write-ahead log of Nomad 2.0 and newer (docs/nomad/storage.md 5). It does not open the log the
//! way a server does, because that would repair the tail and delete segments.
//!
//! `meta` reads the list of segments from `wal-meta.db`. `parts` matches that list to the files, and `segment` decodes
//! and verifies one file. `Wal` presents all segments as one log.

pub mod meta;
pub mod parts;
pub mod segment;

use std::ops::{ControlFlow, RangeInclusive};

use super::bolt::facts::{BoltFacts, Stable};
use super::bolt::patiently;
use super::log::{Damage, DamageKind, EvidenceError, Log, LogSink, Remarks};
use super::place::Dir;
use super::sequence::{BadEntry, Sequence};
use crate::types::{Index, IndexSpan};
use meta::WalMeta;
use parts::{SegmentFile, SegmentPart};
use segment::{EntrySpan, Segment};

/// The file that lists the segments.
pub const META: &str = "wal-meta.db";

/// The number of attempts to find the newest segment's file before it counts as missing. A server lists a segment
/// before it creates the file.
const LOOKS_FOR_NEWEST: u32 = 100;

#[derive(Clone, Debug)]
pub struct Wal {
    pub(super) dir: Dir,
    pub(super) path: String,
    pub(super) parts: Vec<SegmentPart>,
    /// Segments that the log does not count any more.
    pub(super) orphans: Vec<SegmentFile>,
    pub(super) size: u64,
    bounds: IndexSpan,
    pub(super) stable: Stable,
    pub(super) bolt: Option<BoltFacts>,
    pub(super) remarks: Remarks,
}

/// True for a directory that holds segments or the list of them.
pub fn is_wal(dir: &Dir) -> bool {
    dir.file(META).is_some() || dir.list().iter().any(|(name, _)| segment::parse_name(name).is_some())
}

/// What a directory holds at one moment.
struct Listing {
    /// The list of segments, or why there is none.
    metadata: Result<WalMeta, String>,
    files: Vec<SegmentFile>,
    size: u64,
    remarks: Remarks,
}

impl Listing {
    /// Reads the list, then the files, and the list once more: a server lists a segment before it makes it, and takes it
    /// off the list before it removes it, so the files are those of a list that is the same before and after.
    fn of(dir: &Dir) -> Self {
        let mut metadata = read_metadata(dir);
        let mut looks = if matches!(dir, Dir::Disk(_)) { LOOKS_FOR_NEWEST } else { 1 };
        let mut listing = || {
            let mut remarks = Remarks::default();
            let (files, size) = parts::segment_files(dir, &mut remarks.notes);
            let before = std::mem::replace(&mut metadata, read_metadata(dir));
            let same = match (&before, &metadata) {
                (Ok(before), Ok(after)) => before.segments == after.segments,
                (before, after) => before.is_err() && after.is_err(),
            };
            looks = looks.saturating_sub(1);
            let newest = before.as_ref().ok().and_then(|meta| meta.segments.last());
            let is_made = looks == 0 || newest.is_none_or(|newest| files.iter().any(|file| file.is_whole(newest)));
            (Listing { metadata: before, files, size, remarks }, same && is_made)
        };
        let settled = patiently(|| Some(listing()).filter(|(_, settled)| *settled));
        settled.map(|(listing, _)| listing).unwrap_or_else(|| {
            let (mut listing, _) = listing();
            let doubt = "a server changes the log faster than it can be listed; give a copy";
            listing.remarks.doubts.push(doubt.into());
            listing
        })
    }
}

fn read_metadata(dir: &Dir) -> Result<WalMeta, String> {
    let file = dir.file(META).ok_or("the file is not there")?;
    meta::read(file.open().map_err(|error| error.to_string())?)
}

impl Wal {
    /// Reads the metadata, or goes by the segments' names where there is none.
    pub fn open(dir: &Dir) -> Result<Self, EvidenceError> {
        Self::open_after(dir, &[])
    }

    /// The log as it is now. Batches that were verified before are not read again.
    pub(super) fn reopen(&self) -> Result<Self, EvidenceError> {
        Self::open_after(&self.dir, &self.parts)
    }

    /// Returns a copy of this log that includes the entries appended to its segments since they were last read. This
    /// works even if the server has deleted the segments.
    pub(super) fn read_on(&self) -> Self {
        let mut wal = self.clone();
        for part in &mut wal.parts {
            part.read_on_from(&self.parts);
        }
        wal.find_bounds();
        wal
    }

    fn open_after(dir: &Dir, earlier: &[SegmentPart]) -> Result<Self, EvidenceError> {
        let Listing { metadata, files, size, remarks } = Listing::of(dir);
        let mut wal = Wal {
            dir: dir.clone(),
            path: dir.shown(),
            parts: Vec::new(),
            orphans: Vec::new(),
            size,
            bounds: None,
            stable: Stable::default(),
            bolt: None,
            remarks,
        };
        let metadata = metadata.and_then(|meta| {
            if meta.segments.is_empty() && !files.is_empty() { Err("it lists no segment".into()) } else { Ok(meta) }
        });
        match metadata {
            Ok(WalMeta { facts, segments, stable, doubts }) => {
                wal.remarks.doubts.extend(doubts);
                wal.bolt = Some(facts);
                wal.stable = stable;
                let (parts, orphans) = parts::listed(&segments, files);
                if !orphans.is_empty() {
                    let names: Vec<String> = orphans.iter().map(|file| file.placed.shown()).collect();
                    wal.remarks.notes.push(format!(
                        "segments that the log does not count any more are not read: {}",
                        names.join(", ")
                    ));
                }
                let allotted = segments.last().map_or(0, |listed| listed.size_limit);
                if let Some(part) = parts.last() {
                    let name = part.name();
                    let first = part.first;
                    wal.remarks.doubts.extend(match part.file.as_ref().map(|file| file.placed.size()) {
                        Some(len) if len < allotted => Some(format!(
                            "the newest segment, {name}, is cut short, at {len} of {allotted} bytes: entries may be missing"
                        )),
                        Some(_) => None,
                        // It is listed before it is made, so a crash in between leaves the same.
                        None => Some(format!(
                            "the newest segment, {name}, is listed in {META} and is not there: entries from {first} on may be missing"
                        )),
                    });
                }
                wal.parts = parts;
                wal.orphans = orphans;
            }
            Err(why) => {
                if files.is_empty() {
                    let detail = format!("no segments and no list of them: {META}: {why}; give the raft dir");
                    return Err(EvidenceError::Unreadable { path: wal.path, detail });
                }
                wal.remarks.doubts.push(format!(
                    "{META} cannot be read ({why}): the segments are ordered by their names; some may be missing, and \
                     entries that the server had already deleted may be among them"
                ));
                (wal.parts, wal.orphans) = parts::unlisted(files);
            }
        }
        for part in &mut wal.parts {
            part.read_on_from(earlier);
        }
        wal.find_bounds();
        if let Some(part) = wal.parts.last().filter(|part| part.is_unwritten()) {
            wal.remarks.notes.push(format!("the newest segment, {}, has no entries yet", part.name()));
        }
        // A closed segment holds entries, and one of the newest segment's always counts.
        let has_entries =
            |part: &&SegmentPart| part.last.is_some() || part.content().is_ok_and(|found| !found.entries.is_empty());
        if let Some(part) = wal.parts.iter().find(has_entries).filter(|_| wal.bounds.is_none()) {
            let why = part.content().err().unwrap_or_else(|| "no entry in it can be read".into());
            let detail = format!("none of its segments can be read: {}: {why}; give the whole directory", part.name());
            return Err(EvidenceError::Unreadable { path: wal.path, detail });
        }
        Ok(wal)
    }

    fn find_bounds(&mut self) {
        let of_part = |part: &SegmentPart, last: bool| {
            let table = part.content().ok()?;
            let mut good = table.entries.iter().map(|place| place.index).filter(|index| part.holds(*index));
            if last { good.next_back() } else { good.next() }
        };
        let first = self.parts.iter().find_map(|part| of_part(part, false));
        let last = self.parts.iter().rev().find_map(|part| of_part(part, true));
        self.bounds = first.zip(last);
        if let Some(part) = self.parts.last().filter(|part| part.last.is_none())
            && let Ok(table) = part.content()
            && let Some(rest) = &table.rest
        {
            let at = rest.offset.unwrap_or_default();
            let index = rest.first.unwrap_or_default();
            let place = format!("behind the last commit, at byte {at} of the newest segment,");
            let why = &rest.detail;
            let Remarks { notes, doubts } = &mut self.remarks;
            if table.is_unfinished {
                notes.push(format!("{place} stands a batch from entry {index} on that does not count: {why}"));
            } else {
                doubts.push(format!("{place} entries from {index} on may be missing: {why}"));
            }
        }
    }

    /// An error where a server has removed a segment since the log was opened: what it held is no gap.
    fn still_listed(&self, part: &SegmentPart) -> Result<(), EvidenceError> {
        let gone = |metadata: WalMeta| !metadata.segments.iter().any(|listed| listed.id == part.id);
        if self.bolt.is_some() && read_metadata(&self.dir).is_ok_and(gone) {
            return Err(EvidenceError::overtaken(&self.path, &format!("removed segment {}", part.name())));
        }
        Ok(())
    }

    /// Feeds the entries and the damage of one segment.
    fn scan_part(
        &self,
        part: &SegmentPart,
        start: Index,
        sequence: &mut Sequence<'_>,
    ) -> Result<ControlFlow<()>, EvidenceError> {
        if part.is_unwritten() {
            return Ok(ControlFlow::Continue(()));
        }
        let name = part.name();
        let (table, mut segment) = match part.content().and_then(|table| Ok((table, part.open()?))) {
            Ok(both) => both,
            Err(why) => {
                self.still_listed(part)?;
                // The newest segment may not have been made yet.
                if part.last.is_some() || part.file.is_some() {
                    let lost = Damage::somewhere(format!("segment {name}: {why}"));
                    sequence.hole(Damage { first: Some(part.first), last: part.last, offset: Some(0), ..lost });
                }
                return Ok(ControlFlow::Continue(()));
            }
        };
        let end = self.bounds.map_or(Index(0), |(_, last)| last);
        let mut broken = table.broken.iter().peekable();
        for place in table.entries.iter().filter(|place| part.holds(place.index) && place.index >= start) {
            while let Some(batch) = broken.next_if(|batch| batch.first < Some(place.index)) {
                if part.tell(batch, start, sequence).is_break() {
                    return Ok(ControlFlow::Break(()));
                }
            }
            // A server may have gone on writing since the bounds were found.
            if place.index > end {
                return Ok(ControlFlow::Continue(()));
            }
            if !sequence.is_past(place.index) && feed(&mut segment, place, &name, sequence).is_break() {
                return Ok(ControlFlow::Break(()));
            }
        }
        if part.last.is_none() && segment.is_cut() {
            let lost = Damage::somewhere(format!("the archive ends inside of segment {name}"));
            sequence.hole(Damage { first: Some(end.next()), ..lost });
        }
        // In the tail this is what the server drops by itself.
        if part.last.is_none() {
            return Ok(ControlFlow::Continue(()));
        }
        let lost = || Damage::somewhere("only zeros follow".into());
        let nothing = || Damage { first: Some(part.first), offset: Some(segment::HEADER_SIZE), ..lost() };
        let rest = table.rest.clone().or_else(|| table.entries.is_empty().then(nothing));
        Ok(match rest {
            Some(rest) => part.tell(&Damage { last: part.last, ..rest }, start, sequence),
            None => ControlFlow::Continue(()),
        })
    }
}

fn feed(segment: &mut Segment, place: &EntrySpan, name: &str, sequence: &mut Sequence<'_>) -> ControlFlow<()> {
    let bad = |kind, inner, detail: String| BadEntry {
        kind,
        key: Some(place.index),
        inner,
        offset: place.offset,
        detail: format!("segment {name}: {detail}"),
    };
    let payload = match segment.payload(place) {
        Ok(payload) => payload,
        Err(error) => {
            let detail = format!("entry {} cannot be read: {error}", place.index);
            return sequence.bad(bad(DamageKind::UndecodableEntry, None, detail));
        }
    };
    match segment::decode(payload) {
        Ok(record) if record.index == place.index => sequence.entry(record),
        Ok(record) => {
            let detail = format!("the entry in the place of {} says that it is {}", place.index, record.index);
            sequence.bad(bad(DamageKind::KeyMismatch, Some(record.index), detail))
        }
        Err(why) => {
            let detail = format!("entry {} cannot be decoded: {why}", place.index);
            sequence.bad(bad(DamageKind::UndecodableEntry, None, detail))
        }
    }
}

impl Log for Wal {
    fn bounds(&self) -> IndexSpan {
        self.bounds
    }

    fn scan(&self, range: RangeInclusive<Index>, sink: LogSink<'_>) -> Result<(), EvidenceError> {
        let start = *range.start();
        let end = *range.end();
        let inside = self.bounds.is_some_and(|(first, _)| start > first);
        let mut sequence = Sequence::new(inside.then_some(start), end, sink);
        for part in &self.parts {
            if part.last.is_some_and(|last| last < start) {
                continue;
            }
            if part.first > end {
                // What is missing up to the end of the range.
                let _ = sequence.finish(Some(end));
                return Ok(());
            }
            if self.scan_part(part, start, &mut sequence)?.is_break() {
                return Ok(());
            }
        }
        // A sealed segment tells how far it should reach; the tail does not.
        let _ = sequence.finish(self.parts.last().and_then(|part| part.last));
        Ok(())
    }

    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        if self.bounds.is_none_or(|(first, last)| index < first || index > last) {
            return Ok(None);
        }
        let unreadable = |detail| EvidenceError::Unreadable { path: self.path.clone(), detail };
        // Of two segments with the same index the later one counts.
        let Some(part) = self.parts.iter().rev().find(|part| part.holds(index)) else { return Ok(None) };
        let lost = |why: String| unreadable(format!("entry {index} cannot be read: segment {}: {why}", part.name()));
        let table = match part.content() {
            Ok(table) => table,
            Err(why) => {
                self.still_listed(part)?;
                return Err(lost(why));
            }
        };
        let Ok(at) = table.entries.binary_search_by_key(&index, |place| place.index) else {
            return match table.broken.iter().find(|batch| batch.first <= Some(index) && batch.last >= Some(index)) {
                Some(batch) => Err(lost(batch.detail.clone())),
                None => Ok(None),
            };
        };
        let Some(place) = table.entries.get(at) else { return Ok(None) };
        let mut segment = part.open().map_err(lost)?;
        let payload = segment.payload(place).map_err(|error| lost(error.to_string()))?;
        match segment::decode(payload) {
            Ok(record) if record.index == index => Ok(Some(record.data.to_vec())),
            Ok(record) => Err(lost(format!("it says that it is {}", record.index))),
            Err(why) => Err(lost(why.into())),
        }
    }
}
