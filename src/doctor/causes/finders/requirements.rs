//! Proposes the versions by which a group came to ask for something that the nodes do not offer.
//!
//! A version is named by the scheduler's reason only if it added the very thing that is in the way. So each version is
//! compared with the one before it, on the nodes as they are now.

use crate::acts::placement::{Obstacle, UnplacedGroup};
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::causes::focus::ChangeFocus;
use crate::doctor::causes::room::exhausted_resource;
use crate::doctor::checks::support::unfit_node::Unfitness;
use crate::doctor::cluster::errors::SchedulerFilter;
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::nodes;
use crate::doctor::cluster::track_record::is_unplaced;
use crate::doctor::cluster::versions::JobVersion;
use crate::doctor::cluster::view::CheckedNode;
use crate::fsm::row::Alloc;
use crate::fsm::table::TableName;
use crate::health::Mark;
use crate::health::nodes::TrackedNode;
use crate::health::thresholds::TIME_TO_PLACE;
use crate::model::fields::FieldClass;
use crate::model::fields::suspects::SuspectFields;
use crate::model::needs::GroupNeeds;
use crate::model::{GroupModel, JobModel};
use crate::rows::Row;

/// Returns true if the nodes that came closest suit the group, but can each hold only so many of its allocations.
pub fn limits_count(group: &UnplacedGroup) -> bool {
    use SchedulerFilter::{Claims, Distinct, HostVolume};
    match group.obstacles.first() {
        Some(Obstacle::PortTaken { .. }) => true,
        Some(Obstacle::Exhausted { .. } | Obstacle::Quota(_)) => false,
        _ => group.obstacles.iter().any(|one| matches!(SchedulerFilter::of(one), Some(Distinct | Claims | HostVolume))),
    }
}

/// Proposes the versions that were never placed in full. `is_count_at_fault` says that the group has too few nodes for
/// its count, and that nothing has taken them.
pub fn of_group<'e>(
    job: &'e CheckedJob<'e>,
    group: &UnplacedGroup,
    needs: &GroupNeeds,
    since: Mark,
    is_count_at_fault: bool,
) -> Vec<Candidate> {
    let history = job.history();
    let mut candidates = Vec::new();
    let reasons = Vec::from_iter(group.obstacles.iter().filter_map(|obstacle| match obstacle {
        Obstacle::Constraint { text, .. } => Some(text.clone()),
        _ => None,
    }));
    let focus = ChangeFocus { subjects: &reasons, ..ChangeFocus::on(&group.name, fields_in_the_way(group)) };
    for version in history.changes(&group.name, FieldClass::Requirements, job.last_version_entry(since)) {
        let Some(previous) = version.previous() else { break };
        if !is_unplaced(job, &group.name, version, since) {
            break;
        }
        let change = RequirementChange { job, group, needs, version, previous };
        let evidence = change.evidence(is_count_at_fault);
        let Some(mut candidate) = focus.update(version, evidence) else { break };
        let is_seen = job.cluster.has_seen_all_since(version.at().index);
        let began_at_once = since.is_within(TIME_TO_PLACE, version.at());
        if evidence == CauseEvidence::OtherSubject && began_at_once && is_seen && !group.lacks_room() {
            candidate.add(CauseEvidence::StartedAgain);
        }
        // A snapshot does not show whether nodes have changed between the version and the trouble.
        if evidence == CauseEvidence::NamedInError && !began_at_once && !is_seen {
            candidate.add(CauseEvidence::UnseenActs);
        }
        candidates.push(candidate);
    }
    candidates
}

