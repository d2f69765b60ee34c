//! The scheduler finds no node for a task group.

use super::support::obstacles::Obstacles;
use super::*;
use crate::acts::placement::{self, Obstacle, UnplacedGroup};
use crate::doctor::cluster::errors::SchedulerFilter;
use crate::health::fit::Objection;
use crate::model::resources::Resource;
use crate::model::statuses::{DeploymentStatus, HasStatus};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Unplaceable {
    pub(in crate::doctor) obstacles: Obstacles,
}

impl Check for Unplaceable {
    const INFO: CheckInfo = CheckInfo {
        role: CheckRole::ExplainsShortfall,
        plural: Some(PluralPhrase { present: "cannot be placed", past: "could not be placed" }),
        quotes_nodes: true,
        ..CheckInfo::new(
            "unplaceable",
            "a group that fits no node, with the resource, constraint or driver, or the holder of the port \
                    or volume. A reason that later acts have outdated is marked as old",
        )
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        let unplaced = job.tracked.unplaced.as_ref().filter(|_| !job.row.stop)?;
        let (cluster, last) = (job.cluster, unplaced.last.index);
        let eval = cluster.state.eval(&unplaced.latest).or_else(|| cluster.state.eval(&unplaced.blocked))?;
        let groups = move || placement::of_stored(eval.origin, cluster.stored);
        // An evaluation reports no failure during a pause, because it does not try to place anything.
        let is_paused_midway = || {
            !job.tracked.allocs.outdated.is_empty()
                && job.current_deployment().is_some_and(|last| last.status() == DeploymentStatus::Paused)
        };
        let is_given_up = || {
            job.is_service()
                && job.row.job_modify_index < last
                && job.tracked.allocs.last_placed < last
                && (job.unplaced_group().is_some() || is_paused_midway())
        };
        // Constraints are how a system job chooses its nodes. They do not explain why it lacks a node that fits.
        let has_fitting_node = || {
            let mut lacking =
                job.tracked.allocs.groups.iter().flat_map(|group| group.lacking.keys().map(move |id| (group, id)));
            let needs = job.needs();
            job.rows().any(|alloc| !alloc.is_server_terminal())
                || lacking.any(|(group, id)| {
                    needs
                        .group(&group.name)
                        .zip(cluster.node(id))
                        .is_some_and(|(needs, node)| needs.may_fit(node.tracked))
                })
        };
        let only_filters = || has_fitting_node() && !groups().iter().any(UnplacedGroup::lacks_room);
        if (unplaced.is_superseded && !is_given_up()) || (job.is_on_every_node() && only_filters()) {
            return None;
        }
        found(move || {
            let groups = groups();
            let siblings = job.row.parent().and_then(|parent| cluster.state.summary(&parent)?.children);
            let is_queued =
                groups.iter().all(UnplacedGroup::lacks_room) && siblings.is_some_and(|others| others.running > 0);
            let since = unplaced.since;
            let effect = if is_queued {
                SymptomEffect::Queued { since }
            } else if groups.iter().any(|group| cluster.state.known(|| is_hopeless(job, &group.name)) == Some(true)) {
                SymptomEffect::Stuck
            } else {
                SymptomEffect::Unplaced { since }
            };
            let closest = groups.first().and_then(|group| group.obstacles.first());
            let reason = closest.map(|obstacle| obstacle.without_counts(Tense::Past)).unwrap_or_default();
            let with_canary = groups.iter().filter(|group| job.lacks_canary(&group.name) && is_crowded_out(group));
            let setting = with_canary
                .filter_map(|group| job.group(&group.name))
                .find_map(|group| job.setting_of_group(job.row, &group.name, NomadReaction::NeedsRoomForCanary));
            let obstacles = Obstacles::of(job, groups, unplaced.last);
            let (error, needed, nodes) = (obstacles.error(), obstacles.needed.clone(), obstacles.lacking.clone());
            let mut diagnosis = Diagnosis::new(unplaced.since, Unplaceable { obstacles })
                .effect(effect)
                .decided_by(if matches!(effect, SymptomEffect::Stuck) { None } else { setting })
                .with_error(error.map(|error| SharedError { is_distinctive: !is_queued, ..error }))
                .about(job, JobInquiry::Placement)
                .for_reason(format!("{reason} since {}", unplaced.since.index))
                .in_eval(&eval.id);
            diagnosis.needs = needed;
            diagnosis.evidence.nodes = nodes;
            if job.tracked.allocs.is_empty() { diagnosis } else { diagnosis.with_counts() }
        })
    }

    fn words(&self, tense: Tense) -> String {
        format!("{} be placed", tense.pick("cannot", "could not"))
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        Some(self.obstacles.words(wording))
    }
}

/// Returns true if other allocations are in the way, and not a requirement that the nodes fail to meet.
fn is_crowded_out(group: &UnplacedGroup) -> bool {
    let is_limit = |one| matches!(SchedulerFilter::of(one), Some(SchedulerFilter::Distinct | SchedulerFilter::Claims));
    group.lacks_room() || group.obstacles.iter().any(|one| is_limit(one) || matches!(one, Obstacle::PortTaken { .. }))
}

/// Returns true if new nodes cannot be expected to help, because no known node could take the group even if it were up,
/// eligible and empty. An autoscaler can have removed all nodes of a kind, so that alone does not count.
fn is_hopeless(job: &CheckedJob<'_>, group: &str) -> bool {
    let cluster = job.cluster;
    let parent = job.row.parent().and_then(|parent| cluster.state.job(&parent));
    if parent.is_some_and(|parent| cluster.health.job(&parent.key).runs().last_success > parent.job_modify_index) {
        return false;
    }
    let needs = job.needs();
    let Some(needs) = needs.group(group) else { return false };
    let is_kind_absent = cluster.known_nodes().all(|node| needs.exclusion(node.tracked).is_some_and(is_kind_of_node));
    let has_run_elsewhere =
        !job.tracked.allocs.outdated.is_empty() || job.tracked.timeline.current_group_outages().next().is_some();
    if is_kind_absent && !has_run_elsewhere {
        return false;
    }
    let Some(demand) = cluster.stored.demand(job.row.origin, &group.into()) else { return false };
    !cluster.known_nodes().any(|node| {
        needs.may_fit(node.tracked)
            && Resource::ALL.iter().all(|kind| demand.of(*kind) <= node.tracked.capacity.of(*kind))
    })
}

/// Returns true if the objection is about one of the properties by which an autoscaler tells its nodes apart.
fn is_kind_of_node(objection: Objection<'_>) -> bool {
    match objection {
        Objection::Pool | Objection::Datacenter => true,
        Objection::Constraint(constraint) => constraint.left == "${node.class}",
        _ => false,
    }
}
