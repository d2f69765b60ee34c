//! The scheduler finds no node for a task group.

mod nowhere;

use super::support::obstacles::Obstacles;
use super::*;
use crate::cluster::acts::placement::UnplacedGroup;
use crate::cluster::model::resources::Resource;
use crate::cluster::model::statuses::{DeploymentStatus, HasJobType, HasStatus, JobStatus, JobType};
use crate::cluster::placement::NodeNeed;
use crate::doctor::cluster::refusal::RefusedGroup;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Unplaceable {
    pub(in crate::doctor) obstacles: Obstacles,
    /// True for a system or sysbatch job that fits no node, although no evaluation has failed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(in crate::doctor) runs_nowhere: bool,
    /// True if the job has no live allocation. A job that has no counts can be down as well.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(in crate::doctor) has_no_allocs: bool,
}

impl Check for Unplaceable {
    const INFO: CheckInfo = CheckInfo {
        role: CheckRole::ExplainsShortfall,
        plural: Some(PluralPhrase { present: "cannot be placed", past: "could not be placed" }),
        quotes_nodes: true,
        noun: Some("failed placement"),
        has_answer_in_reason: true,
        family: CheckFamily::FailedPlacement,
        needs_nodes: true,
        has_only_reason_in_history: true,
        ..CheckInfo::new("unplaceable")
    };
    const GATE: GateRole = GateRole::Shortfall;
    const CONTINUITY: Continuity = Continuity {
        hiding_time: HidingTime::Unknown,
        end_in_gap: EndInGap::Within,
        ending: Ending::WithSymptom,
        reload: None,
    };

    fn job<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
        if job.row.stop || is_outdated_run(job) {
            return None;
        }
        refused(job).or_else(|| nowhere::check(job))
    }

    fn words(&self, tense: Tense) -> String {
        format!("{} be placed", tense.pick("cannot", "could not"))
    }

    fn reason(&self, wording: Wording) -> Option<String> {
        Some(self.obstacles.words(wording)).filter(|words| !words.is_empty())
    }

    fn may_have_begun_unseen(job: &CheckedJob<'_>, since: Mark) -> bool {
        let cluster = job.cluster;
        let first_state = cluster.health.replayed_from;
        let outage = job.tracked.timeline.ongoing_outage(cluster.now);
        let was_already_short = outage.is_some_and(|outage| outage.since.or_earlier);
        // A new version fails in an evaluation of its own, but the version before it may have found no node either.
        if was_already_short && cluster.has_seen_all_since(since.index) && job.row.job_modify_index > first_state.index
        {
            return true;
        }
        let earlier_failure = job.tracked.unplaced.as_ref().and_then(|unplaced| unplaced.earlier_failure);
        earlier_failure.is_some_and(|entry| !cluster.has_seen_all_since(entry))
            && since.is_within(UNRELATED_FAILURES, first_state)
    }
}

impl Symptom {
    /// Returns the facts of a failed placement.
    pub fn as_unplaceable(&self) -> Option<&Unplaceable> {
        if let Symptom::Unplaceable(facts) = self { Some(facts) } else { None }
    }
}

impl Unplaceable {
    fn diagnosis<'e>(self, since: Mark) -> Diagnosis<'e> {
        let obstacles = &self.obstacles;
        let error = obstacles.error();
        let needs = obstacles.needed.clone();
        let nodes = obstacles.lacking.clone();
        // The scheduler reports a failure before it places what does fit, so the first description may only quote it.
        let magnitude = usize::from(obstacles.is_compared());
        let mut diagnosis = Diagnosis::new(since, self).with_error(error).magnitude(magnitude);
        diagnosis.finding.clues.needs = needs;
        diagnosis.finding.evidence.nodes = nodes;
        diagnosis
    }
}

/// A sysbatch run that found no node is dead and is never tried again, so the success of a later run ends its problem.
fn is_outdated_run(job: &CheckedJob<'_>) -> bool {
    let has_later_success = |parent| job.cluster.health.job(&parent).runs().last_success > job.row.indexes.create;
    job.is_on_every_node() && job.row.status() == JobStatus::Dead && job.row.parent().is_some_and(has_later_success)
}

