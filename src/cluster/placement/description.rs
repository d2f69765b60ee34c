//! Adds to a request the needs that a node's description alone decides, such as its pool, properties and drivers. For
//! each unmet need, it finds what the node has instead.

use super::need::{Lack, Need};
use super::reason::LONGEST_COMPARED;
use super::request::{NeedAnswer, PlacementRequest};
use super::{NodeNeed, devices, volumes};
use crate::cluster::health::nodes::TrackedNode;
use crate::cluster::model::GroupModel;
use crate::cluster::model::constraints::Constraint;
use crate::cluster::model::needs::GroupNeeds;

/// A name that differs by at most this many letters may be the one that was meant.
const TYPO_DISTANCE: usize = 2;

impl GroupNeeds {
    /// Returns the stored form of a need of the allocation with this number. Without the `group`, every constraint
    /// counts as one that the job's author wrote, rather than one that Nomad added.
    pub fn name_of(&self, need: NodeNeed<'_>, group: Option<GroupModel<'_>>, number: i64) -> Need {
        match need {
            NodeNeed::Pool => Need::Pool { name: self.pool.clone() },
            NodeNeed::Datacenter => Need::Datacenter { names: self.datacenters.clone() },
            NodeNeed::Constraint(constraint) => {
                let text = constraint.to_string();
                let value = constraint.right.clone();
                let property = constraint.property().map(str::to_owned);
                match (group.and_then(|group| group.feature_behind(constraint)), property) {
                    (Some(name), Some(property)) => Need::Feature { name, text, property, value },
                    (_, property) => Need::Constraint { text, property, value },
                }
            }
            NodeNeed::Driver(name) => Need::Driver { name: name.to_owned() },
            NodeNeed::HostVolume(volume) => {
                Need::HostVolume { name: volume.name_for(number), per_alloc: volume.is_per_alloc }
            }
            NodeNeed::NetworkMode(name) => Need::NetworkMode { name: name.to_owned() },
            NodeNeed::HostNetwork(name) => Need::HostNetwork { name: name.to_owned() },
            NodeNeed::Device(device) => Need::Device {
                name: device.name.clone(),
                count: devices::total_count(device, self),
                constraints: device.constraints.iter().map(ToString::to_string).collect(),
            },
        }
    }
}

impl PlacementRequest<'_> {
    pub(super) fn require_description(&mut self, group: GroupModel<'_>) {
        let needs = self.needs;
        let context = self.context;
        for need in needs.node_needs() {
            let name = needs.name_of(need, Some(group), context.number);
            let is_derived = matches!(name, Need::Feature { .. });
            self.require(name, move |node, usage| match (need, needs.is_met(need, node)) {
                (_, None) => NeedAnswer::Unknown,
                (NodeNeed::HostVolume(volume), _) => volumes::host_volume(volume, context, node, usage),
                (NodeNeed::Device(device), _) => devices::answer(device, needs, node, usage),
                (_, Some(true)) => NeedAnswer::Met,
                (NodeNeed::Pool, _) => NeedAnswer::unmet(Lack::Different, [&*node.pool]),
                (NodeNeed::Datacenter, _) => NeedAnswer::unmet(Lack::Different, [&node.datacenter]),
                (NodeNeed::Constraint(constraint), _) => unmet_constraint(constraint, is_derived, node),
                (NodeNeed::Driver(name), _) => unmet_driver(name, node),
                (NodeNeed::NetworkMode(_), _) => NeedAnswer::unmet(
                    Lack::Missing,
                    node.equipment.network_modes.iter().filter(|mode| !mode.is_empty()),
                ),
                (NodeNeed::HostNetwork(_), _) => {
                    NeedAnswer::unmet(Lack::Missing, node.equipment.addresses.iter().map(|address| &address.network))
                }
            });
        }
        self.require(Need::ReadyNode, |node, _| {
            if node.takes_work { NeedAnswer::Met } else { NeedAnswer::unmet(Lack::Unavailable, [&node.status_word]) }
        });
    }
}

/// Says what the node has instead of what a constraint asks for. `is_derived` is true if Nomad added the constraint.
fn unmet_constraint<'n>(constraint: &Constraint, is_derived: bool, node: &'n TrackedNode) -> NeedAnswer<'n> {
    let Some(name) = constraint.property() else { return NeedAnswer::lacking(Lack::Different) };
    match node.property(name) {
        Some(value) => NeedAnswer::unmet(Lack::Different, [value]),
        None if is_derived => NeedAnswer::lacking(Lack::Missing),
        None => NeedAnswer::unmet(Lack::Missing, node.property_names().filter(|existing| may_be_meant(existing, name))),
    }
}

/// Returns true if `asked` may be a mistake for `existing`, as `meta.rakc` and `attr.rack` are for `meta.rack`.
pub(super) fn may_be_meant(existing: &str, asked: &str) -> bool {
    let [existing, asked] = [existing, asked].map(|name| {
        let key = name.split_once('.').map_or(name, |(_, key)| key);
        key.strip_prefix("unique.").unwrap_or(key)
    });
    let allowed = TYPO_DISTANCE.min(asked.len() / 3);
    existing.len() <= LONGEST_COMPARED
        && existing.len().abs_diff(asked.len()) <= allowed
        && strsim::osa_distance(existing, asked) <= allowed
}

fn unmet_driver<'n>(name: &str, node: &'n TrackedNode) -> NeedAnswer<'n> {
    match node.driver(name) {
        Some(driver) if driver.is_detected => NeedAnswer::unmet(Lack::Unhealthy, &driver.description),
        Some(driver) if driver.description.is_some() => NeedAnswer::unmet(Lack::Undetected, &driver.description),
        _ => {
            let names = node.drivers.iter().map(|driver| &driver.name);
            NeedAnswer::unmet(Lack::Missing, names.filter(|name| node.can_run(name)))
        }
    }
}
