//! Finds the cluster's ID in a snapshot without reading the large tables, which all precede it (docs/nomad/fsm.md 5).

use super::Snapshot;
use crate::evidence::msgpack::Reader;

/// The first bytes of the record with the ID: its type, the header of its map, and its first key. They are not UTF-8,
/// so no text contains them.
const RECORD_START: &[u8] = b"\x0e\x82\xa9ClusterID";

/// The search goes backwards in steps of this many bytes.
const STEP: usize = 256 << 10;

/// Each step also reads this much of the previous one, which is enough for a record that spans both.
const OVERLAP: usize = 128;

/// The search ends after this many bytes or half of the snapshot, whichever is more. Old clusters have no ID.
const MIN_SEARCHED: u64 = 16 << 20;

impl Snapshot {
    /// Returns `None` if the ID is not found or cannot be read. The snapshot's checksum is not verified.
    #[doc(hidden)]
    pub fn cluster_id(&self) -> Option<String> {
        let mut offset = self.state.len();
        let lowest = offset.saturating_sub(MIN_SEARCHED.max(offset / 2));
        while offset > lowest {
            offset = offset.saturating_sub(STEP as u64);
            let bytes = self.state.read_up_to(offset, STEP + OVERLAP).ok()?;
            if let Some(start) = memchr::memmem::find(&bytes, RECORD_START) {
                let id = Reader::at(&bytes, start + RECORD_START.len()).text().ok()?;
                return (!id.is_empty()).then(|| id.into_owned());
            }
        }
        None
    }
}
