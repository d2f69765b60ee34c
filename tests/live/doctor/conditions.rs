//! Compares the verdict of `doctor JOB` with the API.

use super::ailments::shortfall;
use super::counterparts::may_be_unsteady;
use super::history::History;
use super::outages::Outages;
use super::record::{Allocation, Job, JobKey, Sample};
use super::runs::{BatchRun, RunState, last_ended, runs};
use super::timeline::Window;
use super::tolerances::{LOG_LAG, SHORTEST_RECOVERY};
use super::verdict::{Outcome, clock, require};
use crate::doctor_json::{Answer, Condition, Moment, Problem};

/// The error says what contradicts the condition.
pub fn condition(history: History<'_>, key: &JobKey, answer: &Answer) -> Outcome {
    let condition = answer.condition.ok_or("it has no condition")?;
    let outcome = contradiction(history, key, answer, condition);
    outcome.map_err(|reason| format!("it is called {condition:?}, but {reason}"))
}

/// Returns the open problems of the job, and those of the services that the API shows to be registered for it.
fn deciding_problems<'a>(now: &Sample, key: &JobKey, answer: &'a Answer) -> Vec<&'a Problem> {
    let is_of_own_service = |problem: &&Problem| {
        let mut own = now.services.iter().filter(|row| row.namespace == key.namespace && row.job == key.id);
        problem.subject.object_kind == "service"
            && problem.subject.namespace.as_ref() == Some(&key.namespace)
            && own.any(|row| row.service_name == problem.subject.object)
    };
    let mut problems = answer.open_problems_of(key);
    problems.extend(answer.open_problems().filter(is_of_own_service));
    problems
}

fn contradiction(history: History<'_>, key: &JobKey, answer: &Answer, condition: Condition) -> Outcome {
    let now = history.now();
    let problems = deciding_problems(now, key, answer);
    let active = now.job(key).filter(|job| !job.is_idle()).ok_or("it is stopped, gone or at 0");
    let is_all_clear = || require(problems.is_empty(), || "it has an open problem".into());
    let has_run = |fits: &dyn Fn(&BatchRun<'_>) -> bool| last_ended(history, key).iter().any(fits);
    match condition {
        Condition::Error => require(problems.iter().any(|problem| problem.is_error()), || "no error is open".into()),
        Condition::Warning => {
            let is_degraded =
                now.family(key).iter().any(|job| !job.stop && is_short(history, job)) || may_be_unsteady(history, key);
            let has_reason = !problems.is_empty() || is_degraded || has_run(&|run| run.may_be_unfinished());
            require(has_reason, || "no problem is open, everything works, and nothing has failed lately".into())
        }
        Condition::Idle => {
            let Ok(job) = active else { return Ok(()) };
            // A system job for which no node is left wants nothing, like a service at 0.
            require(job.kind == "system" && now.nodes_for(job).next().is_none(), || "it wants allocations".into())?;
            require(!now.allocations_of(job).any(Allocation::is_running), || "an allocation runs".into())
        }
        Condition::Healthy => is_all_clear().and(is_healthy(history, key, active?)),
        Condition::RolledBack => {
            require(history.deployments_of(key).iter().any(|row| row.was_reverted()), || "it never was".into())?;
            is_all_clear().and(is_healthy(history, key, active?))
        }
        Condition::Untried => {
            let job = active?;
            require(job.periodic.is_some() && !problems.is_empty(), || "it is no parent with a problem".into())?;
            let has_tried = |run: &BatchRun<'_>| {
                run.job.create_index > job.job_modify_index
                    && !matches!(run.state, RunState::UnderWay | RunState::Unknown)
            };
            require(!runs(history, key).iter().any(has_tried), || "a run of its version has ended".into())
        }
        Condition::Deploying => {
            let job = now.job(key).ok_or("it is gone")?;
            let is_deploying = now.deployments.iter().any(|row| job.is(&row.namespace, &row.job) && row.is_active())
                || now.has_evaluation(job, "pending")
                || now.allocations_of(job).any(|row| row.is_live() && row.job_version != job.version);
            require(is_deploying, || "no deployment, evaluation or old allocation is left".into())
        }
        Condition::Starting => {
            let job = active?;
            require(job.status != "dead" && is_short(history, job), || "nothing is left to start".into())?;
            let is_down = |row: &Allocation| {
                row.desired_status == "run" && row.job_version == job.version && row.is_down_after_failure(now)
            };
            require(!now.allocations_of(job).any(is_down), || "an allocation has failed".into())
        }
        Condition::Finished => {
            let may_have_succeeded = |run: &BatchRun<'_>| match run.state {
                RunState::Unknown => now.job(key).is_none(),
                state => state == RunState::Succeeded,
            };
            is_all_clear()?;
            require(has_run(&|run| run.job.parent.is_empty() && may_have_succeeded(run)), || {
                format!("its runs are {:?}", runs(history, key).iter().map(|run| run.state).collect::<Vec<_>>())
            })
        }
    }
}

