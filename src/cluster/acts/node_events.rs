//! Reads the last ten events that the state keeps of a node.

use serde::{Deserialize, Serialize};

use super::Mark;
use crate::entry::body::details::NodeEventDetails;
use crate::entry::wire::Wire;
use crate::evidence::msgpack::Reader;
use crate::fsm::row::{Node, NodeEvent};
use crate::rows::Bodies;

/// An event that changed whether a node can take work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeTurn {
    pub kind: NodeTurnKind,
    pub at: Mark,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeTurnKind {
    Joined,
    MissedHeartbeat,
    Returned,
    DrainStarted,
    DrainChanged,
    DrainFinished,
    MadeIneligible,
    MadeEligible,
}

impl NodeTurnKind {
    fn of(message: &str) -> Option<Self> {
        Some(match message {
            "Node registered" => NodeTurnKind::Joined,
            "Node heartbeat missed" => NodeTurnKind::MissedHeartbeat,
            "Node reregistered by heartbeat" | "Node re-registered" => NodeTurnKind::Returned,
            "Node drain strategy set" => NodeTurnKind::DrainStarted,
            "Node drain complete" => NodeTurnKind::DrainFinished,
            _ if message.starts_with("Node drain") => NodeTurnKind::DrainChanged,
            _ if message.starts_with("Node marked as ineligible") => NodeTurnKind::MadeIneligible,
            _ if message.starts_with("Node marked as eligible") => NodeTurnKind::MadeEligible,
            _ => return None,
        })
    }
}

/// Reads one event of a node. It returns `None` if the event is of no [`NodeTurnKind`], or cannot be read.
pub fn turn(node: &Node, event: &NodeEvent, bodies: &dyn Bodies) -> Option<NodeTurn> {
    let (kind, time, index) = match event {
        NodeEvent::Made { message, timestamp, create_index, .. } => {
            (NodeTurnKind::of(message.as_str())?, timestamp.unwrap_or_default(), create_index)
        }
        NodeEvent::Carried { origin, create_index } => {
            let body = bodies.body(*origin).ok()?;
            let event = NodeEventDetails::read(&mut Reader::at(&body.bytes, body.offset)).ok()?;
            (NodeTurnKind::of(&event.message)?, event.timestamp, create_index)
        }
    };
    // The first event of a node has no index, so it gets the index at which the node was created.
    Some(NodeTurn { kind, at: Mark::of_go_time(node.indexes.create.max(*index), time) })
}
