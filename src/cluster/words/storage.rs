//! Describes the claims of CSI volumes and the health of CSI plugins.

use super::colon;
use crate::cluster::acts::storage::{ClaimState, PluginHealth, PluginRole};
use crate::cluster::acts::{JobPart, NodeTarget, short};

/// Returns the text that follows the volume's name, such as `claimed for allocation 1a2b3c4d`.
pub(super) fn claim(state: ClaimState, alloc: &JobPart, node: Option<&NodeTarget>) -> String {
    let node = node.map(|node| format!(" on {}", node.name)).unwrap_or_default();
    let holder = format!("for allocation {}{node}", short(&alloc.id));
    match state {
        ClaimState::Taken => format!("claimed {holder}"),
        ClaimState::ReadyToFree => format!("released {holder}"),
        ClaimState::Unpublishing => format!("being released {holder}: not detached yet"),
        ClaimState::NodeDetached => format!("being released {holder}: the node has detached it"),
        ClaimState::ControllerDetached => format!("being released {holder}: the controller has detached it"),
        ClaimState::Unknown => format!("being released {holder}"),
    }
}

/// Returns the text that follows the plugin's name, such as `healthy as a controller on alder`.
pub(super) fn plugin_health(node: &NodeTarget, role: PluginRole, health: &PluginHealth) -> String {
    let role = match role {
        PluginRole::Controller => "controller",
        PluginRole::Node => "node plugin",
    };
    match health {
        PluginHealth::Healthy => format!("healthy as a {role} on {}", node.name),
        PluginHealth::Unhealthy(why) => format!("unhealthy as a {role} on {}{}", node.name, colon(why.as_deref())),
        PluginHealth::Gone => format!("no longer runs as a {role} on {}", node.name),
    }
}
