//! Proposes the acts by which a volume cannot be used: its deletion, the outage of its CSI plugin, or the end of an
//! allocation that still has a claim on it.
//!
//! A plugin has two *parts*, its controller and its node plugin, and a job provides each. The *holder* of a claim is
//! the allocation that took it.

use std::collections::BTreeMap;

use super::placement;
use super::providers::{RootSearch, recent_update};
use crate::cluster::acts::job_name;
use crate::cluster::acts::storage::ClaimState;
use crate::cluster::health::Mark;
use crate::cluster::health::acts::ActTarget;
use crate::cluster::model::dependencies::JobDependency;
use crate::cluster::model::needs::GroupNeeds;
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::cause::CauseLink;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::cluster::acts::{ActChange, ChangedObject, KnownAct};
use crate::doctor::cluster::job::{CheckedJob, csi_volumes};
use crate::doctor::cluster::refusal::Blocker;
use crate::doctor::cluster::storage::{missing_part, parts_of};
use crate::doctor::cluster::tracker::storage::TrackedClaim;
use crate::doctor::cluster::view::ClusterView;
use crate::fsm::csi::Plugin;
use crate::fsm::id::Id;
use crate::fsm::table::{RowKey, TableName, global};
use crate::types::JobKey;

/// Proposes what took down the jobs of a part of a plugin, if all of them are down now.
fn of_part<'e>(cluster: &'e ClusterView<'e>, part: JobDependency, user: Option<&JobKey>) -> Option<Candidate> {
    RootSearch::default().cause_of(cluster.outage_at(&part.into(), cluster.now)?, user, cluster)
}

/// Proposes what happened to the jobs of a plugin that has been unhealthy since that moment.
pub fn of_plugin<'e>(cluster: &'e ClusterView<'e>, plugin: &Plugin, since: Mark) -> Vec<Candidate> {
    let missing = missing_part(plugin);
    if let Some(cause) = missing.clone().and_then(|part| of_part(cluster, part, None))
        && !cause.act.at().is_after(since)
    {
        return vec![cause.with(CauseEvidence::SetState)];
    }
    // If no outage explains it, a recent update of the jobs of a missing or unhealthy part may.
    let parts = parts_of(&plugin.id).into_iter().zip([&plugin.controllers, &plugin.nodes]);
    let unhealthy = parts.filter(|(part, instances)| {
        Some(part) == missing.as_ref() || instances.infos.values().any(|info| !info.healthy)
    });
    let providers = unhealthy.flat_map(|(part, _)| cluster.providers(&part.into()));
    let mut updates: Vec<_> =
        providers.filter_map(|provider| Some(recent_update(provider, since, cluster)?.update)).collect();
    updates.dedup_by(|a, b| a.act.is_same(&b.act));
    updates
}

/// Proposes what had taken down the plugins of a group's volumes by that moment.
pub fn of_mounts(job: &CheckedJob<'_>, group: &str, since: Mark) -> Vec<Candidate> {
    let cluster = job.cluster;
    let mut candidates = Vec::<Candidate>::new();
    let volumes = csi_volumes(job, group).into_iter().filter_map(|key| cluster.csi_volume(&key));
    let volume_of_each_plugin: BTreeMap<_, _> = volumes.map(|volume| (&*volume.plugin_id, volume)).collect();
    for (id, volume) in volume_of_each_plugin {
        // Nomad deletes a plugin together with the last of its jobs.
        let plugin = cluster.plugin_of(volume);
        let Some(part) = plugin.map_or(Some(JobDependency::NodePlugin(id.to_owned())), missing_part) else { continue };
        let causes = match plugin.zip(cluster.tracker.storage.unhealthy_plugins.get(&global(id))) {
            Some((plugin, unhealthy_since)) => of_plugin(cluster, plugin, *unhealthy_since),
            None => of_part(cluster, part, Some(&job.row.key)).into_iter().collect::<Vec<_>>(),
        };
        for mut cause in causes.into_iter().filter(|cause| !cause.act.at().is_after(since)) {
            // The act has set the state of the plugin, and not that of the job.
            cause.evidence.remove(&CauseEvidence::SetState);
            let is_uncertain = cause.has(CauseEvidence::ProviderUpdated);
            let link = CauseLink::PluginDown { plugin: id.to_owned(), user: job_name(&job.row.key) };
            candidates.push(
                cause
                    .with(CauseEvidence::PluginDown)
                    .with_if(is_uncertain, CauseEvidence::ProviderUncertain)
                    .linked(link),
            );
        }
    }
    candidates
}

