//! Recognises the constraints that servers add to a group or a task. `docs/nomad/scheduler.md` lists them.

use serde::{Deserialize, Serialize};

use crate::cluster::model::GroupModel;
use crate::cluster::model::constraints::Constraint;
use crate::cluster::model::fields::values_at;
use crate::rows::Row;

const BRIDGE_PLUGINS: [&str; 5] = ["bridge", "firewall", "host-local", "loopback", "portmap"];

/// The part of a job file for which Nomad adds a constraint. Ledgers store this type, and JSON shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum JobFeature {
    TransparentProxy,
    BridgeNetwork,
    Secret,
    ConsulService,
    Connect,
    ConsulPartition,
    Vault,
    NomadService,
    NomadCheck,
    Signal,
    Identity,
}

impl GroupModel<'_> {
    /// Returns the feature for which Nomad has added this constraint, or `None` if the job's author wrote it.
    pub fn feature_behind(self, constraint: &Constraint) -> Option<JobFeature> {
        feature_behind([&constraint.left, &constraint.operator, &constraint.right], self.row())
    }
}

pub(super) fn is_derived(constraint: &Row, group: &Row) -> bool {
    feature_behind(parts(constraint), group).is_some()
}

/// Returns true for the constraint that servers add to a group with workload identities. They add it at each
/// submission, even if it is there already.
pub(super) fn is_for_identities(constraint: &Row, group: &Row) -> bool {
    feature_behind(parts(constraint), group) == Some(JobFeature::Identity)
}

fn parts(constraint: &Row) -> [&str; 3] {
    ["LTarget", "Operand", "RTarget"].map(|key| constraint.text(key))
}

/// Returns the feature for which Nomad has added a constraint. The constraint must have the form that Nomad gives it,
/// and the group must have a block that uses the feature.
fn feature_behind([left, operator, right]: [&str; 3], group: &Row) -> Option<JobFeature> {
    let attribute: Vec<_> = left.strip_prefix("${attr.")?.trim_end_matches('}').split('.').collect();
    let blocks = GroupBlocks::of(group);
    let (feature, is_used) = match (&attribute[..], operator, right) {
        (["plugins", "cni", "version", "consul-cni"], "semver", ">= 1.4.2")
        | (["nomad", "version"], "semver", ">= 1.8.0-dev") => (
            JobFeature::TransparentProxy,
            blocks.has(&["Services", "Connect", "SidecarService", "Proxy", "TransparentProxy"]),
        ),
        (["plugins", "cni", "version", plugin], "semver", ">= 0.4.0") if BRIDGE_PLUGINS.contains(plugin) => {
            (JobFeature::BridgeNetwork, blocks.has_text(&["Networks", "Mode"], "bridge"))
        }
        (["plugins", "secrets", provider, "version"], "is_set", _) => {
            (JobFeature::Secret, blocks.has_text(&["Secrets", "Provider"], provider))
        }
        // The attribute of a cluster other than the default one has that cluster's name in the middle.
        (["consul", .., "version"], "semver", ">= 1.7.0" | ">= 1.8.0") => {
            (JobFeature::ConsulService, blocks.has(&["Services"]))
        }
        (["consul", .., "grpc"], ">", "0") => (JobFeature::Connect, blocks.has(&["Services", "Connect"])),
        (["consul", .., "partition"], "=", partition) => {
            (JobFeature::ConsulPartition, blocks.has_text(&["Consul", "Partition"], partition))
        }
        (["vault", .., "version"], "semver", ">= 0.6.1") => (JobFeature::Vault, blocks.has(&["Vault"])),
        (["nomad", "service_discovery"], "=", "true") => {
            (JobFeature::NomadService, blocks.has_text(&["Services", "Provider"], "nomad"))
        }
        (["nomad", "version"], "semver", ">= 1.4.0") => (JobFeature::NomadCheck, blocks.has(&["Services", "Checks"])),
        (["os", "signals"], "set_contains", signals) => {
            (JobFeature::Signal, signals.split(',').all(|signal| blocks.sends(signal)))
        }
        (["nomad", "version"], "semver", ">= 1.7.0-a") => {
            (JobFeature::Identity, blocks.has(&["Identities"]) || blocks.has(&["Services", "Identity"]))
        }
        _ => return None,
    };
    is_used.then_some(feature)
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
