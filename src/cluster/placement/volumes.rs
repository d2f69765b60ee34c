//! Compares a `volume` block with the cluster's volumes, and with what a node offers of them.

use super::equipment::Topology;
use super::need::{Lack, Need};
use super::reason::most_similar;
use super::request::{NeedAnswer, PlacementContext, PlacementRequest};
use super::usage::NodeUsage;
use crate::cluster::health::nodes::TrackedNode;
use crate::cluster::model::needs::VolumeNeed;
use crate::cluster::model::statuses::HostVolumeState;
use crate::fsm::csi::{Plugin, Volume};
use crate::fsm::id::Id;
use crate::fsm::table::{HostVolume, RowKey, VolumeClaim};

/// The volumes that a group could use or may have meant, from all namespaces.
#[derive(Default)]
pub struct KnownVolumes<'c> {
    pub csi: Vec<CsiVolumeFacts<'c>>,
    /// True if `csi` has every volume of the job's namespace.
    pub has_all_csi: bool,
    pub dynamic: Vec<DynamicVolumeFacts<'c>>,
    /// The group's claims on sticky volumes.
    pub claims: Vec<&'c VolumeClaim>,
}

/// A CSI volume. The plugin, the topologies and the writers are set only if the group asks for the volume.
pub struct CsiVolumeFacts<'c> {
    pub key: &'c RowKey,
    pub row: &'c Volume,
    pub plugin: Option<&'c Plugin>,
    pub topologies: Vec<Topology>,
    /// The claims for writing, apart from those of the job itself, which the scheduler overlooks.
    pub other_writers: Vec<String>,
}

pub struct DynamicVolumeFacts<'c> {
    pub key: &'c RowKey,
    pub row: &'c HostVolume,
    pub capabilities: Vec<VolumeModes>,
    pub users: Vec<VolumeUser>,
    /// True if an allocation of the group uses the volume, and is not about to be replaced.
    pub is_used_by_group: bool,
}

pub struct VolumeModes {
    pub access: String,
    pub attachment: String,
}

pub struct VolumeUser {
    pub alloc: Id,
    pub description: String,
}

pub(super) fn host_volume<'n>(
    need: &VolumeNeed,
    context: &PlacementContext<'_>,
    node: &'n TrackedNode,
    usage: &NodeUsage,
) -> NeedAnswer<'n> {
    let name = need.name_for(context.number);
    let Some((_, id)) = need.offers(node).find(|(offered, _)| *offered == name) else {
        return NeedAnswer::unmet(Lack::Missing, node.host_volumes.iter().map(|(offered, _)| &**offered));
    };
    // Any number of allocations can share a static volume, which has no ID.
    if id.is_empty() {
        return if need.has_access(&name, node) { NeedAnswer::Met } else { NeedAnswer::lacking(Lack::ReadOnly) };
    }
    match context.volumes.dynamic.iter().find(|volume| *volume.key.id == *id) {
        Some(volume) => dynamic_volume(need, volume, context, usage),
        None => NeedAnswer::Unknown,
    }
}

fn dynamic_volume(
    need: &VolumeNeed,
    volume: &DynamicVolumeFacts<'_>,
    context: &PlacementContext<'_>,
    usage: &NodeUsage,
) -> NeedAnswer<'static> {
    if volume.key.namespace != context.job.namespace {
        return NeedAnswer::unmet(Lack::OtherNamespace, [volume.key.namespace.to_string()]);
    }
    let access = need.access_mode();
    // A list of volumes from the API leaves out their capabilities.
    let knows_modes = !volume.capabilities.is_empty();
    let is_asked = |modes: &VolumeModes| modes.access == access && modes.attachment == need.attachment_mode();
    if knows_modes && (need.rules_out(access) || !volume.capabilities.iter().any(is_asked)) {
        let modes = volume.capabilities.iter().map(|modes| {
            let remark = if need.rules_out(&modes.access) { " (which read_only rules out)" } else { "" };
            format!("{} as {}{remark}", modes.access, modes.attachment)
        });
        return NeedAnswer::unmet(Lack::Different, modes);
    }
    if access == "single-node-reader-only" && !need.is_read_only {
        return NeedAnswer::lacking(Lack::ReadOnly);
    }
    // A group with a claim on another sticky volume goes back there, unless one of its allocations still uses that.
    let KnownVolumes { claims, dynamic, .. } = &context.volumes;
    let claimed: Vec<_> =
        claims.iter().filter(|claim| claim.volume_name == volume.row.name).map(|claim| &*claim.volume_id).collect();
    let is_vacant = |id: &&str| !dynamic.iter().any(|other| *other.key.id == **id && other.is_used_by_group);
    if need.is_sticky && !claimed.contains(&&*volume.key.id) && claimed.iter().any(is_vacant) {
        return NeedAnswer::lacking(Lack::Unclaimed);
    }
    if HostVolumeState::named(volume.row.state.as_str()) != HostVolumeState::Ready {
        return NeedAnswer::unmet(Lack::Unavailable, [volume.row.state.to_string()]);
    }
    let users: Vec<_> =
        volume.users.iter().filter(|user| usage.has(&user.alloc)).map(|user| user.description.clone()).collect();
    if access == "single-node-single-writer" && !users.is_empty() {
        return NeedAnswer::unmet(Lack::InUse, users);
    }
    // A snapshot can lack the claims on sticky volumes.
    if knows_modes && !(need.is_sticky && claimed.is_empty()) { NeedAnswer::Met } else { NeedAnswer::Unknown }
}