/// Finds a placement that an evaluation has reported as failed.
fn refused<'e>(job: &'e CheckedJob<'e>) -> Option<LazyDiagnosis<'e>> {
    let unplaced = job.tracked.unplaced.as_ref()?;
    let cluster = job.cluster;
    let last_refusal = unplaced.last.index;
    let eval = job.refusing_eval()?;
    let groups = move || job.groups_refused_by(eval);
    // An evaluation reports no failure during a pause, because it does not try to place anything.
    let is_paused_midway = || {
        !job.tracked.allocs.outdated.is_empty()
            && job.current_deployment().is_some_and(|deployment| deployment.status() == DeploymentStatus::Paused)
    };
    // A later evaluation has reported no failure, but it has placed nothing either, and the job still lacks
    // allocations.
    let is_given_up = || {
        job.is_service()
            && job.row.job_modify_index < last_refusal
            && job.tracked.allocs.last_placed < last_refusal
            && (job.unplaced_group().is_some() || is_paused_midway())
    };
    // Constraints are how a system job chooses its nodes. They do not explain why it lacks a node that fits.
    let has_fitting_node = || {
        let mut lacking =
            job.tracked.allocs.groups.iter().flat_map(|group| group.lacking.keys().map(move |id| (group, id)));
        let needs = job.needs();
        job.rows().any(|alloc| !alloc.is_server_terminal())
            || lacking.any(|(group, id)| {
                needs.group(&group.name).zip(cluster.node(id)).is_some_and(|(needs, node)| needs.may_fit(node.tracked))
            })
    };
    let only_filters = || has_fitting_node() && !groups().iter().any(UnplacedGroup::lacks_room);
    if (unplaced.is_superseded && !is_given_up()) || (job.is_on_every_node() && only_filters()) {
        return None;
    }
    found(move || {
        let groups = groups();
        let siblings = job.row.parent().and_then(|parent| cluster.state.summary(&parent)?.children);
        // A run that only waits for the room of other runs is in a queue.
        let is_queued =
            groups.iter().all(UnplacedGroup::lacks_room) && siblings.is_some_and(|others| others.running > 0);
        let since = unplaced.since;
        let effect = if is_queued {
            SymptomEffect::Queued { since }
        } else if (job.row.job_type() == JobType::System && nowhere::has_never_run(job))
            || groups.iter().any(|group| cluster.state.known(|| is_hopeless(job, &group.name)) == Some(true))
        {
            SymptomEffect::Stuck
        } else {
            SymptomEffect::Unplaced { since }
        };
        let closest = groups.first().and_then(|group| group.obstacles.first());
        let reason = closest.map(|obstacle| obstacle.without_counts(Tense::Past)).unwrap_or_default();
        // A canary needs room beside the old allocations, which a setting explains.
        let with_canary = groups
            .iter()
            .filter(|group| job.lacks_canary(&group.name) && RefusedGroup::of(job, group).is_crowded_out());
        let setting = with_canary
            .filter_map(|group| job.group(&group.name))
            .find_map(|group| job.setting_of_group(job.row, &group.name, NomadReaction::NeedsRoomForCanary));
        let has_no_allocs = job.rows().all(|alloc| alloc.is_terminal());
        let obstacles = Obstacles::of(job, groups, unplaced.last);
        let mut diagnosis = Unplaceable { obstacles, runs_nowhere: false, has_no_allocs }
            .diagnosis(since)
            .effect(effect)
            .decided_by(if matches!(effect, SymptomEffect::Stuck) { None } else { setting })
            .about(job, JobCauseQuery::Placement)
            .for_reason(format!("{reason} since {}", unplaced.since.index))
            .in_eval(&eval.id);
        if let Some(error) = &mut diagnosis.finding.clues.error {
            error.is_distinctive &= !is_queued;
        }
        if job.tracked.allocs.is_empty() { diagnosis } else { diagnosis.with_counts() }
    })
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
        Resource::ALL.iter().all(|kind| demand.of(*kind) <= node.tracked.capacity.of(*kind))
            && needs.may_fit(node.tracked)
    })
}

/// Returns true if the objection is about one of the properties by which an autoscaler tells its nodes apart.
fn is_kind_of_node(objection: NodeNeed<'_>) -> bool {
    match objection {
        NodeNeed::Pool | NodeNeed::Datacenter => true,
        NodeNeed::Constraint(constraint) => constraint.left == "${node.class}",
        _ => false,
    }
}
