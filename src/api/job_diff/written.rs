//! The fields that a server wrote. Rows have those of the newest Nomad, which an older one never shows in a diff.

use std::collections::{HashMap, HashSet};

use crate::evidence::msgpack::{DecodeError, MAX_DEPTH, Reader, Token};

/// The names of fields, by the key of their block.
#[derive(Default)]
pub(super) struct WrittenFields(HashMap<Vec<u8>, HashSet<Vec<u8>>>);

impl WrittenFields {
    pub fn read(&mut self, reader: &mut Reader<'_>, block: &[u8], depth: usize) -> Result<(), DecodeError> {
        if depth > MAX_DEPTH {
            return reader.skip();
        }
        match reader.token()? {
            Token::Array(count) => (0..count).try_for_each(|_| self.read(reader, block, depth + 1)),
            Token::Map(count) => (0..count).try_for_each(|_| {
                let key = reader.key()?.unwrap_or_default();
                self.0.entry(block.to_vec()).or_default().insert(key.to_vec());
                // Volumes are a map by name, where other blocks are lists.
                self.read(reader, if block == b"Volumes" && key != b"MountOptions" { block } else { key }, depth + 1)
            }),
            _ => Ok(()),
        }
    }

    pub fn lacks(&self, block: &str, field: &str) -> bool {
        // Servers do not write the empty fields of networks and ports.
        !["Networks", "ReservedPorts", "DynamicPorts"].contains(&block)
            && self.0.get(block.as_bytes()).is_some_and(|fields| !fields.contains(field.as_bytes()))
    }
}
