//! A node's properties, and what its last ten events say.

use crate::acts::short;
use crate::doctor::Mark;
use crate::doctor::stored::StoredValues;
use crate::entry::body::details::{NodeDetails, NodeEventDetails};
use crate::fsm::row::{Node, NodeEvent};

pub struct TrackedNode {
    pub name: String,
    pub datacenter: String,
    /// By their names in constraints, such as `meta.rack`; sorted. Values can be secret.
    properties: Vec<(Box<str>, Box<str>)>,
    /// Oldest first.
    pub turns: Vec<NodeTurn>,
}

#[derive(Clone, Copy, Debug)]
pub struct NodeTurn {
    pub kind: NodeTurnKind,
    pub at: Mark,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeTurnKind {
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

impl TrackedNode {
    pub(super) fn read(node: &Node, stored: &StoredValues<'_>) -> Self {
        let value = stored.value(node.origin);
        let NodeDetails { name, datacenter, class, attributes, meta, .. } = value.read();
        let own = [
            ("unique.id", node.id.to_string().into()),
            ("unique.name", name.clone()),
            ("datacenter", datacenter.clone()),
            ("class", class),
            ("pool", node.node_pool.to_string().into()),
        ];
        let own = own.into_iter().map(|(key, value)| (key.into(), value)).collect();
        let mut properties = Vec::new();
        for (prefix, pairs) in [("node", own), ("attr", attributes.0), ("meta", meta.0)] {
            properties.extend(pairs.into_iter().map(|(key, value)| (format!("{prefix}.{key}").into(), value.into())));
        }
        properties.sort_unstable();
        TrackedNode {
            name: if name.is_empty() { short(&node.id) } else { name.into() },
            datacenter: datacenter.into(),
            properties,
            turns: node.events.iter().filter_map(|event| turn(event, stored)).collect(),
        }
    }

    pub fn property(&self, name: &str) -> Option<&str> {
        let at = self.properties.binary_search_by(|(key, _)| (**key).cmp(name)).ok()?;
        self.properties.get(at).map(|(_, value)| &**value)
    }

    /// The newest event of one of these kinds.
    pub fn last(&self, kinds: &[NodeTurnKind]) -> Option<NodeTurn> {
        self.turns.iter().rfind(|turn| kinds.contains(&turn.kind)).copied()
    }

    /// Each time that the node went silent. A disconnected node misses a second heartbeat before it counts as down.
    pub fn silences(&self) -> impl Iterator<Item = Mark> {
        let absences = self.turns.split(|turn| turn.kind == NodeTurnKind::Returned);
        absences.filter_map(|turns| Some(turns.iter().find(|turn| turn.kind == NodeTurnKind::MissedHeartbeat)?.at))
    }
}

fn turn(event: &NodeEvent, stored: &StoredValues<'_>) -> Option<NodeTurn> {
    let (kind, time, index) = match event {
        NodeEvent::Made { message, timestamp, create_index, .. } => {
            (NodeTurnKind::of(message.as_str())?, timestamp.unwrap_or_default(), create_index)
        }
        NodeEvent::Carried { origin, create_index } => {
            let value = stored.value(*origin);
            let event: NodeEventDetails<'_> = value.read();
            (NodeTurnKind::of(&event.message)?, event.timestamp, create_index)
        }
    };
    Some(NodeTurn { kind, at: Mark::at(*index, if time.is_zero() { 0 } else { time.unix_nanos() }) })
}
