//! Finds the page size and the byte order of a bolt file whose meta pages are lost.
//!
//! Each page's header has the page's ID, so the header's offset divided by that ID is the page size. Every possible
//! header in the file votes for a size and an order.

use std::collections::BTreeMap;
use std::io;

use super::super::bolt::page::{ByteOrder, HEADER_SIZE, is_page_kind};
use super::super::file::{File, Pieces};

/// The page sizes that are tried, as exponents of two.
const SIZE_BITS: std::ops::Range<u32> = 9..25;

/// The search stops as soon as this number of page headers agree on a page size and a byte order.
const ENOUGH_VOTES: u32 = 256;

/// Returns the page size in bytes and the byte order that most headers agree on, or `None` if the file has no header.
pub fn probe(file: &File) -> io::Result<Option<(u32, ByteOrder)>> {
    let mut pieces = Pieces::new(file.clone());
    let mut votes = BTreeMap::new();
    let step = 1 << SIZE_BITS.start;
    for offset in (step..file.len().saturating_sub(HEADER_SIZE - 1)).step_by(step as usize) {
        let head = pieces.read(offset, HEADER_SIZE as usize)?;
        for order in [ByteOrder::Little, ByteOrder::Big] {
            let Some(size) = vote(head, offset, order) else { continue };
            let count = votes.entry((size, order)).or_insert(0);
            *count += 1;
            if *count >= ENOUGH_VOTES {
                return Ok(Some((size, order)));
            }
        }
    }
    Ok(votes.into_iter().max_by_key(|(_, count)| *count).map(|(winner, _)| winner))
}

/// Returns the page size with which these bytes would be a valid header at this offset.
fn vote(head: &[u8], offset: u64, order: ByteOrder) -> Option<u32> {
    let id = order.u64(head, 0)?;
    let flags = order.u16(head, 8)?;
    let count = order.u16(head, 10)?;
    if id < 2 || count == 0 || !is_page_kind(flags) || !offset.is_multiple_of(id) {
        return None;
    }
    let size = offset / id;
    (size.is_power_of_two() && SIZE_BITS.contains(&size.ilog2())).then_some(size as u32)
}
