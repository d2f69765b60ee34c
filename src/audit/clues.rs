//! Finds what a snapshot shows about the reason for a parent's wrong counts.
//!
//! A snapshot can prove that something happened to a parent, but not that its counts were right apart from that. A clue
//! is therefore only a likely reason, and is given only if it moves the counts in the direction of their error.

use super::removal::consequence;
use crate::acts::parent_by_name;
use crate::fsm::state::State;
use crate::types::JobKey;
use crate::words::first_of;

/// Returns a few sentences for each clue. `offsets` are the stored minus the true counts of the children.
pub(super) fn of_parent(parent: &JobKey, offsets: [i64; 3], state: &State) -> Vec<String> {
    let [pending, running, dead] = offsets;
    let mut clues = Vec::new();
    if pending < 0 || running < 0 || dead < 0 {
        clues.extend(older_children(parent, pending < 0 || running < 0, state));
    }
    if pending > 0 || running > 0 {
        clues.extend(detached_children(parent, state));
    }
    clues
}

fn older_children(parent: &JobKey, had_live_children: bool, state: &State) -> Option<String> {
    let registered = state.job(parent)?.indexes.create;
    let older = match state.children(parent).filter(|child| child.indexes.create < registered).count() {
        0 => return None,
        1 => "1 child is".to_owned(),
        n => format!("{n} children are"),
    };
    Some(format!(
        "A likely reason is that the job was purged or garbage-collected while it had children: {older} older than the \
         job, which entry {registered} registered again. {}",
        consequence(had_live_children)
    ))
}

fn detached_children(parent: &JobKey, state: &State) -> Option<String> {
    const SHOWN: usize = 3;
    let mut names: Vec<String> = state
        .jobs()
        .filter(|job| job.parent_id.is_empty() && job.version > 0 && parent_by_name(&job.key).as_ref() == Some(parent))
        .map(|job| format!("{} (last changed at entry {})", job.key.id, job.job_modify_index))
        .collect();
    if names.is_empty() {
        return None;
    }
    names.sort();
    Some(format!(
        "A likely reason is that a child was registered again without its ParentID, so the parent never saw it end. The \
         ParentID is missing from {}.",
        first_of(&names, SHOWN)
    ))
}
