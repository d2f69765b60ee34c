//! Segments of the write-ahead log (storage.md 5.2, 5.3), always little endian.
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
//! A batch is the frames up to and including a commit. Its entries count only when its sum fits.

use std::io;

use super::super::file::{File, Pieces};
use super::super::{Damage, DamageKind, LogType, Record};
use crate::evidence::time::GoTime;
use crate::types::{Index, Term};

const MAGIC: u64 = 0x58eb_6b0d;
pub const HEADER_SIZE: u64 = 32;
pub const FRAME_HEADER: u64 = 8;
const LARGEST_ENTRY: u32 = 64 << 20;
/// How far a batch is looked for behind zeros that may stand in the place of others, and behind one that was found after
/// damage and may be a copy of it.
const NEAR: u64 = 1 << 20;
/// Limits the search for the next batch after damage, as a multiple of the segment's length. In a crafted segment,
/// every offset can look like the start of a batch that reaches to the end.
const MOST_READS: u64 = 64;
/// What following a frame costs, in bytes that could be summed meanwhile.
const FRAME_COST: u64 = 64;
/// Zeros are passed over in pieces of this size.
pub const ZEROS: u64 = 4096;
/// An entry without a payload: five numbers of a byte each and the time of 15 bytes.
const SMALLEST_FRAME: u64 = FRAME_HEADER + 24;

const ENTRY: u8 = 1;
const INDEX: u8 = 2;
const COMMIT: u8 = 3;

/// raft-wal's own way to write entries; it knows no other.
const CODEC: u64 = 1;

pub fn parse_name(name: &str) -> Option<(u64, u64)> {
    let (base, id) = name.strip_suffix(".wal")?.split_once('-')?;
    let well_formed = base.len() == 20 && id.len() == 16;
    Some((base.parse().ok()?, u64::from_str_radix(id, 16).ok()?)).filter(|_| well_formed)
}

/// Where the payload of an entry lies in its file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EntrySpan {
    pub index: Index,
    pub offset: u64,
    pub len: u32,
}

/// All that a segment holds, with every batch's sum verified.
#[derive(Clone, Debug, Default)]
pub struct SegmentContent {
    pub entries: Vec<EntrySpan>,
    /// Batches that cannot be believed, since the sum over them does not fit or their frames cannot be followed, and
    /// that good ones follow. In order of index.
    pub broken: Vec<Damage>,
    /// What stands behind the last good batch: a batch that was not finished, or damage.
    pub rest: Option<Damage>,
    /// It looks like a batch that was never finished. Zeros follow such, or what is left of an older one.
    pub is_unfinished: bool,
}

struct Batch {
    entries: Vec<EntrySpan>,
    /// Where the next batch begins.
    end: u64,
    good: bool,
}

enum Frames {
    /// A whole batch, whose sum may not fit.
    Batch(Batch),
    /// Nothing but zeros follow the batch before.
    End,
    /// The frames break off: how many entries there were, and why.
    Broken(u64, String),
    /// As many entries are followed by bytes that are neither a frame nor zeros, at this place.
    Foreign(u64, u64),
}

#[derive(Debug)]
pub struct Segment {
    pieces: Pieces,
    base: u64,
    /// Bytes that were read, or might have been in the same time.
    effort: u64,
}

impl Segment {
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

    pub fn payload(&mut self, place: &EntrySpan) -> io::Result<&[u8]> {
        self.pieces.read(place.offset, place.len as usize)
    }

    /// True where the file is known to have gone on behind its end.
    pub fn is_cut(&self) -> bool {
        self.pieces.file().is_cut()
    }

    /// Reads all frames and verifies every batch's sum.
    pub fn content(&mut self) -> SegmentContent {
        self.content_from(0, self.base, Vec::new())
    }

    /// Returns the segment's content without rereading all the `known` entries from an earlier read. If their last
    /// batch has changed, this is no longer the same segment, and it is read from the start.
    pub(super) fn content_after(&mut self, known: &[EntrySpan]) -> SegmentContent {
        let adjoin =
            |a: &EntrySpan, b: &EntrySpan| a.offset + u64::from(a.len).next_multiple_of(8) + FRAME_HEADER == b.offset;
        if let Some(last @ [first, ..]) = known.chunk_by(adjoin).next_back()
            && let Frames::Batch(batch) = self.batch(first.offset - FRAME_HEADER, first.index.0)
            && batch.good
            && batch.entries == last
        {
            return self.content_from(batch.end, first.index.0.saturating_add(last.len() as u64), known.to_vec());
        }
        self.content()
    }

