//! Which file holds which run of the log.

use std::ops::ControlFlow;
use std::sync::OnceLock;

use super::super::bolt::patiently;
use super::super::file::File;
use super::super::place::{Dir, DirEntry, PlacedFile};
use super::super::sequence::Sequence;
use super::super::{Damage, EvidenceError};
use super::meta::Listed;
use super::segment::{self, EntrySpan, Segment, SegmentContent};
use crate::types::Index;

/// The number of segment files that are kept open, starting with the oldest. An open segment stays readable after the
/// server deletes it. With segments of 64 MiB, this covers 8 GiB.
const HELD: usize = 128;

#[derive(Clone, Debug)]
pub struct SegmentFile {
    pub base: u64,
    id: u64,
    pub placed: PlacedFile,
    /// The open file of one that is held.
    held: Option<File>,
}

impl SegmentFile {
    pub fn open(&self) -> Result<Segment, String> {
        let file = self.raw().map_err(|error| error.to_string())?;
        Segment::open(file, self.base, self.id)
    }

    /// The file as it is, whatever its header says.
    pub fn raw(&self) -> Result<File, EvidenceError> {
        match &self.held {
            // The server may have written on.
            Some(file) => Ok(file.again()),
            None => self.placed.open(),
        }
    }

    /// True for the file of a listed segment with all the bytes that it is allotted.
    pub fn is_whole(&self, listed: &Listed) -> bool {
        self.id == listed.id && self.placed.size() >= listed.size_limit
    }
}

/// One segment's share of the log.
#[derive(Clone, Debug)]
pub struct SegmentPart {
    pub base: u64,
    pub id: u64,
    /// `None` where the file is not there.
    pub file: Option<SegmentFile>,
    /// The first index that counts.
    pub first: Index,
    /// The last index that counts; open in the tail.
    pub last: Option<Index>,
    content: OnceLock<Result<SegmentContent, String>>,
    is_unwritten: OnceLock<bool>,
}

impl SegmentPart {
    /// Returns the content of the segment's file, which is read once and cached. The server may be writing to the last
    /// segment, so damage there counts only if another read finds the same damage.
    pub fn content(&self) -> Result<&SegmentContent, String> {
        self.content_after(&[])
    }

    /// Reads the file, if it was read as one of the `earlier` parts, from where that reading ended.
    pub(super) fn read_on_from(&mut self, earlier: &[SegmentPart]) {
        (self.content, self.is_unwritten) = Default::default();
        let same = earlier.iter().find(|part| (part.id, part.base) == (self.id, self.base));
        if same.is_some_and(|part| part.is_unwritten.get() == Some(&true)) {
            // The first batch brings the header.
            self.is_unwritten = self.is_tail_of_zeros(segment::HEADER_SIZE).into();
        }
        if let Some(Ok(known)) = same.and_then(|part| part.content.get())
            && known.broken.is_empty()
        {
            // An error is kept for whoever needs the content.
            let _ = self.content_after(&known.entries);
        }
    }

    /// True for a newest segment before its first batch: it is all zeros, without a header (storage.md 5.2).
    pub(super) fn is_unwritten(&self) -> bool {
        *self.is_unwritten.get_or_init(|| self.is_tail_of_zeros(u64::MAX))
    }

    fn is_tail_of_zeros(&self, len: u64) -> bool {
        // A segment that has been compacted had entries.
        let tail = self.file.as_ref().filter(|_| self.last.is_none() && self.first == Index(self.base));
        tail.and_then(|file| file.raw().ok()).is_some_and(|file| segment::begins_with_zeros(file, len))
    }

    fn content_after(&self, known: &[EntrySpan]) -> Result<&SegmentContent, String> {
        let read = || self.open().map(|mut segment| segment.content_after(known));
        let settled = || {
            if self.is_unwritten() {
                return Ok(SegmentContent::default());
            }
            let mut content = read()?;
            patiently(|| {
                if self.last.is_none() && (!content.broken.is_empty() || content.rest.is_some()) {
                    let before = std::mem::replace(&mut content, read().ok()?);
                    return ((&before.broken, &before.rest) == (&content.broken, &content.rest)).then_some(());
                }
                Some(())
            });
            Ok(content)
        };
        self.content.get_or_init(settled).as_ref().map_err(Clone::clone)
    }

