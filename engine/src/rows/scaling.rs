//! Builds the rows of the tables ScalingEvents and ScalingPolicies (docs/nomad/state-rows.md 6.1, 6.2).

use super::bodies::{Bodies, RowError, object};
use super::row::{Row, json};
use super::set_indexes;
use crate::fsm::row::Scaling;
use crate::fsm::table::{GroupEvents, RowKey, ScalingEvent};
use crate::types::Index;

pub fn events(key: &RowKey, modified: Index, events: &[GroupEvents], bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut groups = Vec::new();
    for (group, group_events) in events {
        let rows = group_events.iter().map(|event| scaling_event(event, bodies)).collect::<Result<Row, _>>()?;
        groups.push((group.to_string(), rows));
    }
    Ok(json!({
        "Namespace": key.namespace,
        "JobID": key.id,
        "ScalingEvents": Row::object(groups),
        "ModifyIndex": modified,
    }))
}

fn scaling_event(event: &ScalingEvent, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut row = object(bodies, "ScalingEvent", Some(event.origin))?;
    row.set("CreateIndex", event.create_index.0);
    Ok(row)
}

pub fn policy(row: &Scaling, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut policy = object(bodies, "ScalingPolicy", Some(row.origin))?;
    overlay(&mut policy, row);
    policy.set("Type", &*row.kind);
    Ok(policy)
}

/// Sets the fields of a scaling policy that the state machine decides. They also apply to the policy inside its job,
/// because Nomad uses one object for both.
pub(super) fn overlay(policy: &mut Row, row: &Scaling) {
    policy.set("ID", &*row.id);
    policy.set("Enabled", row.enabled);
    // The target's keys are sorted, and those with empty values are left out.
    let target: [(_, &str); 4] =
        [("Group", &row.group), ("Job", &row.job.id), ("Namespace", &row.job.namespace), ("Task", &row.task)];
    let target = target.into_iter().filter(|(_, value)| !value.is_empty());
    policy.set("Target", Row::object(target));
    set_indexes(policy, row.indexes);
}
