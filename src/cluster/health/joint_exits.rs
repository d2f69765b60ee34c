//! Notices when the tasks of several jobs on one node end together without a request, as when Docker restarts.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::counts::AllocPhase;
use super::thresholds::{JOINT_EXIT, REPORT_DELAY};
use super::{HealthRecord, Mark};
use crate::cluster::acts::tasks::TaskWait;
use crate::fsm::id::Id;
use crate::fsm::row::Alloc;
use crate::fsm::state::State;
use crate::types::JobKey;

/// The tasks of fewer jobs than this can end together by chance.
const FEWEST_JOBS: usize = 3;

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct JointExit {
    pub first: Mark,
    pub last: Mark,
    pub allocs: BTreeSet<Id>,
    pub jobs: BTreeSet<JobKey>,
    /// A task has failed, rather than exited with 0.
    pub has_failure: bool,
    /// How many allocations of services and system jobs went on working on the node.
    survivors: usize,
}

impl JointExit {
    /// Returns true if the exit hit several jobs, and most of the allocations that worked on the node.
    pub fn is_widespread(&self) -> bool {
        self.is_widespread_without(0)
    }

    /// Returns true if the exit would be widespread even with this many fewer jobs.
    pub fn is_widespread_without(&self, jobs: usize) -> bool {
        self.jobs.len().saturating_sub(jobs) >= FEWEST_JOBS && self.allocs.len() > self.survivors
    }
}

impl HealthRecord {
    /// Notes that an allocation of a service or a system job has stopped working.
    pub(super) fn note_exit(&mut self, row: &Alloc, state: &State) {
        let now = self.now;
        let is_unexpected = self.alloc(&row.id).tasks.iter().any(|task| match &task.run {
            Some(run) => now.is_within(JOINT_EXIT, run.first) && run.follows_steady_run(),
            None => matches!(task.pending, Some(TaskWait::Restart { is_routine: true, .. })),
        });
        if !is_unexpected || row.is_server_terminal() || now.time.is_none() {
            return;
        }
        // A widespread exit stays for a while after it is over, so that a late task does not replace it.
        let is_still_listed = |exit: &JointExit| {
            exit.is_widespread() && !now.is_within(JOINT_EXIT, exit.first) && now.is_within(REPORT_DELAY, exit.last)
        };
        if self.joint_exits.get(&row.node_id).is_some_and(is_still_listed) {
            return;
        }
        let working = self.allocs_on(&row.node_id).filter(|id| self.alloc(id).phase == Some(AllocPhase::Working));
        let survivors =
            working.filter_map(|id| state.alloc(id)).filter(|alloc| self.job(&alloc.job_key).needs.is_some()).count();
        let earlier = self.joint_exits.remove(&row.node_id).filter(|exit| now.is_within(JOINT_EXIT, exit.first));
        let mut exit = earlier.unwrap_or(JointExit { first: now, ..JointExit::default() });
        exit.last = now;
        exit.has_failure |= self.alloc(&row.id).tasks.iter().any(|task| task.run.is_some());
        exit.survivors = survivors;
        exit.allocs.insert(row.id.clone());
        exit.jobs.insert(row.job_key.clone());
        self.joint_exits.insert(row.node_id.clone(), exit);
        self.changes.nodes.push(row.node_id.clone());
    }
}
