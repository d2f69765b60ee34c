//! Why a volume cannot be used.

use super::cause::{ActChange, ChangedObject, ProblemCause};
use super::{nodes, placement};
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::tracker::storage::TrackedClaim;
use crate::doctor::cluster::view::ClusterView;
use crate::fsm::id::Id;
use crate::fsm::table::{RowKey, TableName};
use crate::health::acts::ActTarget;

/// What ended the allocation that still holds a claim.
pub fn of_claim<'e>(cluster: &'e ClusterView<'e>, holder: &Id, claim: &TrackedClaim) -> Option<ProblemCause> {
    let (job, ended) = (claim.job.as_ref()?, claim.ended?);
    let is_its_end = |cause: &ProblemCause| (claim.taken.index..=ended.index).contains(&cause.index);
    // The job may have been registered again since.
    let acts = cluster.health.acts.on(&ActTarget::Job(job.clone())).iter().filter(|act| act.is_deletion);
    let mut purges =
        acts.map(|act| cluster.act(act.at, act.by.as_ref(), ChangedObject::Job(job.clone()), ActChange::Deleted));
    purges.find(is_its_end).or_else(|| cluster.job_removal(job).filter(is_its_end)).or_else(|| {
        let alloc = CheckedAlloc { row: cluster.state.alloc(holder)?, tracked: cluster.health.alloc(holder) };
        placement::displacement(cluster, alloc, ended.index)
    })
}

/// What became of the node of a dynamic host volume.
pub fn of_node<'e>(cluster: &'e ClusterView<'e>, node: &Id) -> Option<ProblemCause> {
    match cluster.node(node) {
        Some(node) => nodes::silence(node, cluster.now.index).filter(|_| node.is_down()),
        None => nodes::purge(cluster, node, cluster.former_name(node)),
    }
}

/// The CSI volumes that a group asks for.
pub fn csi_volumes(job: &CheckedJob<'_>, group: &str) -> Vec<RowKey> {
    let needs = job.needs();
    let Some(needs) = needs.group(group).filter(|needs| !needs.csi_volumes.is_empty()) else { return Vec::new() };
    let keys = job.cluster.state.rows(TableName::CsiVolumes).map(|(key, _)| key);
    keys.filter(|key| {
        key.namespace == job.row.key.namespace && needs.csi_volumes.iter().any(|need| need.is_met_by(&key.id))
    })
    .cloned()
    .collect()
}

/// The deletion of a volume that the group asks for, or the end of an allocation that still claims one.
pub fn of_group<'e>(job: &'e CheckedJob<'e>, group: &str) -> Option<ProblemCause> {
    let (cluster, needs) = (job.cluster, job.needs());
    let own = needs.group(group)?;
    let is_gone =
        |name: &str| !cluster.nodes().any(|node| node.tracked.host_volumes.iter().any(|(own, _)| **own == *name));
    let deleted =
        own.csi_volumes.iter().chain(own.host_volumes.iter().filter(|need| is_gone(&need.source))).find_map(|need| {
            let target = ActTarget::NamedVolume(RowKey::new(job.row.key.namespace.clone(), &*need.source));
            let is_csi = own.csi_volumes.iter().any(|csi| csi.source == need.source);
            let (namespace, name) = (job.row.key.namespace.to_string(), need.source.clone());
            cluster.deletion(&target, ChangedObject::Volume { namespace, name, is_csi })
        });
    deleted.or_else(|| {
        let volumes = csi_volumes(job, group);
        let mut claims = volumes.iter().flat_map(|volume| cluster.tracker.storage.claims(volume));
        claims.find_map(|(holder, claim)| of_claim(cluster, holder, claim))
    })
}
