//! Recognises a node pool with a setting of a newer Nomad, such as the batch queue of Nomad 2.1.

use crate::cluster::model::fields::is_zero;
use crate::rows::Row;

const SCHEDULER_BLOCK: &str = "SchedulerConfiguration";
const POOL_FIELDS: [&str; 8] =
    ["Name", "Description", "Meta", SCHEDULER_BLOCK, "NodeIdentityTTL", "Hash", "CreateIndex", "ModifyIndex"];
const SCHEDULER_FIELDS: [&str; 2] = ["SchedulerAlgorithm", "MemoryOversubscriptionEnabled"];

pub fn has_unknown_setting(pool: &Row) -> bool {
    sets_other_field(pool, &POOL_FIELDS) || sets_other_field(&pool[SCHEDULER_BLOCK], &SCHEDULER_FIELDS)
}

fn sets_other_field(block: &Row, known: &[&str]) -> bool {
    block.fields().any(|(name, value)| !known.contains(&&**name) && is_set(value))
}

/// Nomad writes a field that nobody has set with its zero value. A block can take effect even if it is empty.
fn is_set(value: &Row) -> bool {
    value.is_object() || !is_zero(value)
}