impl PlacementRequest<'_> {
    pub(super) fn require_csi_volumes(&mut self) {
        let context = self.context;
        for need in &self.needs.csi_volumes {
            let name = need.name_for(context.number);
            let is_asked =
                |volume: &&CsiVolumeFacts<'_>| volume.key.namespace == context.job.namespace && *volume.key.id == *name;
            let volume = context.volumes.csi.iter().find(is_asked);
            let answer = match volume {
                Some(volume) => csi_volume(need, volume),
                None => unregistered(&name, context),
            };
            let volume_need = Need::CsiVolume { name: name.clone(), per_alloc: need.is_per_alloc };
            self.require(volume_need, move |_, _| answer.clone());
            let Some(volume) = volume else { continue };
            let plugin = Need::CsiPlugin { name: volume.row.plugin_id.to_string(), volume: name.clone() };
            self.require(plugin, move |node, usage| node_plugin(volume, &context.volumes, node, usage));
            let any_of = volume.topologies.iter().map(Topology::words).collect();
            self.require(Need::Topology { volume: name, any_of }, move |node, _| topology(volume, node));
        }
    }
}

fn unregistered(name: &str, context: &PlacementContext<'_>) -> NeedAnswer<'static> {
    if !context.volumes.has_all_csi {
        return NeedAnswer::Unknown;
    }
    let keys = context.volumes.csi.iter().map(|volume| volume.key);
    let namespaces: Vec<_> = keys.clone().filter(|key| *key.id == *name).map(|key| key.namespace.to_string()).collect();
    if !namespaces.is_empty() {
        return NeedAnswer::unmet(Lack::OtherNamespace, namespaces);
    }
    let others = keys.filter(|key| key.namespace == context.job.namespace).map(|key| &*key.id);
    NeedAnswer::unmet(Lack::Missing, most_similar(others, name))
}

fn csi_volume(need: &VolumeNeed, volume: &CsiVolumeFacts<'_>) -> NeedAnswer<'static> {
    let row = volume.row;
    if !need.is_read_only && !row.is_writable() {
        return if row.capabilities.is_empty() && row.access_mode.is_empty() {
            NeedAnswer::Unknown
        } else {
            NeedAnswer::lacking(Lack::ReadOnly)
        };
    }
    if !need.is_read_only && !row.has_room(true) && !volume.other_writers.is_empty() {
        return NeedAnswer::unmet(Lack::InUse, volume.other_writers.clone());
    }
    match volume.plugin {
        Some(plugin) if plugin.controller_required && plugin.controllers.healthy == 0 => {
            NeedAnswer::unmet(Lack::NoController, [plugin.id.to_string()])
        }
        Some(_) if row.resource_exhausted.is_zero() => NeedAnswer::Met,
        _ => NeedAnswer::Unknown,
    }
}

fn node_plugin<'n>(
    volume: &CsiVolumeFacts<'_>,
    volumes: &KnownVolumes<'_>,
    node: &'n TrackedNode,
    usage: &NodeUsage,
) -> NeedAnswer<'n> {
    let Some(plugin) = node.equipment.plugin(&volume.row.plugin_id) else {
        return NeedAnswer::unmet(Lack::Missing, node.equipment.plugins.iter().map(|plugin| &plugin.id));
    };
    if !plugin.is_healthy {
        return NeedAnswer::unmet(Lack::Unhealthy, &plugin.complaint);
    }
    // A limit that is not positive, or is above the number of all volumes, cannot be reached.
    if !(1..=volumes.csi.len() as i64).contains(&plugin.max_volumes) {
        return NeedAnswer::Met;
    }
    let of_plugin = volumes.csi.iter().map(|other| other.row).filter(|row| row.plugin_id == volume.row.plugin_id);
    let attached = of_plugin.filter(|row| row.read_allocs.iter().chain(&row.write_allocs).any(|id| usage.has(id)));
    NeedAnswer::if_enough(1, plugin.max_volumes, attached.count() as i64)
}

fn topology(volume: &CsiVolumeFacts<'_>, node: &TrackedNode) -> NeedAnswer<'static> {
    // A node without the plugin has no topology, and its lack of the plugin is reported.
    let Some(node_topology) = node.equipment.plugin(&volume.row.plugin_id).map(|plugin| &plugin.topology) else {
        return NeedAnswer::Met;
    };
    if volume.topologies.is_empty() || (node_topology.is_known() && volume.topologies.contains(node_topology)) {
        return NeedAnswer::Met;
    }
    // Only some versions of Nomad accept a node that has further segments.
    if volume.topologies.iter().any(|asked| node_topology.includes(asked)) {
        return NeedAnswer::Unknown;
    }
    if node_topology.is_empty() {
        NeedAnswer::lacking(Lack::Missing)
    } else {
        NeedAnswer::unmet(Lack::Different, [node_topology.words()])
    }
}
