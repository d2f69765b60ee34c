//! Decides whether an allocation that the run has restarted has failed.

use jiff::Timestamp;

use crate::checks::{CheckKeys, CheckStatus};
use crate::model::{Alloc, Job};
use crate::reading::Reading;

/// A sign that a restart has done harm, with the reason.
#[derive(Clone)]
pub enum Harm {
    /// A check fails, but may well pass again: it has failed only once, it is a readiness check, or the tasks are
    /// starting.
    Suspected(String),
    Certain(String),
}

/// Returns the reason if the tasks of an allocation have failed or ended for good.
pub fn final_failure(alloc: &Alloc, job: &Job) -> Option<String> {
    if alloc.has_failed() {
        return Some("its tasks failed".into());
    }
    (alloc.has_finished() && !job.is_batch()).then(|| "its tasks ended".into())
}

/// Returns the reason if a task has crashed after `time`, which is by the clock of the allocation's node. An ephemeral
/// task does not count, because it serves nobody and may need several attempts.
pub fn crash(alloc: &Alloc, job: &Job, time: Option<Timestamp>) -> Option<String> {
    let is_ephemeral = |task| job.group(&alloc.task_group).is_some_and(|group| group.is_ephemeral(task));
    let (name, _) = alloc.tasks().find(|(name, task)| task.has_crash_after(time) && !is_ephemeral(name))?;
    Some(format!("task {name} crashed after the restart"))
}

/// Returns what has gone wrong with an allocation since it was healthy. At that time, its tasks had last started at
/// `started`, and it passed the readiness checks in `ready`.
pub fn since_healthy(alloc: &Alloc, started: Option<Timestamp>, ready: &CheckKeys, reading: &Reading) -> Option<Harm> {
    if alloc.is_unreachable() {
        return None;
    }
    let job = &reading.state.job;
    if let Some(why) = final_failure(alloc, job).or_else(|| crash(alloc, job, started)) {
        return Some(Harm::Certain(why));
    }
    if let Some((name, _)) = alloc.tasks().find(|(_, task)| task.has_check_restart_after(started)) {
        return Some(Harm::Certain(format!("failed its checks after the restart, so Nomad restarted task {name}")));
    }
    let observation = reading.observations.get(&alloc.id)?;
    if observation.interruption().is_some() {
        return None;
    }
    // If somebody else has restarted the tasks, their checks may fail until they are up again.
    let is_starting = alloc.started() != started;
    let mut harm = None;
    for check in &observation.checks {
        let CheckStatus::Failing(why) = &check.status else { continue };
        if !check.is_readiness && check.is_confirmed && !is_starting {
            return Some(Harm::Certain(format!("fails its checks after the restart: {why}")));
        }
        if !check.is_readiness || ready.contains(&check.key) {
            harm = Some(Harm::Suspected(why.clone()));
        }
    }
    harm
}
