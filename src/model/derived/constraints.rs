//! Recognises the constraints that servers add to a group or a task. `docs/internals/acts.md` lists them.

use crate::model::fields::values_at;
use crate::rows::Row;

const BRIDGE_PLUGINS: [&str; 5] = ["bridge", "firewall", "host-local", "loopback", "portmap"];

/// Returns true if the constraint has the form that Nomad gives it, and the group has a block that asks for it.
pub(super) fn is_derived(constraint: &Row, group: &Row) -> bool {
    let Some(attribute) = constraint.text("LTarget").strip_prefix("${attr.") else { return false };
    let attribute = Vec::from_iter(attribute.trim_end_matches('}').split('.'));
    let blocks = GroupBlocks::of(group);
    match (&attribute[..], constraint.text("Operand"), constraint.text("RTarget")) {
        (["plugins", "cni", "version", "consul-cni"], "semver", ">= 1.4.2")
        | (["nomad", "version"], "semver", ">= 1.8.0-dev") => {
            blocks.has(&["Services", "Connect", "SidecarService", "Proxy", "TransparentProxy"])
        }
        (["plugins", "cni", "version", plugin], "semver", ">= 0.4.0") if BRIDGE_PLUGINS.contains(plugin) => {
            blocks.has_text(&["Networks", "Mode"], "bridge")
        }
        (["plugins", "secrets", provider, "version"], "is_set", _) => {
            blocks.has_text(&["Secrets", "Provider"], provider)
        }
        // The attribute of a cluster other than the default one has that cluster's name in the middle.
        (["consul", .., "version"], "semver", ">= 1.7.0" | ">= 1.8.0") => blocks.has(&["Services"]),
        (["consul", .., "partition"], "=", partition) => blocks.has_text(&["Consul", "Partition"], partition),
        (["vault", .., "version"], "semver", ">= 0.6.1") => blocks.has(&["Vault"]),
        (["nomad", "service_discovery"], "=", "true") => blocks.has_text(&["Services", "Provider"], "nomad"),
        (["nomad", "version"], "semver", ">= 1.4.0") => blocks.has(&["Services", "Checks"]),
        (["os", "signals"], "set_contains", signals) => signals.split(',').all(|signal| blocks.sends(signal)),
        _ => is_for_identities(constraint, group),
    }
}

/// Servers add this constraint to a group with workload identities each time, even if it is there already.
pub(super) fn is_for_identities(constraint: &Row, group: &Row) -> bool {
    let blocks = GroupBlocks::of(group);
    ["LTarget", "Operand", "RTarget"].map(|key| constraint.text(key))
        == ["${attr.nomad.version}", "semver", ">= 1.7.0-a"]
        && (blocks.has(&["Identities"]) || blocks.has(&["Services", "Identity"]))
}

/// A group and its tasks, which can have many of the same blocks.
struct GroupBlocks<'r>(Vec<&'r Row>);

impl<'r> GroupBlocks<'r> {
    fn of(group: &'r Row) -> Self {
        GroupBlocks(group.list("Tasks").iter().chain([group]).collect())
    }

    fn has(&self, path: &[&str]) -> bool {
        !values_at(&self.0, path).is_empty()
    }

    fn has_text(&self, path: &[&str], text: &str) -> bool {
        values_at(&self.0, path).iter().any(|value| value.as_text() == Some(text))
    }

    fn sends(&self, signal: &str) -> bool {
        self.has_text(&["KillSignal"], signal)
            || ["Templates", "Vault", "Identity", "Identities"]
                .iter()
                .any(|block| self.has_text(&[block, "ChangeSignal"], signal))
    }
}
