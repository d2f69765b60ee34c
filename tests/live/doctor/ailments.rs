//! Wanted against actual: how a job is short or unhealthy according to the API.
//!
//! `doctor` must report each of these once it has lasted, so they include only what is beyond doubt.

use std::fmt;

use super::history::History;
use super::record::{Allocation, Job, JobKey, SECOND, Sample};

/// A task keeps failing if it did so twice in this time, and once in [`LAST_FAILURE`].
const REPEATED_FAILURES: i64 = 45 * SECOND;
const LAST_FAILURE: i64 = 14 * SECOND;
/// Twice the longest `min_healthy_time` of these jobs.
const NO_PROGRESS: i64 = 20 * SECOND;
/// Nothing is known about a longer time between two samples.
const LONGEST_GAP: i64 = 10 * SECOND;

pub enum Ailment {
    Short { group: String, working: usize, wanted: usize },
    AbsentFrom { node: String },
    OnExcludedNode { node: String },
    StuckDeployment { status: String, group: String, healthy: usize, wanted: usize, since: i64 },
    KeepsFailing { allocation: String },
    RunsFail,
}

impl fmt::Display for Ailment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Ailment::Short { group, working, wanted } => write!(f, "{working} of {wanted} work in group {group}"),
            Ailment::AbsentFrom { node } => write!(f, "it does not work on {node}"),
            Ailment::OnExcludedNode { node } => write!(f, "it runs on {node}, which it excludes"),
            Ailment::StuckDeployment { status, group, healthy, wanted, .. } => {
                write!(f, "its {status} deployment stays at {healthy} of {wanted} healthy in group {group}")
            }
            Ailment::KeepsFailing { allocation } => write!(f, "a task of {allocation} keeps failing"),
            Ailment::RunsFail => write!(f, "its last two runs failed"),
        }
    }
}

/// The first ailment of a job or its children.
pub fn ailment(history: History<'_>, key: &JobKey) -> Option<Ailment> {
    let now = history.now();
    if !now.jobs.iter().any(|job| job.is(&key.namespace, &key.id) && !job.stop) {
        return None;
    }
    let of_job = |job: &Job| {
        shortfall(now, job)
            .or_else(|| excluded_node(now, job))
            .or_else(|| stuck_deployment(history, job))
            .or_else(|| repeated_failures(history, job))
    };
    let mut jobs = now.family(key).into_iter().filter(|job| !job.stop && job.periodic.is_none());
    jobs.find_map(of_job).or_else(|| (failed_runs(now, key)? >= 2).then_some(Ailment::RunsFail))
}

/// For how long the job has had some ailment without a break.
pub fn duration(history: History<'_>, key: &JobKey) -> i64 {
    let mut since = history.now().time;
    for moment in history.moments() {
        let time = moment.now().time;
        match ailment(moment, key) {
            _ if since - time > LONGEST_GAP => break,
            // A deployment turns out to be stuck only some time after its last progress.
            Some(Ailment::StuckDeployment { since: last_progress, .. }) => since = since.min(last_progress),
            Some(_) => since = since.min(time),
            None if time >= since => {}
            None => break,
        }
    }
    history.now().time - recovery(history, key).into_iter().chain(current_attempt(history, key)).fold(since, i64::max)
}

/// When the oldest allocation of a batch job that has yet to start was placed. Each attempt gets the usual time.
/// The prestart task of a batch job is a part of its work, so that time has not begun while it runs.
fn current_attempt(history: History<'_>, key: &JobKey) -> Option<i64> {
    let now = history.now();
    let runs = now.family(key).into_iter().filter(|job| job.kind == "batch");
    let starting = runs.flat_map(|job| now.allocations_of(job)).filter(|row| row.is_live() && !row.is_working());
    let is_preparing = |row: &Allocation| row.task_states.get("migrate").is_some_and(|task| task.state == "running");
    starting.map(|row| if is_preparing(row) { now.time } else { row.create_time }).min()
}

