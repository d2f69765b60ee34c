//! Rows of Namespaces and NodePools (docs/nomad/state-rows.md 6.8). Servers make some without an entry that carries them.

use blake2::{Blake2b256, Digest};

use super::acl::default_hash;
use super::bodies::{Bodies, RowError, object};
use super::row::Row;
use crate::fsm::table::{RowKey, TableRow};

/// 24 hours, in nanoseconds.
const NODE_IDENTITY_TTL: i64 = 86_400_000_000_000;

pub fn namespace(key: &RowKey, row: &TableRow, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut namespace = object(bodies, "Namespace", row.origin)?;
    if row.origin.is_none() {
        namespace.set("Name", &*key.id);
        namespace.set("Description", "Default shared namespace");
    }
    // Recordings do not show how further settings enter the hash.
    if namespace
        .fields()
        .all(|(key, value)| ["Name", "Description"].contains(&&**key) || value.is_empty() || value.as_int().is_some())
    {
        let hash = Blake2b256::new().chain_update(namespace.text("Name")).chain_update(namespace.text("Description"));
        default_hash(&mut namespace, hash);
    }
    Ok(namespace)
}

pub fn node_pool(key: &RowKey, row: &TableRow, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut pool = object(bodies, "NodePool", row.origin)?;
    if row.origin.is_none() {
        pool.set("Name", &*key.id);
        match &*key.id {
            "all" => pool.set("Description", "Node pool with all nodes in the cluster."),
            "default" => pool.set("Description", "Default node pool."),
            _ => {}
        }
    }
    if pool.int("NodeIdentityTTL") == 0 {
        pool.set("NodeIdentityTTL", NODE_IDENTITY_TTL);
    }
    Ok(pool)
}
