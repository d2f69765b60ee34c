//! Judges an owed slot that no allocation holds, and says why it is vacant.
//!
//! A missing allocation alone does not settle the slot. The restart keeps waiting, unless a system job no longer wants
//! the slot's node, or the last allocation has failed for good.

use super::watch::{Progress, Settlement};
use crate::model::{Alloc, short};
use crate::reading::Reading;
use crate::settings::Scope;
use crate::slot::{Slot, SlotPosition};

pub fn judge(slot: &Slot, reading: &Reading, scope: &Scope) -> Progress {
    let last_alloc = slot.history(&reading.state).pop();
    if let Some(why) = why_node_is_unwanted(slot, last_alloc, reading) {
        return Progress::Settled(Settlement::Unwanted(why));
    }
    if let Some(last_alloc) = last_alloc
        && !scope.requires_evaluation(&reading.state.job)
        && reading.unreplaced.iter().flat_map(|group| &group.allocs).any(|failed| failed.id == last_alloc.id)
    {
        return Progress::failed(last_alloc, "its tasks failed");
    }
    let end = match last_alloc {
        Some(alloc) if alloc.is_preempted() => format!("{} {}", alloc.short(), alloc.preemption()),
        Some(alloc) if alloc.is_leaving() && !alloc.is_unreachable() => {
            format!("{} was stopped", alloc.short())
        }
        Some(alloc) => format!("{} is {}", alloc.short(), alloc.client_status),
        None => format!("{} no longer exists", short(&slot.alloc)),
    };
    let mut reasons = vec![format!("{end} and has no replacement yet")];
    if let Some(why) = placement_failure(slot, reading) {
        reasons.push(why);
    }
    if let Some(why) = node_obstacle(slot, reading) {
        reasons.push(why);
    }
    Progress::Waiting(reasons.join("; "))
}

fn why_node_is_unwanted(slot: &Slot, last_alloc: Option<&Alloc>, reading: &Reading) -> Option<String> {
    let SlotPosition::Node { id, name, .. } = &slot.note.position else { return None };
    let why = match &reading.nodes {
        Some(nodes) => nodes.why_unwanted(id, slot.note.time)?,
        // If the token cannot read nodes, only a lost allocation shows that its node is down.
        None if last_alloc.is_some_and(|last| last.client_status == "lost" && last.next().is_none()) => "is down",
        None => return None,
    };
    Some(format!("node {name} {why}"))
}

/// Returns why the scheduler cannot place a replacement, according to a blocked evaluation or else the latest one.
fn placement_failure(slot: &Slot, reading: &Reading) -> Option<String> {
    let evaluations = reading.evaluations.iter();
    let blocked = evaluations.clone().filter(|evaluation| evaluation.is_blocked());
    let latest =
        evaluations.filter(|evaluation| !evaluation.is_blocked()).max_by_key(|evaluation| evaluation.create_index);
    blocked
        .chain(latest)
        .find_map(|evaluation| slot.groups(&reading.state).find_map(|group| evaluation.placement_failure(&group.name)))
}

/// Returns what may keep a system job from filling the slot's node.
fn node_obstacle(slot: &Slot, reading: &Reading) -> Option<String> {
    let SlotPosition::Node { group, id, name } = &slot.note.position else { return None };
    if reading.state.live(group).any(|alloc| alloc.node_id == *id && alloc.is_canary()) {
        return Some(format!("node {name} has only an unpromoted canary"));
    }
    if reading.nodes.is_none() {
        return Some(format!(
            "the token cannot read nodes, so it cannot tell if node {name} is down, drained or removed"
        ));
    }
    reading.node(id)?.is_ineligible().then(|| format!("node {name} is ineligible"))
}
