//! Judges an owed slot that no allocation holds, and says why it is vacant. Absence alone settles nothing.

use super::watch::{Progress, Settlement};
use crate::model::{Alloc, short};
use crate::reading::Reading;
use crate::settings::Scope;
use crate::slot::{Slot, SlotPosition};

pub fn judge(slot: &Slot, reading: &Reading, scope: &Scope) -> Progress {
    let last = slot.history(&reading.now).pop();
    if let Some(why) = why_node_is_unwanted(slot, last, reading) {
        return Progress::Settled(Settlement::Unwanted(why));
    }
    if let Some(last) = last
        && !scope.evaluates(&reading.now.job)
        && reading.unreplaced.iter().flat_map(|group| &group.allocs).any(|failed| failed.id == last.id)
    {
        return Progress::failed(last, "its tasks failed");
    }
    let end = match last {
        Some(last) if last.is_preempted() => format!("{} {}", last.short(), last.preemption()),
        Some(last) if last.is_leaving() && !last.is_unreachable() => format!("{} was stopped", last.short()),
        Some(last) => format!("{} is {}", last.short(), last.client_status),
        None => format!("{} no longer exists", short(&slot.alloc)),
    };
    let reasons =
        [Some(format!("{end} and has no replacement yet")), shortage(slot, reading), node_obstacle(slot, reading)];
    Progress::Waiting(reasons.into_iter().flatten().collect::<Vec<_>>().join("; "))
}

fn why_node_is_unwanted(slot: &Slot, last: Option<&Alloc>, reading: &Reading) -> Option<String> {
    let SlotPosition::Node { id, name, .. } = &slot.note.position else { return None };
    let why = match &reading.nodes {
        Some(nodes) => nodes.why_unwanted(id, slot.note.time)?,
        None if last.is_some_and(|last| last.client_status == "lost" && last.next().is_none()) => "is down",
        None => return None,
    };
    Some(format!("node {name} {why}"))
}

fn shortage(slot: &Slot, reading: &Reading) -> Option<String> {
    let evaluations = reading.evaluations.iter();
    let blocked = evaluations.clone().filter(|evaluation| evaluation.is_blocked());
    let latest =
        evaluations.filter(|evaluation| !evaluation.is_blocked()).max_by_key(|evaluation| evaluation.create_index);
    blocked
        .chain(latest)
        .find_map(|evaluation| slot.groups(&reading.now).find_map(|group| evaluation.shortage(&group.name)))
}

fn node_obstacle(slot: &Slot, reading: &Reading) -> Option<String> {
    let SlotPosition::Node { group, id, name } = &slot.note.position else { return None };
    if reading.now.live(group).any(|alloc| alloc.node_id == *id && alloc.is_canary()) {
        return Some(format!("node {name} has only an unpromoted canary"));
    }
    if reading.nodes.is_none() {
        return Some(format!(
            "the token cannot read nodes, so it cannot tell if node {name} is down, drained or removed"
        ));
    }
    reading.node(id)?.is_ineligible().then(|| format!("node {name} is ineligible"))
}