/// Returns the fields that can have kept a group from the nodes that came closest, the most likely first.
fn fields_in_the_way(group: &UnplacedGroup) -> SuspectFields {
    use SchedulerFilter::{Claims, CsiVolume, Devices, Distinct, HostVolume};
    let closest = group.obstacles.first();
    match (closest, closest.and_then(SchedulerFilter::of)) {
        (Some(Obstacle::PortTaken { .. }), _) => SuspectFields::StaticPorts,
        (_, Some(Claims | CsiVolume | HostVolume)) => SuspectFields::Volumes,
        (_, Some(Devices)) => SuspectFields::Devices,
        (_, Some(Distinct)) => SuspectFields::DistinctHosts,
        (Some(Obstacle::Constraint { .. }), _) => SuspectFields::Constraints,
        _ => SuspectFields::Placement,
    }
}

struct RequirementChange<'c, 'e> {
    job: &'e CheckedJob<'e>,
    group: &'c UnplacedGroup,
    /// What the job's current version needs.
    needs: &'c GroupNeeds,
    version: JobVersion<'c>,
    previous: &'c Row,
}

impl RequirementChange<'_, '_> {
    fn evidence(&self, is_count_at_fault: bool) -> CauseEvidence {
        // A node that lacks room has passed every filter, so the filters of the other nodes are not in the way.
        let relevant = if self.group.lacks_room() { 1 } else { usize::MAX };
        let mut obstacles = self.group.obstacles.iter().take(relevant);
        if obstacles.any(|obstacle| self.has_added(obstacle)) || (is_count_at_fault && self.has_outgrown_nodes()) {
            return CauseEvidence::NamedInError;
        }
        if let Some(evidence) = self.exclusion() {
            return evidence;
        }
        let closest = self.group.obstacles.first();
        let is_other_limit = matches!(closest, Some(Obstacle::Exhausted { .. } | Obstacle::Quota(_)))
            && closest.and_then(exhausted_resource).is_none();
        let has_unknown_change = !self.version.changed_fields(&self.group.name, FieldClass::Unknown).is_empty();
        if is_other_limit || has_unknown_change { CauseEvidence::NotWorkedSince } else { CauseEvidence::OtherSubject }
    }

    fn groups(&self) -> [Option<GroupModel<'_>>; 2] {
        [self.previous, self.version.row()].map(|job| JobModel::of(job).group(&self.group.name))
    }

    /// Returns true if the version added the port, the volume, the device or the rule that an obstacle is about.
    fn has_added(&self, obstacle: &Obstacle) -> bool {
        let [old, Some(new)] = self.groups() else { return false };
        let old_volumes = old.map(GroupModel::volume_sources).unwrap_or_default();
        if let Obstacle::PortTaken { port, .. } = obstacle {
            let reserves = |group: GroupModel<'_>| group.static_ports().any(|own| own == *port);
            return !old.is_some_and(reserves) && reserves(new);
        }
        match SchedulerFilter::of(obstacle) {
            Some(SchedulerFilter::Distinct) => {
                let before = JobModel::of(self.previous).distinct_rules(&self.group.name);
                new.job().distinct_rules(&self.group.name).iter().any(|rule| !before.contains(rule))
            }
            Some(SchedulerFilter::Claims | SchedulerFilter::CsiVolume) => {
                let Obstacle::Constraint { text, .. } = obstacle else { return false };
                let is_named = |source: &&str| text.split([' ', '[']).any(|word| word == *source);
                new.volume_sources().difference(&old_volumes).any(is_named)
            }
            Some(SchedulerFilter::HostVolume) => old_volumes.is_empty() && !new.volume_sources().is_empty(),
            Some(SchedulerFilter::Devices) => new.has_other_devices(old),
            None => false,
        }
    }

    /// Returns true if the version raised the count, and the old count still has its allocations.
    fn has_outgrown_nodes(&self) -> bool {
        let [old, new] = self.groups().map(|group| group.map_or(0, GroupModel::count));
        (old.max(1)..new).contains(&self.job.counts(&self.group.name).placed())
    }

