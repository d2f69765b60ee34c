//! Judges the needs that depend on a node's other allocations: resources, ports, and the limits that keep allocations
//! apart.

use std::borrow::Cow;

use foldhash::HashMap;

use super::need::{Lack, Need};
use super::request::{NeedAnswer, NodeResource, PlacementRequest};
use super::usage::{NodeUsage, Occupant};
use crate::cluster::acts::job_name;
use crate::cluster::health::nodes::TrackedNode;
use crate::cluster::model::constraints::{DistinctHosts, property_in};
use crate::cluster::model::needs::GroupNeeds;
use crate::cluster::model::networks::StaticPort;
use crate::cluster::model::resources::{Resource, ResourceAmounts};
use crate::cluster::model::scheduler::SchedulerRules;

impl PlacementRequest<'_> {
    pub(super) fn require_room(&mut self) {
        let needs = self.needs;
        let demand = self.context.demand;
        let rules = self.context.rules;
        self.require_distinct();
        for port in &needs.ports.fixed {
            self.require(Need::Port { number: port.number }, move |node, usage| static_port(port, rules, node, usage));
        }
        let count = needs.ports.dynamic;
        if count > 0 {
            self.require(Need::DynamicPorts { count }, move |node, usage| dynamic_ports(count, node, usage));
        }
        self.require(Need::NoPortCollision, collision);
        for name in Resource::ALL.into_iter().filter(|name| demand.of(*name) > 0) {
            let need = Need::Resource { name, amount: demand.of(name) };
            self.require(need, move |node, usage| resource(name, demand, node, usage));
        }
        self.require(Need::AllocationSlot, |node, usage| match node.equipment.max_allocs {
            limit @ 1.. => NeedAnswer::if_enough(1, limit, usage.occupants().len() as i64),
            _ => NeedAnswer::Met,
        });
    }

    /// Adds the needs from `distinct_hosts` and `distinct_property`.
    fn require_distinct(&mut self) {
        let needs = self.needs;
        let context = self.context;
        if let Some(rule) = needs.distinct_hosts
            && !context.is_on_every_node
        {
            let is_peer = move |occupant: &Occupant| {
                occupant.job == *context.job
                    && !occupant.is_stopping
                    && (rule == DistinctHosts::OfJob || *occupant.group == *needs.name)
            };
            self.require(Need::DistinctHosts, move |_, usage| {
                if usage.occupants().any(is_peer) { NeedAnswer::lacking(Lack::InUse) } else { NeedAnswer::Met }
            });
        }
        for rule in &needs.distinct {
            let Some(property) = property_in(&rule.property) else { continue };
            let mut used = HashMap::<&str, usize>::default();
            let peers = context.peers.iter().filter(|peer| rule.is_for_job || peer.group == needs.name);
            for value in peers.filter_map(|peer| peer.node.property(property)) {
                *used.entry(value).or_default() += 1;
            }
            let need = Need::DistinctProperty { property: property.to_owned(), allowed: rule.allowed };
            self.require(need, move |node, _| match node.property(property) {
                Some(value) if used.get(value).is_some_and(|count| *count >= rule.allowed) => {
                    NeedAnswer::unmet(Lack::InUse, [value])
                }
                _ => NeedAnswer::Met,
            });
        }
    }

    /// Estimates how many allocations of the group the node could take if it were ready and eligible.
    pub fn room_on<'u>(&self, node: &TrackedNode, usage: impl FnOnce() -> Cow<'u, NodeUsage>) -> i64 {
        if !self.needs.may_fit(node) {
            return 0;
        }
        let usage = usage();
        let fit = self.compare(node, &usage);
        // Only the volumes of one allocation were compared, and another allocation can have its own on this node.
        let has_volumes_per_alloc = self.needs.csi_volumes.iter().any(|volume| volume.is_per_alloc);
        let is_in_the_way = |need: &Need| match need {
            Need::ReadyNode | Need::DistinctProperty { .. } | Need::HostVolume { per_alloc: true, .. } => false,
            Need::CsiVolume { .. } | Need::Topology { .. } => !has_volumes_per_alloc,
            _ => true,
        };
        if fit.unmet.iter().any(|unmet| is_in_the_way(unmet.need)) {
            return 0;
        }
        if self.needs.distinct_hosts.is_some() {
            return 1;
        }
        let limits = Resource::ALL
            .into_iter()
            .filter_map(|name| usage.amounts(name, node)?.free.checked_div(self.context.demand.of(name)));
        let port_limits = self.needs.ports.fixed.iter().map(|port| {
            holders_by_address(port, self.context.rules, node, &usage).filter(Vec::is_empty).count().max(1) as i64
        });
        limits.chain(port_limits).min().unwrap_or(i64::MAX)
    }
}