/// When the job was last short, if it now works without any failure and its deployment is still running. The outage
/// ended then, and the deployment gets the usual time to show that its new allocations are healthy.
fn recovery(history: History<'_>, key: &JobKey) -> Option<i64> {
    let now = history.now();
    let job = now.job(key).filter(|job| now.deployment_of(job).is_some_and(|row| row.status == "running"))?;
    let mut tasks = now.allocations_of(job).filter(|row| row.is_live()).flat_map(|row| row.task_states.values());
    if shortfall(now, job).is_some() || tasks.any(|task| !task.failures().is_empty()) {
        return None;
    }
    let is_short = |sample: &&Sample| sample.job(key).is_some_and(|job| shortfall(sample, job).is_some());
    history.newest_first().find(is_short).map(|sample| sample.time)
}

/// How many of the newest finished runs of a batch job or parent failed in a row. `None` if none has finished.
pub fn failed_runs(sample: &Sample, key: &JobKey) -> Option<usize> {
    let mut runs = sample.family(key);
    runs.retain(|job| job.kind == "batch" && job.periodic.is_none() && job.status == "dead");
    runs.sort_by_key(|job| job.create_index);
    let has_failed = |job: &&&Job| sample.allocations_of(job).any(|row| row.is_failed_and_unreplaced(sample));
    (!runs.is_empty()).then(|| runs.iter().rev().take_while(has_failed).count())
}

pub fn shortfall(sample: &Sample, job: &Job) -> Option<Ailment> {
    let is_batch = job.kind == "batch";
    if is_batch && job.status == "dead" {
        return None;
    }
    job.task_groups.iter().find_map(|group| {
        let mut allocations: Vec<_> = sample.allocations_of(job).filter(|row| row.task_group == group.name).collect();
        allocations.retain(|row| {
            row.is_working() || (is_batch && row.client_status == "complete" && row.desired_status == "run")
        });
        if job.kind == "system" {
            let node = sample.nodes_for(job).find(|node| allocations.iter().all(|row| row.node != node.id))?;
            return Some(Ailment::AbsentFrom { node: node.name.clone() });
        }
        let working = allocations.len();
        let wanted = group.count;
        (working < wanted).then(|| Ailment::Short { group: group.name.clone(), working, wanted })
    })
}

fn excluded_node(sample: &Sample, job: &Job) -> Option<Ailment> {
    let runs_on = |node: &str| sample.allocations_of(job).any(|row| row.is_running() && row.node == node);
    let node = sample.nodes.iter().find(|node| !job.allows(node) && runs_on(&node.id))?;
    Some(Ailment::OnExcludedNode { node: node.name.clone() })
}

fn stuck_deployment(history: History<'_>, job: &Job) -> Option<Ailment> {
    let deployment = history.now().deployment_of(job).filter(|row| ["running", "failed"].contains(&&*row.status))?;
    let (name, group) = deployment.unhealthy_group()?;
    let is_alike = |sample: &&Sample| {
        sample.deployment_of(job).is_some_and(|earlier| {
            earlier.id == deployment.id && earlier.status != "paused" && earlier.healthy() >= deployment.healthy()
        })
    };
    let since = history.newest_first().take_while(is_alike).last()?.time;
    let status = deployment.status.clone();
    let healthy = group.healthy_allocs;
    let wanted = group.wanted();
    let is_stuck = status == "failed" || history.now().time - since >= NO_PROGRESS;
    is_stuck.then(|| Ailment::StuckDeployment { status, group: name.clone(), healthy, wanted, since })
}

/// Failures count only in allocations that are still live, since a new version or a new node may have ended them.
fn repeated_failures(history: History<'_>, job: &Job) -> Option<Ailment> {
    let now = history.now();
    let allocation = now.allocations_of(job).filter(|row| row.is_live()).find(|allocation| {
        allocation.task_states.values().any(|task| match task.failures()[..] {
            [.., earlier, last] => now.time - last <= LAST_FAILURE && now.time - earlier <= REPEATED_FAILURES,
            _ => false,
        })
    })?;
    Some(Ailment::KeepsFailing { allocation: allocation.name.clone() })
}
