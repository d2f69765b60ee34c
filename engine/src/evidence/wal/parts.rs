//! Matches the segment files of a write-ahead log to the ranges of indexes that they hold.
//!
//! A part is one segment with the range of its entries that belongs to the log. The newest part is called the tail. It
//! has no last index, because the server may still append to it.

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
const MAX_OPEN_FILES: usize = 128;

#[derive(Clone, Debug)]
pub struct SegmentFile {
    /// The index of the first entry in the file, according to its name.
    pub base: u64,
    id: u64,
    pub placed: PlacedFile,
    /// The open file, if it is one of those that are kept open.
    open_file: Option<File>,
}

impl SegmentFile {
    pub fn open(&self) -> Result<Segment, String> {
        let file = self.raw().map_err(|error| error.to_string())?;
        Segment::open(file, self.base, self.id)
    }

    /// Returns the file without checking its header.
    pub fn raw(&self) -> Result<File, EvidenceError> {
        match &self.open_file {
            // The server may have made the file longer.
            Some(file) => Ok(file.again()),
            None => self.placed.open(),
        }
    }

    /// Returns true if this is the file of the `listed` segment, and has all the bytes that are allocated for it.
    pub fn is_whole(&self, listed: &Listed) -> bool {
        self.id == listed.id && self.placed.size() >= listed.size_limit
    }
}

/// One segment, and the range of its entries that belongs to the log.
#[derive(Clone, Debug)]
pub struct SegmentPart {
    pub base: u64,
    pub id: u64,
    /// The segment's file, or `None` if it is missing.
    pub file: Option<SegmentFile>,
    /// The first index that belongs to the log.
    pub first: Index,
    /// The last index that belongs to the log, or `None` for the tail.
    pub last: Option<Index>,
    content: OnceLock<Result<SegmentContent, String>>,
    is_unwritten: OnceLock<bool>,
}

impl SegmentPart {
    /// Returns the content of the segment's file, which is read once and cached.
    pub fn content(&self) -> Result<&SegmentContent, String> {
        self.content_after(&[])
    }

    /// Forgets the cached content. If the same segment was read without damage as one of the `earlier` parts, this
    /// reads only what was appended since.
    pub(super) fn continue_from(&mut self, earlier: &[SegmentPart]) {
        self.content = OnceLock::new();
        self.is_unwritten = OnceLock::new();
        let Some(earlier) = earlier.iter().find(|part| part.id == self.id && part.base == self.base) else { return };
        if earlier.is_unwritten.get() == Some(&true) {
            // The header is written with the first batch, so it is enough to look at the header.
            self.is_unwritten = self.is_tail_of_zeros(segment::HEADER_SIZE).into();
        }
        if let Some(Ok(earlier_content)) = earlier.content.get()
            && earlier_content.broken.is_empty()
        {
            // An error is cached too, and is reported when the content is needed.
            let _ = self.content_after(&earlier_content.entries);
        }
    }

    pub(super) fn is_tail(&self) -> bool {
        self.last.is_none()
    }

    /// Returns true for a tail before its first batch, which is all zeros and has no header (storage.md 5.2).
    pub(super) fn is_unwritten(&self) -> bool {
        *self.is_unwritten.get_or_init(|| self.is_tail_of_zeros(u64::MAX))
    }

    /// Returns true if this is the tail, it has never had entries, and its first `len` bytes are zeros.
    fn is_tail_of_zeros(&self, len: u64) -> bool {
        // If the first index is above the base, entries have been compacted.
        if !self.is_tail() || self.first != Index(self.base) {
            return false;
        }
        let Some(file) = &self.file else { return false };
        file.raw().is_ok_and(|file| segment::begins_with_zeros(file, len))
    }

    fn content_after(&self, verified: &[EntrySpan]) -> Result<&SegmentContent, String> {
        self.content.get_or_init(|| self.read_content(verified)).as_ref().map_err(Clone::clone)
    }

    /// Reads the segment, and skips the entries that are already `verified`.
    fn read_content(&self, verified: &[EntrySpan]) -> Result<SegmentContent, String> {
        if self.is_unwritten() {
            return Ok(SegmentContent::default());
        }
        let read = || self.open().map(|mut segment| segment.content_after(verified));
        let mut content = read()?;
        // The server may be writing to the tail, so damage there counts only if another read finds the same damage.
        patiently(|| {
            let has_damage = !content.broken.is_empty() || content.rest.is_some();
            if !self.is_tail() || !has_damage {
                return Some(());
            }
            let before = std::mem::replace(&mut content, read().ok()?);
            let is_same_damage = before.broken == content.broken && before.rest == content.rest;
            is_same_damage.then_some(())
        });
        Ok(content)
    }

