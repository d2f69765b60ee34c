//! A node sends no heartbeats.

use super::*;
use crate::cluster::health::nodes::NodeTransitionKind::{DrainFinished, MadeEligible};
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus, NodeEligibility};
use crate::doctor::cluster::acts::KnownAct;
use crate::fsm::table::TableName;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NodeDown {
    /// The node's status, which is `down` or `disconnected`.
    status: String,
    /// True if a newer node has the same name.
    has_successor: bool,
    /// True if no job lacks an allocation that it lost with this node. The comparison with the other problems withdraws
    /// this if a job may wait for the node.
    is_harmless: bool,
}

impl Check for NodeDown {
    const INFO: CheckInfo = CheckInfo {
        rank: CheckRank::SideEffect,
        plural: Some(PluralPhrase { present: "went down", past: "went down" }),
        blocks_others: true,
        is_restated_by: |act| matches!(act, ActChange::MissedHeartbeat { restore: None } | ActChange::MarkedDown),
        family: CheckFamily::Heartbeats(Silence::Lasting),
        ..CheckInfo::new("node_down")
    };
    const GATE: GateRole = GateRole::NotAboutJobs;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::UpTo(jiff::SignedDuration::ZERO),
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn node<'e>(node: CheckedNode<'e>) -> Option<LazyDiagnosis<'e>> {
        if !has_failed(node) {
            return None;
        }
        found(move || {
            let act = nodes::silence(node, node.cluster.now.index);
            let since = down_since(node, act.as_ref());
            let mut namesakes = node.cluster.nodes_named(&node.tracked.name);
            let has_successor =
                namesakes.any(|other| !other.is_down() && other.row.indexes.create > node.row.indexes.create);
            // This is `None` if partial evidence cannot show the harm.
            let is_harmful = node.cluster.state.known(|| !is_harmless(node));
            let is_harmless =
                !has_successor && is_harmful == Some(false) && node.cluster.state.has_all(TableName::Evals);
            let is_missed = !has_successor && is_harmful == Some(true);
            let holds_up_work = is_missed && !(node.cluster.has_passed(FAIL_AFTER, since) && is_work_replaced(node));
            Diagnosis::new(since, NodeDown { status: node.row.status.to_string(), has_successor, is_harmless })
                .effect_if(holds_up_work, SymptomEffect::delay(since))
                .magnitude(is_missed.into())
                .set_by(|| act)
        })
    }

    fn words(&self, tense: Tense) -> String {
        let rest = match self {
            NodeDown { has_successor: true, .. } => format!(", and a newer node {} its name", tense.has()),
            NodeDown { is_harmless: true, .. } if tense == Tense::Present => {
                ", but no job lacks allocations because of it".to_owned()
            }
            _ => String::new(),
        };
        format!("{} {}{rest}", tense.is(), self.status)
    }

    /// Nomad collects a dead node, which does not bring it back.
    fn outlasts_collection(_: &ClusterView<'_>) -> bool {
        true
    }
}

impl Symptom {
    /// Takes back the claim that no job misses a dead node.
    pub fn withdraw_all_clear(&mut self) {
        if let Symptom::NodeDown(down) = self {
            down.is_harmless = false;
        }
    }
}

/// Returns when the node went down. `silence` is the missed heartbeat, if the evidence has it.
fn down_since(node: CheckedNode<'_>, silence: Option<&KnownAct>) -> Mark {
    let Some(act) = silence else {
        return node.cluster.onset(node.row.indexes.modify, node.row.status_updated_at.saturating_mul(1_000_000_000));
    };
    // An act does not say whether its time is only a bound.
    node.tracked.silences().find(|at| at.index == act.index).unwrap_or(act.at())
}

/// To drain a node and then shut it down is how one retires it, so such a node has not failed.
fn has_failed(node: CheckedNode<'_>) -> bool {
    let is_retired = || {
        let drained = node.tracked.last(&[DrainFinished, MadeEligible]).filter(|change| change.kind == DrainFinished);
        let since = || down_since(node, nodes::silence(node, node.cluster.now.index).as_ref());
        NodeEligibility::of(node.row) == NodeEligibility::Ineligible
            && drained.is_some_and(|change| change.at.index < since().index)
    };
    node.is_down() && !is_retired()
}

/// Returns true if the scheduler has dealt with every allocation of the node, and no job is short because of it.
fn is_harmless(node: CheckedNode<'_>) -> bool {
    let cluster = node.cluster;
    let id = &node.row.id;
    let is_unanswered = |alloc: CheckedAlloc<'_>| {
        alloc.row.client_status() != ClientStatus::Disconnected
            && !alloc.row.is_server_terminal()
            && alloc.row.job.as_ref().is_none_or(|job| !job.system)
    };
    cluster.state.depend_on(TableName::Jobs);
    !cluster.allocs_on(id).any(is_unanswered) && cluster.health.jobs_hurt_by(id).next().is_none()
}

/// Returns true if the jobs that lost allocations with this node have replaced them, and are short for other reasons.
fn is_work_replaced(node: CheckedNode<'_>) -> bool {
    let cluster = node.cluster;
    let mut hurt = cluster.health.jobs_hurt_by(&node.row.id).filter_map(|key| cluster.state.job(key)).peekable();
    hurt.peek().is_some()
        && hurt.all(|row| {
            let job = CheckedJob::new(cluster, row);
            job.unplaced_group().is_none()
                && !job.unsettled().iter().any(|alloc| alloc.row.node_id == node.row.id && job.is_missed(*alloc))
        })
}
