//! Decodes and verifies one segment file of the write-ahead log (storage.md 5.2, 5.3). All numbers are little endian.
//!
//! ```text
//! file header, 32 bytes             frame, at multiples of 8
//!   0  u32  magic 0x58eb6b0d          0  u8   type: 1 entry, 2 index, 3 commit, 0 nothing more
//!   4  u8[3] zero                     1  u8[3] zero
//!   7  u8   version 0                 4  u32  length of the payload; for a commit the CRC-32C of all
//!   8  u64  base index                        bytes since the commit before it
//!  16  u64  segment id                8  payload, then zeros up to a multiple of 8
//!  24  u64  codec
//! ```
//!
//! A batch is the frames up to and including a commit. Its entries count only if the commit's checksum is right. After
//! a damaged batch, the reader searches for the next good one, and reports the entries in between as lost.

use std::io;

use super::super::file::{File, Pieces};
use super::super::{Damage, DamageKind, LogType, Record};
use crate::evidence::time::GoTime;
use crate::types::{Index, Term};

const MAGIC: u64 = 0x58eb_6b0d;
pub const HEADER_SIZE: u64 = 32;
pub const FRAME_HEADER: u64 = 8;
const MAX_ENTRY_LEN: u32 = 64 << 20;
/// The search for a good batch continues for only this many bytes after zeros, which usually mark the end of the
/// segment, and after a good batch, which may be a misplaced copy of a later one.
const SEARCH_DISTANCE: u64 = 1 << 20;
/// Limits the search for the next batch after damage, as a multiple of the segment's length. In a crafted segment,
/// every offset can look like the start of a batch that reaches to the end.
const MAX_EFFORT_FACTOR: u64 = 64;
/// The effort of reading a frame's header, as the number of bytes that could be checksummed in the same time.
const FRAME_COST: u64 = 64;
/// Zeros are skipped in pieces of this size.
pub const ZEROS: u64 = 4096;
/// The frame of an entry without data has five numbers of one byte each and a time of 15 bytes, with padding.
const MIN_FRAME_LEN: u64 = FRAME_HEADER + 24;

const ENTRY: u8 = 1;
const INDEX: u8 = 2;
const COMMIT: u8 = 3;

/// The ID of raft-wal's only codec for entries.
const CODEC: u64 = 1;

/// Returns the base index and the ID from the name of a segment file.
pub fn parse_name(name: &str) -> Option<(u64, u64)> {
    let (base, id) = name.strip_suffix(".wal")?.split_once('-')?;
    if base.len() != 20 || id.len() != 16 {
        return None;
    }
    Some((base.parse().ok()?, u64::from_str_radix(id, 16).ok()?))
}

/// The position of an entry's payload in its file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EntrySpan {
    pub index: Index,
    pub offset: u64,
    pub len: u32,
}

impl EntrySpan {
    /// Returns true if the frame of `next` directly follows this entry's frame, with no commit between them.
    fn adjoins(&self, next: &EntrySpan) -> bool {
        self.offset + u64::from(self.len).next_multiple_of(8) + FRAME_HEADER == next.offset
    }
}

/// Everything that a segment holds.
#[derive(Clone, Debug, Default)]
pub struct SegmentContent {
    /// The entries of all batches whose checksum is right.
    pub entries: Vec<EntrySpan>,
    /// The damaged batches that are followed by good ones, in order of index. Either their checksum is wrong, or their
    /// frames cannot be followed.
    pub broken: Vec<Damage>,
    /// Whatever follows the last good batch, apart from zeros. It is an unfinished batch or damage.
    pub rest: Option<Damage>,
    /// True if `rest` looks like a batch that was never finished. Such a batch is followed by zeros, or by the remains
    /// of an older batch.
    pub is_unfinished: bool,
}

struct Batch {
    entries: Vec<EntrySpan>,
    /// The offset at which the next batch begins.
    end: u64,
    /// True if the checksum is right.
    is_good: bool,
}

