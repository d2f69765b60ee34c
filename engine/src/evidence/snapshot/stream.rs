//! Splits a snapshot's `state.bin` into records (storage.md 6.3).
//!
//! The file is a header, and then records that each have a type byte and one msgpack value. It has neither lengths nor
//! an end marker, so only decoding or skipping a value shows where the next record begins.

use std::io;
use std::ops::ControlFlow;

use super::super::file::{File, Pieces};
use crate::evidence::msgpack::{DecodeError, length_of};

/// A record that seems to be larger than this has a damaged length.
const MAX_RECORD_LEN: usize = 32 << 20;

/// Most records fit into this many bytes, so a lookup reads no more at first.
const USUAL_RECORD_LEN: usize = 4 << 10;

/// If a record is cut off at the end of a piece, it is read again with at least this many bytes.
const LARGE_PIECE: usize = 256 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StateRecord<'a> {
    /// The type byte, which says which table the record belongs to.
    pub kind: u8,
    /// The offset of the value in `state.bin`, in bytes.
    pub offset: u64,
    pub value: &'a [u8],
}

/// Earlier releases called [`RecordDamage`] by this name.
#[doc(hidden)]
pub use RecordDamage as Problem;

/// The position at which a walk had to stop, and the reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordDamage {
    /// The offset in `state.bin`, in bytes.
    pub offset: u64,
    pub detail: String,
}

/// Returns true if the bytes begin like a `state.bin`: an empty header, a type byte, and a map or, for the time table,
/// an array.
pub fn looks_like(head: &[u8]) -> bool {
    match head {
        [0x80] => true,
        [0x80, 5, 0x90..=0x9f | 0xdc | 0xdd, ..] => true,
        [0x80, kind, 0x80..=0x8f | 0xde | 0xdf, ..] => *kind < 128,
        _ => false,
    }
}

/// Calls `sink` for each whole record in order, until it returns `Break`. The walk also ends at the first damaged
/// record, and then returns that damage.
pub fn walk(file: &File, sink: &mut dyn FnMut(StateRecord<'_>) -> ControlFlow<()>) -> io::Result<Option<RecordDamage>> {
    walk_with(file, &mut |record| length_of(record.value), sink)
}

/// A function that returns the length of a record's value. The `value` that it gets can have further bytes after it, or
/// can be cut off. After an error, it can be called again for the same record, with more bytes.
pub(crate) type RecordMeasure<'m> = dyn FnMut(StateRecord<'_>) -> Result<usize, DecodeError> + 'm;

/// Works like [`walk`], but `measure` finds the end of each record. A caller that decodes the records finds their ends
/// anyway, which saves a pass over each.
pub(super) fn walk_with(
    file: &File,
    measure: &mut RecordMeasure<'_>,
    sink: &mut dyn FnMut(StateRecord<'_>) -> ControlFlow<()>,
) -> io::Result<Option<RecordDamage>> {
    let mut pieces = Pieces::new(file.clone());
    let mut at = match read_value(&mut pieces, 0, &mut length_of)? {
        Ok(header) => header.len() as u64,
        Err(error) => return Ok(Some(damage("the header cannot be read: it", 0, error))),
    };
    while let Some(&kind) = pieces.ahead(at, 1)?.first() {
        let offset = at + 1;
        let value = match read_value(&mut pieces, offset, &mut |value| measure(StateRecord { kind, offset, value }))? {
            Ok(value) => value,
            Err(error) => return Ok(Some(damage(&format!("the record of type {kind}"), at, error))),
        };
        at = offset + value.len() as u64;
        if sink(StateRecord { kind, offset, value }).is_break() {
            break;
        }
    }
    Ok(None)
}

fn damage(what: &str, offset: u64, error: DecodeError) -> RecordDamage {
    let why = match error {
        DecodeError::Eof { .. } => "is cut off: the stream ends in it, or a length in it is wrong",
        _ => "is no msgpack",
    };
    RecordDamage { offset, detail: format!("{what} at byte {offset} {why}") }
}

/// Returns the value of the record that has this [`StateRecord::offset`], or `None` if no value can be read there.
pub fn value_at(file: &File, offset: u64) -> io::Result<Option<Vec<u8>>> {
    let mut bytes = file.read_up_to(offset, USUAL_RECORD_LEN)?;
    if let Ok(length) = length_of(&bytes) {
        bytes.truncate(length);
        return Ok(Some(bytes));
    }
    Ok(read_value(&mut Pieces::new(file.clone()), offset, &mut length_of)?.ok().map(<[u8]>::to_vec))
}

/// Returns the value at `offset`, and reads more and more of the file until `measure` finds its end.
fn read_value<'p>(
    pieces: &'p mut Pieces,
    offset: u64,
    measure: &mut dyn FnMut(&[u8]) -> Result<usize, DecodeError>,
) -> io::Result<Result<&'p [u8], DecodeError>> {
    let mut min_len = 1;
    loop {
        let bytes = pieces.ahead(offset, min_len)?;
        let available = bytes.len();
        match measure(bytes) {
            Ok(length) => return pieces.read(offset, length).map(Ok),
            Err(DecodeError::Eof { .. })
                if available < MAX_RECORD_LEN && offset + (available as u64) < pieces.file().len() =>
            {
                min_len = LARGE_PIECE.max(2 * available);
            }
            Err(error) => return Ok(Err(error)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The type, the offset and the value of each record.
    type Records = Vec<(u8, u64, Vec<u8>)>;

    fn read(bytes: &[u8]) -> (Records, Option<RecordDamage>) {
        let file = File::from_memory("state.bin", bytes.to_vec());
        let mut records = Vec::new();
        let end = walk(&file, &mut |record| {
            records.push((record.kind, record.offset, record.value.to_vec()));
            assert_eq!(value_at(&file, record.offset).unwrap().as_deref(), Some(record.value));
            ControlFlow::Continue(())
        });
        (records, end.unwrap())
    }

    #[test]
    fn records_of_known_and_unknown_types_are_read_with_their_offsets() {
        let (records, end) = read(b"\x80\x02\x81\xa3Key\xa1x\x63\x92\x01\x02\x01\x80");
        let summary: Vec<_> = records.iter().map(|(kind, offset, value)| (*kind, *offset, value.len())).collect();
        assert_eq!(summary, [(2, 2, 7), (0x63, 10, 3), (1, 14, 1)]);
        assert_eq!(end, None);
    }

    #[test]
    fn a_stream_cut_inside_a_record_reports_where() {
        let (records, end) = read(b"\x80\x02\x81\xa3Key\xa1x\x01\x82\xa1a");
        assert_eq!(records.len(), 1);
        let damage = end.unwrap();
        assert_eq!(damage.offset, 9);
        assert!(damage.detail.contains("the record of type 1 at byte 9 is cut off"), "{}", damage.detail);
    }

    #[test]
    fn records_larger_than_a_piece_and_many_small_ones_are_read() {
        let mut bytes = vec![0x80];
        for n in 0..40_u32 {
            let len = if n % 3 == 0 { 700_000 } else { 10 };
            bytes.extend_from_slice(&[4, 0x81, 0xa1, b'k', 0xdb]);
            bytes.extend_from_slice(&u32::to_be_bytes(len));
            bytes.resize(bytes.len() + len as usize, b'.');
        }
        let (records, end) = read(&bytes);
        assert_eq!((records.len(), end), (40, None));
    }
}
