//! Distinguishes Nomad's files from those of Vault and Consul, which use the same raft library (storage.md 7.14).
//!
//! A file is foreign only if it shows the other product's encoding. Damage and unknown messages prove nothing.

use std::ops::ControlFlow;

use super::msgpack::{Reader, Token};
use super::snapshot::{Snapshot, stream};
use super::wal::segment::{sized, uvarint};
use super::{Log, LogType, Scanned};

/// At most this many commands are examined if none of them is clearly Nomad's.
const SAMPLE: usize = 256;

/// The protobuf tags of field 1, if it has a length and if it is a number. Vault writes protobuf.
const FIRST_FIELD_SIZED: u8 = 0x0a;
const FIRST_FIELD_NUMBER: u8 = 0x08;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Product {
    Nomad,
    Consul,
    Vault,
}

impl Product {
    pub fn is_foreign(self) -> bool {
        self != Product::Nomad
    }

    /// Returns a message that says that `what` belongs to another product, or `None` for Nomad.
    pub fn refusal(self, what: &str) -> Option<String> {
        let name = match self {
            Product::Nomad => return None,
            Product::Consul => "Consul",
            Product::Vault => "Vault",
        };
        Some(format!("this is {name}'s {what}, not Nomad's; give the data directory or a snapshot of a Nomad server"))
    }

    /// Recognises the product from the first commands of a log. One request of Nomad outweighs all other signs.
    pub fn of_log(log: &dyn Log) -> Option<Self> {
        let (first, last) = log.bounds()?;
        let mut product = None;
        let mut commands = 0;
        let mut like_vault = 0;
        // The next scan reports a log that cannot be read.
        let _ = log.scan(first..=last, &mut |scanned| {
            if let Scanned::Entry(record) = scanned
                && record.kind == LogType::Command
            {
                if let Some(recognised) = Self::of_command(record.data) {
                    product = Some(recognised);
                }
                commands += 1;
                like_vault += usize::from(record.data.first() == Some(&FIRST_FIELD_SIZED));
            }
            let is_decided = product == Some(Product::Nomad) || commands == SAMPLE;
            if is_decided { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        // When Vault's commands are printed as JSON, only their first byte is kept, so that has to be enough.
        if product.is_none() && commands >= 8 && like_vault == commands {
            return Some(Product::Vault);
        }
        product
    }

    fn of_command(data: &[u8]) -> Option<Self> {
        if first_field(data).is_some_and(|operation| operation.starts_with(&[FIRST_FIELD_NUMBER])) {
            return Some(Product::Vault);
        }
        let keys = keys(data.get(1..)?);
        let has = |key: &str| keys.contains(&key.as_bytes());
        if has("Region") || has("AuthToken") {
            return Some(Product::Nomad);
        }
        let is_consul = (has("Datacenter") && has("Token")) || (has("Node") && has("Coord"));
        is_consul.then_some(Product::Consul)
    }

    pub fn of_snapshot(snapshot: &Snapshot) -> Option<Self> {
        if let Some(product) = Self::of_state(&snapshot.head()) {
            return Some(product);
        }
        let has_vault_id = snapshot.info().id.as_deref() == Some("bolt-snapshot");
        has_vault_id.then_some(Product::Vault)
    }

    /// Recognises the product from the first bytes of a `state.bin`.
    pub fn of_state(mut head: &[u8]) -> Option<Self> {
        if stream::looks_like(head) {
            return Some(Product::Nomad);
        }
        if head.starts_with(b"\x81\xa9LastIndex") {
            return Some(Product::Consul);
        }
        // Vault's state is a series of protobuf messages, each after its length.
        uvarint(&mut head)?;
        let key = first_field(head)?;
        let is_vaults_key = ["audit/", "auth/", "core/"].iter().any(|prefix| key.starts_with(prefix.as_bytes()));
        is_vaults_key.then_some(Product::Vault)
    }
}

/// Returns the content of field 1, if a protobuf message begins with that field and it has a length.
fn first_field(protobuf: &[u8]) -> Option<&[u8]> {
    sized(&mut protobuf.strip_prefix(&[FIRST_FIELD_SIZED])?)
}

/// Returns the keys of a msgpack map, or of the first map in a list, as far as they can be read.
fn keys(body: &[u8]) -> Vec<&[u8]> {
    const MAX_KEYS: usize = 64;
    let mut reader = Reader::new(body);
    if !matches!(reader.token(), Ok(Token::Array(_))) {
        reader = Reader::new(body);
    }
    let mut keys = Vec::new();
    let _ = reader.fields(|key, value| {
        if keys.len() < MAX_KEYS {
            keys.push(key);
        }
        value.skip()
    });
    keys
}
