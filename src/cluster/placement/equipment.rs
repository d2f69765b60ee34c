//! The networks, devices and storage plugins that a node offers.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

use crate::cluster::acts::message;
use crate::cluster::acts::node_changes::shown_property;
use crate::entry::body::details::NodeDetails;
use crate::entry::body::equipment::{DeviceAttribute, OfferedDevice, TopologyDetails};

#[derive(PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeEquipment {
    pub read_only_volumes: Vec<String>,
    /// The network modes, such as `bridge` and `cni/blue`.
    pub network_modes: Vec<String>,
    pub addresses: Vec<HostAddress>,
    /// The ports that the node reserves on all its addresses, such as `22,8000-8100`.
    reserved_ports: String,
    /// `None` if the node does not report the range.
    pub dynamic_ports: Option<RangeInclusive<i64>>,
    pub devices: Vec<DeviceModel>,
    pub plugins: Vec<StoragePlugin>,
    /// How many cores tasks may reserve, or `None` if the node does not list them.
    pub reservable_cores: Option<i64>,
    /// The node takes at most this many allocations. 0 means no limit.
    pub max_allocs: i64,
}

#[derive(PartialEq, Eq, Serialize, Deserialize)]
pub struct HostAddress {
    pub network: String,
    pub address: String,
    reserved_ports: String,
}

/// The devices of one model on a node.
#[derive(PartialEq, Eq, Serialize, Deserialize)]
pub struct DeviceModel {
    pub vendor: String,
    pub kind: String,
    pub model: String,
    pub installed: usize,
    /// The IDs of the healthy devices.
    pub healthy: Vec<String>,
    /// What the node says about the first unhealthy device.
    pub complaint: Option<String>,
    /// Each value has its unit, as in `16 GiB`. A value that may be secret is `None`.
    pub attributes: BTreeMap<String, Option<String>>,
}

#[derive(PartialEq, Eq, Serialize, Deserialize)]
pub struct StoragePlugin {
    pub id: String,
    pub is_healthy: bool,
    /// What the node says about an unhealthy plugin.
    pub complaint: Option<String>,
    pub max_volumes: i64,
    pub topology: Topology,
}

/// Where a CSI volume or a node is, such as `zone north`. A value that may be secret is `None`.
#[derive(PartialEq, Eq, Serialize, Deserialize)]
pub struct Topology(BTreeMap<String, Option<String>>);

impl NodeEquipment {
    pub fn of(node: &NodeDetails<'_>) -> Self {
        let resources = &node.resources;
        let read_only = node.host_volumes.0.iter().filter(|(_, volume)| volume.is_read_only);
        let addresses = resources.networks.iter().flat_map(|network| &network.addresses).map(|address| HostAddress {
            network: address.alias.to_string(),
            address: address.address.to_string(),
            reserved_ports: address.reserved_ports.to_string(),
        });
        let plugins = node.plugins.0.iter().map(|(id, plugin)| StoragePlugin {
            id: id.to_string(),
            is_healthy: plugin.is_healthy,
            complaint: if plugin.is_healthy { None } else { message(&plugin.description) },
            max_volumes: plugin.limits.max_volumes,
            topology: Topology::of(&plugin.limits.topology),
        });
        let cores = &resources.cpu.reservable_cores;
        let reserved: BTreeSet<_> = node.reserved.cpu.reserved_cores.iter().collect();
        let unreserved = cores.iter().filter(|core| !reserved.contains(core));
        NodeEquipment {
            read_only_volumes: read_only.map(|(name, _)| name.to_string()).collect(),
            network_modes: resources.modes.iter().map(|network| network.mode.to_string()).collect(),
            addresses: addresses.collect(),
            reserved_ports: node.reserved.networks.ports.to_string(),
            dynamic_ports: (resources.first_dynamic_port > 0)
                .then_some(resources.first_dynamic_port..=resources.last_dynamic_port),
            devices: resources.devices.iter().map(DeviceModel::of).collect(),
            plugins: plugins.collect(),
            reservable_cores: (!cores.is_empty()).then(|| unreserved.count() as i64),
            max_allocs: node.max_allocs,
        }
    }

    /// Returns the addresses of a host network, in the order in which the scheduler tries them.
    pub fn addresses_in(&self, network: &str) -> impl Iterator<Item = &HostAddress> {
        self.addresses.iter().filter(move |address| address.network == network)
    }

    /// Returns true if the node reserves the port on this address, or on all its addresses.
    pub fn reserves(&self, port: i64, address: &str) -> bool {
        let hosts = self.addresses.iter().filter(|host| host.address == address);
        let lists =
            hosts.map(|host| &host.reserved_ports).chain([&self.reserved_ports]).filter(|list| !list.is_empty());
        lists.flat_map(|list| list.split(',')).any(|range| {
            let (first, last) = range.split_once('-').unwrap_or((range, range));
            first.trim().parse().is_ok_and(|first: i64| first <= port)
                && last.trim().parse().is_ok_and(|last: i64| port <= last)
        })
    }

    pub fn plugin(&self, id: &str) -> Option<&StoragePlugin> {
        self.plugins.iter().find(|plugin| plugin.id == id)
    }
}

impl DeviceModel {
    fn of(offer: &OfferedDevice<'_>) -> Self {
        let attributes = offer.attributes.0.iter();
        DeviceModel {
            vendor: offer.vendor.to_string(),
            kind: offer.kind.to_string(),
            model: offer.model.to_string(),
            installed: offer.instances.len(),
            healthy: offer
                .instances
                .iter()
                .filter(|device| device.is_healthy)
                .map(|device| device.id.to_string())
                .collect(),
            complaint: offer
                .instances
                .iter()
                .find(|device| !device.is_healthy)
                .and_then(|device| message(&device.description)),
            attributes: attributes
                .map(|(name, value)| (name.to_string(), shown_property(name, &text_of(value))))
                .collect(),
        }
    }
}

fn text_of(attribute: &DeviceAttribute<'_>) -> String {
    let value = match attribute {
        DeviceAttribute { int: Some(number), .. } => number.to_string(),
        DeviceAttribute { float: Some(number), .. } => number.0.to_string(),
        DeviceAttribute { flag: Some(flag), .. } => flag.to_string(),
        DeviceAttribute { text, .. } => text.as_deref().unwrap_or_default().to_owned(),
    };
    if attribute.unit.is_empty() { value } else { format!("{value} {}", attribute.unit) }
}

impl Topology {
    pub fn of(details: &TopologyDetails<'_>) -> Self {
        Topology(details.segments.0.iter().map(|(key, value)| (key.to_string(), shown_property(key, value))).collect())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn is_known(&self) -> bool {
        self.0.values().all(Option::is_some)
    }

    /// Returns true if this topology has all segments of the other.
    pub fn includes(&self, other: &Topology) -> bool {
        other.0.iter().all(|(key, value)| self.0.get(key) == Some(value))
    }

    pub(super) fn words(&self) -> String {
        let segments = self.0.iter().map(|(key, value)| format!("{key} {}", value.as_deref().unwrap_or("(hidden)")));
        segments.collect::<Vec<_>>().join(", ")
    }
}
