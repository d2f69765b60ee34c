//! How the runs of a batch job or a periodic job ended, according to the API.

use std::collections::BTreeMap;

use super::history::History;
use super::record::{Allocation, Job, JobKey};
use super::tasks::MAIN_TASK;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RunState {
    Succeeded,
    Failed,
    Killed,
    /// Its tasks are still ending, or it was removed before a sample showed their end.
    Unknown,
    UnderWay,
}

pub struct BatchRun<'r> {
    /// As it was last seen.
    pub job: &'r Job,
    pub state: RunState,
    /// The time of its last task event.
    last_event: i64,
}

impl BatchRun<'_> {
    pub fn is_unfinished(&self) -> bool {
        matches!(self.state, RunState::Failed | RunState::Killed)
    }

    pub fn may_be_unfinished(&self) -> bool {
        self.is_unfinished() || self.state == RunState::Unknown
    }
}

/// The runs of a job and its children, also the collected ones, in the order of their launch.
pub fn runs<'r>(history: History<'r>, key: &JobKey) -> Vec<BatchRun<'r>> {
    let registered = history.job(key).map_or(0, |job| job.create_index);
    let jobs = history.0.iter().flat_map(|sample| sample.family(key));
    let jobs = jobs.filter(|job| job.kind == "batch" && job.periodic.is_none() && job.create_index >= registered);
    let newest: BTreeMap<u64, &Job> = jobs.map(|job| (job.create_index, job)).collect();
    let allocations = history.allocations_of(key);
    newest.into_values().map(|job| batch_run(history, job, &allocations)).collect()
}

/// The runs that can be called the last one to have ended. Runs that overlap can end in another order than they began.
pub fn last_ended<'r>(history: History<'r>, key: &JobKey) -> Vec<BatchRun<'r>> {
    let mut runs = runs(history, key);
    runs.retain(|run| run.state != RunState::UnderWay);
    let Some(newest) = runs.iter().rposition(|run| run.state != RunState::Unknown) else { return runs };
    let launch = runs[newest].job.create_index;
    let end = runs[newest].last_event;
    runs.retain(|run| run.job.create_index >= launch || run.last_event >= end);
    runs
}

fn batch_run<'r>(history: History<'r>, job: &'r Job, allocations: &[&Allocation]) -> BatchRun<'r> {
    let mut own = allocations.to_vec();
    own.retain(|row| job.is(&row.namespace, &row.job) && row.create_index >= job.create_index);
    own.sort_by_key(|row| row.create_index);
    let last_attempts: BTreeMap<&str, &Allocation> = own.iter().map(|row| (row.name.as_str(), *row)).collect();
    let state = if job.status == "dead" {
        last_attempts.values().map(|row| end_of(row)).max().unwrap_or(RunState::Unknown)
    } else if history.now().jobs.iter().any(|row| row.is(&job.namespace, &job.id)) {
        RunState::UnderWay
    } else {
        RunState::Unknown
    };
    let events = own.iter().flat_map(|row| row.task_states.values()).flat_map(|task| &task.events);
    BatchRun { job, state, last_event: events.map(|event| event.time).max().unwrap_or(0) }
}

fn end_of(allocation: &Allocation) -> RunState {
    let events = allocation.task_states.get(MAIN_TASK).map_or(&[][..], |task| &task.events);
    let last_exit = events.iter().rfind(|event| event.kind == "Terminated");
    match allocation.client_status.as_str() {
        "failed" => RunState::Failed,
        "lost" => RunState::Killed,
        "complete" if last_exit.is_some_and(|exit| exit.exit_code == 0) => RunState::Succeeded,
        "complete" if events.iter().any(|event| event.kind == "Killing") => RunState::Killed,
        _ => RunState::Unknown,
    }
}
