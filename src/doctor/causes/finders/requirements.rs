//! Proposes the versions by which a group came to ask for something that the nodes do not offer.
//!
//! A version is named by the scheduler's reason only if it added the very thing that is in the way. So each version is
//! compared with the one before it, on the nodes as they are now. A *blocker* is what keeps the group from the nodes
//! that came closest.

use std::mem::discriminant;

use crate::cluster::health::Mark;
use crate::cluster::health::nodes::TrackedNode;
use crate::cluster::health::thresholds::TIME_TO_PLACE;
use crate::cluster::model::fields::FieldClass;
use crate::cluster::model::fields::suspects::SuspectFields;
use crate::cluster::model::needs::{GroupNeeds, JobNeeds};
use crate::cluster::model::{GroupModel, JobModel};
use crate::cluster::placement::need::Need;
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::causes::focus::ChangeFocus;
use crate::doctor::cluster::job::CheckedJob;
use crate::doctor::cluster::nodes;
use crate::doctor::cluster::refusal::{Blocker, RefusedGroup};
use crate::doctor::cluster::track_record::is_unplaced;
use crate::doctor::cluster::versions::JobVersion;
use crate::doctor::cluster::view::CheckedNode;
use crate::fsm::row::Alloc;
use crate::fsm::table::TableName;
use crate::rows::Row;

/// Proposes the versions that were never placed in full. `is_count_at_fault` says that the group has too few nodes for
/// its count, and that nothing has taken them.
pub fn of_group<'e>(
    job: &'e CheckedJob<'e>,
    group: &RefusedGroup,
    needs: &GroupNeeds,
    since: Mark,
    is_count_at_fault: bool,
) -> Vec<Candidate> {
    let history = job.history();
    let mut candidates = Vec::new();
    for version in history.changes(&group.name, FieldClass::Requirements, job.last_version_entry(since)) {
        let Some(previous) = version.previous() else { break };
        if !is_unplaced(job, &group.name, version, since) {
            break;
        }
        let change = RequirementChange { job, group, needs, version, previous };
        let evidence = change.evidence(is_count_at_fault);
        let names = job.cluster.state.as_far_as_known(|| names_in_the_way(job, group, needs));
        let focus = ChangeFocus { subjects: &names, ..ChangeFocus::on(&group.name, fields_in_the_way(group)) };
        let Some(mut candidate) = focus.update(version, evidence) else { break };
        let is_seen = job.cluster.has_seen_all_since(version.at().index);
        let began_at_once = since.is_within(TIME_TO_PLACE, version.at());
        // The version did not add the blocker, but it made the group look for a node, and so brought the blocker to
        // light.
        if evidence == CauseEvidence::OtherSubject && began_at_once && is_seen && !group.lacks_room() {
            candidate.add(CauseEvidence::StartedAgain);
        }
        // A snapshot does not show whether nodes have changed between the version and the problem.
        if evidence == CauseEvidence::NamedInError && !began_at_once && !is_seen {
            candidate.add(CauseEvidence::UnseenActs);
        }
        candidates.push(candidate);
    }
    candidates
}

/// Returns the names of what the group asks for in vain, as its job spells them.
fn names_in_the_way<'e>(job: &'e CheckedJob<'e>, group: &RefusedGroup, needs: &GroupNeeds) -> Vec<String> {
    let mut names: Vec<_> = group
        .blockers
        .iter()
        .filter_map(|blocker| match blocker {
            Blocker::Constraint(text) | Blocker::Claims(text) | Blocker::CsiVolume(text) => Some(text.clone()),
            Blocker::Port(port) => Some(port.to_string()),
            _ => None,
        })
        .collect();
    let nodes = job.cluster.nodes().filter(CheckedNode::takes_work);
    let nearest = nodes.min_by_key(|node| (needs.objections(node.tracked).count(), node.row.indexes.create));
    for need in nearest.iter().flat_map(|node| objections(needs, node.tracked)) {
        match need {
            Need::Datacenter { names: all } => names.extend(all),
            Need::Pool { name } | Need::Driver { name } | Need::HostVolume { name, .. } => names.push(name),
            Need::NetworkMode { name } | Need::HostNetwork { name } | Need::Device { name, .. } => names.push(name),
            _ => {}
        }
    }
    names
}

/// Returns the fields that can have kept a group from the nodes that came closest, the most likely first.
fn fields_in_the_way(group: &RefusedGroup) -> SuspectFields {
    match group.closest() {
        Blocker::Port(_) => SuspectFields::StaticPorts,
        Blocker::Claims(_) | Blocker::CsiVolume(_) | Blocker::HostVolume => SuspectFields::Volumes,
        Blocker::Device => SuspectFields::Devices,
        Blocker::Distinct => SuspectFields::DistinctHosts,
        Blocker::Constraint(_) | Blocker::AbsentNode | Blocker::Other => SuspectFields::Constraints,
        _ => SuspectFields::Placement,
    }
}

/// One version of a job, compared with the one before it, for a group that finds no node.
struct RequirementChange<'c, 'e> {
    job: &'e CheckedJob<'e>,
    group: &'c RefusedGroup,
    /// What the job's current version needs.
    needs: &'c GroupNeeds,
    version: JobVersion<'c>,
    previous: &'c Row,
}