/// The result of following the frames from the start of a batch.
enum Frames {
    /// The batch has a commit, but its checksum may be wrong.
    Batch(Batch),
    /// Zeros or the end of the file are where the batch should begin.
    End,
    /// The frames break off after this many entries.
    Broken { entries: u64, detail: String },
    /// After this many entries, the bytes at `offset` are neither a frame nor zeros.
    Garbage { entries: u64, offset: u64 },
}

#[derive(Clone, Copy)]
struct BatchStart {
    offset: u64,
    first_index: u64,
}

/// The result of searching for the next good batch after damage.
enum BatchSearch {
    Found(BatchStart),
    /// There is no good batch. `ends_in_commit` is true if the last bytes other than zeros look like a commit.
    NotFound {
        ends_in_commit: bool,
    },
}

#[derive(Debug)]
pub struct Segment {
    pieces: Pieces,
    base: u64,
    /// The work that has been done on this segment so far, measured in bytes read.
    effort: u64,
}

impl Segment {
    /// Checks that the file's header has this base index and ID. The error says what is wrong with the header.
    pub fn open(file: File, base: u64, id: u64) -> Result<Self, String> {
        let mut header = [0; HEADER_SIZE as usize];
        file.read_at(0, &mut header).map_err(|error| format!("its header cannot be read: {error}"))?;
        let word = |n: usize| {
            header.get(8 * n..).and_then(|bytes| bytes.first_chunk()).map_or(0, |raw| u64::from_le_bytes(*raw))
        };
        if word(0) != MAGIC {
            return Err("it does not begin like a segment".into());
        }
        if (word(1), word(2)) != (base, id) {
            return Err(format!("its header says base index {} and id {:x}", word(1), word(2)));
        }
        if word(3) != CODEC {
            return Err(format!("its entries are in codec {}, of which only {CODEC} is known", word(3)));
        }
        Ok(Segment { pieces: Pieces::new(file), base, effort: 0 })
    }

    pub fn payload(&mut self, span: &EntrySpan) -> io::Result<&[u8]> {
        self.pieces.read(span.offset, span.len as usize)
    }

    /// Returns true if the file is cut off, because the archive that contains it is.
    pub fn is_cut(&self) -> bool {
        self.pieces.file().is_cut()
    }

    /// Reads all frames, and verifies the checksum of every batch.
    pub fn content(&mut self) -> SegmentContent {
        self.content_from(0, self.base, Vec::new())
    }

    /// Returns the segment's content without rereading all the `verified` entries from an earlier read. If their last
    /// batch has changed, this is no longer the same segment, and it is read from the start.
    pub(super) fn content_after(&mut self, verified: &[EntrySpan]) -> SegmentContent {
        if let Some(last_batch @ [first, ..]) = verified.chunk_by(EntrySpan::adjoins).next_back()
            && let Frames::Batch(batch) = self.batch(first.offset - FRAME_HEADER, first.index.0)
            && batch.is_good
            && batch.entries == last_batch
        {
            let next = first.index.0.saturating_add(last_batch.len() as u64);
            return self.content_from(batch.end, next, verified.to_vec());
        }
        self.content()
    }