    pub fn holds(&self, index: Index) -> bool {
        index >= self.first && self.last.is_none_or(|last| index <= last)
    }

    pub fn name(&self) -> String {
        format!("{:020}-{:016x}.wal", self.base, self.id)
    }

    pub fn open(&self) -> Result<Segment, String> {
        self.file.as_ref().ok_or("the file is not there")?.open()
    }

    /// Tells of a batch that cannot be believed, as far as it counts and is wanted.
    pub fn tell(&self, batch: &Damage, start: Index, sequence: &mut Sequence<'_>) -> ControlFlow<()> {
        let first = batch.first.unwrap_or_default().max(self.first).max(start);
        let last = batch.last.or(self.last).unwrap_or(first).min(self.last.unwrap_or(Index(u64::MAX)));
        if first > last {
            return ControlFlow::Continue(());
        }
        let at = batch.offset.unwrap_or_default();
        let detail = format!("segment {}: the batch at byte {at}: {}", self.name(), batch.detail);
        sequence.lost(first, last, Damage { detail, ..batch.clone() })
    }
}

/// The files of a directory by base index and id, and the sum of their sizes.
pub fn segment_files(dir: &Dir, notes: &mut Vec<String>) -> (Vec<SegmentFile>, u64) {
    let mut files = Vec::new();
    let mut size = 0;
    for (name, entry) in dir.list() {
        let DirEntry::File(placed) = entry else { continue };
        if let Some((base, id)) = segment::parse_name(&name) {
            size += placed.size();
            let held = (files.len() < HELD).then(|| placed.open().ok()).flatten();
            files.push(SegmentFile { base, id, placed, held });
        } else if name.ends_with(".wal") {
            notes.push(format!("{name} is no name of a segment; the server would refuse to start"));
        }
    }
    (files, size)
}

/// Adds the part of a newer segment, which ends the one before it.
fn add(parts: &mut Vec<SegmentPart>, base: u64, id: u64, file: Option<SegmentFile>, first: u64) {
    if let Some(before) = parts.last_mut() {
        before.last = base.checked_sub(1).map(Index);
    }
    let (content, is_unwritten) = Default::default();
    parts.push(SegmentPart { base, id, file, first: Index(first), last: None, content, is_unwritten });
}

/// The parts as the metadata lists them, and the files that it does not list.
pub fn listed(segments: &[Listed], files: Vec<SegmentFile>) -> (Vec<SegmentPart>, Vec<SegmentFile>) {
    let (known, orphans): (Vec<_>, Vec<_>) =
        files.into_iter().partition(|file| segments.iter().any(|listed| listed.id == file.id));
    let mut parts: Vec<SegmentPart> = Vec::new();
    for listed in segments {
        let file = known.iter().find(|file| file.id == listed.id).cloned();
        let base = file.as_ref().map_or(listed.base_index, |file| file.base);
        add(&mut parts, base, listed.id, file, listed.min_index.max(base));
    }
    (parts, orphans)
}

/// The parts by id where no list of them can be read: a segment voids all entries of older ones from its own base
/// index on.
pub fn unlisted(mut files: Vec<SegmentFile>) -> (Vec<SegmentPart>, Vec<SegmentFile>) {
    files.sort_by_key(|file| file.id);
    let mut parts: Vec<SegmentPart> = Vec::new();
    let mut voided = Vec::new();
    for file in files {
        let base = file.base;
        let id = file.id;
        let whole = parts.iter().take_while(|part| part.base < base).count();
        voided.extend(parts.split_off(whole).into_iter().filter_map(|part| part.file));
        add(&mut parts, base, id, Some(file), base);
    }
    (parts, voided)
}
