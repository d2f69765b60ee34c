//! What the runs of a periodic or parameterized job have shown.

use super::Tracker;
use crate::doctor::Mark;
use crate::fsm::id::Id;
use crate::fsm::row::Job;
use crate::fsm::state::State;
use crate::types::{Index, JobKey};

/// The newest children of a job, which all failed.
#[derive(Debug)]
pub struct FailedRuns {
    pub since: Mark,
    pub first_launch: Index,
    pub count: usize,
    pub last: FailedRun,
}

#[derive(Debug)]
pub struct FailedRun {
    pub child: JobKey,
    pub launch: Index,
    pub alloc: Id,
    pub group: Box<str>,
    /// The name of the task and what became of it, if its client said so.
    pub task: Box<str>,
    pub words: String,
    pub message: Option<String>,
}

impl Tracker {
    pub(super) fn child_changed(&mut self, child: &Job, is_live: bool, state: &State) {
        if is_live && child.dispatched {
            return;
        }
        let Some(parent) = child.parent().filter(|parent| state.job(parent).is_some()) else { return };
        let (now, tracked) = (self.now, self.job_mut(&parent));
        let had_launch = tracked.live_launch.is_some();
        if is_live {
            tracked.live_launch.get_or_insert_with(|| child.key.clone());
        } else if tracked.live_launch.as_ref() == Some(&child.key) {
            let live = state.children(&parent).filter(|child| child.status != "dead");
            tracked.live_launch = live.min_by_key(|child| child.indexes.create).map(|child| child.key.clone());
        }
        if had_launch != tracked.live_launch.is_some() {
            tracked.overlap_changed = Some(now);
        }
        if !is_live && !child.stop {
            self.run_ended(child, &parent, state);
        }
    }

    fn run_ended(&mut self, child: &Job, parent: &JobKey, state: &State) {
        let launch = child.indexes.create;
        let last_attempts = || state.allocs_of(&child.key).filter(|alloc| alloc.next.is_empty());
        let failed = last_attempts().filter(|alloc| alloc.client_status == "failed" && !alloc.is_server_terminal());
        let Some(alloc) = failed.min_by_key(|alloc| &alloc.id) else {
            if last_attempts().any(|alloc| alloc.client_status == "complete") {
                let tracked = self.job_mut(parent);
                tracked.last_success = tracked.last_success.max(launch);
                tracked.failed_runs.take_if(|runs| runs.last.launch <= launch);
            }
            return;
        };
        let tracked = self.alloc(&alloc.id);
        let task = tracked.tasks.iter().find(|task| task.run.is_some());
        let run = task.and_then(|task| task.run.as_ref());
        let since = run.map_or(tracked.changed, |run| run.first);
        let last = FailedRun {
            child: child.key.clone(),
            launch,
            alloc: alloc.id.clone(),
            group: (*alloc.task_group).into(),
            task: task.map(|task| task.name.clone()).unwrap_or_default(),
            words: run.map(|run| run.words.clone()).unwrap_or_default(),
            message: run.and_then(|run| run.message.clone()),
        };
        let tracked = self.job_mut(parent);
        match &mut tracked.failed_runs {
            _ if launch < tracked.last_success => {}
            Some(runs) => {
                runs.count += usize::from(runs.last.launch != launch);
                if runs.last.launch <= launch {
                    runs.last = last;
                }
            }
            None => tracked.failed_runs = Some(Box::new(FailedRuns { since, first_launch: launch, count: 1, last })),
        }
    }

    /// A run that is live began with its first live allocation. One that has ended may have been collected since.
    pub(super) fn last_overlap_change(&self, job: &Job, state: &State) -> Option<Mark> {
        match &self.job(&job.key).live_launch {
            Some(child) => {
                let has_finished_before = state.allocs_of(child).any(|alloc| alloc.client_status == "complete");
                let live = state.allocs_of(child).filter(|alloc| has_finished_before && !alloc.is_terminal());
                live.map(|alloc| self.alloc(&alloc.id).placed).min_by_key(|at| at.index)
            }
            None => {
                let last = state.children(&job.key).max_by_key(|child| child.indexes.create);
                let ended = last.and_then(|last| state.allocs_of(&last.key).max_by_key(|alloc| alloc.modify_time));
                Some(ended.map_or(self.now, |alloc| Mark::at(alloc.indexes.modify, alloc.modify_time)))
            }
        }
    }
}
