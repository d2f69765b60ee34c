//! Gathers the volumes that bear on the placement of a group, and who uses them.

use foldhash::HashSet;

use super::job::CheckedJob;
use super::tracker::storage::VolumeHolder;
use super::view::ClusterView;
use crate::cluster::acts::{job_name, short};
use crate::cluster::model::needs::GroupNeeds;
use crate::cluster::placement::equipment::Topology;
use crate::cluster::placement::volumes::{CsiVolumeFacts, DynamicVolumeFacts, KnownVolumes, VolumeModes, VolumeUser};
use crate::entry::body::equipment::VolumeTerms;
use crate::fsm::row::Alloc;
use crate::fsm::table::{RowKey, TableName, TableRow, global};

/// Returns the CSI volumes, the dynamic host volumes and the sticky claims that can matter to a group. `staying` are
/// the allocations of the group that are not about to be replaced.
pub(super) fn known_to<'e>(job: &CheckedJob<'e>, needs: &GroupNeeds, staying: &[&Alloc]) -> KnownVolumes<'e> {
    let state = job.cluster.state.untraced();
    let mut volumes = KnownVolumes::default();
    if !needs.csi_volumes.is_empty() {
        volumes.has_all_csi = job.cluster.state.has_all_of(TableName::CsiVolumes, &job.row.key);
        volumes.csi.extend(state.rows(TableName::CsiVolumes).filter_map(|(key, row)| csi_volume(job, needs, key, row)));
    }
    if !needs.host_volumes.is_empty() {
        let rows = state.rows(TableName::HostVolumes);
        volumes.dynamic.extend(rows.filter_map(|(key, row)| dynamic_volume(job.cluster, needs, staying, key, row)));
        let rows = state.rows(TableName::TaskGroupHostVolumeClaims).filter(|(key, row)| {
            // The log does not show which claim a deletion has removed.
            key.namespace == job.row.key.namespace && row.indexes.modify > job.cluster.tracker.claim_deleted
        });
        let claims = rows.filter_map(|(_, row)| row.volume_claim());
        volumes
            .claims
            .extend(claims.filter(|claim| claim.job_id == job.row.key.id && *claim.task_group == *needs.name));
    }
    volumes
}

/// Returns the number of the missing allocation to compare with the nodes. That is the first whose `per_alloc` volume
/// exists nowhere, or else the first.
pub(super) fn deciding_number(job: &CheckedJob<'_>, needs: &GroupNeeds, mut missing: impl Iterator<Item = i64>) -> i64 {
    let first = missing.next().unwrap_or(0);
    if !needs.host_volumes.iter().chain(&needs.csi_volumes).any(|need| need.is_per_alloc) {
        return first;
    }
    let cluster = job.cluster;
    let on_nodes: HashSet<_> =
        cluster.health.nodes.values().flat_map(|node| &*node.host_volumes).map(|(name, _)| &**name).collect();
    let is_registered = |name: &str| {
        cluster.state.untraced().row(TableName::CsiVolumes, &RowKey::new(job.row.key.namespace.clone(), name)).is_some()
    };
    let lacks_volume = |number: &i64| {
        needs.host_volumes.iter().any(|need| !on_nodes.contains(&*need.name_for(*number)))
            || needs.csi_volumes.iter().any(|need| !is_registered(&need.name_for(*number)))
    };
    [first].into_iter().chain(missing).find(lacks_volume).unwrap_or(first)
}

/// Returns the facts of a CSI volume. Its plugin, topologies and writers are looked up only if the group asks for it.
fn csi_volume<'e>(
    job: &CheckedJob<'e>,
    needs: &GroupNeeds,
    key: &'e RowKey,
    stored: &'e TableRow,
) -> Option<CsiVolumeFacts<'e>> {
    let cluster = job.cluster;
    let row = stored.volume()?;
    let mut facts = CsiVolumeFacts { key, row, plugin: None, topologies: Vec::new(), other_writers: Vec::new() };
    if key.namespace != job.row.key.namespace || !needs.csi_volumes.iter().any(|need| need.is_met_by(&key.id)) {
        return Some(facts);
    }
    facts.plugin =
        cluster.state.untraced().row(TableName::CsiPlugins, &global(&row.plugin_id)).and_then(|plugin| plugin.plugin());
    facts.topologies =
        cluster.stored.value(stored.origin).read::<VolumeTerms<'_>>().topologies.iter().map(Topology::of).collect();
    for (id, claim) in cluster.tracker.storage.claims(key) {
        let is_of_job = cluster.state.untraced().alloc(id).is_some_and(|alloc| alloc.job_key == job.row.key);
        if row.write_allocs.contains(id) && !is_of_job {
            facts.other_writers.push(claim.holder(id, cluster).to_string());
        }
    }
    Some(facts)
}

/// Returns the facts of a dynamic host volume, or `None` if the group does not ask for it.
fn dynamic_volume<'e>(
    cluster: &ClusterView<'e>,
    needs: &GroupNeeds,
    staying: &[&Alloc],
    key: &'e RowKey,
    stored: &'e TableRow,
) -> Option<DynamicVolumeFacts<'e>> {
    let row = stored.host_volume().filter(|row| needs.host_volumes.iter().any(|need| need.is_met_by(&row.name)))?;
    let value = cluster.stored.value(stored.origin);
    let capabilities = value.read::<VolumeTerms<'_>>().capabilities.into_iter();
    let neighbours = cluster.state.as_far_as_known(|| cluster.allocs_on(&row.node_id));
    let users = neighbours.filter_map(|alloc| {
        let description = cluster.host_volume_holder(alloc.row, &row.name)?.to_string();
        Some(VolumeUser { alloc: alloc.row.id.clone(), description })
    });
    Some(DynamicVolumeFacts {
        key,
        row,
        capabilities: capabilities
            .map(|capability| VolumeModes {
                access: capability.access_mode.into(),
                attachment: capability.attachment_mode.into(),
            })
            .collect(),
        users: users.collect(),
        is_used_by_group: staying.iter().any(|alloc| alloc.node_id == row.node_id),
    })
}

impl ClusterView<'_> {
    /// Describes the allocation as a holder of this host volume, or returns `None` if it does not ask for the volume.
    pub(in crate::doctor) fn host_volume_holder(&self, alloc: &Alloc, volume: &str) -> Option<VolumeHolder> {
        let group = alloc.job.as_ref()?.groups.iter().find(|group| group.name == alloc.task_group)?;
        group.host_volumes.iter().find(|request| *request.source == *volume)?;
        let job = Some(job_name(&alloc.job_key));
        let node = Some(self.host_of(alloc));
        Some(VolumeHolder { alloc: short(&alloc.id), job, node, since: alloc.indexes.create, or_earlier: false })
    }
}
