//! Describes the networks and the ports that a group needs.

use super::scheduler::SchedulerRules;
use crate::entry::body::details::{GroupDetails, RequestedNetwork};

#[derive(Debug, Default)]
pub struct NetworkNeeds {
    /// The network modes other than `host` and `none`.
    pub modes: Vec<String>,
    /// The host networks other than `default`. A name can refer to a property, as in `${meta.network}`.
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
    /// True if the port is in the deprecated `network` block of a task.
    is_of_task: bool,
}

impl StaticPort {
    /// Returns false if the scheduler tries only the first address of the host network.
    pub fn can_use_any_address(&self, rules: SchedulerRules) -> bool {
        self.is_of_task || rules.tries_every_address
    }
}

impl PortNeeds {
    pub(super) fn of(group: &GroupDetails<'_>) -> Self {
        let mut needs = PortNeeds::default();
        let of_group = group.networks.iter().map(|network| (network, false));
        let of_tasks = group.tasks.iter().flat_map(|task| &task.resources.networks).map(|network| (network, true));
        for (network, is_of_task) in of_group.chain(of_tasks) {
            needs.dynamic += network.dynamic_ports.len();
            for port in network.static_ports.iter().filter(|port| !port.is_shared) {
                let host_network = if port.host_network.is_empty() { "default" } else { &port.host_network };
                needs.fixed.push(StaticPort { number: port.number, host_network: host_network.to_owned(), is_of_task });
            }
        }
        needs
    }
}
