//! Proposes acts for a task group that needs a node, or that no node fits any more.
//!
//! What stopped an allocation is why the group needs a node. It is not why the group finds none: that follows from the
//! *blocker*, which is the obstacle on the nodes that came closest.
//!
//! An *eviction* is the drain or the loss of an allocation's node. A *displacement* is an eviction or a preemption.
//! Wherever a function takes the entry `by`, it ignores the acts after that entry.

use super::{capacity, ports, requirements, storage};
use crate::cluster::acts::placement::UnplacedGroup;
use crate::cluster::acts::stops::StopReason;
use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::{RECENT_CHANGE, TIME_TO_PLACE};
use crate::cluster::model::needs::GroupNeeds;
use crate::cluster::model::statuses::{ClientStatus, HasAllocStatus};
use crate::doctor::causes::candidate::Candidate;
use crate::doctor::causes::cause::CauseLink;
use crate::doctor::causes::evidence::CauseEvidence;
use crate::doctor::cluster::acts::KnownAct;
use crate::doctor::cluster::job::{CheckedAlloc, CheckedJob};
use crate::doctor::cluster::nodes::{self, KnownNode};
use crate::doctor::cluster::refusal::{Blocker, RefusedGroup};
use crate::doctor::cluster::view::{CheckedNode, ClusterView};
use crate::types::Index;

/// Proposes the acts up to the first evaluation that could not place the job.
pub fn of_job<'e>(job: &'e CheckedJob<'e>) -> Vec<Candidate> {
    job.tracked.unplaced.as_ref().and_then(|unplaced| as_of(job, unplaced.since)).unwrap_or_default()
}

/// Proposes the acts up to now, apart from the versions that the job has got since it failed to be placed.
pub fn as_of_now<'e>(job: &'e CheckedJob<'e>) -> Vec<Candidate> {
    let Some(unplaced) = &job.tracked.unplaced else { return Vec::new() };
    let mut candidates = as_of(job, job.cluster.now).unwrap_or_default();
    candidates.retain(|candidate| candidate.version.is_none() || candidate.act.index <= unplaced.since.index);
    candidates
}

fn as_of<'e>(job: &'e CheckedJob<'e>, since: Mark) -> Option<Vec<Candidate>> {
    of_refusal(job, RefusedGroup::first_of(job)?, since)
}

/// Proposes the acts by which a group of a system job fits no node, although no evaluation has failed.
pub fn of_absence<'e>(job: &'e CheckedJob<'e>, group: &str, since: Mark) -> Vec<Candidate> {
    of_refusal(job, RefusedGroup::of(job, &UnplacedGroup::without_nodes(group)), since).unwrap_or_default()
}

/// Proposes the acts for a group that has found no node since that moment: first those that explain its blocker, then
/// the evictions of its allocations, the nodes that left, and the versions that changed what it asks for.
fn of_refusal<'e>(job: &'e CheckedJob<'e>, group: RefusedGroup, since: Mark) -> Option<Vec<Candidate>> {
    let needs = job.needs();
    let needs = needs.group(&group.name)?;
    let displaced = displaced(job, &group.name);
    let resource = group.scarce_resource();
    let mut candidates = match group.closest() {
        Blocker::Resource(resource) => capacity::shortage(job, needs, *resource, since, &displaced),
        Blocker::Port(port) => ports::holder(job, &group.name, *port, since).into_iter().collect::<Vec<_>>(),
        Blocker::OtherLimit => Vec::new(),
        _ => missing_need(job, needs, &group.blockers, since.index),
    };
    // If something else has taken the room, a drain or a higher count only makes the group ask for it.
    let is_room_taken = candidates.iter().any(|other| other.is_suspect() && !other.has(CauseEvidence::ReducedRoom));
    // The nodes suit the group, but each can hold only some of its allocations, and there are too few of them.
    let lacks_nodes = !is_room_taken && group.limits_count();
    let mut more = Vec::new();
    for alloc in displaced {
        let Some(act) = eviction(job.cluster, alloc, since.index).filter(|act| act.index <= since.index) else {
            continue;
        };
        let still_fits = job.cluster.known_node(&alloc.row.node_id).is_none_or(|node| needs.may_fit(node.tracked));
        // If the group could not have stayed on that node anyway, the eviction only brought the problem to light.
        if !still_fits || candidates.iter().any(|other| other.has(CauseEvidence::TookPort)) {
            more.push(Candidate::new(act, CauseEvidence::StartedAgain));
        } else if lacks_nodes || (candidates.is_empty() && group.blockers == [Blocker::AbsentNode]) {
            more.push(Candidate::new(act, CauseEvidence::TookAllocation));
        } else if candidates.is_empty() && resource.is_none() {
            more.push(Candidate::new(act, CauseEvidence::CameBefore));
        }
    }
    if lacks_nodes && let Some(departure) = last_departure(job, needs, since) {
        more.push(departure);
    }
    let is_count_at_fault = lacks_nodes && candidates.is_empty();
    more.extend(requirements::of_group(job, &group, needs, since, is_count_at_fault));
    for candidate in more {
        if !candidates.iter().any(|other| other.act.is_same(&candidate.act)) {
            candidates.push(candidate);
        }
    }
    // A snapshot may not show the act that had taken the room before the deploy.
    let lacks_room = resource.is_some() && job.cluster.has_seen_all_since(job.row.job_modify_index);
    if job.lacks_canary(&group.name) && (lacks_nodes || lacks_room) {
        add_canary(job, since, &mut candidates);
    }
    Some(candidates)
}

