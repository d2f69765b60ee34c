//! The networks that a group needs and that not every node has.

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
        needs
    }
}
