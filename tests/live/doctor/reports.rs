//! Repeated restarts and rollbacks, killed runs and slow stops: when `doctor` must report them, and when it may.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use super::counts::times_in;
use super::history::{History, TaskRestart, belongs_to};
use super::record::{Allocation, Deployment, JobKey, Sample};
use super::runs::{BatchRun, RunState, last_ended};
use super::tasks::RestartCause;
use super::tolerances::{FREQUENT, GRACE, LOG_LAG, SLOW_STOP};
use super::verdict::{Outcome, Rule, require};
use crate::doctor_json::Problem;

/// Something that the API shows beyond doubt, and that a problem of the job must report.
pub struct Finding {
    pub rule: Rule,
    what: &'static str,
    /// A problem must have had one of these checks. Any will do if there are none.
    checks: &'static [&'static str],
    must_be_open: bool,
    /// A problem of any check may report the finding by naming this allocation.
    allocation: Option<String>,
}

impl Finding {
    pub fn is_reported(&self, problems: &[&Problem]) -> Outcome {
        let reports = |problem: &&Problem| {
            let has_check = self.checks.is_empty() || self.checks.iter().any(|check| problem.involves(check));
            let names_it = self.allocation.as_ref().is_some_and(|id| problem.lead.text.contains(&id[..8]));
            (problem.open || !self.must_be_open) && (has_check || names_it)
        };
        require(problems.iter().any(reports), || format!("no problem says that {}", self.what))
    }
}