/// Adds the version whose canary finds no room, if no other act explains that.
fn add_canary(job: &CheckedJob<'_>, since: Mark, candidates: &mut Vec<Candidate>) {
    if candidates.iter().any(Candidate::is_suspect) {
        return;
    }
    let history = job.history();
    let version = history.current_at(since.index).filter(|version| since.is_within(TIME_TO_PLACE, version.at()));
    if let Some(deploy) = version.and_then(|version| Candidate::update(version, CauseEvidence::NeedsCanary)) {
        candidates.retain(|other| !other.act.is_same(&deploy.act));
        candidates.push(deploy);
    }
}

/// Proposes what took away an allocation of the group, or else what it needs.
pub fn of_loss<'e>(job: &'e CheckedJob<'e>, group: &str) -> Vec<Candidate> {
    let now = job.cluster.now.index;
    let allocs = displaced(job, group).into_iter();
    let candidates = distinct_acts(allocs.flat_map(|alloc| displacement(job.cluster, alloc, now)).collect());
    match job.needs().group(group) {
        Some(needs) if candidates.is_empty() => missing_need(job, needs, &[], now),
        _ => candidates,
    }
}

/// Proposes what keeps a system job's group off this node, or else what took its last allocation there.
pub fn of_removal<'e>(job: &'e CheckedJob<'e>, group: &str, node: CheckedNode<'e>) -> Vec<Candidate> {
    if let Some(change) = job.needs().group(group).and_then(|needs| nodes::unfitness(node, job, needs)) {
        return vec![Candidate::new(change, CauseEvidence::SetState)];
    }
    let allocs = &job.tracked.allocs;
    let slot = allocs.group(group).and_then(|group| allocs.slot_on(group, &node.row.id));
    let last = slot.and_then(|slot| job.cluster.alloc(slot.allocs.last()?));
    last.map(|alloc| displacement(job.cluster, alloc, job.cluster.now.index)).unwrap_or_default()
}

/// Returns the allocations of the group that nothing has replaced, without the ended ones that it no longer wants.
fn displaced<'e>(job: &'e CheckedJob<'e>, group: &str) -> Vec<CheckedAlloc<'e>> {
    let mut allocs = job.all_allocs(group);
    allocs.retain(|alloc| !job.is_replaced(*alloc) && (!alloc.row.is_terminal() || job.is_missed(*alloc)));
    allocs
}

/// Proposes what took away a volume that the group needs, or else the last node that fitted it.
fn missing_need<'e>(job: &'e CheckedJob<'e>, needs: &GroupNeeds, blockers: &[Blocker], by: Index) -> Vec<Candidate> {
    let mut candidates = storage::of_group(job, needs, blockers);
    candidates.retain(|candidate| candidate.act.index <= by);
    if candidates.is_empty()
        && let Some(departure) = last_fitting_node(job, needs, by)
    {
        candidates.push(departure);
    }
    candidates
}

/// Proposes each act that stopped or restarted one of these allocations, or took it off its node.
pub fn interruptions<'e>(cluster: &'e ClusterView<'e>, allocs: &[CheckedAlloc<'e>], by: Index) -> Vec<Candidate> {
    distinct_acts(allocs.iter().flat_map(|alloc| interruption(cluster, *alloc, by)).collect())
}

fn distinct_acts(mut candidates: Vec<Candidate>) -> Vec<Candidate> {
    candidates.sort_by_key(|candidate| candidate.act.index);
    candidates.dedup_by(|a, b| a.act.is_same(&b.act));
    candidates
}

/// Proposes the request that restarted or stopped this allocation, or else what took it off its node.
pub fn interruption<'e>(cluster: &'e ClusterView<'e>, alloc: CheckedAlloc<'e>, by: Index) -> Vec<Candidate> {
    let mut requests = [cluster.stop_request(alloc), cluster.restart_request(alloc, by)].into_iter().flatten();
    if let Some(request) = requests.find(|request| request.index <= by) {
        return vec![super::of_state(request)];
    }
    displacement(cluster, alloc, by)
}