fn is_short(history: History<'_>, job: &Job) -> bool {
    job.periodic.is_none() && shortfall(history.now(), job).is_some()
}

fn is_healthy(history: History<'_>, key: &JobKey, job: &Job) -> Outcome {
    let now = history.now();
    if job.periodic.is_some() {
        let last = last_ended(history, key);
        return require(last.is_empty() || !last.iter().all(BatchRun::is_unfinished), || "its last run failed".into());
    }
    require(job.status != "dead", || "it has ended".into())?;
    if let Some(ailment) = shortfall(now, job) {
        return Err(ailment.to_string());
    }
    let tasks = now.allocations_of(job).filter(|row| row.is_working()).flat_map(|row| row.task_states.values());
    // A requested restart does not continue an outage.
    let tasks = tasks.filter(|task| task.events.last().is_none_or(|event| event.kind != "Restart Signaled"));
    let mut recoveries = tasks.filter_map(|task| task.first_start_after(*task.failures().last()?));
    let is_recent = |start: i64| now.time - start < SHORTEST_RECOVERY - LOG_LAG;
    require(!recoveries.any(is_recent), || "a task has only just recovered from a crash".into())
}

/// For a service or a system job that is called healthy.
pub fn healthy_since(history: History<'_>, key: &JobKey, answer: &Answer) -> Outcome {
    let mark = answer.healthy_since.as_ref().ok_or("it has no healthy_since")?;
    let since = mark.nanos();
    let outages = Outages::new(history, key);
    let restarts = history.restarts_of(key);
    let complain = |reason: String| Err(format!("it is called healthy since {}, but {reason}", clock(since)));
    if let Some(outage) = outages.certain.last().filter(|outage| outage.to > since + LOG_LAG) {
        return complain(format!("it was short until {}", clock(outage.to)));
    }
    let works = |id: &str| history.now().allocations.iter().any(|row| row.id == id && row.is_working());
    if let Some(restart) = restarts.iter().rfind(|one| one.time > since + LOG_LAG && works(&one.allocation.id)) {
        return complain(format!("a task restarted at {}", clock(restart.time)));
    }
    let near = Window::around(since, LOG_LAG);
    let is_near = |start: Option<i64>| start.is_some_and(|time| near.contains(time));
    let has_reason = mark.or_earlier
        || answer.problems_of_job(key).iter().any(|problem| is_near(problem.lead.until.map(Moment::nanos)))
        || outages.timeline.may_be_short(near)
        || restarts.iter().any(|restart| near.contains(restart.time) || is_near(history.start_after(restart)));
    if has_reason { Ok(()) } else { complain("no outage or problem ended and no task restarted then".into()) }
}

/// A job that is purged while its client is silent leaves a registration behind, even if it is submitted again.
#[test]
fn a_stale_service_counts_only_against_the_job_that_registered_it() {
    use serde_json::{from_value, json};

    let services = json!([{"ServiceName": "queue-web", "Namespace": "default", "JobID": "queue"}]);
    let samples = [Sample { services: from_value(services).unwrap(), ..Sample::default() }];
    let at = json!({"index": 1, "time": "2026-01-01T00:00:00Z"});
    let problem = json!({
        "check": "stale_service", "severity": "error", "open": true, "outage": false, "since": at,
        "text": "", "evidence": {}, "object_kind": "service", "namespace": "default", "object": "queue-web",
    });
    let problems = vec![from_value(problem).unwrap()];
    let answer = Answer { problems, condition: Some(Condition::Error), ..Answer::default() };
    let judge = |namespace: &str, id: &str| {
        condition(History(&samples), &JobKey { namespace: namespace.into(), id: id.into() }, &answer)
    };
    assert_eq!(judge("default", "queue"), Ok(()));
    assert!(judge("default", "orders").is_err());
    assert!(judge("shop", "queue").is_err());
}
