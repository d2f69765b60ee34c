//! Rows of ScalingEvents and ScalingPolicies (docs/nomad/state-rows.md 6.1, 6.2).

use super::bodies::{Bodies, RowError, object};
use super::row::{Row, json};
use super::set_indexes;
use crate::fsm::row::Scaling;
use crate::fsm::table::{GroupEvents, RowKey, ScalingEvent};
use crate::types::Index;

pub fn events(key: &RowKey, modified: Index, events: &[GroupEvents], bodies: &dyn Bodies) -> Result<Row, RowError> {
    let event = |event: &ScalingEvent| {
        let mut shown = object(bodies, "ScalingEvent", Some(event.origin))?;
        shown.set("CreateIndex", event.create_index.0);
        Ok(shown)
    };
    let group = |(name, events): &GroupEvents| {
        Ok((name.to_string(), events.iter().map(event).collect::<Result<Row, RowError>>()?))
    };
    Ok(json!({
        "Namespace": key.namespace,
        "JobID": key.id,
        "ScalingEvents": Row::object(events.iter().map(group).collect::<Result<Vec<_>, RowError>>()?),
        "ModifyIndex": modified,
    }))
}

pub fn policy(row: &Scaling, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut policy = object(bodies, "ScalingPolicy", Some(row.origin))?;
    overlay(&mut policy, row);
    policy.set("Type", &*row.kind);
    Ok(policy)
}

/// What the FSM decides of a policy, also where it stands in its job: the two are one object.
pub(super) fn overlay(policy: &mut Row, row: &Scaling) {
    policy.set("ID", &*row.id);
    policy.set("Enabled", row.enabled);
    // Sorted by key, without what is empty.
    let target = [("Group", &row.group), ("Job", &row.job.id), ("Namespace", &row.job.namespace), ("Task", &row.task)];
    let target = target.iter().filter(|(_, value)| !value.is_empty()).map(|(key, value)| (*key, &***value));
    policy.set("Target", Row::object(target));
    set_indexes(policy, row.indexes);
}