/// Proposes what keeps a claim from being released. If that is the controller, the holder's end only came before.
pub fn of_claim<'e>(
    cluster: &'e ClusterView<'e>,
    volume: &RowKey,
    holder: &Id,
    claim: &TrackedClaim,
) -> Vec<Candidate> {
    let mut candidates = end_of_holder(cluster, holder, claim);
    if cluster.release_step(volume, holder, claim) == Some(ClaimState::NodeDetached)
        && let Some(plugin) = cluster.csi_volume(volume).and_then(|volume| cluster.plugin_of(volume))
        && plugin.controller_required
    {
        for candidate in &mut candidates {
            candidate.add(CauseEvidence::HeldByController);
        }
        if let Some(cause) = of_part(cluster, JobDependency::Controller(plugin.id.to_string()), None) {
            candidates.retain(|other| !other.act.is_same(&cause.act));
            let link =
                CauseLink::PluginDown { plugin: plugin.id.to_string(), user: format!("volume {}", job_name(volume)) };
            candidates.push(cause.with(CauseEvidence::SetState).linked(link));
        }
    }
    candidates
}

/// Proposes what ended the holder of a claim: the stop or the purge of its job, or what took it off its node.
fn end_of_holder<'e>(cluster: &'e ClusterView<'e>, holder: &Id, claim: &TrackedClaim) -> Vec<Candidate> {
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

/// Proposes the deletion of a volume that the group asks for, and what has broken its claims or its plugin.
/// `blockers` is empty unless the scheduler has refused the group.
pub fn of_group<'e>(job: &'e CheckedJob<'e>, needs: &GroupNeeds, blockers: &[Blocker]) -> Vec<Candidate> {
    let cluster = job.cluster;
    let deletion = deleted_sticky_volume(job, &needs.name).or_else(|| deleted_volume(job, needs));
    let mut candidates: Vec<_> =
        deletion.map(|act| Candidate::new(act, CauseEvidence::RemovedNeed)).into_iter().collect();
    for volume in csi_volumes(job, &needs.name) {
        for (holder, claim) in cluster.tracker.storage.claims(&volume) {
            candidates.extend(of_claim(cluster, &volume, holder, claim));
        }
    }
    // The scheduler can list a plugin among the constraints, so a constraint in the way does not rule a plugin out.
    let may_be_plugin = |blocker: &Blocker| {
        matches!(blocker, Blocker::CsiVolume(_) | Blocker::Constraint(_) | Blocker::AbsentNode | Blocker::Other)
    };
    if !blockers.first().is_none_or(may_be_plugin) {
        return candidates;
    }
    for cause in of_mounts(job, &needs.name, cluster.now) {
        // The scheduler refuses every node for such a volume, which decides the matter only if one would fit otherwise.
        let would_fit = cluster.nodes().any(|node| node.takes_work() && needs.may_fit(node.tracked));
        if would_fit && !candidates.iter().any(|other| other.act.is_same(&cause.act)) {
            candidates.push(cause.with_if(blockers.iter().all(may_be_plugin), CauseEvidence::RemovedNeed));
        }
    }
    candidates
}

/// Returns the deletion of a CSI volume that the group asks for, or of such a host volume that no node has any more.
fn deleted_volume<'e>(job: &'e CheckedJob<'e>, needs: &GroupNeeds) -> Option<KnownAct> {
    let namespace = &job.row.key.namespace;
    let is_gone = |name: &str| {
        !job.cluster.nodes().any(|node| node.tracked.host_volumes.iter().any(|(offered, _)| **offered == *name))
    };
    needs.csi_volumes.iter().chain(needs.host_volumes.iter().filter(|need| is_gone(&need.source))).find_map(|need| {
        let is_csi = needs.csi_volumes.iter().any(|csi| csi.source == need.source);
        let volume = ChangedObject::Volume { namespace: namespace.to_string(), name: need.source.clone(), is_csi };
        job.cluster.deletion(&ActTarget::NamedVolume(RowKey::new(namespace.clone(), &*need.source)), volume)
    })
}

/// Returns the deletion of a sticky volume that the group claims.
fn deleted_sticky_volume(job: &CheckedJob<'_>, group: &str) -> Option<KnownAct> {
    let claims = job.cluster.state.rows(TableName::TaskGroupHostVolumeClaims);
    // The log does not show which claim a deletion has removed, so only the claims written after the last one count.
    claims.filter(|(_, row)| row.indexes.modify > job.cluster.tracker.claim_deleted).find_map(|(key, row)| {
        let claim = row.volume_claim().filter(|claim| claim.job_id == job.row.key.id && *claim.task_group == *group)?;
        if key.namespace != job.row.key.namespace {
            return None;
        }
        let volume = RowKey::new(key.namespace.clone(), claim.volume_id.clone());
        let object = ChangedObject::host_volume(&key.namespace, &claim.volume_name);
        job.cluster.deletion(&ActTarget::Volume(volume), object)
    })
}
