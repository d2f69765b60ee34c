//! Decides whether an allocation that the run has restarted has failed. The rules are the same during its batch and after it.

use jiff::Timestamp;

use crate::checks::Verdict;
use crate::health::Observation;
use crate::model::{Alloc, Job};
use crate::reading::Reading;

/// Each variant has the reason.
#[derive(Clone)]
pub enum Harm {
    /// One of Nomad's checks has failed once, or a readiness check no longer passes. The next result may clear that.
    Suspected(String),
    Certain(String),
}

/// Returns how the tasks of an allocation have failed for good.
pub fn final_failure(alloc: &Alloc, job: &Job) -> Option<String> {
    if alloc.has_failed() {
        return Some("its tasks failed".into());
    }
    (alloc.has_finished() && !job.is_batch()).then(|| "its tasks ended".into())
}

/// Names a task that has crashed after `time`, which is by the clock of the allocation's node.
pub fn crash(alloc: &Alloc, time: Option<Timestamp>) -> Option<String> {
    let (name, _) = alloc.tasks().find(|(_, task)| task.has_crash_after(time))?;
    Some(format!("task {name} crashed after the restart"))
}

/// Judges an allocation that was healthy when its tasks had last started at `started`.
pub fn since_health(alloc: &Alloc, started: Option<Timestamp>, reading: &Reading) -> Option<Harm> {
    if alloc.is_unreachable() {
        return None;
    }
    if let Some(why) = final_failure(alloc, &reading.now.job).or_else(|| crash(alloc, started)) {
        return Some(Harm::Certain(why));
    }
    if let Some((name, _)) = alloc.tasks().find(|(_, task)| task.has_check_restart_after(started)) {
        return Some(Harm::Certain(format!("failed its checks after the restart, so Nomad restarted task {name}")));
    }
    // If somebody else has restarted the tasks, their checks may fail until they are up again.
    let seen = reading.observations.get(&alloc.id)?;
    if alloc.started() != started || seen.interruption().is_some() {
        return None;
    }
    of_checks(seen)
}

fn of_checks(seen: &Observation) -> Option<Harm> {
    let mut harm = None;
    for check in &seen.checks {
        let Verdict::Failing(why) = &check.verdict else { continue };
        if !check.is_readiness && check.is_confirmed {
            return Some(Harm::Certain(format!("fails its checks after the restart: {why}")));
        }
        if !check.is_readiness || seen.passed.contains(&check.key) {
            harm = Some(Harm::Suspected(why.clone()));
        }
    }
    harm
}
