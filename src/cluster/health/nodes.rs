//! Reads a node's properties, drivers and resources, and what its last ten events say.
//!
//! A [`NodeTransition`] is a change of the node's availability, such as a missed heartbeat or the start of a drain.

use std::borrow::Cow;
use std::sync::Arc;

use foldhash::HashMap;
use serde::{Deserialize, Serialize, Serializer};

use super::Mark;
use super::stored::StoredValues;
use crate::cluster::acts::node_changes::{is_version, shown_meta};
pub use crate::cluster::acts::node_events::{NodeTransition, NodeTransitionKind};
use crate::cluster::acts::{message, node_events, short};
use crate::cluster::model::constraints::resolve;
use crate::cluster::model::resources::ResourceAmounts;
use crate::cluster::model::statuses::{HasStatus, NodeEligibility, NodeStatus};
use crate::cluster::placement::equipment::NodeEquipment;
use crate::cluster::placement::usage::UsageCache;
use crate::entry::body::details::NodeDetails;
use crate::fsm::row::Node;
use crate::types::Index;

#[derive(Serialize, Deserialize)]
pub struct TrackedNode {
    pub name: String,
    pub datacenter: String,
    pub pool: Arc<str>,
    /// True if the node is ready and eligible, and does not drain.
    pub takes_work: bool,
    /// The word that says why the node takes no work, such as `down` or `draining`.
    #[serde(rename = "standing")]
    pub status_word: String,
    /// True if it is down or disconnected.
    pub is_down: bool,
    /// The last entry by which its client was back, after the node had been down or disconnected.
    pub contact_regained: Option<Mark>,
    pub is_ineligible: bool,
    pub capacity: ResourceAmounts,
    #[serde(default, skip_serializing_if = "NodeProperties::is_in_state")]
    pub(super) properties: NodeProperties,
    /// What the node can have in common with other nodes, such as `meta.rack = r7`. No trait is secret.
    pub traits: Vec<Arc<str>>,
    /// How many of the `traits`, at their end, are versions of software.
    version_count: usize,
    /// The drivers, sorted by name. The list is empty before Nomad 0.8.
    pub drivers: Vec<NodeDriver>,
    /// The name and the ID of each host volume.
    pub host_volumes: Arc<[(Arc<str>, Arc<str>)]>,
    pub equipment: NodeEquipment,
    #[serde(skip)]
    pub usage: UsageCache,
    /// The turns, the oldest first. `node_contacts.rs` corrects and completes the missed heartbeats and the returns.
    pub turns: Vec<NodeTransition>,
}

/// A node's properties by their names in constraints, such as `meta.rack`.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct NodeProperties {
    /// A value can be secret, and is then left out of a checkpoint.
    #[serde(serialize_with = "serialize_without_secrets")]
    values: HashMap<Box<str>, Box<str>>,
    is_node_removed: bool,
}

impl NodeProperties {
    fn is_in_state(&self) -> bool {
        // A checkpoint needs the properties only if the state no longer has the node.
        !self.is_node_removed
    }
}

fn serialize_without_secrets<S: Serializer>(
    values: &HashMap<Box<str>, Box<str>>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_map(values.iter().filter(|(name, value)| shown_meta(name, value).is_some()))
}

#[derive(Serialize, Deserialize)]
pub struct RemovedNode {
    pub tracked: TrackedNode,
    pub at: Mark,
}

impl RemovedNode {
    pub(super) fn new(mut tracked: TrackedNode, at: Mark) -> Self {
        tracked.properties.is_node_removed = true;
        RemovedNode { tracked, at }
    }
}

#[derive(Serialize, Deserialize)]
pub struct NodeDriver {
    pub name: String,
    pub is_detected: bool,
    pub is_healthy: bool,
    /// Why it is not healthy.
    pub description: Option<String>,
    /// When the client last reported a change.
    pub updated: Mark,
}

impl TrackedNode {
    pub(super) fn read(node: &Node, stored: &StoredValues<'_>) -> Self {
        let value = stored.value(node.origin);
        let details: NodeDetails<'_> = value.read();
        let versions = shown_traits("", &details.attributes.0, is_version);
        let version_count = versions.len();
        let traits = traits(node, &details, versions);
        let drivers = drivers(node.indexes.modify, &details);
        let equipment = NodeEquipment::of(&details);
        let capacity = capacity(&details);
        let NodeDetails { name, datacenter, class, attributes, meta, .. } = details;
        let node_fields = [
            ("unique.id", node.id.to_string().into()),
            ("unique.name", name.clone()),
            ("datacenter", datacenter.clone()),
            ("class", class),
            ("pool", node.node_pool.to_string().into()),
        ];
        let node_fields = node_fields.into_iter().map(|(key, value)| (key.into(), value)).collect();
        let mut properties = HashMap::default();
        for (prefix, pairs) in [("node", node_fields), ("attr", attributes.0), ("meta", meta.0)] {
            properties.extend(pairs.into_iter().map(|(key, value)| (format!("{prefix}.{key}").into(), value.into())));
        }
        TrackedNode {
            name: if name.is_empty() { short(&node.id) } else { name.into() },
            datacenter: datacenter.into(),
            pool: node.node_pool.clone(),
            takes_work: node.status() == NodeStatus::Ready
                && NodeEligibility::of(node) != NodeEligibility::Ineligible
                && node.drain.is_none(),
            status_word: status_word(node).to_owned(),
            is_down: node.status().is_lost(),
            contact_regained: None,
            is_ineligible: NodeEligibility::of(node) == NodeEligibility::Ineligible,
            capacity,
            properties: NodeProperties { values: properties, is_node_removed: false },
            traits,
            version_count,
            drivers,
            host_volumes: node.host_volumes.clone(),
            equipment,
            usage: UsageCache::default(),
            turns: node.events.iter().filter_map(|event| node_events::turn(node, event, stored)).collect(),
        }
    }

