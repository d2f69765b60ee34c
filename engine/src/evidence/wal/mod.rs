//! This module reads the write-ahead log of Nomad 2.0 and newer (docs/nomad/storage.md 5). It does not open the log the
//! way a server does, because that would repair the tail and delete segments.
//!
//! The log is a series of files, called segments. The server appends to the newest one, the tail, and all others are
//! sealed. Entries are written in batches, each of which ends with a checksum.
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
use meta::{Listed, WalMeta};
use parts::{SegmentFile, SegmentPart};
use segment::{EntrySpan, Segment, SegmentContent};

/// The file that lists the segments.
pub const META: &str = "wal-meta.db";

/// The number of attempts to find the newest segment's file before it counts as missing. A server lists a segment
/// before it creates the file.
const ATTEMPTS_FOR_NEWEST: u32 = 100;

/// An open write-ahead log.
#[derive(Clone, Debug)]
pub struct Wal {
    pub(super) dir: Dir,
    pub(super) path: String,
    pub(super) parts: Vec<SegmentPart>,
    /// The segment files that are no longer part of the log.
    pub(super) orphans: Vec<SegmentFile>,
    /// The total size of the segment files in bytes.
    pub(super) size: u64,
    bounds: IndexSpan,
    pub(super) stable: Stable,
    /// The layout of `wal-meta.db`, or `None` if that file cannot be used.
    pub(super) bolt: Option<BoltFacts>,
    pub(super) remarks: Remarks,
}

/// Returns true if a directory holds segments, or the file that lists them.
pub fn is_wal(dir: &Dir) -> bool {
    dir.file(META).is_some() || dir.list().iter().any(|(name, _)| segment::parse_name(name).is_some())
}

/// What the log's directory holds at one moment.
struct Listing {
    /// The list of segments, or the reason why there is none.
    metadata: Result<WalMeta, String>,
    files: Vec<SegmentFile>,
    size: u64,
    remarks: Remarks,
}

impl Listing {
    /// Lists the directory in a way that is consistent even while a server changes it.
    ///
    /// This reads the list of segments, then the files, and then the list once more. A server lists a segment before it
    /// creates the file, and takes it off the list before it removes the file. So if the list is the same before and
    /// after, the files belong to it.
    fn of(dir: &Dir) -> Self {
        let mut metadata = read_metadata(dir);
        let mut attempts_left = if matches!(dir, Dir::Disk(_)) { ATTEMPTS_FOR_NEWEST } else { 1 };
        let settled = patiently(|| {
            let listing = Listing::read(dir, &mut metadata);
            attempts_left = attempts_left.saturating_sub(1);
            let is_settled = listing.has_same_list(&metadata) && (attempts_left == 0 || listing.has_newest_file());
            is_settled.then_some(listing)
        });
        if let Some(listing) = settled {
            return listing;
        }
        let mut listing = Listing::read(dir, &mut metadata);
        let doubt = "a server changes the log faster than it can be listed; give a copy";
        listing.remarks.doubts.push(doubt.into());
        listing
    }

    /// Lists the files, and returns them with the `metadata` that was read before. `metadata` is then read again.
    fn read(dir: &Dir, metadata: &mut Result<WalMeta, String>) -> Self {
        let mut remarks = Remarks::default();
        let (files, size) = parts::segment_files(dir, &mut remarks.notes);
        let before = std::mem::replace(metadata, read_metadata(dir));
        Listing { metadata: before, files, size, remarks }
    }

    fn has_same_list(&self, later: &Result<WalMeta, String>) -> bool {
        match (&self.metadata, later) {
            (Ok(before), Ok(after)) => before.segments == after.segments,
            (before, after) => before.is_err() && after.is_err(),
        }
    }

    /// Returns false if the newest listed segment has no file yet, or one that is not fully allocated.
    fn has_newest_file(&self) -> bool {
        let newest = self.metadata.as_ref().ok().and_then(|meta| meta.segments.last());
        newest.is_none_or(|newest| self.files.iter().any(|file| file.is_whole(newest)))
    }
}

