//! The facts about CSI that acts keep: the steps of a claim, and the health of a plugin on a node.

use serde::{Deserialize, Serialize};

use super::message::message;
use crate::rows::Row;

/// The `State` of a claim (docs/nomad/state-rows.md 6.7).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ClaimState {
    Taken,
    Unpublishing,
    NodeDetached,
    ControllerDetached,
    ReadyToFree,
    /// The claim has a state that no known release of Nomad writes.
    Unknown,
}

impl ClaimState {
    pub fn of(number: i64) -> Self {
        match number {
            0 => ClaimState::Taken,
            1 => ClaimState::NodeDetached,
            2 => ClaimState::ControllerDetached,
            3 => ClaimState::ReadyToFree,
            4 => ClaimState::Unpublishing,
            _ => ClaimState::Unknown,
        }
    }
}

/// The role of a CSI plugin on a node. A monolith has both roles.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum PluginRole {
    Controller,
    Node,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum PluginHealth {
    Healthy,
    /// The plugin is unhealthy, and the client may have described why.
    Unhealthy(Option<String>),
    /// The node no longer reports the plugin.
    Gone,
}

impl PluginHealth {
    fn of(info: Option<&Row>) -> Self {
        match info.filter(|info| !info.is_null()) {
            None => PluginHealth::Gone,
            Some(info) if info["Healthy"] == Row::Bool(true) => PluginHealth::Healthy,
            Some(info) => PluginHealth::Unhealthy(message(info.text("HealthDescription"))),
        }
    }
}

/// Returns the plugins whose health differs between two registrations of a node, by ID, each with its new health.
pub(super) fn plugin_changes<'r>(before: &'r Row, after: &'r Row) -> Vec<(&'r str, PluginRole, PluginHealth)> {
    let mut changes = Vec::new();
    for (role, map) in [(PluginRole::Controller, "CSIControllerPlugins"), (PluginRole::Node, "CSINodePlugins")] {
        for (id, old, new) in before[map].beside(&after[map]) {
            let [old, new] = [old, new].map(PluginHealth::of);
            if std::mem::discriminant(&old) != std::mem::discriminant(&new) {
                changes.push((id, role, new));
            }
        }
    }
    changes.sort_by_key(|(id, ..)| *id);
    changes
}

/// Returns the ID of each node in the row of a plugin, with the health that the node reported last.
pub(super) fn reported_health(plugin: &Row) -> impl Iterator<Item = (&str, PluginRole, PluginHealth)> {
    [(PluginRole::Controller, "Controllers"), (PluginRole::Node, "Nodes")].into_iter().flat_map(move |(role, map)| {
        plugin[map].fields().map(move |(node, info)| (&**node, role, PluginHealth::of(Some(info))))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node(health: Option<(bool, &str)>) -> Row {
        let info = |(is_healthy, why)| {
            Row::object([("Healthy", Row::Bool(is_healthy)), ("HealthDescription", Row::from(why))])
        };
        Row::object([("CSINodePlugins", Row::object(health.map(|health| ("ebs", info(health)))))])
    }

    #[test]
    fn only_a_change_of_health_counts() {
        let change = |before, after| plugin_changes(&node(before), &node(after)).pop().map(|(.., health)| health);
        let [up, down] = [Some((true, "healthy")), Some((false, "probe failed"))];
        assert_eq!(change(None, up), Some(PluginHealth::Healthy));
        assert_eq!(change(up, down), Some(PluginHealth::Unhealthy(Some("probe failed".to_owned()))));
        assert_eq!(change(down, Some((false, "probe failed again"))), None);
        assert_eq!(change(down, None), Some(PluginHealth::Gone));
    }
}
