//! Compares a snapshot's state with the checksums in its description.

use sha2::{Digest, Sha256};

use super::{ExpectedState, Integrity, hex};

/// The checksums of the bytes that have been read so far. Only those that the description has are computed.
pub(super) struct Checksums<'p> {
    expected: &'p ExpectedState,
    crc: crc64fast::Digest,
    sha256: Sha256,
}

impl<'p> Checksums<'p> {
    pub fn new(expected: &'p ExpectedState) -> Self {
        Checksums { expected, crc: crc64fast::Digest::new(), sha256: Sha256::new() }
    }

    pub fn add(&mut self, bytes: &[u8]) {
        if self.expected.crc.is_some() {
            self.crc.write(bytes);
        }
        if self.expected.sha256.is_some() {
            self.sha256.update(bytes);
        }
    }

    /// Compares the checksums with the expected ones. All bytes of the state at `path` must have been added.
    pub fn verdict(self, path: &str) -> Integrity {
        match (self.expected.crc, &self.expected.sha256) {
            (None, None) => Integrity::NoChecksum,
            (Some(crc), _) if crc != self.crc.sum64() => {
                Integrity::Bad(format!("{path}: its CRC does not fit the one in meta.json"))
            }
            (_, Some(sha256)) if *sha256 != hex(&self.sha256.clone().finalize()) => {
                Integrity::Bad(format!("{path}: its SHA-256 does not fit the one in SHA256SUMS"))
            }
            _ => Integrity::Good,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::evidence::file::File;
    use crate::evidence::msgpack::length_of;
    use crate::evidence::snapshot::{Snapshot, bare};

    #[test]
    fn decoding_a_snapshot_verifies_it() {
        let whole = b"\x80\x01\x81\xa2ID\xa1a\x01\x80";
        let mut crc = crc64fast::Digest::new();
        crc.write(whole);
        let expectations = [
            ExpectedState { crc: Some(crc.sum64()), ..ExpectedState::default() },
            ExpectedState { sha256: Some(hex(&Sha256::digest(whole))), ..ExpectedState::default() },
        ];
        for expected in expectations {
            for state in [whole, b"\x80\x01\x81\xa2ID\xa1b\x01\x80"] {
                let file = File::from_memory("state.bin", state.to_vec());
                let snapshot = Snapshot { expected: expected.clone(), ..bare(file).unwrap() };
                assert!(snapshot.is_unverified());
                assert_eq!(snapshot.decode(&mut |record| length_of(record.value)).unwrap(), None);
                assert!(!snapshot.is_unverified());
                assert_eq!(snapshot.is_usable(), state == whole);
                assert_eq!(*snapshot.verify(), snapshot.check().unwrap());
            }
        }
    }
}