/// Returns a doubt if the file of the `newest` segment is missing, or is shorter than the list of `segments` says.
fn doubt_about_newest(newest: &SegmentPart, segments: &[Listed]) -> Option<String> {
    let name = newest.name();
    let Some(file) = &newest.file else {
        // A segment is listed before its file is created, so a crash in between also leads here.
        let first = newest.first;
        return Some(format!(
            "the newest segment, {name}, is listed in {META} and is not there: entries from {first} on may be missing"
        ));
    };
    let len = file.placed.size();
    let allotted = segments.last().map_or(0, |listed| listed.size_limit);
    (len < allotted).then(|| {
        format!("the newest segment, {name}, is cut short, at {len} of {allotted} bytes: entries may be missing")
    })
}

fn read_metadata(dir: &Dir) -> Result<WalMeta, String> {
    let file = dir.file(META).ok_or("the file is not there")?;
    meta::read(file.open().map_err(|error| error.to_string())?)
}

impl Wal {
    /// Opens the log in `dir`. If the list of segments cannot be read, the names of the files give their order.
    pub fn open(dir: &Dir) -> Result<Self, EvidenceError> {
        Self::open_after(dir, &[])
    }

    /// Opens the log again, as it is now. Batches that were verified before are not read again.
    pub(super) fn reopen(&self) -> Result<Self, EvidenceError> {
        Self::open_after(&self.dir, &self.parts)
    }

    /// Returns a copy of this log that includes the entries appended to its segments since they were last read. This
    /// works even if the server has deleted the segments.
    pub(super) fn with_new_entries(&self) -> Self {
        let mut wal = self.clone();
        for part in &mut wal.parts {
            part.continue_from(&self.parts);
        }
        wal.find_bounds();
        wal
    }

