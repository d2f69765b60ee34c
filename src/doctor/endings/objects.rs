//! Finds the last act that may have put an object right while a problem was open.

use super::EndedProblem;
use super::decision::{EndingCandidate, EndingEvidence};
use crate::cluster::health::acts::{ActReason, ActTarget};
use crate::cluster::health::nodes::NodeTransitionKind;
use crate::doctor::cluster::acts::{ActChange, ChangedObject, KnownAct};
use crate::doctor::cluster::nodes::{self, KnownNode};
use crate::doctor::cluster::targets::CheckTarget;
use crate::doctor::cluster::versions::VersionHistory;
use crate::doctor::cluster::view::ClusterView;
use crate::fsm::id::Id;
use crate::fsm::table::{RowKey, TableName};
use crate::types::JobKey;

/// Proposes the act whose own entry ended the problem of a node, a variable or the scheduler.
pub fn of_target(ended: EndedProblem<'_>, target: &CheckTarget) -> Option<EndingCandidate> {
    let cluster = ended.cluster;
    let act = match target {
        CheckTarget::Node(id) => match cluster.node(id) {
            Some(node) => on_node(ended, node.into()),
            None => nodes::purge(cluster, id, cluster.former_name(id)),
        },
        CheckTarget::Scheduler => last_act(ended, &ChangedObject::SchedulerConfig),
        CheckTarget::Row(TableName::Variables, key) => last_act(ended, &ChangedObject::Variable(key.clone())),
        _ => None,
    }?;
    let evidence =
        if act.what.change == ActChange::Deleted { EndingEvidence::WantsLess } else { EndingEvidence::SetState };
    (act.index == ended.until.index).then(|| EndingCandidate::new(act, evidence))
}

/// Returns the purge of a job that is gone, or the stop of one that is not.
pub fn last_removal(cluster: &ClusterView<'_>, job: &JobKey) -> Option<KnownAct> {
    match cluster.state.job(job) {
        Some(_) => cluster.job_removal(job),
        None => cluster.deletion(&ActTarget::Job(job.clone()), ChangedObject::Job(job.clone())),
    }
}

/// Returns the last act on an object while the problem was open.
pub fn last_act(ended: EndedProblem<'_>, object: &ChangedObject) -> Option<KnownAct> {
    let cluster = ended.cluster;
    let target = match object {
        ChangedObject::Job(key) => {
            let version =
                || VersionHistory::of(cluster, key).until(ended.until.index).next().map(super::versions::act_of);
            return last_removal(cluster, key).or_else(version).filter(|act| ended.covers(act.at()));
        }
        ChangedObject::Node { id, .. } => return on_node(ended, cluster.node(&Id::new(id))?.into()),
        ChangedObject::Variable(key) => ActTarget::Variable(key.clone()),
        ChangedObject::Policy { name } => ActTarget::Policy(name.clone()),
        ChangedObject::Volume { namespace, name, .. } => ActTarget::NamedVolume(RowKey::new(&**namespace, &**name)),
        ChangedObject::SchedulerConfig => ActTarget::SchedulerConfig,
        ChangedObject::Deployment { .. } | ChangedObject::RootKey { .. } | ChangedObject::Cluster => return None,
    };
    let act = cluster.health.acts.on(&target).iter().rfind(|act| act.is_certain && ended.covers(act.at))?;
    let change = match act.reason {
        _ if act.is_deletion => ActChange::Deleted,
        Some(ActReason::Created) => ActChange::Created,
        _ => ActChange::Changed,
    };
    Some(cluster.act(act.at, act.by.as_ref(), object.clone(), change))
}

/// Returns the last act by which a node began to take work, or changed what it offers.
pub fn on_node(ended: EndedProblem<'_>, node: KnownNode<'_>) -> Option<KnownAct> {
    let acts = [nodes::last_change(node, |_| true), arrival(node)].into_iter().flatten();
    acts.filter(|act| ended.covers(act.at())).max_by_key(|act| act.index)
}

/// Returns the last act by which the node joined, came back, became eligible or had its drain ended.
fn arrival(node: KnownNode<'_>) -> Option<KnownAct> {
    let transition = node.tracked.last_arrival()?;
    let change = match transition.kind {
        NodeTransitionKind::Joined => ActChange::Created,
        NodeTransitionKind::Returned => ActChange::Returned,
        NodeTransitionKind::MadeEligible => ActChange::MadeEligible,
        _ if node.cluster.state.node(node.id)?.drain.is_none() => ActChange::DrainEnded,
        _ => return None,
    };
    let request = node.cluster.health.acts.at(&ActTarget::Node(node.id.clone()), transition.at.index);
    let at = if transition.at.index == node.cluster.now.index {
        node.cluster.now
    } else {
        request.map_or(transition.at, |act| act.at)
    };
    Some(node.cluster.act(at, request.and_then(|act| act.by.as_ref()), node.object(), change))
}
