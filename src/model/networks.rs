//! The networks and the ports that a group needs.

use crate::entry::body::details::RequestedNetwork;

#[derive(Debug, Default)]
pub struct NetworkNeeds {
    pub modes: Vec<String>,
    /// A name can refer to a property, as in `${meta.network}`.
    pub host_networks: Vec<String>,
}

impl NetworkNeeds {
    pub(super) fn of<'n>(networks: impl Iterator<Item = &'n RequestedNetwork<'n>>) -> Self {
        let mut needs = NetworkNeeds::default();
        for network in networks {
            if !["", "host", "none"].contains(&&*network.mode) {
                needs.modes.push(network.mode.to_string());
            }
            let names = network.static_ports.iter().chain(&network.dynamic_ports).map(|port| &*port.host_network);
            needs.host_networks.extend(names.filter(|name| !["", "default"].contains(name)).map(str::to_owned));
        }
        needs.host_networks.sort();
        needs.host_networks.dedup();
        needs
    }
}

#[derive(Debug, Default)]
pub struct PortNeeds {
    /// The static ports, apart from those that other allocations may share.
    pub fixed: Vec<StaticPort>,
    pub dynamic: usize,
}

#[derive(Debug)]
pub struct StaticPort {
    pub number: i64,
    pub host_network: String,
}

impl PortNeeds {
    pub(super) fn of<'n>(networks: impl Iterator<Item = &'n RequestedNetwork<'n>>) -> Self {
        let mut needs = PortNeeds::default();
        for network in networks {
            needs.dynamic += network.dynamic_ports.len();
            for port in network.static_ports.iter().filter(|port| !port.is_shared) {
                let host_network = if port.host_network.is_empty() { "default" } else { &port.host_network };
                needs.fixed.push(StaticPort { number: port.number, host_network: host_network.to_owned() });
            }
        }
        needs
    }
}
