//! Proposes the acts by which a volume cannot be used.

use super::placement;
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::cluster::acts::{ActChange, ChangedObject, KnownAct};
use crate::doctor::cluster::job::{CheckedJob, csi_volumes};
use crate::doctor::cluster::tracker::storage::TrackedClaim;
use crate::doctor::cluster::view::ClusterView;
use crate::fsm::id::Id;
use crate::fsm::table::{RowKey, TableName};
use crate::health::acts::ActTarget;
use crate::model::needs::GroupNeeds;

/// Proposes what ended the allocation that still holds a claim.
pub fn of_claim<'e>(cluster: &'e ClusterView<'e>, holder: &Id, claim: &TrackedClaim) -> Vec<Candidate> {
    let (Some(job), Some(ended)) = (&claim.job, claim.ended) else { return Vec::new() };
    // The job may have been registered again since.
    let acts = cluster.health.acts.on(&ActTarget::Job(job.clone())).iter().filter(|act| act.is_deletion);
    let purges =
        acts.map(|act| cluster.act(act.at, act.by.as_ref(), ChangedObject::Job(job.clone()), ActChange::Deleted));
    let mut removals = purges.chain(cluster.job_removal(job));
    if let Some(removal) = removals.find(|act| (claim.taken.index..=ended.index).contains(&act.index)) {
        return vec![Candidate::new(removal, CauseEvidence::TookAllocation)];
    }
    cluster.alloc(holder).map(|alloc| placement::displacement(cluster, alloc, ended.index)).unwrap_or_default()
}

/// Proposes the deletion of a volume that the group asks for, and the end of an allocation that still claims one.
pub fn of_group<'e>(job: &'e CheckedJob<'e>, needs: &GroupNeeds) -> Vec<Candidate> {
    let cluster = job.cluster;
    let deletion = deleted_sticky_volume(job, &needs.name).or_else(|| deleted_volume(job, needs));
    let mut candidates = Vec::from_iter(deletion.map(|act| Candidate::new(act, CauseEvidence::RemovedNeed)));
    for volume in csi_volumes(job, &needs.name) {
        candidates.extend(
            cluster.tracker.storage.claims(&volume).flat_map(|(holder, claim)| of_claim(cluster, holder, claim)),
        );
    }
    candidates
}

fn deleted_volume<'e>(job: &'e CheckedJob<'e>, needs: &GroupNeeds) -> Option<KnownAct> {
    let namespace = &job.row.key.namespace;
    let is_gone =
        |name: &str| !job.cluster.nodes().any(|node| node.tracked.host_volumes.iter().any(|(own, _)| **own == *name));
    needs.csi_volumes.iter().chain(needs.host_volumes.iter().filter(|need| is_gone(&need.source))).find_map(|need| {
        let is_csi = needs.csi_volumes.iter().any(|csi| csi.source == need.source);
        let volume = ChangedObject::Volume { namespace: namespace.to_string(), name: need.source.clone(), is_csi };
        job.cluster.deletion(&ActTarget::NamedVolume(RowKey::new(namespace.clone(), &*need.source)), volume)
    })
}

/// The deletion of a sticky volume that the group claims.
fn deleted_sticky_volume(job: &CheckedJob<'_>, group: &str) -> Option<KnownAct> {
    let claims = job.cluster.state.rows(TableName::TaskGroupHostVolumeClaims);
    claims.filter(|(_, row)| row.indexes.modify > job.cluster.tracker.claim_deleted).find_map(|(key, row)| {
        let claim = row.volume_claim().filter(|claim| claim.job_id == job.row.key.id && *claim.task_group == *group)?;
        let volume = RowKey::new(key.namespace.clone(), claim.volume_id.clone());
        let object = ChangedObject::host_volume(&key.namespace, &claim.volume_name);
        job.cluster.deletion(&ActTarget::Volume(volume), object).filter(|_| key.namespace == job.row.key.namespace)
    })
}