    /// Adds to `entries` the batches from byte `at`, which begin with entry `next`.
    fn content_from(&mut self, mut at: u64, mut next: u64, entries: Vec<EntrySpan>) -> SegmentContent {
        let mut content = SegmentContent { entries, ..SegmentContent::default() };
        loop {
            let found = self.batch(at, next);
            let is_end = matches!(found, Frames::End);
            let breaks_off = is_end || matches!(found, Frames::Broken(..));
            let mut is_unfinished = true;
            let (count, detail) = match found {
                Frames::End => (0, "there are zeros where it should begin".to_string()),
                Frames::Batch(batch) if batch.good => {
                    next = next.saturating_add(batch.entries.len() as u64);
                    content.entries.extend(batch.entries);
                    at = batch.end;
                    continue;
                }
                Frames::Batch(batch) => (batch.entries.len() as u64, "its checksum does not fit".to_string()),
                Frames::Broken(count, detail) => (count, detail),
                Frames::Foreign(count, at) => {
                    is_unfinished = count == 0;
                    (count, format!("there is no frame at byte {at}"))
                }
            };
            let first = Some(Index(next));
            let mut broken = Damage { kind: DamageKind::Checksum, first, last: None, offset: Some(at), detail };
            // Lost in part: go on at the next batch whose sum fits and whose entries say who they are.
            match self.next_good(at, next, is_end) {
                Ok((start, index)) => {
                    broken.last = Some(Index(index).prev());
                    if index > next {
                        content.broken.push(broken);
                    }
                    at = start;
                    next = index;
                }
                Err(ends_in_commit) if is_end && !ends_in_commit => break,
                Err(ends_in_commit) => {
                    // A commit is written last, so what breaks off before one was whole once.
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

    /// The batch that begins at `start`, its first entry being `next`.
    fn batch(&mut self, start: u64, next: u64) -> Frames {
        let mut at = start.max(HEADER_SIZE);
        let mut batch = Batch { entries: Vec::new(), end: 0, good: false };
        loop {
            let count = batch.entries.len() as u64;
            self.effort += FRAME_COST;
            // By itself: the piece that is held is for the sum.
            let mut header = [0; FRAME_HEADER as usize];
            if self.pieces.file().read_at(at, &mut header).is_err() {
                // A file may end right behind a commit.
                let whole = at == self.pieces.file().len() && at == start.max(HEADER_SIZE);
                return if whole { Frames::End } else { Frames::Broken(count, format!("it breaks off at byte {at}")) };
            }
            let [kind, 0, 0, 0, a, b, c, d] = header else {
                return Frames::Foreign(count, at);
            };
            let value = u32::from_le_bytes([a, b, c, d]);
            let payload = at + FRAME_HEADER;
            match kind {
                0 if value == 0 && at == start.max(HEADER_SIZE) => return Frames::End,
                0 if value == 0 => return Frames::Broken(count, "it was never finished".into()),
                ENTRY if value <= LARGEST_ENTRY => match next.checked_add(count) {
                    Some(index) => batch.entries.push(EntrySpan { index: Index(index), offset: payload, len: value }),
                    None => return Frames::Broken(count, format!("the index of the entry at byte {at} is too large")),
                },
                INDEX => {}
                COMMIT => {
                    batch.end = payload;
                    batch.good = self.sum(start, at) == Some(value);
                    return Frames::Batch(batch);
                }
                _ => return Frames::Foreign(count, at),
            }
            at = payload + u64::from(value).next_multiple_of(8);
        }
    }

    /// CRC-32C of the bytes from `start` up to `end`.
    fn sum(&mut self, start: u64, end: u64) -> Option<u32> {
        self.effort += end - start;
        let mut sum = 0;
        let mut at = start;
        while at < end {
            let ahead = self.pieces.ahead(at, 1).ok()?;
            let piece = ahead.get(..(end - at).min(ahead.len() as u64) as usize)?;
            sum = crc32c::crc32c_append(sum, piece);
            at += piece.len() as u64;
        }
        Some(sum)
    }

    /// The first good batch with entries after the broken one at `broken`: where it begins and its
    /// first index, which must not be below `next`; behind what looks like the end, only near it.
    /// Any place may be a batch's start, since the commit before it may be what is damaged; the sum
    /// decides. A block that was written to a wrong place can hold a copy of a later batch: then the
    /// later one, at or below its index, is the right one. Without any: whether the last that is there is a commit.
    fn next_good(&mut self, broken: u64, next: u64, is_end: bool) -> Result<(u64, u64), bool> {
        let mut at = broken.max(HEADER_SIZE) + FRAME_HEADER;
        let mut found: Option<(u64, u64)> = None;
        let mut ends_in_commit = false;
        let most = self.pieces.file().len().saturating_mul(MOST_READS);
        while let Ok(header) = self.pieces.read(at, FRAME_HEADER as usize) {
            self.effort += FRAME_HEADER;
            if self.effort > most {
                break;
            }
            let begins_entry = header.starts_with(&[ENTRY, 0, 0, 0]);
            if header != [0; FRAME_HEADER as usize] {
                ends_in_commit = header.starts_with(&[COMMIT, 0, 0, 0]);
            }
            let from = found.map(|(start, _)| start).or(is_end.then_some(broken));
            if from.is_some_and(|from| at > from + NEAR) {
                break;
            }
            // Segments are allotted far ahead.
            if is_blank(&mut self.pieces, at) {
                at += ZEROS;
                continue;
            }
            if begins_entry
                && let Frames::Batch(batch) = self.batch(at, 0)
                && batch.good
                && let Some(index) = self.first_index(&batch)
                && index >= next
                // The missing entries must fit into the bytes that were skipped.
                && (index - next).saturating_mul(SMALLEST_FRAME) <= at - broken
            {
                if found.is_none_or(|(_, other)| index <= other) {
                    found = Some((at, index));
                }
                at = batch.end;
                continue;
            }
            at += FRAME_HEADER;
        }
        found.ok_or(ends_in_commit)
    }

    fn first_index(&mut self, batch: &Batch) -> Option<u64> {
        decode(self.payload(batch.entries.first()?).ok()?).ok().map(|record| record.index.0)
    }
}

/// True where a piece of [`ZEROS`] bytes begins at `at` that holds nothing else.
pub fn is_blank(pieces: &mut Pieces, at: u64) -> bool {
    at.is_multiple_of(ZEROS) && pieces.read(at, ZEROS as usize).is_ok_and(|bytes| bytes == [0; ZEROS as usize])
}

/// True if the first `len` bytes of a file are zeros, or all of a shorter one.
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

/// The entry whose payload begins at `offset`, and where the next frame would begin, if this one looks in every part
/// like a frame of a segment that begins at index `base`: no sum vouches for it.
pub fn carve_at(pieces: &mut Pieces, base: u64, offset: u64) -> Option<(Record<'_>, u64)> {
    let header = pieces.read(offset.checked_sub(FRAME_HEADER)?, FRAME_HEADER as usize).ok()?;
    let &[ENTRY, 0, 0, 0, a, b, c, d] = header else { return None };
    let len = u32::from_le_bytes([a, b, c, d]);
    let end = offset.checked_add(u64::from(len))?;
    if len > LARGEST_ENTRY {
        return None;
    }
    let (record, rest) = parts(pieces.read(offset, len as usize).ok()?).ok()?;
    let room = (offset - HEADER_SIZE) / SMALLEST_FRAME;
    let placed = record.index.0.checked_sub(base).is_some_and(|before| before <= room);
    let timed = matches!((rest.first(), rest.len()), (Some(1), 15) | (Some(2), 16));
    let known = !matches!(record.kind, LogType::Other(_)) && record.term > Term(0);
    (placed && timed && known).then_some((record, end.next_multiple_of(8)))
}

/// Decodes an entry's payload; `Err` says what is wrong, the end of a sentence.
pub fn decode(payload: &[u8]) -> Result<Record<'_>, &'static str> {
    parts(payload).map(|(record, _)| record)
}

/// An entry, and what stands behind its extensions: its time.
fn parts(payload: &[u8]) -> Result<(Record<'_>, &[u8]), &'static str> {
    let mut rest = payload;
    let early = "the entry ends early";
    let index = uvarint(&mut rest).ok_or(early)?;
    let term = uvarint(&mut rest).ok_or(early)?;
    let kind = uvarint(&mut rest).ok_or(early)?;
    let data = sized(&mut rest).ok_or(early)?;
    sized(&mut rest).ok_or(early)?;
    let appended_at = GoTime::appended_at(rest);
    let kind = LogType::from_number(kind);
    Ok((Record { index: Index(index), term: Term(term), kind, data, appended_at }, rest))
}

pub(in crate::evidence) fn sized<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let len = usize::try_from(uvarint(rest)?).ok()?;
    let (bytes, behind) = rest.split_at_checked(len)?;
    *rest = behind;
    Some(bytes)
}

/// A number in base 128, the low groups first.
pub(in crate::evidence) fn uvarint(rest: &mut &[u8]) -> Option<u64> {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let (&byte, behind) = rest.split_first()?;
        *rest = behind;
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
