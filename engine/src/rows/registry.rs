//! Builds the rows of the tables Namespaces and NodePools (docs/nomad/state-rows.md 6.8).
//!
//! Servers create the built-in rows by themselves. Those rows have no origin, so their fields are filled in here.

use blake2::{Blake2b256, Digest};

use super::acl::set_missing_hash;
use super::bodies::{Bodies, RowError, object};
use super::row::Row;
use crate::fsm::table::{RowKey, TableRow};

/// The default lifetime of a node's identity, which is 24 hours, in nanoseconds.
const NODE_IDENTITY_TTL: i64 = 86_400_000_000_000;

pub fn namespace(key: &RowKey, row: &TableRow, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut namespace = object(bodies, "Namespace", row.origin)?;
    if row.origin.is_none() {
        namespace.set("Name", &*key.id);
        namespace.set("Description", "Default shared namespace");
    }
    // The recordings do not show how other settings enter the hash, so it is computed only for a namespace without
    // them.
    if !has_other_settings(&namespace) {
        let hash = Blake2b256::new().chain_update(namespace.text("Name")).chain_update(namespace.text("Description"));
        set_missing_hash(&mut namespace, hash);
    }
    Ok(namespace)
}

/// Returns true if a field other than the name, the description and the integers has a value.
fn has_other_settings(namespace: &Row) -> bool {
    namespace
        .fields()
        .any(|(key, value)| !matches!(&**key, "Name" | "Description") && !value.is_empty() && value.as_int().is_none())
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
