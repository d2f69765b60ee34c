//! Compares two registrations of a node and lists what changed.

use raftscope_client::hiding::name_hints::suggests_credential;
use serde::{Deserialize, Serialize};

use super::message::message;
use crate::cluster::model::resources::Resource;
use crate::entry::redact::{Redactor, holds_marker};
use crate::rows::Row;

/// A longer meta value can be a secret that the search for credentials misses.
const LONGEST_META: usize = 24;

/// Attributes that a client measures anew, or lists in another order, whenever it fingerprints.
const UNSTEADY: &[&str] =
    &["cpu.frequency", "cpu.totalcompute", "cpu.usablecompute", "os.signals", "unique.storage.bytesfree"];

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum NodeChange {
    Value {
        field: NodeField,
        from: NodeValue,
        to: NodeValue,
    },
    Driver {
        name: String,
        state: DriverState,
    },
    HostVolume {
        name: String,
        is_added: bool,
    },
    Capacity {
        resource: Resource,
        from: i64,
        to: i64,
        /// The disk is the same, and only had somewhat more or less free space when the client started.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_drift: bool,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum NodeField {
    Name,
    Pool,
    Class,
    Datacenter,
    Meta(String),
    Attribute(String),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum NodeValue {
    Unset,
    Hidden,
    Text(String),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum DriverState {
    Healthy,
    /// With the client's description.
    Unhealthy(Option<String>),
    Undetected,
}

/// A field of a node with a value that is not secret.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct NodeSetting {
    pub field: NodeField,
    pub value: String,
}

impl NodeSetting {
    /// The position of the field among the versions of a node's system, the most significant first.
    pub fn system_rank(&self) -> Option<usize> {
        let NodeField::Attribute(key) = &self.field else { return None };
        ["nomad.version", "kernel.version", "os.version"].iter().position(|system| system == key)
    }
}

/// How much a change of a node matters to a reader. The most significant sorts first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum NodeSignificance {
    /// The history of the cluster lists the change.
    Major,
    /// A driver or a host volume came or went.
    Notable,
    Minor,
    /// The client measured the same machine again.
    Noise,
}

/// Returns the changes that are not noise, the most significant first.
pub(crate) fn significant(changes: &[NodeChange]) -> Vec<NodeChange> {
    let mut changes = changes.to_vec();
    changes.retain(|change| change.significance() != NodeSignificance::Noise);
    changes.sort_by_key(NodeChange::significance);
    changes
}

impl NodeChange {
    pub fn significance(&self) -> NodeSignificance {
        use NodeValue::Text;
        match self {
            _ if self.is_configured() => NodeSignificance::Major,
            NodeChange::Capacity { is_drift: true, .. } => NodeSignificance::Noise,
            NodeChange::Capacity { resource: Resource::Memory | Resource::Disk, .. } => NodeSignificance::Major,
            NodeChange::Driver { .. } | NodeChange::HostVolume { .. } => NodeSignificance::Notable,
            NodeChange::Value { field: NodeField::Attribute(key), from: Text(_), to: Text(_) } if is_version(key) => {
                NodeSignificance::Major
            }
            // The total differs a little after each boot, and a real change is also one of the capacity.
            NodeChange::Value { field: NodeField::Attribute(key), .. } if key == "memory.totalbytes" => {
                NodeSignificance::Noise
            }
            NodeChange::Value { .. } | NodeChange::Capacity { .. } => NodeSignificance::Minor,
        }
    }

    /// Whether somebody configured it; a client finds the rest by itself.
    pub fn is_configured(&self) -> bool {
        match self {
            // Each release of Nomad has its own defaults for these.
            NodeChange::Value { field: NodeField::Meta(key), .. } => !key.starts_with("connect."),
            NodeChange::Value { field, .. } => !matches!(field, NodeField::Attribute(_)),
            NodeChange::Driver { .. } | NodeChange::HostVolume { .. } | NodeChange::Capacity { .. } => false,
        }
    }
}

pub(super) fn pool(node: &Row) -> &str {
    pool_or_default(node.text("NodePool"))
}

/// Clients before Nomad 1.6 name no pool.
pub(super) fn pool_or_default(pool: &str) -> &str {
    if pool.is_empty() { "default" } else { pool }
}

/// True for an attribute that identifies a release of some software, or a machine image.
pub(crate) fn is_version(key: &str) -> bool {
    !key.starts_with("unique.") && key.split(['.', '-', '_']).any(|word| matches!(word, "version" | "ami" | "image"))
}

/// The attributes of a node that are versions, in order of name.
pub(super) fn versions(node: &Row) -> Vec<NodeSetting> {
    let mut attributes = node["Attributes"].beside(&Row::Null);
    attributes.retain(|(key, ..)| is_version(key));
    attributes.sort_by_key(|(key, ..)| *key);
    let setting = |(key, value, _): (&str, _, _)| match attribute_value(key, value) {
        NodeValue::Text(value) => Some(NodeSetting { field: NodeField::Attribute(key.to_owned()), value }),
        NodeValue::Hidden | NodeValue::Unset => None,
    };
    attributes.into_iter().filter_map(setting).collect()
}

pub(super) fn changes(before: &Row, after: &Row) -> Vec<NodeChange> {
    let mut changes = Vec::new();
    let texts = |key| [before, after].map(|node| node.text(key));
    for (field, [from, to]) in [
        (NodeField::Name, texts("Name")),
        (NodeField::Pool, [before, after].map(pool)),
        (NodeField::Class, texts("NodeClass")),
        (NodeField::Datacenter, texts("Datacenter")),
    ] {
        if from != to {
            let [from, to] = [from, to].map(|text| message(text).map_or(NodeValue::Unset, NodeValue::Text));
            changes.push(NodeChange::Value { field, from, to });
        }
    }
    for (key, values) in differing(before, after, "Meta") {
        let [from, to] = values.map(|value| meta_value(key, value));
        changes.push(NodeChange::Value { field: NodeField::Meta(key.to_owned()), from, to });
    }
    for (name, drivers) in differing(before, after, "Drivers") {
        let [old, state] = drivers.map(driver_state);
        if std::mem::discriminant(&old) != std::mem::discriminant(&state) {
            changes.push(NodeChange::Driver { name: name.to_owned(), state });
        }
    }
    for (name, [old, new]) in differing(before, after, "HostVolumes") {
        if old.is_some() != new.is_some() {
            changes.push(NodeChange::HostVolume { name: name.to_owned(), is_added: new.is_some() });
        }
    }
    changes.extend(capacity_changes(before, after));
    let is_told_by_driver = |key: &str| {
        let is_of = |driver: &str| key.strip_prefix("driver.").is_some_and(|key| key.split('.').next() == Some(driver));
        changes.iter().any(|change| matches!(change, NodeChange::Driver { name, .. } if is_of(name)))
    };
    let mut attributes = differing(before, after, "Attributes");
    attributes.retain(|(key, _)| !is_told_by_driver(key) && !UNSTEADY.iter().any(|start| key.starts_with(start)));
    for (key, values) in attributes {
        let [from, to] = values.map(|value| attribute_value(key, value));
        changes.push(NodeChange::Value { field: NodeField::Attribute(key.to_owned()), from, to });
    }
    changes
}

/// Compares what a node offers to allocations. A client measures that anew at each start, so a small change is ignored.
fn capacity_changes(before: &Row, after: &Row) -> Vec<NodeChange> {
    const SMALLEST_PART: u64 = 20;
    let mut changes = Vec::new();
    for (resource, part, field) in [
        (Resource::Memory, "Memory", "MemoryMB"),
        (Resource::Cpu, "Cpu", "CpuShares"),
        (Resource::Disk, "Disk", "DiskMB"),
    ] {
        let [from, to] = [before, after].map(|node| {
            node["NodeResources"][part].int(field).saturating_sub(node["ReservedResources"][part].int(field))
        });
        if from > 0 && to > 0 && from.abs_diff(to) > from.unsigned_abs() / SMALLEST_PART {
            let is_moderate = from.min(to) > from.max(to) / 2;
            let is_drift = resource == Resource::Disk && is_moderate && has_only_other_free_space(before, after);
            changes.push(NodeChange::Capacity { resource, from, to, is_drift });
        }
    }
    changes
}

/// Returns true if the free space of a node's disk differs, while its size and its reserved part are the same.
fn has_only_other_free_space(before: &Row, after: &Row) -> bool {
    let is_same = |map, key| before[map][key] == after[map][key];
    is_same("Attributes", "unique.storage.bytestotal")
        && is_same("ReservedResources", "Disk")
        && !is_same("Attributes", "unique.storage.bytesfree")
}

/// The keys of a map whose values differ, in order, each with the old and the new value.
fn differing<'r>(before: &'r Row, after: &'r Row, map: &str) -> Vec<(&'r str, [Option<&'r Row>; 2])> {
    let pairs = before[map].beside(&after[map]).into_iter().filter(|(_, old, new)| old != new);
    let mut pairs: Vec<_> = pairs.map(|(key, old, new)| (key, [old, new])).collect();
    pairs.sort_by_key(|(key, _)| *key);
    pairs
}

/// A meta value as output may show it.
pub(crate) fn shown_meta(key: &str, value: &str) -> Option<String> {
    match meta_value(key, Some(&Row::Text(value.to_owned().into()))) {
        NodeValue::Text(text) => Some(text),
        NodeValue::Hidden | NodeValue::Unset => None,
    }
}

/// Returns the value of a node's property, such as `meta.rack` or `attr.cpu.arch`, if output may show it.
pub(crate) fn shown_property(name: &str, value: &str) -> Option<String> {
    if let Some(key) = name.strip_prefix("meta.") {
        return shown_meta(key, value);
    }
    match attribute_value(name, Some(&Row::Text(value.to_owned().into()))) {
        NodeValue::Text(text) => Some(text),
        NodeValue::Hidden | NodeValue::Unset => None,
    }
}

fn meta_value(key: &str, value: Option<&Row>) -> NodeValue {
    match value.and_then(Row::as_text) {
        Some(text) if text.chars().count() > LONGEST_META => NodeValue::Hidden,
        _ => attribute_value(key, value),
    }
}

fn attribute_value(key: &str, value: Option<&Row>) -> NodeValue {
    match value.and_then(Row::as_text) {
        None => NodeValue::Unset,
        Some(text) if holds_marker(text) => NodeValue::Hidden,
        Some(text) if suggests_credential(key.as_bytes()) || Redactor::hiding().without_credentials(text) != text => {
            NodeValue::Hidden
        }
        Some(text) => NodeValue::Text(message(text).unwrap_or_default()),
    }
}

fn driver_state(driver: Option<&Row>) -> DriverState {
    match driver.filter(|driver| driver["Detected"] == Row::Bool(true)) {
        None => DriverState::Undetected,
        Some(driver) if driver["Healthy"] == Row::Bool(true) => DriverState::Healthy,
        Some(driver) => DriverState::Unhealthy(message(driver.text("HealthDescription"))),
    }
}

#[cfg(test)]
mod tests;
