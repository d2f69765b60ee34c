//! The FSM stream of a snapshot, `state.bin` (storage.md 6.3): a header, then records of a type byte
//! and one msgpack value each, with neither lengths nor an end mark.

use std::io;
use std::ops::ControlFlow;

use super::super::file::{File, Pieces};
use crate::evidence::msgpack::{DecodeError, length_of};

/// A record that seems to be larger than this has a damaged length.
const LARGEST_RECORD: usize = 32 << 20;

/// Most records fit into this many bytes, so a look-up reads no more at first.
const USUAL_RECORD: usize = 4 << 10;

/// If a record is cut off at the end of a piece, it is read again with at least this many bytes.
const LARGE_PIECE: usize = 256 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StateRecord<'a> {
    pub kind: u8,
    /// Offset of the value in `state.bin`, in bytes.
    pub offset: u64,
    pub value: &'a [u8],
}

/// Its name in earlier releases.
#[doc(hidden)]
pub use RecordDamage as Problem;

/// Where and why a walk could not go on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordDamage {
    /// Offset in `state.bin`, in bytes.
    pub offset: u64,
    pub detail: String,
}

/// True where bytes begin like a stream: an empty header, a type byte and a map, or an array for the time table.
pub fn looks_like(head: &[u8]) -> bool {
    match head {
        [0x80] => true,
        [0x80, 5, 0x90..=0x9f | 0xdc | 0xdd, ..] => true,
        [0x80, kind, 0x80..=0x8f | 0xde | 0xdf, ..] => *kind < 128,
        _ => false,
    }
}

/// Calls `sink` for each whole record in order, until it breaks off; what follows damage is not read.
pub fn walk(file: &File, sink: &mut dyn FnMut(StateRecord<'_>) -> ControlFlow<()>) -> io::Result<Option<RecordDamage>> {
    walk_with(file, &mut |record| length_of(record.value), sink)
}

/// Takes a record whose value is followed by other bytes, or is cut off, and returns the length of that value. After an
/// error it can be called again for the same record, with more bytes.
pub(crate) type RecordMeasure<'m> = dyn FnMut(StateRecord<'_>) -> Result<usize, DecodeError> + 'm;

/// Walks like [`walk`], but `measure` finds the end of each record. A caller that decodes the records learns that on the
/// way, which saves a pass over each.
pub(super) fn walk_with(
    file: &File,
    measure: &mut RecordMeasure<'_>,
    sink: &mut dyn FnMut(StateRecord<'_>) -> ControlFlow<()>,
) -> io::Result<Option<RecordDamage>> {
    let mut pieces = Pieces::new(file.clone());
    let mut at = match value(&mut pieces, 0, &mut length_of)? {
        Ok(header) => header.len() as u64,
        Err(error) => return Ok(Some(problem("the header cannot be read: it", 0, error))),
    };
    while let Some(&kind) = pieces.ahead(at, 1)?.first() {
        let offset = at + 1;
        let value = match value(&mut pieces, offset, &mut |value| measure(StateRecord { kind, offset, value }))? {
            Ok(value) => value,
            Err(error) => return Ok(Some(problem(&format!("the record of type {kind}"), at, error))),
        };
        at = offset + value.len() as u64;
        if sink(StateRecord { kind, offset, value }).is_break() {
            break;
        }
    }
    Ok(None)
}

fn problem(what: &str, offset: u64, error: DecodeError) -> RecordDamage {
    let why = match error {
        DecodeError::Eof { .. } => "is cut off: the stream ends in it, or a length in it is wrong",
        _ => "is no msgpack",
    };
    RecordDamage { offset, detail: format!("{what} at byte {offset} {why}") }
}

/// The value that begins at `offset`, as [`StateRecord::offset`] told; `None` where none can be read.
pub fn value_at(file: &File, offset: u64) -> io::Result<Option<Vec<u8>>> {
    let mut bytes = file.read_up_to(offset, USUAL_RECORD)?;
    if let Ok(length) = length_of(&bytes) {
        bytes.truncate(length);
        return Ok(Some(bytes));
    }
    Ok(value(&mut Pieces::new(file.clone()), offset, &mut length_of)?.ok().map(<[u8]>::to_vec))
}

fn value<'p>(
    pieces: &'p mut Pieces,
    offset: u64,
    measure: &mut dyn FnMut(&[u8]) -> Result<usize, DecodeError>,
) -> io::Result<Result<&'p [u8], DecodeError>> {
    let mut least = 1;
    loop {
        let bytes = pieces.ahead(offset, least)?;
        let held = bytes.len();
        match measure(bytes) {
            Ok(length) => return pieces.read(offset, length).map(Ok),
            Err(DecodeError::Eof { .. }) if held < LARGEST_RECORD && offset + (held as u64) < pieces.file().len() => {
                least = LARGE_PIECE.max(2 * held);
            }
            Err(error) => return Ok(Err(error)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Type, offset and value.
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
        let told: Vec<_> = records.iter().map(|(kind, offset, value)| (*kind, *offset, value.len())).collect();
        assert_eq!(told, [(2, 2, 7), (0x63, 10, 3), (1, 14, 1)]);
        assert_eq!(end, None);
    }

    #[test]
    fn a_stream_cut_inside_a_record_tells_where() {
        let (records, end) = read(b"\x80\x02\x81\xa3Key\xa1x\x01\x82\xa1a");
        assert_eq!(records.len(), 1);
        let problem = end.unwrap();
        assert_eq!(problem.offset, 9);
        assert!(problem.detail.contains("the record of type 1 at byte 9 is cut off"), "{}", problem.detail);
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
