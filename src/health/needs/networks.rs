//! The networks that a group needs and that not every node has.

use crate::entry::body::details::RequestedNetwork;
use crate::health::nodes::TrackedNode;

#[derive(Debug, Default)]
pub(super) struct NetworkNeeds {
    modes: Vec<String>,
    /// A name can refer to a property, as in `${meta.network}`.
    host_networks: Vec<String>,
}

impl NetworkNeeds {
    pub fn of<'n>(networks: impl Iterator<Item = &'n RequestedNetwork<'n>>) -> Self {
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

    /// The modes and host networks that the node lacks.
    pub fn missing_on<'s>(&'s self, node: &'s TrackedNode) -> impl Iterator<Item = &'s str> {
        let modes = self.modes.iter().filter(|mode| !node.network_modes.contains(mode));
        let is_offered = |name: &str| node.host_networks.iter().any(|own| own == name);
        let host_networks = self.host_networks.iter().filter(move |name| !node.resolve(name).is_some_and(is_offered));
        modes.chain(host_networks).map(String::as_str)
    }
}
