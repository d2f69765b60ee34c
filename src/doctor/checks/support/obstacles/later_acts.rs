//! The acts that came after the scheduler had failed to place a job, and that may have outdated its reasons.

use serde::{Deserialize, Serialize};

use super::one_node::Unfitness;
use crate::cluster::acts::placement::UnplacedGroup;
use crate::cluster::health::acts::{ActTarget, RecentAct};
use crate::cluster::health::nodes::NodeTransitionKind;
use crate::cluster::model::needs::GroupNeeds;
use crate::doctor::cluster::job::{CheckedJob, csi_volumes};
use crate::doctor::cluster::placement::NextAlloc;
use crate::doctor::cluster::refusal::Blocker;
use crate::doctor::cluster::view::CheckedNode;
use crate::doctor::types::wording::Wording;
use crate::fsm::table::TableName;
use crate::types::Index;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum LaterAct {
    /// The job got a new version.
    Version {
        number: u64,
        entry: Index,
    },
    /// A node became usable. Only the ledgers of 0.6.0 and earlier have an `objection`, which says why the node does
    /// not fit all the same.
    Node {
        name: String,
        change: ArrivalKind,
        entry: Index,
        objection: Option<Unfitness>,
    },
    VolumeRegistered {
        name: String,
        entry: Index,
    },
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum ArrivalKind {
    Joined,
    CameBack,
    BecameEligible,
    /// The node registered again, with properties that make it fit.
    Changed,
    /// The change is not in the evidence, but the node now meets the constraints that excluded it.
    ChangedUnseen,
}

/// Returns the nodes that have become usable since the entry `evaluated`, and the volumes that were registered since.
/// `next` is the allocation that found no node.
pub(super) fn since<'e>(
    evaluated: Index,
    job: &'e CheckedJob<'e>,
    refused: &UnplacedGroup,
    needs: &GroupNeeds,
    next: &NextAlloc<'_, '_>,
) -> Vec<LaterAct> {
    let cluster = job.cluster;
    let is_constraint = |obstacle| matches!(Blocker::quoted(obstacle), Blocker::Constraint(_));
    // A snapshot does not show that a node has changed. If only constraints excluded it, and it fits now, it must have.
    let may_hide_change = evaluated < cluster.tracker.heard_after
        && !refused.obstacles.is_empty()
        && refused.obstacles.iter().all(is_constraint);
    let arrival = |node: CheckedNode<'_>| {
        let seen = last_arrival(node, needs).filter(|(entry, _)| *entry > evaluated);
        let may_have_changed = || {
            may_hide_change
                && node.row.indexes.modify > evaluated
                && next.compare(node).is_certainly_right_kind()
                && job.rows().all(|alloc| alloc.node_id != node.row.id)
        };
        let (entry, change) = match seen {
            Some(seen) => seen,
            None if may_have_changed() => (cluster.health.replayed_from.index, ArrivalKind::ChangedUnseen),
            None => return None,
        };
        next.compare(node).unmet.is_empty().then(|| LaterAct::Node {
            name: node.tracked.name.clone(),
            change,
            entry,
            objection: None,
        })
    };
    let registered = csi_volumes(job, &needs.name).into_iter().filter_map(|volume| {
        let entry = cluster.state.row(TableName::CsiVolumes, &volume)?.indexes.create;
        (entry > evaluated).then(|| LaterAct::VolumeRegistered { name: volume.id.to_string(), entry })
    });
    cluster.nodes().filter(|node| needs.reaches(node.tracked)).filter_map(arrival).chain(registered).collect()
}

/// Returns the last entry at which the node became usable for a group with these needs, and how it did.
fn last_arrival(node: CheckedNode<'_>, needs: &GroupNeeds) -> Option<(Index, ArrivalKind)> {
    let arrival = node.tracked.last_arrival().map(|arrival| match arrival.kind {
        NodeTransitionKind::Joined => (arrival.at.index, ArrivalKind::Joined),
        NodeTransitionKind::Returned => (arrival.at.index, ArrivalKind::CameBack),
        _ => (arrival.at.index, ArrivalKind::BecameEligible),
    });
    let made_fit =
        |act: &&RecentAct| act.node_changes().iter().any(|change| needs.was_unfit_before(change, node.tracked));
    let changes = node.cluster.health.acts.on(&ActTarget::NodeSetup(node.row.id.clone()));
    let change = changes.iter().rfind(made_fit).map(|act| (act.at.index, ArrivalKind::Changed));
    arrival.into_iter().chain(change).max()
}

impl LaterAct {
    pub fn words(&self, Wording { tense, audience }: Wording) -> String {
        let cited = |entry| if audience.cites_entries() { format!(" (entry {entry})") } else { String::new() };
        match self {
            LaterAct::Version { number, entry } => format!("the job got version {number}{}", cited(entry)),
            LaterAct::VolumeRegistered { name, entry } => format!("volume {name} was registered{}", cited(entry)),
            LaterAct::Node { name, change, entry, objection } => {
                let verb = match change {
                    ArrivalKind::Joined => "joined",
                    ArrivalKind::CameBack => "came back",
                    ArrivalKind::BecameEligible => "became eligible",
                    ArrivalKind::Changed => "changed",
                    ArrivalKind::ChangedUnseen => return format!("node {name} changed"),
                };
                let but = objection.as_ref().map(|why| format!(", but that node {}", why.words(tense)));
                format!("node {name} {verb}{}{}", cited(entry), but.unwrap_or_default())
            }
        }
    }
}