    /// Returns the indexes of the segment's verified entries that belong to the log. An unreadable segment has none.
    pub(super) fn readable_indexes(&self) -> impl DoubleEndedIterator<Item = Index> {
        let entries = self.content().map_or(&[][..], |content| &content.entries);
        entries.iter().map(|span| span.index).filter(|index| self.holds(*index))
    }

    /// Returns true if `index` is in this part's range.
    pub fn holds(&self, index: Index) -> bool {
        index >= self.first && self.last.is_none_or(|last| index <= last)
    }

    pub fn name(&self) -> String {
        format!("{:020}-{:016x}.wal", self.base, self.id)
    }

    pub fn open(&self) -> Result<Segment, String> {
        self.file.as_ref().ok_or("the file is not there")?.open()
    }

    /// Reports a damaged batch to `sequence`, as far as it lies in this part's range and at or after `start`.
    pub fn tell(&self, batch: &Damage, start: Index, sequence: &mut Sequence<'_>) -> ControlFlow<()> {
        let first = batch.first.unwrap_or_default().max(self.first).max(start);
        let last = match (batch.last, self.last) {
            (Some(batch_last), Some(part_last)) => batch_last.min(part_last),
            (Some(last), None) | (None, Some(last)) => last,
            (None, None) => first,
        };
        if first > last {
            return ControlFlow::Continue(());
        }
        let at = batch.offset.unwrap_or_default();
        let detail = format!("segment {}: the batch at byte {at}: {}", self.name(), batch.detail);
        sequence.lost(first, last, Damage { detail, ..batch.clone() })
    }
}

/// Returns the segment files of a directory in order of base index and ID, and the sum of their sizes.
pub fn segment_files(dir: &Dir, notes: &mut Vec<String>) -> (Vec<SegmentFile>, u64) {
    let mut files = Vec::new();
    let mut size = 0;
    for (name, entry) in dir.list() {
        let DirEntry::File(placed) = entry else { continue };
        if let Some((base, id)) = segment::parse_name(&name) {
            size += placed.size();
            let open_file = if files.len() < MAX_OPEN_FILES { placed.open().ok() } else { None };
            files.push(SegmentFile { base, id, placed, open_file });
        } else if name.ends_with(".wal") {
            notes.push(format!("{name} is no name of a segment; the server would refuse to start"));
        }
    }
    (files, size)
}

/// Appends the part of a newer segment as the tail. The previous part then ends just before `base`.
fn push_part(parts: &mut Vec<SegmentPart>, base: u64, id: u64, file: Option<SegmentFile>, first: u64) {
    if let Some(before) = parts.last_mut() {
        before.last = base.checked_sub(1).map(Index);
    }
    parts.push(SegmentPart {
        base,
        id,
        file,
        first: Index(first),
        last: None,
        content: OnceLock::new(),
        is_unwritten: OnceLock::new(),
    });
}

/// Returns a part for each of the listed `segments`, and the files that are not listed.
pub fn listed(segments: &[Listed], files: Vec<SegmentFile>) -> (Vec<SegmentPart>, Vec<SegmentFile>) {
    let (listed_files, orphans): (Vec<_>, Vec<_>) =
        files.into_iter().partition(|file| segments.iter().any(|listed| listed.id == file.id));
    let mut parts: Vec<SegmentPart> = Vec::new();
    for listed in segments {
        let file = listed_files.iter().find(|file| file.id == listed.id).cloned();
        let base = file.as_ref().map_or(listed.base_index, |file| file.base);
        push_part(&mut parts, base, listed.id, file, listed.min_index.max(base));
    }
    (parts, orphans)
}

/// Orders the files by ID, for a log whose list of segments cannot be read. A segment replaces all entries of older
/// ones from its base index on. Returns the parts, and the files that were replaced entirely.
pub fn unlisted(mut files: Vec<SegmentFile>) -> (Vec<SegmentPart>, Vec<SegmentFile>) {
    files.sort_by_key(|file| file.id);
    let mut parts: Vec<SegmentPart> = Vec::new();
    let mut replaced = Vec::new();
    for file in files {
        let base = file.base;
        let id = file.id;
        let kept = parts.iter().take_while(|part| part.base < base).count();
        replaced.extend(parts.split_off(kept).into_iter().filter_map(|part| part.file));
        push_part(&mut parts, base, id, Some(file), base);
    }
    (parts, replaced)
}
