//! Builds the rows of the table Nodes (docs/nomad/state-rows.md 5).

use super::bodies::{Bodies, RowError, any, object};
use super::canonical;
use super::row::{Row, json};
use super::set_indexes;
use crate::fsm::row::{Drain, LastDrain, Node, NodeEvent};

pub fn node(row: &Node, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut node = object(bodies, "Node", Some(row.origin))?;
    canonical::node(&mut node);
    node.set("NodePool", &*row.node_pool);
    let strategy = row.drain.as_ref().map(|drain| drain_strategy(drain, bodies)).transpose()?;
    node.set("DrainStrategy", strategy.unwrap_or_default());
    node.set("SchedulingEligibility", row.eligibility.as_str());
    node.set("Status", row.status.as_str());
    node.set("IdentitySigningKeyID", &*row.identity_signing_key_id);
    node.set("StatusUpdatedAt", row.status_updated_at);
    node.set("Events", row.events.iter().map(|event| node_event(event, bodies)).collect::<Result<Row, _>>()?);
    let last = row.last_drain.as_ref().map(|drain| last_drain(drain, bodies)).transpose()?;
    node.set("LastDrain", last.unwrap_or_default());
    node.set("LastMissedHeartbeatIndex", row.last_missed_heartbeat_index);
    node.set("LastAllocUpdateIndex", row.last_alloc_update_index);
    set_indexes(&mut node, row.indexes);
    // A node that Nomad wrote before 1.2 also has the flag `Drain`, which must agree with `DrainStrategy`.
    if let Some(draining) = node.get_mut("Drain") {
        *draining = row.drain.is_some().into();
    }
    Ok(node)
}

fn drain_strategy(row: &Drain, bodies: &dyn Bodies) -> Result<Row, RowError> {
    let mut drain = object(bodies, "DrainStrategy", Some(row.origin))?;
    drain.set("StartedAt", row.started_at.to_string());
    Ok(drain)
}

fn last_drain(row: &LastDrain, bodies: &dyn Bodies) -> Result<Row, RowError> {
    Ok(json!({
        "StartedAt": row.started_at.to_string(),
        "UpdatedAt": row.updated_at.to_string(),
        "Status": row.status.as_str(),
        "AccessorID": row.accessor_id,
        "Meta": any(bodies, row.meta)?,
    }))
}

/// Builds an event of a node. Its time is null if the server took it from its own clock (docs/nomad/state-rows.md 9).
fn node_event(row: &NodeEvent, bodies: &dyn Bodies) -> Result<Row, RowError> {
    Ok(match row {
        NodeEvent::Carried { origin, create_index } => {
            let mut event = object(bodies, "NodeEvent", Some(*origin))?;
            event.set("CreateIndex", create_index.0);
            event
        }
        NodeEvent::Made { message, subsystem, timestamp, create_index } => json!({
            "Message": message.to_string(),
            "Subsystem": subsystem.to_string(),
            "Details": null,
            "Timestamp": timestamp.map(|time| time.to_string()),
            "CreateIndex": create_index,
        }),
    })
}