    /// Reads the batches from the offset `at`, whose first entry has the index `next`, and adds them to `entries`.
    fn content_from(&mut self, mut at: u64, mut next: u64, entries: Vec<EntrySpan>) -> SegmentContent {
        let mut content = SegmentContent { entries, ..SegmentContent::default() };
        loop {
            let frames = self.batch(at, next);
            let is_end = matches!(frames, Frames::End);
            let breaks_off = is_end || matches!(frames, Frames::Broken { .. });
            let mut is_unfinished = true;
            let (count, detail) = match frames {
                Frames::End => (0, "there are zeros where it should begin".to_string()),
                Frames::Batch(batch) if batch.is_good => {
                    next = next.saturating_add(batch.entries.len() as u64);
                    content.entries.extend(batch.entries);
                    at = batch.end;
                    continue;
                }
                Frames::Batch(batch) => (batch.entries.len() as u64, "its checksum does not fit".to_string()),
                Frames::Broken { entries, detail } => (entries, detail),
                Frames::Garbage { entries, offset: at } => {
                    is_unfinished = entries == 0;
                    (entries, format!("there is no frame at byte {at}"))
                }
            };
            let first = Some(Index(next));
            let mut broken = Damage { kind: DamageKind::Checksum, first, last: None, offset: Some(at), detail };
            match self.find_good_batch(at, next, is_end) {
                // Only some entries are lost, so continue with the good batch.
                BatchSearch::Found(start) => {
                    broken.last = Some(Index(start.first_index).prev());
                    if start.first_index > next {
                        content.broken.push(broken);
                    }
                    at = start.offset;
                    next = start.first_index;
                }
                // This is the normal end of a segment.
                BatchSearch::NotFound { ends_in_commit: false } if is_end => break,
                BatchSearch::NotFound { ends_in_commit } => {
                    // A commit is written last, so a batch that breaks off before one was once complete.
                    if breaks_off && ends_in_commit {
                        is_unfinished = false;
                        broken.detail = "a part of what was written there is lost".into();
                    }
                    if count > 0 {
                        broken.last = Some(Index(next.saturating_add(count - 1)));
                    }
                    content.rest = Some(broken);
                    content.is_unfinished = is_unfinished;
                    break;
                }
            }
        }
        content
    }

    /// Follows the frames of the batch that begins at the offset `start`, and numbers its entries from `next`.
    fn batch(&mut self, start: u64, next: u64) -> Frames {
        // The first batch includes the file's header, which is not a frame.
        let first_frame = start.max(HEADER_SIZE);
        let mut at = first_frame;
        let mut batch = Batch { entries: Vec::new(), end: 0, is_good: false };
        loop {
            let count = batch.entries.len() as u64;
            self.effort += FRAME_COST;
            // The frame's header is read past the buffer of `pieces`, which stays in place for the checksum.
            let mut header = [0; FRAME_HEADER as usize];
            if self.pieces.file().read_at(at, &mut header).is_err() {
                // A file may end right after a commit.
                if at == first_frame && at == self.pieces.file().len() {
                    return Frames::End;
                }
                return Frames::Broken { entries: count, detail: format!("it breaks off at byte {at}") };
            }
            let [kind, 0, 0, 0, a, b, c, d] = header else {
                return Frames::Garbage { entries: count, offset: at };
            };
            // This is the length of the payload, or the checksum in a commit.
            let value = u32::from_le_bytes([a, b, c, d]);
            let payload = at + FRAME_HEADER;
            match kind {
                0 if value == 0 && at == first_frame => return Frames::End,
                0 if value == 0 => return Frames::Broken { entries: count, detail: "it was never finished".into() },
                ENTRY if value <= MAX_ENTRY_LEN => {
                    let Some(index) = next.checked_add(count) else {
                        let detail = format!("the index of the entry at byte {at} is too large");
                        return Frames::Broken { entries: count, detail };
                    };
                    batch.entries.push(EntrySpan { index: Index(index), offset: payload, len: value });
                }
                INDEX => {}
                COMMIT => {
                    batch.end = payload;
                    batch.is_good = self.checksum(start, at) == Some(value);
                    return Frames::Batch(batch);
                }
                _ => return Frames::Garbage { entries: count, offset: at },
            }
            at = payload + u64::from(value).next_multiple_of(8);
        }
    }

