//! Recognises a node pool with a setting that raftscope does not know, such as the batch queue of Nomad 2.1.

use crate::cluster::model::fields::is_zero;
use crate::rows::Row;

const SCHEDULER_BLOCK: &str = "SchedulerConfiguration";
const POOL_FIELDS: [&str; 8] =
    ["Name", "Description", "Meta", SCHEDULER_BLOCK, "NodeIdentityTTL", "Hash", "CreateIndex", "ModifyIndex"];
const SCHEDULER_FIELDS: [&str; 2] = ["SchedulerAlgorithm", "MemoryOversubscriptionEnabled"];

pub fn has_unknown_setting(pool: &Row) -> bool {
    sets_unknown_field(pool, &POOL_FIELDS) || sets_unknown_field(&pool[SCHEDULER_BLOCK], &SCHEDULER_FIELDS)
}

fn sets_unknown_field(block: &Row, known_fields: &[&str]) -> bool {
    block.fields().any(|(name, value)| !known_fields.contains(&&**name) && is_set(value))
}

/// Nomad writes a field that nobody has set with its zero value. An empty block counts as set, because it can take
/// effect.
fn is_set(value: &Row) -> bool {
    value.is_object() || !is_zero(value)
}