    pub fn property(&self, name: &str) -> Option<&str> {
        self.properties.values.get(name).map(|value| &**value)
    }

    /// Returns the names in no order.
    pub fn property_names(&self) -> impl Iterator<Item = &str> {
        self.properties.values.keys().map(|name| &**name)
    }

    /// Returns the value of a text such as `${meta.rack}` on this node. Any other text is returned as it is.
    pub fn resolve<'s>(&'s self, text: &'s str) -> Option<&'s str> {
        resolve(text, |name| self.property(name))
    }

    /// Returns the traits that are versions of the node's software, such as `kernel.version = 6.14`.
    pub fn versions(&self) -> impl Iterator<Item = &str> {
        self.traits.iter().rev().take(self.version_count).rev().map(|text| &**text)
    }

    pub fn driver(&self, name: &str) -> Option<&NodeDriver> {
        self.drivers.iter().find(|driver| driver.name == name)
    }

    pub fn can_run(&self, driver: &str) -> bool {
        match self.driver(driver) {
            Some(driver) => driver.is_detected && driver.is_healthy,
            None => self.property(&format!("attr.driver.{driver}")).is_some(),
        }
    }

    /// Returns true if the node reports drivers, and none of them works.
    pub fn lacks_every_driver(&self) -> bool {
        !self.drivers.is_empty() && self.drivers.iter().all(|driver| !self.can_run(&driver.name))
    }

    /// Returns the last turn by which the node began to take work, among those whose entry is known.
    pub fn last_arrival(&self) -> Option<NodeTransition> {
        use NodeTransitionKind::{DrainChanged, Joined, MadeEligible, Returned};
        let mut exact = self.turns.iter().filter(|turn| !turn.at.or_earlier);
        exact.rfind(|turn| matches!(turn.kind, Joined | Returned | MadeEligible | DrainChanged)).copied()
    }

    /// Returns since when a ready node has taken work. It is a bound if a snapshot shows only that the node has
    /// returned.
    pub fn ready_since(&self) -> Option<Mark> {
        let turns = [self.last_arrival(), self.last(&[NodeTransitionKind::Returned])].into_iter().flatten();
        turns.map(|turn| turn.at).reduce(|arrival, back| if back.is_after(arrival) { back } else { arrival })
    }

    /// Returns the newest turn of one of these kinds.
    pub fn last(&self, kinds: &[NodeTransitionKind]) -> Option<NodeTransition> {
        self.turns.iter().rfind(|turn| kinds.contains(&turn.kind)).copied()
    }

    /// Returns the last moments at which the node fell silent.
    pub fn silences(&self) -> impl Iterator<Item = Mark> {
        self.turns.iter().filter(|turn| turn.kind == NodeTransitionKind::MissedHeartbeat).map(|turn| turn.at)
    }
}

/// Returns the resources of a node, less those that it reserves. An amount that the node does not report is 0.
fn capacity(NodeDetails { resources, reserved, .. }: &NodeDetails<'_>) -> ResourceAmounts {
    ResourceAmounts {
        memory: resources.memory.megabytes.saturating_sub(reserved.memory.megabytes),
        cpu: resources.cpu.shares.saturating_sub(reserved.cpu.shares),
        cores: resources.cpu.total_cores,
        disk: resources.disk.megabytes.saturating_sub(reserved.disk.megabytes),
    }
}

fn status_word(node: &Node) -> &str {
    if node.status() != NodeStatus::Ready {
        node.status.as_str()
    } else if node.drain.is_some() {
        "draining"
    } else {
        node.eligibility.as_str()
    }
}

/// Returns the traits of a node, the most informative first.
fn traits(node: &Node, details: &NodeDetails<'_>, versions: Vec<String>) -> Vec<Arc<str>> {
    let node_fields = [("datacenter", &*details.datacenter), ("pool", &node.node_pool), ("class", &details.class)];
    let node_fields = node_fields.into_iter().filter_map(|(key, value)| Some(format!("{key} = {}", message(value)?)));
    // Each release of Nomad has its own defaults for `connect.`.
    let meta = shown_traits("meta.", &details.meta.0, |key| !key.starts_with("connect."));
    node_fields.chain(meta).chain(versions).map(Into::into).collect()
}

fn shown_traits(prefix: &str, pairs: &[(Cow<'_, str>, Cow<'_, str>)], is_trait: fn(&str) -> bool) -> Vec<String> {
    let pairs = pairs.iter().filter(|(key, _)| is_trait(key));
    let mut traits: Vec<_> =
        pairs.filter_map(|(key, value)| Some(format!("{prefix}{key} = {}", shown_meta(key, value)?))).collect();
    traits.sort();
    traits
}

fn drivers(written: Index, details: &NodeDetails<'_>) -> Vec<NodeDriver> {
    let mut drivers: Vec<_> = details
        .drivers
        .0
        .iter()
        .map(|(name, driver)| NodeDriver {
            name: name.to_string(),
            is_detected: driver.is_detected,
            is_healthy: driver.is_healthy,
            description: if driver.is_healthy || driver.description.is_empty() {
                None
            } else {
                message(&driver.description)
            },
            updated: Mark::of_go_time(written, driver.updated),
        })
        .collect();
    drivers.sort_by(|a, b| a.name.cmp(&b.name));
    drivers
}