impl RequirementChange<'_, '_> {
    /// Returns whether the version has added what is in the way, may have, or has nothing to do with it.
    fn evidence(&self, is_count_at_fault: bool) -> CauseEvidence {
        if self.group.blockers.iter().any(|blocker| self.has_added(blocker))
            || (is_count_at_fault && self.has_outgrown_nodes())
        {
            return CauseEvidence::NamedInError;
        }
        if let Some(evidence) = self.exclusion() {
            return evidence;
        }
        let is_other_limit = *self.group.closest() == Blocker::OtherLimit;
        let has_unknown_change = !self.version.changed_fields(&self.group.name, FieldClass::Unknown).is_empty();
        if is_other_limit || has_unknown_change { CauseEvidence::NotWorkedSince } else { CauseEvidence::OtherSubject }
    }

    /// Returns the group in the previous version and in this one.
    fn groups(&self) -> [Option<GroupModel<'_>>; 2] {
        [self.previous, self.version.row()].map(|job| JobModel::of(job).group(&self.group.name))
    }

    /// Returns true if the version added the port, the volume, the device or the rule that is in the way.
    fn has_added(&self, blocker: &Blocker) -> bool {
        let [old, Some(new)] = self.groups() else { return false };
        match blocker {
            Blocker::Port(port) => {
                let reserves = |group: GroupModel<'_>| group.static_ports().any(|reserved| reserved == *port);
                !old.is_some_and(reserves) && reserves(new)
            }
            Blocker::Distinct => {
                let before = JobModel::of(self.previous).distinct_rules(&self.group.name);
                new.job().distinct_rules(&self.group.name).iter().any(|rule| !before.contains(rule))
            }
            Blocker::Claims(name) | Blocker::CsiVolume(name) => {
                let asks = |needs: &JobNeeds| {
                    needs
                        .group(&self.group.name)
                        .is_some_and(|group| group.csi_volumes.iter().any(|need| need.is_met_by(name)))
                };
                self.version.needs_before_and_after().is_some_and(|[before, after]| !asks(&before) && asks(&after))
            }
            Blocker::HostVolume => {
                old.is_none_or(|old| old.volume_sources().is_empty()) && !new.volume_sources().is_empty()
            }
            Blocker::Device => new.has_other_devices(old),
            _ => false,
        }
    }

    /// Returns true if the version raised the count, and the old count still has its allocations.
    fn has_outgrown_nodes(&self) -> bool {
        let [old, new] = self.groups().map(|group| group.map_or(0, GroupModel::count));
        (old.max(1)..new).contains(&self.job.counts(&self.group.name).placed())
    }

    /// Returns any evidence that the version caused the problem by excluding nodes.
    fn exclusion(&self) -> Option<CauseEvidence> {
        let [before, after] = self.version.needs_before_and_after()?;
        let after = after.group(&self.group.name)?;
        let nodes: Vec<_> = self.job.cluster.nodes().filter(CheckedNode::takes_work).map(|node| node.tracked).collect();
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
        // `excluded` are the nodes that the version refuses for a new reason, which still holds in the current version.
        let reached = nodes.iter().copied().filter(|node| before.reaches(node));
        let (excluded, others): (Vec<_>, Vec<_>) = reached.partition(|node| {
            let [old, new, current] = [before, after, self.needs].map(|needs| objections(needs, node));
            // A later version that names another wrong pool or datacenter still excludes the node in the same way.
            let is_same = |a: &Need, b: &Need| a == b || (a.is_location() && discriminant(a) == discriminant(b));
            new.iter().any(|need| !old.contains(need) && current.iter().any(|still_unmet| is_same(need, still_unmet)))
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
        if has_node && !self.group.lacks_room() && !self.group.limits_count() {
            for blocker in &self.group.blockers {
                if let Blocker::Constraint(text) = blocker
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

/// Returns the needs of a group that a node does not meet.
fn objections(needs: &GroupNeeds, node: &TrackedNode) -> Vec<Need> {
    needs.objections(node).map(|objection| needs.name_of(objection, None, 0)).collect()
}

/// Proposes the change of the node, and the version, by which an allocation's job has come to exclude its node.
pub fn of_misplacement<'e>(job: &'e CheckedJob<'e>, alloc: &Alloc, since: Mark) -> Vec<Candidate> {
    let group = &*alloc.task_group;
    let needs = job.needs();
    let (Some(node), Some(needs)) = (job.cluster.node(&alloc.node_id), needs.group(group)) else { return Vec::new() };
    let Some(objection) = needs.exclusion(node.tracked) else { return Vec::new() };
    let change = nodes::change_behind(objection, node.into(), job, needs);
    let mut candidates: Vec<_> = change.map(super::of_state).into_iter().collect();
    let history = job.history();
    let excluding = history.changes(group, FieldClass::NodeChoice, since.index).find(|version| {
        let Some([before, _]) = version.needs_before_and_after() else { return false };
        before.group(group).is_some_and(|before| before.exclusion(node.tracked).is_none())
    });
    let Some(version) = excluding else { return candidates };
    let focus = ChangeFocus::on(group, SuspectFields::NodeChoice);
    if version.at().index > alloc.indexes.create {
        // The node may have changed after the version, which a snapshot does not show.
        let is_unseen = !job.cluster.has_seen_all_since(version.at().index);
        if let Some(update) = focus.update(version, CauseEvidence::SetState) {
            candidates.push(update.with_if(is_unseen, CauseEvidence::UnseenActs));
        }
    } else if since.index == alloc.indexes.create
        && !since.or_earlier
        && let Some(update) = focus.update(version, CauseEvidence::CameBefore)
    {
        // The allocation was misplaced from its start, so the version only came before that.
        candidates.push(update);
    }
    candidates
}