/// Proposes what took this allocation off its node.
pub fn displacement<'e>(cluster: &'e ClusterView<'e>, alloc: CheckedAlloc<'e>, by: Index) -> Vec<Candidate> {
    if let Some(job) = cluster.state.job(&alloc.row.job_key)
        && !alloc.row.preempted_by.is_empty()
    {
        return capacity::preemption(&CheckedJob::new(cluster, job), alloc).unwrap_or_default();
    }
    eviction(cluster, alloc, by).map(|act| Candidate::new(act, CauseEvidence::TookAllocation)).into_iter().collect()
}

/// Returns the drain or the loss of the allocation's node. The allocation need not have ended yet, because the failure
/// to place its replacement is written before the plan that stops it.
pub fn eviction<'e>(cluster: &'e ClusterView<'e>, alloc: CheckedAlloc<'e>, by: Index) -> Option<KnownAct> {
    let row = alloc.row;
    // An allocation that had been stopped for another reason is also marked as lost if its node dies before it ends.
    let is_stopped_otherwise = alloc.tracked.stop_reason.is_some_and(|reason| reason != StopReason::LostNode);
    if (row.client_status() == ClientStatus::Lost && !is_stopped_otherwise)
        || (!row.is_terminal() && cluster.node(&row.node_id).is_none_or(|node| node.is_down()))
    {
        return nodes::loss(cluster, row, by);
    }
    let may_be_drained = match alloc.tracked.stop_reason {
        Some(reason) => matches!(reason, StopReason::Drain | StopReason::Migration),
        None => row.transition.migrate == Some(true),
    };
    if !may_be_drained {
        return None;
    }
    // The node is looked up first, because a drain cannot be ruled out if the evidence lacks it.
    let drain = nodes::drain(cluster.known_node(&row.node_id)?)?;
    // Only the node's last drain is known, and an earlier one may have stopped the allocation.
    let last_entry = alloc.tracked.stopped.map_or(row.indexes.modify, |stopped| stopped.index).min(by);
    (alloc.tracked.is_drained() && (row.indexes.create..=last_entry).contains(&drain.index)).then_some(drain)
}

/// Proposes what removed the last node that fitted the group, if no such node takes work.
fn last_fitting_node<'e>(job: &'e CheckedJob<'e>, needs: &GroupNeeds, by: Index) -> Option<Candidate> {
    let mut departures = Vec::new();
    for node in job.cluster.known_nodes() {
        let fits = needs.may_fit(node.tracked);
        let act = if fits { nodes::absence(node) } else { nodes::unfitness(node, job, needs) };
        match act.filter(|act| act.index <= by && needs.has_known_constraints(node.tracked)) {
            Some(act) => departures.push((node, act)),
            // A node that fits is still there, so the lack of nodes is not the reason.
            None if fits && job.cluster.state.node(node.id).is_some() => return None,
            None => {}
        }
    }
    let count = departures.len();
    let (node, act) = departures.into_iter().max_by_key(|(node, act)| (act.index, node.id))?;
    // A snapshot does not show the nodes that have changed or were purged since, unless the problem began at once.
    let since = job.tracked.unplaced.as_ref().map_or(job.cluster.now, |unplaced| unplaced.since);
    let has_displaced = displaced(job, &needs.name).iter().any(|alloc| alloc.row.node_id == *node.id);
    let is_last =
        job.cluster.has_seen_all_since(act.index) || has_displaced || since.is_within(TIME_TO_PLACE, act.at());
    let mut last = Candidate::new(act, CauseEvidence::RemovedNeed).with_if(!is_last, CauseEvidence::UnseenActs);
    if count > 1 {
        last = last.linked(CauseLink::LastFittingNode { of: count });
    }
    let volumes = needs.host_volumes.iter().flat_map(|need| need.offers(node.tracked)).map(|(name, _)| name.to_owned());
    let volumes: Vec<_> = volumes.collect();
    Some(if volumes.is_empty() { last } else { last.linked(CauseLink::VolumesOnNode { volumes }) })
}

/// Proposes the last node that fitted the group, and left or changed a short time before.
fn last_departure<'e>(job: &'e CheckedJob<'e>, needs: &GroupNeeds, since: Mark) -> Option<Candidate> {
    let departure = |node: KnownNode<'_>| {
        if needs.may_fit(node.tracked) { nodes::absence(node) } else { nodes::unfitness(node, job, needs) }
    };
    let recent = job.cluster.known_nodes().filter_map(departure).filter(|act| {
        (job.row.indexes.create..=since.index).contains(&act.index) && since.is_within(RECENT_CHANGE, act.at())
    });
    Some(Candidate::new(recent.max_by_key(|act| (act.index, act.identity()))?, CauseEvidence::ReducedRoom))
}
