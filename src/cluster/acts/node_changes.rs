//! Compares two registrations of a node and lists what changed.

use raftscope_client::hiding::name_hints::suggests_credential;
use serde::{Deserialize, Serialize};

use super::message::message;
use crate::cluster::model::resources::Resource;
use crate::entry::redact::{Redactor, holds_marker};
use crate::rows::Row;

/// A longer meta value can be a secret that the search for credentials misses.
const MAX_META_CHARS: usize = 24;

/// Attributes that a client measures anew, or lists in another order, whenever it fingerprints.
const VOLATILE_ATTRIBUTES: &[&str] =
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
        /// The disk has the same size, and only had somewhat more or less free space when the client started.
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
    /// The driver is unhealthy, and the client may have described why.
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
    /// Returns 0 for the version of Nomad, 1 for that of the kernel, 2 for that of the operating system, and `None` for
    /// any other field.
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
            // The total differs a little after each boot, and a real change also shows as a change of the capacity.
            NodeChange::Value { field: NodeField::Attribute(key), .. } if key == "memory.totalbytes" => {
                NodeSignificance::Noise
            }
            NodeChange::Value { .. } | NodeChange::Capacity { .. } => NodeSignificance::Minor,
        }
    }

    /// Returns true if the change comes from the node's configuration. A client detects the other fields by itself.
    pub fn is_configured(&self) -> bool {
        match self {
            // Each release of Nomad has its own defaults for the `connect.` keys.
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

/// Returns true for an attribute that identifies a release of some software, or a machine image.
pub(crate) fn is_version(key: &str) -> bool {
    !key.starts_with("unique.") && key.split(['.', '-', '_']).any(|word| matches!(word, "version" | "ami" | "image"))
}

/// Returns the attributes of a node that are versions, in order of name.
pub(super) fn versions(node: &Row) -> Vec<NodeSetting> {
    let mut attributes = node["Attributes"].beside(&Row::Null);
    attributes.retain(|(key, ..)| is_version(key));
    attributes.sort_by_key(|(key, ..)| *key);
    let mut versions = Vec::new();
    for (key, value, _) in attributes {
        if let NodeValue::Text(value) = attribute_value(key, value) {
            versions.push(NodeSetting { field: NodeField::Attribute(key.to_owned()), value });
        }
    }
    versions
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
    for (key, values) in differing_keys(before, after, "Meta") {
        let [from, to] = values.map(|value| meta_value(key, value));
        changes.push(NodeChange::Value { field: NodeField::Meta(key.to_owned()), from, to });
    }
    for (name, drivers) in differing_keys(before, after, "Drivers") {
        let [old, state] = drivers.map(driver_state);
        if std::mem::discriminant(&old) != std::mem::discriminant(&state) {
            changes.push(NodeChange::Driver { name: name.to_owned(), state });
        }
    }
    for (name, [old, new]) in differing_keys(before, after, "HostVolumes") {
        if old.is_some() != new.is_some() {
            changes.push(NodeChange::HostVolume { name: name.to_owned(), is_added: new.is_some() });
        }
    }
    changes.extend(capacity_changes(before, after));
    let mut attributes = differing_keys(before, after, "Attributes");
    attributes.retain(|(key, _)| {
        !belongs_to_changed_driver(key, &changes) && !VOLATILE_ATTRIBUTES.iter().any(|start| key.starts_with(start))
    });
    for (key, values) in attributes {
        let [from, to] = values.map(|value| attribute_value(key, value));
        changes.push(NodeChange::Value { field: NodeField::Attribute(key.to_owned()), from, to });
    }
    changes
}

/// Returns true if the attribute describes a driver whose change is listed already.
fn belongs_to_changed_driver(attribute: &str, changes: &[NodeChange]) -> bool {
    let driver = attribute.strip_prefix("driver.").and_then(|rest| rest.split('.').next());
    changes.iter().any(|change| matches!(change, NodeChange::Driver { name, .. } if driver == Some(name.as_str())))
}

/// Compares what a node offers to allocations. A client measures that anew at each start, so a small change is ignored.
fn capacity_changes(before: &Row, after: &Row) -> Vec<NodeChange> {
    /// A change must exceed a twentieth of the old capacity.
    const THRESHOLD_DIVISOR: u64 = 20;
    let mut changes = Vec::new();
    for (resource, part, field) in [
        (Resource::Memory, "Memory", "MemoryMB"),
        (Resource::Cpu, "Cpu", "CpuShares"),
        (Resource::Disk, "Disk", "DiskMB"),
    ] {
        let [from, to] = [before, after].map(|node| {
            node["NodeResources"][part].int(field).saturating_sub(node["ReservedResources"][part].int(field))
        });
        if from > 0 && to > 0 && from.abs_diff(to) > from.unsigned_abs() / THRESHOLD_DIVISOR {
            let is_moderate = from.min(to) > from.max(to) / 2;
            let is_drift = resource == Resource::Disk && is_moderate && differs_only_in_free_space(before, after);
            changes.push(NodeChange::Capacity { resource, from, to, is_drift });
        }
    }
    changes
}

/// Returns true if the free space of a node's disk differs, while its size and its reserved part are the same.
fn differs_only_in_free_space(before: &Row, after: &Row) -> bool {
    let is_same = |map, key| before[map][key] == after[map][key];
    is_same("Attributes", "unique.storage.bytestotal")
        && is_same("ReservedResources", "Disk")
        && !is_same("Attributes", "unique.storage.bytesfree")
}

/// Returns the keys of a node's map whose values differ, in order, each with the old and the new value.
fn differing_keys<'r>(before: &'r Row, after: &'r Row, map: &str) -> Vec<(&'r str, [Option<&'r Row>; 2])> {
    let pairs = before[map].beside(&after[map]).into_iter().filter(|(_, old, new)| old != new);
    let mut pairs: Vec<_> = pairs.map(|(key, old, new)| (key, [old, new])).collect();
    pairs.sort_by_key(|(key, _)| *key);
    pairs
}

/// Returns the value of a meta key, if output may show it.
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
        Some(text) if text.chars().count() > MAX_META_CHARS => NodeValue::Hidden,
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