    /// Returns what follows from the nodes that the version has excluded, if there are any.
    fn exclusion(&self) -> Option<CauseEvidence> {
        let [before, after] = self.version.needs_before_and_after()?;
        let after = after.group(&self.group.name)?;
        let nodes = Vec::from_iter(self.job.cluster.nodes().filter(CheckedNode::takes_work).map(|node| node.tracked));
        let has_node =
            nodes.iter().any(|node| after.may_fit(node)) || !self.job.cluster.state.has_all(TableName::Nodes);
        let Some(before) = before.group(&self.group.name) else {
            // A group that is new or renamed is at fault only if the groups before it would still find nodes.
            let did_others_fit = before.groups()?.iter().all(|other| nodes.iter().any(|node| other.may_fit(node)));
            return Some(if did_others_fit && !has_node {
                CauseEvidence::NamedInError
            } else {
                CauseEvidence::CameBefore
            });
        };
        let reached = nodes.iter().copied().filter(|node| before.reaches(node));
        let (excluded, others): (Vec<_>, Vec<_>) = reached.partition(|node| {
            let [old, new, current] = [before, after, self.needs].map(|needs| objections(needs, node));
            new.iter().any(|objection| !old.contains(objection) && current.contains(objection))
        });
        let has_lost_node = excluded.iter().any(|node| before.may_fit(node));
        // The old version may have had no node either. The new requirement then counts only if no node at all meets it.
        let is_impossible = others.is_empty()
            && !excluded.is_empty()
            && !self.job.cluster.known_nodes().any(|node| after.may_fit(node.tracked));
        if !has_node && (has_lost_node || is_impossible) {
            return Some(CauseEvidence::NamedInError);
        }
        // If a node seems to fit, only the scheduler can judge the constraint that is in the way.
        if has_node && !self.group.lacks_room() && !limits_count(self.group) {
            for obstacle in &self.group.obstacles {
                if let Obstacle::Constraint { text, .. } = obstacle
                    && after.has_constraint(text)
                    && !before.has_constraint(text)
                    && excluded.is_empty()
                {
                    return Some(CauseEvidence::NamedInError);
                }
            }
            let has_changed = !self.version.changed_fields(&self.group.name, FieldClass::NodeChoice).is_empty();
            return has_changed.then_some(CauseEvidence::NotWorkedSince);
        }
        has_lost_node.then_some(CauseEvidence::NarrowedNodes)
    }
}

fn objections(needs: &GroupNeeds, node: &TrackedNode) -> Vec<Unfitness> {
    needs.objections(node).map(|objection| Unfitness::of(node, objection)).collect()
}

/// Proposes the change of the node, and the version, by which an allocation's job has come to exclude its node.
pub fn of_misplacement<'e>(job: &'e CheckedJob<'e>, alloc: &Alloc, since: Mark) -> Vec<Candidate> {
    let group = &*alloc.task_group;
    let needs = job.needs();
    let (Some(node), Some(needs)) = (job.cluster.node(&alloc.node_id), needs.group(group)) else { return Vec::new() };
    let Some(objection) = needs.exclusion(node.tracked) else { return Vec::new() };
    let change = nodes::change_behind(objection, node.into(), job, needs);
    let mut candidates = Vec::from_iter(change.map(super::of_state));
    let history = job.history();
    let excluding = history.changes(group, FieldClass::NodeChoice, since.index).find(|version| {
        let Some([before, _]) = version.needs_before_and_after() else { return false };
        before.group(group).is_some_and(|before| before.exclusion(node.tracked).is_none())
    });
    let Some(version) = excluding else { return candidates };
    if version.at().index > alloc.indexes.create {
        // The node may have changed after the version, which a snapshot does not show.
        let is_unseen = !job.cluster.has_seen_all_since(version.at().index);
        candidates.extend(
            ChangeFocus::on(group, SuspectFields::NodeChoice)
                .update(version, CauseEvidence::SetState)
                .map(|update| update.with_if(is_unseen, CauseEvidence::UnseenActs)),
        );
    } else if since.index == alloc.indexes.create && !since.or_earlier {
        candidates.extend(ChangeFocus::on(group, SuspectFields::NodeChoice).update(version, CauseEvidence::CameBefore));
    }
    candidates
}
