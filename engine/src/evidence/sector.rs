//! Recognises a sector that the disk lost inside an entry of a bolt file, which has no checksums (storage.md 2.10).

use super::msgpack::Reader;

/// The smallest piece that a disk loses, in bytes.
pub(super) const SECTOR: usize = 512;

/// How many bytes next to a lost sector can be zeros by chance.
const CHANCE_ZEROS: usize = 2;

/// Returns true if the `stored` entry, which is at `offset` in its file, has a sector that the disk replaced with
/// zeros. `command` is the entry's payload.
///
/// Users can also put zeros into a job. Those leave the message decodable, and do not line up with the sectors.
pub(super) fn is_lost(stored: &[u8], offset: u64, command: &[u8]) -> bool {
    let to_boundary = |at: u64| (at.next_multiple_of(SECTOR as u64) - at) as usize;
    let mut sectors = stored.get(to_boundary(offset)..).unwrap_or_default().chunks_exact(SECTOR);
    if !sectors.any(|sector| sector.iter().all(|byte| *byte == 0)) {
        return false;
    }
    let mut body = Reader::at(command, 1);
    if body.skip().is_err() || !body.is_empty() {
        return true;
    }
    // The message can be decoded, so look for a run of zeros that covers whole sectors and hardly anything else.
    let mut at = offset;
    for zeros in stored.split(|byte| *byte != 0) {
        let in_whole_sectors = zeros.len().saturating_sub(to_boundary(at)) / SECTOR * SECTOR;
        if in_whole_sectors > 0 && zeros.len() - in_whole_sectors <= CHANCE_ZEROS {
            return true;
        }
        at += zeros.len() as u64 + 1;
    }
    false
}