    /// Opens the log in `dir`, and reuses what was verified of the `earlier` parts.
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
        match metadata {
            Ok(metadata) if metadata.segments.is_empty() && !files.is_empty() => {
                wal.add_unlisted_segments(files, "it lists no segment")?;
            }
            Ok(metadata) => wal.add_listed_segments(metadata, files),
            Err(why) => wal.add_unlisted_segments(files, &why)?,
        }
        for part in &mut wal.parts {
            part.continue_from(earlier);
        }
        wal.find_bounds();
        if let Some(part) = wal.parts.last().filter(|part| part.is_unwritten()) {
            wal.remarks.notes.push(format!("the newest segment, {}, has no entries yet", part.name()));
        }
        // A sealed segment always has entries, and so does a tail with any content. Such a log is not just empty.
        let has_entries = |part: &&SegmentPart| {
            part.last.is_some() || part.content().is_ok_and(|content| !content.entries.is_empty())
        };
        if wal.bounds.is_none()
            && let Some(part) = wal.parts.iter().find(has_entries)
        {
            let why = part.content().err().unwrap_or_else(|| "no entry in it can be read".into());
            let detail = format!("none of its segments can be read: {}: {why}; give the whole directory", part.name());
            return Err(EvidenceError::Unreadable { path: wal.path, detail });
        }
        Ok(wal)
    }

    fn add_listed_segments(&mut self, metadata: WalMeta, files: Vec<SegmentFile>) {
        let WalMeta { facts, segments, stable, doubts } = metadata;
        self.remarks.doubts.extend(doubts);
        self.bolt = Some(facts);
        self.stable = stable;
        (self.parts, self.orphans) = parts::listed(&segments, files);
        if !self.orphans.is_empty() {
            let names: Vec<String> = self.orphans.iter().map(|file| file.placed.shown()).collect();
            let note = format!("segments that the log does not count any more are not read: {}", names.join(", "));
            self.remarks.notes.push(note);
        }
        if let Some(newest) = self.parts.last()
            && let Some(doubt) = doubt_about_newest(newest, &segments)
        {
            self.remarks.doubts.push(doubt);
        }
    }

    /// Orders the segments by the names of their files. `why` says why their list cannot be used.
    fn add_unlisted_segments(&mut self, files: Vec<SegmentFile>, why: &str) -> Result<(), EvidenceError> {
        if files.is_empty() {
            let detail = format!("no segments and no list of them: {META}: {why}; give the raft dir");
            return Err(EvidenceError::Unreadable { path: self.path.clone(), detail });
        }
        self.remarks.doubts.push(format!(
            "{META} cannot be read ({why}): the segments are ordered by their names; some may be missing, and \
             entries that the server had already deleted may be among them"
        ));
        (self.parts, self.orphans) = parts::unlisted(files);
        Ok(())
    }

    /// Sets `bounds`, and adds a remark if anything follows the last good batch of the tail.
    fn find_bounds(&mut self) {
        let first = self.parts.iter().find_map(|part| part.readable_indexes().next());
        let last = self.parts.iter().rev().find_map(|part| part.readable_indexes().next_back());
        self.bounds = first.zip(last);
        if let Some(part) = self.parts.last()
            && part.is_tail()
            && let Ok(content) = part.content()
            && let Some(rest) = &content.rest
        {
            let at = rest.offset.unwrap_or_default();
            let index = rest.first.unwrap_or_default();
            let place = format!("behind the last commit, at byte {at} of the newest segment,");
            let why = &rest.detail;
            let Remarks { notes, doubts } = &mut self.remarks;
            if content.is_unfinished {
                notes.push(format!("{place} stands a batch from entry {index} on that does not count: {why}"));
            } else {
                doubts.push(format!("{place} entries from {index} on may be missing: {why}"));
            }
        }
    }

    /// Fails if a server has removed this segment since the log was opened. Its entries must then not be reported as a
    /// gap.
    fn check_still_listed(&self, part: &SegmentPart) -> Result<(), EvidenceError> {
        let lacks_part = |metadata: WalMeta| !metadata.segments.iter().any(|listed| listed.id == part.id);
        if self.bolt.is_some() && read_metadata(&self.dir).is_ok_and(lacks_part) {
            return Err(EvidenceError::overtaken(&self.path, &format!("removed segment {}", part.name())));
        }
        Ok(())
    }

    /// Adds the entries and the damage of one segment to `sequence`, beginning at `start`.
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
        let (content, mut segment) = match part.content().and_then(|content| Ok((content, part.open()?))) {
            Ok(both) => both,
            Err(why) => {
                self.check_still_listed(part)?;
                // The file of the tail may not have been created yet.
                if !part.is_tail() || part.file.is_some() {
                    let lost = Damage::somewhere(format!("segment {name}: {why}"));
                    sequence.hole(Damage { first: Some(part.first), last: part.last, offset: Some(0), ..lost });
                }
                return Ok(ControlFlow::Continue(()));
            }
        };
        let end = self.bounds.map_or(Index(0), |(_, last)| last);
        let mut broken = content.broken.iter().peekable();
        for span in content.entries.iter().filter(|span| part.holds(span.index) && span.index >= start) {
            while let Some(batch) = broken.next_if(|batch| batch.first.is_none_or(|first| first < span.index)) {
                if part.tell(batch, start, sequence).is_break() {
                    return Ok(ControlFlow::Break(()));
                }
            }
            // A server may have written more entries since the bounds were found.
            if span.index > end {
                return Ok(ControlFlow::Continue(()));
            }
            if !sequence.is_past(span.index) && add_entry(&mut segment, span, &name, sequence).is_break() {
                return Ok(ControlFlow::Break(()));
            }
        }
        if part.is_tail() {
            if segment.is_cut() {
                let lost = Damage::somewhere(format!("the archive ends inside of segment {name}"));
                sequence.hole(Damage { first: Some(end.next()), ..lost });
            }
            // A server itself drops whatever follows the last good batch of the tail.
            return Ok(ControlFlow::Continue(()));
        }
        Ok(match damaged_end(part, content) {
            Some(damage) => part.tell(&damage, start, sequence),
            None => ControlFlow::Continue(()),
        })
    }
}

