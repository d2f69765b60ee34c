//! The page size and the byte order of a bolt file whose meta pages are lost: each page names its own
//! position, so the offset of a header divided by its page id is the page size.

use std::collections::BTreeMap;
use std::io;

use super::super::bolt::page::{ByteOrder, HEADER_SIZE, is_page_kind};
use super::super::file::{File, Pieces};

/// Page sizes that are looked for, as powers of two.
const SIZES: std::ops::Range<u32> = 9..25;

/// The search stops as soon as this number of page headers agree on a page size and a byte order.
const ENOUGH: u32 = 256;

/// The page size that most headers in the file agree on, in bytes; `None` where there is no header.
pub fn probe(file: &File) -> io::Result<Option<(u32, ByteOrder)>> {
    let mut pieces = Pieces::new(file.clone());
    let mut votes = BTreeMap::new();
    let step = 1 << SIZES.start;
    for offset in (step..file.len().saturating_sub(HEADER_SIZE - 1)).step_by(step as usize) {
        let head = pieces.read(offset, HEADER_SIZE as usize)?;
        for order in [ByteOrder::Little, ByteOrder::Big] {
            let Some(size) = vote(head, offset, order) else { continue };
            let count = votes.entry((size, order)).or_insert(0);
            *count += 1;
            if *count >= ENOUGH {
                return Ok(Some((size, order)));
            }
        }
    }
    Ok(votes.into_iter().max_by_key(|(_, count)| *count).map(|(found, _)| found))
}

/// The page size for which these bytes are a header at this offset.
fn vote(head: &[u8], offset: u64, order: ByteOrder) -> Option<u32> {
    let id = order.u64(head, 0)?;
    let flags = order.u16(head, 8)?;
    let count = order.u16(head, 10)?;
    if id < 2 || count == 0 || !is_page_kind(flags) || !offset.is_multiple_of(id) {
        return None;
    }
    let size = offset / id;
    (size.is_power_of_two() && SIZES.contains(&size.ilog2())).then_some(size as u32)
}