/// What the API has shown of the job for [`GRACE`] without a break.
pub fn findings(history: History<'_>, key: &JobKey) -> Vec<Finding> {
    let has_lasted = |holds: &dyn Fn(History<'_>) -> bool| history.has_held(GRACE, holds);
    let is_active = history.now().job(key).is_some_and(|job| !job.is_idle());
    let restarts = |cause| is_active && has_lasted(&|moment| most_restarts(moment, key, cause) >= FREQUENT);
    let mut found = Vec::new();
    let mut find =
        |rule, what, checks, must_be_open| found.push(Finding { rule, what, checks, must_be_open, allocation: None });
    if restarts(RestartCause::Template) {
        find(Rule::FindsRestarts, "a template keeps restarting a task", &["frequent_restarts"], false);
    }
    if restarts(RestartCause::Failure) {
        find(Rule::FindsRestarts, "a task was restarted after several failures", &[], false);
    }
    if is_active && has_lasted(&|moment| *rollbacks(moment, key).start() >= FREQUENT) {
        find(Rule::FindsRollbacks, "it was rolled back several times", &["frequent_rollbacks"], false);
    }
    if history.job(key).is_some_and(|job| !job.stop) && has_lasted(&|moment| was_killed(moment, key)) {
        find(Rule::FindsKilledRuns, "its last run was killed", &["run_unfinished", "runs_failing"], is_active);
    }
    let lingers = |row: &Allocation| history.has_held(SLOW_STOP + GRACE, &|moment| ignores_stop(moment.now(), &row.id));
    let lingering = history.now().allocations.iter().find(|row| belongs_to(row, key) && lingers(row));
    found.extend(lingering.map(|row| Finding {
        rule: Rule::FindsSlowStops,
        what: "an allocation that was told to stop still runs",
        checks: &["still_running"],
        must_be_open: true,
        allocation: Some(row.id.clone()),
    }));
    found
}

/// Judges a problem of one of these kinds at a moment when it is open. `None` for any other problem.
pub fn counterpart(history: History<'_>, problem: &Problem) -> Option<Outcome> {
    let key = &problem.job()?;
    let recently = |holds: &dyn Fn(History<'_>) -> bool| history.within(GRACE).any(holds);
    let (holds, complaint) = match problem.lead.check.as_str() {
        "frequent_restarts" => {
            let most = by_task(history, key, |restart| restart.cause != RestartCause::Request).into_iter().max();
            (most.is_some_and(|most| most >= FREQUENT), "no task restarted that often without a request")
        }
        "frequent_rollbacks" => (*rollbacks(history, key).end() >= FREQUENT, "it was not rolled back that often"),
        "run_unfinished" | "runs_failing" => {
            let has_bad_run = |moment: History<'_>| last_ended(moment, key).iter().any(BatchRun::may_be_unfinished);
            (recently(&has_bad_run), "its last run neither failed nor was killed")
        }
        "still_running" => (recently(&|moment| may_linger(moment, key)), "nothing runs that should have stopped"),
        _ => return None,
    };
    Some(require(holds, || format!("{complaint}, but doctor says {:?}", problem.lead.text)))
}

/// Judges `restarted N times` and `rolled back N times`. `None` for a problem of another kind.
pub fn times(history: History<'_>, problem: &Problem) -> Option<Outcome> {
    let key = &problem.job()?;
    let (verb, possible) = match problem.lead.check.as_str() {
        "frequent_restarts" => {
            // A series that has ended leaves out the later restarts.
            let span = problem.span(history.now().time).widened(LOG_LAG);
            // A restart certainly counts only when the task has started again.
            let by_templates = by_task(history, key, |one| {
                one.cause == RestartCause::Template && span.contains(one.time) && history.start_after(one).is_some()
            });
            let least: usize = by_templates.into_iter().filter(|count| *count >= FREQUENT).sum();
            let most = by_task(history, key, |restart| restart.cause != RestartCause::Request).into_iter().sum();
            ("restarted", least.max(FREQUENT)..=most)
        }
        "frequent_rollbacks" => {
            let (least, most) = rollbacks(history, key).into_inner();
            ("rolled back", if problem.open { least.max(FREQUENT) } else { FREQUENT }..=most)
        }
        _ => return None,
    };
    let is_true = times_in(&problem.lead.text, verb).is_some_and(|count| possible.contains(&count));
    Some(require(is_true, || format!("the API says that it {verb} {possible:?} times, not {:?}", problem.lead.text)))
}

/// How many restarts fit, for each task. A replacement has the name of its allocation, and continues the count.
fn by_task(history: History<'_>, key: &JobKey, fits: impl Fn(&TaskRestart<'_>) -> bool) -> Vec<usize> {
    let mut counts = BTreeMap::<_, usize>::new();
    for restart in history.restarts_of(key).into_iter().filter(fits) {
        let node = history.job(key).filter(|job| job.kind == "system").map(|_| &restart.allocation.node);
        *counts.entry((&restart.allocation.name, node, restart.task)).or_default() += 1;
    }
    counts.into_values().collect()
}

/// The most restarts with this cause that one task of one live allocation has had.
fn most_restarts(history: History<'_>, key: &JobKey, cause: RestartCause) -> usize {
    let restarts = history.restarts_of(key);
    let live = history.now().allocations.iter().filter(|row| row.is_live());
    let counts = live.flat_map(|row| row.task_states.keys().map(move |task| (row, task))).map(|(row, task)| {
        restarts.iter().filter(|one| one.allocation.id == row.id && one.task == task && one.cause == cause).count()
    });
    counts.max().unwrap_or(0)
}

/// The bounds of the number of automatic rollbacks. A deployment can fail and be collected between two samples.
fn rollbacks(history: History<'_>, key: &JobKey) -> RangeInclusive<usize> {
    let deployments = history.deployments_of(key);
    let count = |fits: &dyn Fn(&Deployment) -> bool| deployments.iter().filter(|row| fits(row)).count();
    let is_gone = |row: &Deployment| history.now().deployments.iter().all(|other| other.id != row.id);
    let least = count(&|row| row.was_reverted() && !row.status_description.contains("marked as failed"));
    least..=count(&|row| row.was_reverted() || (row.is_active() && is_gone(row)))
}

fn was_killed(history: History<'_>, key: &JobKey) -> bool {
    let last = last_ended(history, key);
    !last.is_empty() && last.iter().all(|run| run.state == RunState::Killed && !run.job.stop)
}

/// The status of an allocation on a silent node says nothing.
fn ignores_stop(sample: &Sample, id: &str) -> bool {
    sample.allocations.iter().any(|row| {
        row.id == id
            && row.desired_status != "run"
            && row.client_status == "running"
            && sample.nodes.iter().any(|node| node.id == row.node && node.is_ready())
    })
}

fn may_linger(history: History<'_>, key: &JobKey) -> bool {
    let now = history.now();
    let deployments = history.deployments_of(key);
    let is_unwanted = |sample: &Sample, id: &str| {
        sample.job(key).is_none_or(|job| job.stop)
            || !sample.allocations.iter().any(|row| row.id == id && row.desired_status == "run")
    };
    // The order to stop came after the last sample in which the allocation was wanted.
    let is_overdue = |row: &Allocation| {
        let wanted = history.newest_first().find(|sample| !is_unwanted(sample, &row.id));
        now.time - wanted.map_or(row.create_time, |sample| sample.time) >= SLOW_STOP - LOG_LAG
    };
    let is_reverted = |row: &Allocation| {
        deployments.iter().any(|deployment| deployment.was_reverted() && deployment.job_version == row.job_version)
    };
    let is_orphan = |row: &Allocation| row.job != key.id && now.job(key).is_none_or(|job| job.stop);
    let mut running = now.allocations.iter().filter(|row| belongs_to(row, key) && !row.has_ended());
    running.any(|row| is_overdue(row) || is_reverted(row) || is_orphan(row))
}
