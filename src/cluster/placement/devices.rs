//! Compares a `device` block with the devices of a node. All devices of one block must be of one model.

use super::equipment::DeviceModel;
use super::need::Lack;
use super::request::NeedAnswer;
use super::usage::{NodeUsage, Occupant};
use crate::cluster::acts::job_name;
use crate::cluster::health::nodes::TrackedNode;
use crate::cluster::model::constraints::{Constraint, resolve};
use crate::cluster::model::devices::DeviceNeed;
use crate::cluster::model::needs::GroupNeeds;

/// Returns whether the node has enough such devices, even if they are unhealthy or in use. The result is `None` if only
/// Nomad can judge a constraint.
pub(super) fn is_installed(need: &DeviceNeed, node: &TrackedNode) -> Option<bool> {
    Some(suitable(need, node)?.iter().any(|model| model.installed >= need.count))
}

/// Adds up the counts of the group's `device` blocks that have the same name and constraints as this one.
pub(super) fn total_count(need: &DeviceNeed, group: &GroupNeeds) -> usize {
    group.devices.iter().filter(|other| is_alike(need, other)).map(|other| other.count).fold(0, usize::saturating_add)
}

fn is_alike(a: &DeviceNeed, b: &DeviceNeed) -> bool {
    a.name == b.name && a.constraints.iter().map(ToString::to_string).eq(b.constraints.iter().map(ToString::to_string))
}

/// Checks in turn that the devices exist, are enough, are healthy and are free, and reports the first step that fails.
pub(super) fn answer<'n>(
    need: &DeviceNeed,
    group: &GroupNeeds,
    node: &'n TrackedNode,
    usage: &NodeUsage,
) -> NeedAnswer<'n> {
    let Some(models) = suitable(need, node) else { return NeedAnswer::Unknown };
    // One model must have enough for this block, and all models together enough for all such blocks.
    let has_enough = |count_of: &dyn Fn(&DeviceModel) -> usize| {
        let counts = models.iter().map(|model| count_of(model));
        counts.clone().any(|count| count >= need.count) && counts.sum::<usize>() >= total_count(need, group)
    };
    let is_free = |id: &&String| usage.occupants().all(|occupant| !occupant.devices.contains(id));
    if selected(need, node).next().is_none() {
        return NeedAnswer::unmet(Lack::Missing, node.equipment.devices.iter().map(DeviceModel::name));
    }
    if !has_enough(&|model| model.installed) {
        return NeedAnswer::unmet(Lack::Different, selected(need, node).map(|model| model.summary(need)));
    }
    if !has_enough(&|model| model.healthy.len()) {
        return NeedAnswer::unmet(Lack::Unhealthy, models.iter().filter_map(|model| model.complaint.as_ref()));
    }
    if !has_enough(&|model| model.healthy.iter().filter(is_free).count()) {
        let holds = |occupant: &&Occupant| {
            models.iter().any(|model| model.healthy.iter().any(|id| occupant.devices.contains(id)))
        };
        return NeedAnswer::unmet(Lack::InUse, usage.occupants().filter(holds).map(|occupant| job_name(&occupant.job)));
    }
    // If two different blocks can take the same devices, the result depends on the scheduler's choice for the first.
    let mut others = group.devices.iter().filter(|other| !is_alike(need, other));
    if others.any(|other| models.iter().any(|model| model.is_selected_by(other))) {
        NeedAnswer::Unknown
    } else {
        NeedAnswer::Met
    }
}

/// Returns the models that match the name of the `device` block.
fn selected<'n>(need: &DeviceNeed, node: &'n TrackedNode) -> impl Iterator<Item = &'n DeviceModel> {
    node.equipment.devices.iter().filter(|model| model.is_selected_by(need))
}

/// Returns the models that have the name and meet the constraints, or `None` if only Nomad can judge a constraint.
fn suitable<'n>(need: &DeviceNeed, node: &'n TrackedNode) -> Option<Vec<&'n DeviceModel>> {
    let mut models = Vec::new();
    for model in selected(need, node) {
        let answers = need.constraints.iter().map(|constraint| model.meets(constraint));
        if !answers.collect::<Option<Vec<_>>>()?.contains(&false) {
            models.push(model);
        }
    }
    Some(models)
}

impl DeviceModel {
    fn is_selected_by(&self, need: &DeviceNeed) -> bool {
        need.selects(&self.vendor, &self.kind, &self.model)
    }

    fn name(&self) -> String {
        format!("{}/{}/{}", self.vendor, self.kind, self.model)
    }

    /// Returns a text such as `2 × nvidia/gpu/T4 with memory 16 GiB`, with the attributes that the need reads.
    fn summary(&self, need: &DeviceNeed) -> String {
        let mut text = format!("{} × {}", self.installed, self.name());
        for name in need.constraints.iter().filter_map(|constraint| constraint.property()?.strip_prefix("device.attr."))
        {
            text += &match self.attributes.get(name) {
                Some(Some(value)) => format!(" with {name} {value}"),
                _ => format!(" without {name}"),
            };
        }
        text
    }

    fn property(&self, name: &str) -> Option<&str> {
        match name.strip_prefix("device.")? {
            "vendor" => Some(&self.vendor),
            "type" => Some(&self.kind),
            "model" => Some(&self.model),
            other => self.attributes.get(other.strip_prefix("attr.")?)?.as_deref(),
        }
    }

    /// Returns `None` if only Nomad can judge the constraint.
    fn meets(&self, constraint: &Constraint) -> Option<bool> {
        let attribute = constraint.property().and_then(|name| self.attributes.get(name.strip_prefix("device.attr.")?));
        let is_secret = attribute.is_some_and(Option::is_none);
        if constraint.reads("device.ids") || is_secret {
            return None;
        }
        let [left, right] = [&constraint.left, &constraint.right].map(|side| resolve(side, |name| self.property(name)));
        if let (Some(left), Some(right)) = (left, right) {
            match (Quantity::parse(left), Quantity::parse(right)) {
                (Some(left), Some(right)) if left.base_unit == right.base_unit => {
                    return constraint.admits_order(left.amount.total_cmp(&right.amount));
                }
                (None, None) => {}
                // A quantity is compared with a text, or with a quantity of another unit.
                _ if !constraint.right.is_empty() => return None,
                _ => {}
            }
        }
        constraint.admits(|name| self.property(name))
    }
}

/// A number with one of the units that Nomad documents for devices, or with none.
struct Quantity {
    amount: f64,
    base_unit: &'static str,
}

impl Quantity {
    fn parse(text: &str) -> Option<Self> {
        let (number, unit) = text.split_at(text.find(|c: char| c.is_alphabetic()).unwrap_or(text.len()));
        let base_unit = ["B/s", "B", "Hz", "W", ""].into_iter().find(|base| unit.ends_with(base))?;
        let factor = match unit.strip_suffix(base_unit)? {
            "" => 1.0,
            _ if base_unit.is_empty() => return None,
            "m" => 0.001,
            "k" => 1000.0,
            prefix => {
                let (letter, step) = prefix.strip_suffix('i').map_or((prefix, 1000_f64), |letter| (letter, 1024.0));
                let position = ["K", "M", "G", "T", "P", "E"].iter().position(|candidate| *candidate == letter)?;
                step.powi(1 + position as i32)
            }
        };
        Some(Quantity { amount: number.trim().parse::<f64>().ok()? * factor, base_unit })
    }
}