impl GroupNeeds {
    /// Returns false if the group certainly fits the node equally well with the usage `least` as with `most`. That is
    /// far cheaper than two comparisons with a [`PlacementRequest`].
    pub fn may_depend_on_usage(
        &self,
        demand: ResourceAmounts,
        rules: SchedulerRules,
        node: &TrackedNode,
        least: &NodeUsage,
        most: &NodeUsage,
    ) -> bool {
        let equipment = &node.equipment;
        let may_fit_with_least =
            |name: &Resource| !matches!(resource(*name, demand, node, least), NeedAnswer::Unmet(_));
        let resources =
            Resource::ALL.into_iter().filter(may_fit_with_least).map(|name| resource(name, demand, node, most));
        let ports = self.ports.fixed.iter().map(|port| static_port(port, rules, node, most));
        let mut answers = resources.chain(ports).chain([dynamic_ports(self.ports.dynamic, node, most)]);
        answers.any(|answer| matches!(answer, NeedAnswer::Unmet(_)))
            || most.collision.is_some()
            || equipment.max_allocs > 0
            || (!self.devices.is_empty() && !equipment.devices.is_empty())
            || self.has_dynamic_volume(node)
    }
}

impl NodeUsage {
    /// Returns `None` if the node does not report the resource.
    pub fn amounts(&self, resource: Resource, node: &TrackedNode) -> Option<NodeResource> {
        let capacity = match (resource, node.equipment.reservable_cores, node.capacity.of(resource)) {
            (Resource::Cores, Some(cores), _) => cores,
            (_, _, 0) => return None,
            (_, _, amount) => amount.max(0),
        };
        Some(NodeResource { capacity, free: capacity.saturating_sub(self.held(resource)).max(0) })
    }
}

fn resource(name: Resource, demand: ResourceAmounts, node: &TrackedNode, usage: &NodeUsage) -> NeedAnswer<'static> {
    let Some(amounts) = usage.amounts(name, node) else { return NeedAnswer::Unknown };
    let answer = NeedAnswer::if_enough(demand.of(name), amounts.capacity, usage.held(name));
    let cores = demand.cores.saturating_add(usage.held(Resource::Cores));
    let is_processor = matches!(name, Resource::Cpu | Resource::Cores);
    if !is_processor || !matches!(answer, NeedAnswer::Met) || cores == 0 {
        return answer;
    }
    // A reserved core also takes its share of the CPU, which depends on the core that the scheduler picks.
    let cpu_of_cores = cores.saturating_mul(node.capacity.cpu) / node.capacity.cores.max(1);
    let total = cpu_of_cores.saturating_add(demand.cpu).saturating_add(usage.held(Resource::Cpu));
    if total > node.capacity.cpu || node.equipment.reservable_cores.is_none() { NeedAnswer::Unknown } else { answer }
}

/// Returns who holds the port with this number on an address: the names of jobs, and the node's reservation.
fn holders(number: i64, address: &str, node: &TrackedNode, usage: &NodeUsage) -> Vec<String> {
    let holds =
        |occupant: &&Occupant| occupant.ports.iter().any(|port| port.number == number && *port.address == *address);
    let mut holders: Vec<_> = usage.occupants().filter(holds).map(|occupant| job_name(&occupant.job)).collect();
    holders.sort();
    if node.equipment.reserves(number, address) {
        holders.push("the node's reservation".to_owned());
    }
    holders
}

/// Returns the holders of a port on each address that the scheduler tries for it.
fn holders_by_address<'n>(
    port: &'n StaticPort,
    rules: SchedulerRules,
    node: &'n TrackedNode,
    usage: &'n NodeUsage,
) -> impl Iterator<Item = Vec<String>> {
    let addresses = node.resolve(&port.host_network).into_iter().flat_map(|name| node.equipment.addresses_in(name));
    let tried = if port.can_use_any_address(rules) { usize::MAX } else { 1 };
    addresses.take(tried).map(|host| holders(port.number, &host.address, node, usage))
}

fn static_port(port: &StaticPort, rules: SchedulerRules, node: &TrackedNode, usage: &NodeUsage) -> NeedAnswer<'static> {
    let mut all_holders = Vec::new();
    for holders in holders_by_address(port, rules, node, usage) {
        if holders.is_empty() {
            return NeedAnswer::Met;
        }
        all_holders.extend(holders);
    }
    if all_holders.is_empty() { NeedAnswer::Unknown } else { NeedAnswer::unmet(Lack::InUse, all_holders) }
}

fn dynamic_ports(count: usize, node: &TrackedNode, usage: &NodeUsage) -> NeedAnswer<'static> {
    let Some(range) = &node.equipment.dynamic_ports else { return NeedAnswer::Met };
    let size = range.end().saturating_sub(*range.start()).saturating_add(1);
    if size >= (count + usage.port_count) as i64 {
        return NeedAnswer::Met;
    }
    // Each host network has the whole range for itself.
    if node.equipment.addresses.iter().any(|address| address.network != "default") {
        return NeedAnswer::Unknown;
    }
    let held = usage.occupants().flat_map(|occupant| &occupant.ports).filter(|port| range.contains(&port.number));
    // Each address has the range once more.
    let capacity = size.saturating_mul(node.equipment.addresses.len().max(1) as i64);
    NeedAnswer::if_enough(count as i64, capacity, held.count() as i64)
}

fn collision<'n>(node: &'n TrackedNode, usage: &NodeUsage) -> NeedAnswer<'n> {
    let Some(port) = &usage.collision else { return NeedAnswer::Met };
    let holders = holders(port.number, &port.address, node, usage).join(" and ");
    NeedAnswer::unmet(Lack::InUse, [format!("port {} on {}, held by {holders}", port.number, node.name)])
}