/// Returns the damage after the last good batch of a sealed segment. It reaches to the segment's last index.
fn damaged_end(part: &SegmentPart, content: &SegmentContent) -> Option<Damage> {
    if let Some(rest) = &content.rest {
        return Some(Damage { last: part.last, ..rest.clone() });
    }
    if !content.entries.is_empty() {
        return None;
    }
    let zeros = Damage::somewhere("only zeros follow".into());
    Some(Damage { first: Some(part.first), last: part.last, offset: Some(segment::HEADER_SIZE), ..zeros })
}

/// Reads one entry from the segment called `name`, and adds it to `sequence` as a good or a bad entry.
fn add_entry(segment: &mut Segment, span: &EntrySpan, name: &str, sequence: &mut Sequence<'_>) -> ControlFlow<()> {
    let bad = |kind, inner, detail: String| BadEntry {
        kind,
        key: Some(span.index),
        inner,
        offset: span.offset,
        detail: format!("segment {name}: {detail}"),
    };
    let payload = match segment.payload(span) {
        Ok(payload) => payload,
        Err(error) => {
            let detail = format!("entry {} cannot be read: {error}", span.index);
            return sequence.bad(bad(DamageKind::UndecodableEntry, None, detail));
        }
    };
    match segment::decode(payload) {
        Ok(record) if record.index == span.index => sequence.entry(record),
        Ok(record) => {
            let detail = format!("the entry in the place of {} says that it is {}", span.index, record.index);
            sequence.bad(bad(DamageKind::KeyMismatch, Some(record.index), detail))
        }
        Err(why) => {
            let detail = format!("entry {} cannot be decoded: {why}", span.index);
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
        let starts_inside = self.bounds.is_some_and(|(first, _)| start > first);
        let mut sequence = Sequence::new(starts_inside.then_some(start), end, sink);
        for part in &self.parts {
            if part.last.is_some_and(|last| last < start) {
                continue;
            }
            if part.first > end {
                // This reports what is missing up to the end of the range.
                let _ = sequence.finish(Some(end));
                return Ok(());
            }
            if self.scan_part(part, start, &mut sequence)?.is_break() {
                return Ok(());
            }
        }
        // A sealed segment says how far the log should reach, but the tail does not.
        let _ = sequence.finish(self.parts.last().and_then(|part| part.last));
        Ok(())
    }

    fn data(&self, index: Index) -> Result<Option<Vec<u8>>, EvidenceError> {
        if self.bounds.is_none_or(|(first, last)| index < first || index > last) {
            return Ok(None);
        }
        let unreadable = |detail| EvidenceError::Unreadable { path: self.path.clone(), detail };
        // If two segments have the same index, the later one is valid.
        let Some(part) = self.parts.iter().rev().find(|part| part.holds(index)) else { return Ok(None) };
        let lost = |why: String| unreadable(format!("entry {index} cannot be read: segment {}: {why}", part.name()));
        let content = match part.content() {
            Ok(content) => content,
            Err(why) => {
                self.check_still_listed(part)?;
                return Err(lost(why));
            }
        };
        let Ok(at) = content.entries.binary_search_by_key(&index, |span| span.index) else {
            let has_index = |batch: &&Damage| {
                batch.first.is_none_or(|first| first <= index) && batch.last.is_some_and(|last| index <= last)
            };
            return match content.broken.iter().find(has_index) {
                Some(batch) => Err(lost(batch.detail.clone())),
                None => Ok(None),
            };
        };
        let Some(span) = content.entries.get(at) else { return Ok(None) };
        let mut segment = part.open().map_err(lost)?;
        let payload = segment.payload(span).map_err(|error| lost(error.to_string()))?;
        match segment::decode(payload) {
            Ok(record) if record.index == index => Ok(Some(record.data.to_vec())),
            Ok(record) => Err(lost(format!("it says that it is {}", record.index))),
            Err(why) => Err(lost(why.into())),
        }
    }
}
