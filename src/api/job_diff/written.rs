//! Finds the fields of a job that its server wrote.
//!
//! A row always has the fields of the newest Nomad. An older server does not know some of them, so its diffs never show
//! them, and ours must not either.

use std::collections::{HashMap, HashSet};

use crate::evidence::msgpack::{DecodeError, MAX_DEPTH, Reader, Token};

#[derive(Default)]
pub(super) struct WrittenFields {
    /// The names of the written fields, by the key of their block.
    by_block: HashMap<Vec<u8>, HashSet<Vec<u8>>>,
}

impl WrittenFields {
    /// Records the fields of the reader's next value as those of `block`, and then those of the blocks inside it.
    pub fn read(&mut self, reader: &mut Reader<'_>, block: &[u8], depth: usize) -> Result<(), DecodeError> {
        if depth > MAX_DEPTH {
            return reader.skip();
        }
        match reader.token()? {
            Token::Array(count) => {
                for _ in 0..count {
                    self.read(reader, block, depth + 1)?;
                }
            }
            Token::Map(count) => {
                for _ in 0..count {
                    let key = reader.key()?.unwrap_or_default();
                    self.by_block.entry(block.to_vec()).or_default().insert(key.to_vec());
                    // Volumes are a map by name rather than a list, so a volume's name does not begin a new kind of
                    // block.
                    let inner_block = if block == b"Volumes" && key != b"MountOptions" { block } else { key };
                    self.read(reader, inner_block, depth + 1)?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns true if the server wrote blocks of this kind, but never with this field.
    pub fn lacks(&self, block: &str, field: &str) -> bool {
        // Servers do not write the empty fields of networks and ports, so a missing field proves nothing there.
        if ["Networks", "ReservedPorts", "DynamicPorts"].contains(&block) {
            return false;
        }
        self.by_block.get(block.as_bytes()).is_some_and(|fields| !fields.contains(field.as_bytes()))
    }
}
