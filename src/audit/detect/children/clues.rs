//! Finds what a snapshot shows about the reason for a parent's wrong counts.
//!
//! A snapshot can prove that something happened to a parent, but not that its counts were right apart from that. A clue
//! is therefore only a likely reason, and is given only if it moves the counts in the direction of their error.

use crate::cluster::acts::parent_by_name;
use crate::fsm::row::Job;
use crate::fsm::state::State;
use crate::replay::counts::ChildCounts;
use crate::types::{Index, JobKey};

pub(super) enum CountClue<'s> {
    /// Some children are older than their parent, which the entry `registered` created.
    OlderChildren { count: usize, registered: Index, had_live_children: bool },
    /// These jobs have the names of children, but no ParentID.
    DetachedChildren(Vec<&'s Job>),
}

/// Returns the clues to an error that the parent had after the entry `at`. The state can be later than that.
pub(super) fn find<'s>(parent: &JobKey, error: ChildCounts, at: Index, state: &'s State) -> Vec<CountClue<'s>> {
    let mut clues = Vec::new();
    let had_live_children = error.pending.max < 0 || error.running.max < 0;
    if (had_live_children || error.dead.max < 0)
        && let Some(job) = state.job(parent)
    {
        let registered = job.indexes.create;
        let count = state.children(parent).filter(|child| child.indexes.create < registered).count();
        if count > 0 && registered <= at {
            clues.push(CountClue::OlderChildren { count, registered, had_live_children });
        }
    }
    if error.pending.min > 0 || error.running.min > 0 {
        let jobs = state.jobs().map(|job| &**job);
        let detached: Vec<&Job> = jobs.filter(|job| is_detached(job, parent) && job.indexes.create <= at).collect();
        if !detached.is_empty() {
            clues.push(CountClue::DetachedChildren(detached));
        }
    }
    clues
}

/// Returns true if the job is named like a child of `parent`, has been registered again, and has no ParentID.
fn is_detached(job: &Job, parent: &JobKey) -> bool {
    job.parent_id.is_empty() && job.version > 0 && parent_by_name(&job.key).as_ref() == Some(parent)
}