    /// Returns the CRC-32C of the bytes from `start` up to `end`.
    fn checksum(&mut self, start: u64, end: u64) -> Option<u32> {
        self.effort += end - start;
        let mut checksum = 0;
        let mut at = start;
        while at < end {
            let ahead = self.pieces.ahead(at, 1).ok()?;
            let piece = ahead.get(..(end - at).min(ahead.len() as u64) as usize)?;
            checksum = crc32c::crc32c_append(checksum, piece);
            at += piece.len() as u64;
        }
        Some(checksum)
    }

    /// Searches for the first good batch after the broken one at the offset `broken`. Its first index must be at least
    /// `next`. `is_end` says that the broken batch is only zeros, so that the search can be short.
    ///
    /// The commit before a batch may itself be damaged, so every multiple of 8 is tried as a start, and the checksum
    /// decides. A block that the disk wrote to a wrong position can hold a copy of a later batch. The search therefore
    /// continues for a while after a find, and prefers a later batch whose first index is not higher.
    fn find_good_batch(&mut self, broken: u64, next: u64, is_end: bool) -> BatchSearch {
        let mut at = broken.max(HEADER_SIZE) + FRAME_HEADER;
        let mut best: Option<BatchStart> = None;
        let mut search_end = if is_end { broken + SEARCH_DISTANCE } else { u64::MAX };
        let mut ends_in_commit = false;
        let max_effort = self.pieces.file().len().saturating_mul(MAX_EFFORT_FACTOR);
        while let Ok(header) = self.pieces.read(at, FRAME_HEADER as usize) {
            self.effort += FRAME_HEADER;
            if self.effort > max_effort {
                break;
            }
            let begins_entry = header.starts_with(&[ENTRY, 0, 0, 0]);
            if header != [0; FRAME_HEADER as usize] {
                ends_in_commit = header.starts_with(&[COMMIT, 0, 0, 0]);
            }
            if at > search_end {
                break;
            }
            // Segments are allocated far ahead, so they can have many zeros.
            if is_blank(&mut self.pieces, at) {
                at += ZEROS;
                continue;
            }
            if begins_entry
                && let Frames::Batch(batch) = self.batch(at, 0)
                && batch.is_good
                && let Some(index) = self.first_index(&batch)
                && index >= next
                // The missing entries must fit into the bytes that were skipped.
                && (index - next).saturating_mul(MIN_FRAME_LEN) <= at - broken
            {
                if best.is_none_or(|best| index <= best.first_index) {
                    best = Some(BatchStart { offset: at, first_index: index });
                    search_end = at + SEARCH_DISTANCE;
                }
                at = batch.end;
                continue;
            }
            at += FRAME_HEADER;
        }
        match best {
            Some(start) => BatchSearch::Found(start),
            None => BatchSearch::NotFound { ends_in_commit },
        }
    }

    /// Returns the index that is stored in the batch's first entry.
    fn first_index(&mut self, batch: &Batch) -> Option<u64> {
        decode(self.payload(batch.entries.first()?).ok()?).ok().map(|record| record.index.0)
    }
}

/// Returns true if `at` is a multiple of [`ZEROS`], and that many zeros begin there.
pub fn is_blank(pieces: &mut Pieces, at: u64) -> bool {
    at.is_multiple_of(ZEROS) && pieces.read(at, ZEROS as usize).is_ok_and(|bytes| bytes == [0; ZEROS as usize])
}

/// Returns true if the first `len` bytes of a file are zeros, or if all bytes of a shorter file are.
pub(super) fn begins_with_zeros(file: File, len: u64) -> bool {
    let end = len.min(file.len());
    let mut at = 0;
    let mut buffer = vec![0; end.min(16 * ZEROS) as usize];
    while at < end {
        buffer.truncate(usize::try_from(end - at).unwrap_or(usize::MAX));
        if file.read_at(at, &mut buffer).is_err() || buffer.iter().fold(0, |any, byte| any | byte) != 0 {
            return false;
        }
        at += buffer.len() as u64;
    }
    true
}

