//! Sorts the maps in a msgpack value by key, so that equal values have equal bytes. Go writes maps in random order.

use std::ops::Range;

use crate::evidence::msgpack::{MAX_DEPTH, Reader, Token};

/// Returns a copy of a msgpack value with every map sorted by key. Returns `None` if the value is damaged, or if
/// sorting could change its meaning.
pub(super) fn with_sorted_maps(value: &[u8]) -> Option<Vec<u8>> {
    let mut sorter = MapSorter { reader: Reader::new(value), copy: value.to_vec(), pairs: Vec::with_capacity(64) };
    sorter.sort_value(0)?;
    Some(sorter.copy)
}

struct MapSorter<'v> {
    reader: Reader<'v>,
    /// The copy is sorted in place, inner maps first. Sorting a map does not change its length, so the reader's
    /// positions stay valid for the pairs around it.
    copy: Vec<u8>,
    /// The pairs of the maps that are being read, as a stack with the innermost map on top.
    pairs: Vec<MapPair<'v>>,
}

struct MapPair<'v> {
    key: &'v [u8],
    bytes: Range<usize>,
}

impl MapSorter<'_> {
    /// Sorts the maps in the reader's next value.
    #[inline]
    fn sort_value(&mut self, depth: usize) -> Option<()> {
        if self.reader.take_nil() || self.reader.short_raw().is_some() {
            return Some(());
        }
        let token = self.reader.token().ok()?;
        if depth == MAX_DEPTH {
            return None;
        }
        match token {
            Token::Array(items) => (0..items).try_for_each(|_| self.sort_value(depth + 1)),
            Token::Map(pairs) => self.sort_map(pairs, depth + 1),
            _ => Some(()),
        }
    }

    fn sort_map(&mut self, count: u64, depth: usize) -> Option<()> {
        let first = self.pairs.len();
        let start = self.reader.position();
        for _ in 0..count {
            let from = self.reader.position();
            let key = self.reader.key().ok()??;
            self.sort_value(depth)?;
            self.pairs.push(MapPair { key, bytes: from..self.reader.position() });
        }
        let pairs = self.pairs.get_mut(first..)?;
        // Most keys differ in their first byte, so comparing byte by byte is faster than comparing slices.
        if !pairs.is_sorted_by(|a, b| a.key.iter().le(b.key)) {
            // Different keys with invalid UTF-8 can be printed the same. The last of them wins, so their order matters.
            if pairs.iter().any(|pair| std::str::from_utf8(pair.key).is_err()) {
                return None;
            }
            pairs.sort_by_key(|pair| pair.key);
            let mut sorted = Vec::with_capacity(self.reader.position() - start);
            for pair in pairs {
                sorted.extend_from_slice(self.copy.get(pair.bytes.clone())?);
            }
            self.copy.get_mut(start..start + sorted.len())?.copy_from_slice(&sorted);
        }
        self.pairs.truncate(first);
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inner_and_outer_maps_are_sorted_and_equal_keys_keep_their_order() {
        // {"b":[{"y":1,"x":2}],"a":2,"a":1}
        let value = b"\x83\xa1b\x91\x82\xa1y\x01\xa1x\x02\xa1a\x02\xa1a\x01";
        assert_eq!(with_sorted_maps(value).unwrap(), b"\x83\xa1a\x02\xa1a\x01\xa1b\x91\x82\xa1x\x02\xa1y\x01");
    }

    #[test]
    fn odd_keys_and_damaged_values_are_not_sorted() {
        let too_deep = [vec![0x91; 100_000], vec![0xc0]].concat();
        for value in [&b"\x82\xa1\xff\x01\xa1\xfe\x02"[..], b"\x81\x01\x02", b"\x81\xa1a", &too_deep] {
            assert_eq!(with_sorted_maps(value), None);
        }
    }
}
