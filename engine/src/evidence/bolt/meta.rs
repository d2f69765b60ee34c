//! Reads the two meta pages of a bolt file, which say where its tree begins (storage.md 2.1, 2.3).
//!
//! ```text
//! meta page body, 64 bytes, after the page header
//!   0  u32  magic 0xED0CDAED          24  u64  root bucket: sequence
//!   4  u32  version 2                 32  u64  freelist page id, all ones: not stored
//!   8  u32  page size                 40  u64  high-water mark: first page never used
//!  12  u32  flags                     48  u64  transaction id
//!  16  u64  root bucket: page id      56  u64  FNV-1a of the 56 bytes before
//! ```
//!
//! Transaction T writes page T % 2, so a torn write leaves the other page intact. A copy that bolt makes has T on page
//! 0, whatever T is. The active page is the valid page with the higher transaction ID.

use super::super::file::File;
use super::page::{ByteOrder, HEADER_SIZE};

const MAGIC: u32 = 0xED0C_DAED;
const VERSION: u32 = 2;
const BODY_SIZE: usize = 64;

const USUAL_PAGE_SIZE: usize = 4096;

const MAGIC_AT: usize = 0;
const VERSION_AT: usize = MAGIC_AT + 4;
const PAGE_SIZE_AT: usize = VERSION_AT + 4;
const ROOT_AT: usize = PAGE_SIZE_AT + 8;
const FREELIST_AT: usize = ROOT_AT + 16;
const HIGH_WATER_AT: usize = FREELIST_AT + 8;
const TXID_AT: usize = HIGH_WATER_AT + 8;
const CHECKSUM_AT: usize = TXID_AT + 8;

const NO_FREELIST: u64 = u64::MAX;

/// If the first meta page is invalid, the page size is unknown. The second meta page is then looked for at these powers
/// of two.
const PROBED_SIZE_BITS: std::ops::Range<u32> = 10..25;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Meta {
    pub page_size: u32,
    pub root: u64,
    /// The ID of the page with the list of free pages, or `None` if the writer keeps no such list.
    pub freelist: Option<u64>,
    /// The ID of the first page that was never used.
    pub high_water: u64,
    pub txid: u64,
}

/// Both meta pages. An invalid page is replaced by the reason why it is invalid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Metas {
    pub order: ByteOrder,
    pub pages: [Result<Meta, String>; 2],
}

impl Metas {
    /// Reads both meta pages. If neither is valid, the error says what is wrong with the first.
    pub fn read(file: &File) -> Result<Metas, String> {
        // This runs for every lookup of an entry. With pages of the usual size, a single read covers both meta pages.
        let mut front = [0; USUAL_PAGE_SIZE + HEADER_SIZE as usize + BODY_SIZE];
        let front = if file.read_at(0, &mut front).is_ok() { &front[..] } else { &[] };
        let file = &MetaReader { file, front };
        let orders = [ByteOrder::Little, ByteOrder::Big];
        let mut head = [0; HEADER_SIZE as usize + 4];
        let _ = file.read_at(0, &mut head);
        let order = orders.into_iter().find(|order| has_magic_in(*order, &head)).unwrap_or(ByteOrder::Little);
        let first = parse_at(file, 0, order);
        if let Ok(meta) = first {
            let second = parse_at(file, u64::from(meta.page_size), order).and_then(|second| match second.page_size {
                size if size == meta.page_size => Ok(second),
                size => Err(format!("its page size of {size} bytes cannot be")),
            });
            return Ok(Metas { order, pages: [first, second] });
        }
        for order in orders {
            for bits in PROBED_SIZE_BITS {
                let size = 1_u32 << bits;
                if let Ok(meta) = parse_at(file, u64::from(size), order)
                    && meta.page_size == size
                {
                    return Ok(Metas { order, pages: [first, Ok(meta)] });
                }
            }
        }
        Err(first.err().unwrap_or_default())
    }

    /// Returns the number of the valid page with the higher transaction ID.
    pub fn active(&self) -> usize {
        match &self.pages {
            [Ok(first), Ok(second)] => usize::from(second.txid > first.txid),
            [Err(_), Ok(_)] => 1,
            _ => 0,
        }
    }
}

/// Returns true if the bytes begin with bolt's magic number in either byte order, even if the rest is invalid.
pub fn has_magic(head: &[u8]) -> bool {
    has_magic_in(ByteOrder::Little, head) || has_magic_in(ByteOrder::Big, head)
}

fn has_magic_in(order: ByteOrder, head: &[u8]) -> bool {
    order.u32(head, HEADER_SIZE as usize) == Some(MAGIC)
}

/// Reads from `front`, the first bytes of the file, if they cover the request, and otherwise from the file.
struct MetaReader<'f> {
    file: &'f File,
    front: &'f [u8],
}

impl MetaReader<'_> {
    fn read_at(&self, offset: u64, buf: &mut [u8]) -> std::io::Result<()> {
        let buffered = usize::try_from(offset).ok().and_then(|at| self.front.get(at..)?.get(..buf.len()));
        let Some(buffered) = buffered else { return self.file.read_at(offset, buf) };
        buf.copy_from_slice(buffered);
        Ok(())
    }
}

fn parse_at(file: &MetaReader<'_>, page_offset: u64, order: ByteOrder) -> Result<Meta, String> {
    let mut page_id = [0; 8];
    let mut body = [0; BODY_SIZE];
    file.read_at(page_offset + HEADER_SIZE, &mut body)
        .and_then(|()| file.read_at(page_offset, &mut page_id))
        .map_err(|_| "it cannot be read")?;
    let page_number = u64::from(page_offset > 0);
    let u32_at = |at| order.u32(&body, at).unwrap_or_default();
    let u64_at = |at| order.u64(&body, at).unwrap_or_default();
    let version = u32_at(VERSION_AT);
    let checksum = u64_at(CHECKSUM_AT);
    let page_size = u32_at(PAGE_SIZE_AT);
    let freelist = u64_at(FREELIST_AT);
    let meta = Meta {
        page_size,
        root: u64_at(ROOT_AT),
        freelist: (freelist != NO_FREELIST).then_some(freelist),
        high_water: u64_at(HIGH_WATER_AT),
        txid: u64_at(TXID_AT),
    };
    // Files from the first releases of bolt have no checksum.
    let has_checksum = checksum != 0;
    if u32_at(MAGIC_AT) != MAGIC {
        Err("its magic number is wrong".into())
    } else if version != VERSION {
        Err(format!("its version is {version} and not {VERSION}"))
    } else if has_checksum && checksum != fnv1a(&body[..CHECKSUM_AT]) {
        Err("its checksum does not fit".into())
    } else if order.u64(&page_id, 0) == Some(1 - page_number) {
        Err("it is a copy of the other one".into())
    } else if !page_size.is_power_of_two() || !(512..=1 << 24).contains(&page_size) {
        Err(format!("its page size of {page_size} bytes cannot be"))
    } else if meta.root < 2 || meta.root >= meta.high_water {
        Err(format!("its root page {} is outside of the file's pages", meta.root))
    } else {
        Ok(meta)
    }
}

/// Returns the transaction ID in a meta page, even if the page is invalid.
pub fn claimed_txid(file: &File, page_offset: u64, order: ByteOrder) -> Option<u64> {
    let mut raw = [0; 8];
    file.read_at(page_offset + HEADER_SIZE + TXID_AT as u64, &mut raw).ok()?;
    order.u64(&raw, 0)
}

fn fnv1a(bytes: &[u8]) -> u64 {
    bytes
        .iter()
        .fold(0xcbf2_9ce4_8422_2325, |hash: u64, &byte| (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3))
}