/// Returns the entry whose payload begins at `offset`, and the offset of the next frame. No checksum confirms such an
/// entry, so everything about it must be plausible for a segment that begins at index `base`.
pub fn carve_at(pieces: &mut Pieces, base: u64, offset: u64) -> Option<(Record<'_>, u64)> {
    let header = pieces.read(offset.checked_sub(FRAME_HEADER)?, FRAME_HEADER as usize).ok()?;
    let &[ENTRY, 0, 0, 0, a, b, c, d] = header else { return None };
    let len = u32::from_le_bytes([a, b, c, d]);
    let end = offset.checked_add(u64::from(len))?;
    if len > MAX_ENTRY_LEN {
        return None;
    }
    let (record, time_bytes) = decode_with_time_bytes(pieces.read(offset, len as usize).ok()?).ok()?;
    let max_earlier_entries = (offset - HEADER_SIZE) / MIN_FRAME_LEN;
    let has_plausible_index = record.index.0.checked_sub(base).is_some_and(|earlier| earlier <= max_earlier_entries);
    // Go's binary form of a time has 15 bytes in version 1, and 16 bytes in version 2.
    let has_time = matches!((time_bytes.first(), time_bytes.len()), (Some(1), 15) | (Some(2), 16));
    let has_type_and_term = !matches!(record.kind, LogType::Other(_)) && record.term > Term(0);
    (has_plausible_index && has_time && has_type_and_term).then_some((record, end.next_multiple_of(8)))
}

/// Decodes the payload of an entry's frame. The error is a phrase that says what is wrong.
pub fn decode(payload: &[u8]) -> Result<Record<'_>, &'static str> {
    decode_with_time_bytes(payload).map(|(record, _)| record)
}

/// Decodes an entry, and also returns the bytes after its extensions, which hold its time.
fn decode_with_time_bytes(payload: &[u8]) -> Result<(Record<'_>, &[u8]), &'static str> {
    let mut rest = payload;
    let early = "the entry ends early";
    let index = uvarint(&mut rest).ok_or(early)?;
    let term = uvarint(&mut rest).ok_or(early)?;
    let kind = uvarint(&mut rest).ok_or(early)?;
    let data = sized(&mut rest).ok_or(early)?;
    // The extensions are not used.
    sized(&mut rest).ok_or(early)?;
    let appended_at = GoTime::appended_at(rest);
    let kind = LogType::from_number(kind);
    Ok((Record { index: Index(index), term: Term(term), kind, data, appended_at }, rest))
}

/// Takes a length, and then that many bytes, from the front of `rest`.
pub(in crate::evidence) fn sized<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let len = usize::try_from(uvarint(rest)?).ok()?;
    let (bytes, after) = rest.split_at_checked(len)?;
    *rest = after;
    Some(bytes)
}

/// Takes a number from the front of `rest`. It has seven bits in each byte, and the lowest bits come first.
pub(in crate::evidence) fn uvarint(rest: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let (&byte, after) = rest.split_first()?;
        *rest = after;
        value |= u64::from(byte & 0x7f).checked_shl(shift)?;
        if byte & 0x80 == 0 {
            return Some(value);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_strictly() {
        assert_eq!(parse_name("00000000000000000034-000000000000000a.wal"), Some((34, 10)));
        for name in ["34-1.wal", "00000000000000000034-0000000000000001", "wal-meta.db", "x-y.wal"] {
            assert_eq!(parse_name(name), None, "{name}");
        }
    }

    #[test]
    fn an_entry_that_ends_early_is_refused() {
        let whole = [&[0x85, 0x02, 3, 0, 2, 9, 8, 0, 1][..], &[0; 14]].concat();
        let record = decode(&whole).unwrap();
        assert_eq!((record.index, record.term, record.data), (Index(261), Term(3), &[9, 8][..]));
        for len in 0..8 {
            assert!(decode(&whole[..len]).is_err(), "{len}");
        }
        assert!(decode(&[0xff; 12]).is_err());
    }
}
