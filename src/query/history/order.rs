//! Puts the acts of a history in the order in which they happened.

use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{Act, Action};

pub(super) fn sort(acts: &mut [Act]) {
    acts.sort_by_key(Act::index);
    for without_entries in acts.chunk_by_mut(|a, b| !a.effect.has_entry() && a.effect == b.effect) {
        if without_entries.len() > 1 {
            place_task_events(without_entries);
        }
    }
}

/// Sorts acts that come from a state. A state has the time of a task's event, but only the index of the allocation's
/// last change. So task events are placed by their times. All other acts keep their order, even if they have no time.
fn place_task_events(acts: &mut [Act]) {
    // `None` is less than any time, so each maximum below is the latest time that is known.
    let mut latest = None;
    let mut latest_fixed = None;
    let mut timed = Vec::with_capacity(acts.len());
    for act in acts.iter() {
        let mut time = act.at.time.map(|at| at.time);
        latest = latest.max(time);
        let is_of_task = act.sender == Sender::Client && matches!(act.action, Action::Alloc(..) | Action::Job(..));
        if !is_of_task || time.is_none() {
            // The act must not move, so it gets a time that is not before that of the last such act.
            latest_fixed = latest_fixed.max(time.or(latest));
            time = latest_fixed;
        }
        timed.push((time, act.clone()));
    }
    timed.sort_by_key(|(time, _)| *time);
    for (slot, (_, act)) in acts.iter_mut().zip(timed) {
        *slot = act;
    }
}
