//! What in the API justifies an open error. This is more than the ailments that `doctor` must report.

use std::collections::BTreeSet;

use super::ailments::{ailment, failed_runs, shortfall};
use super::cluster::SERVER_NODE;
use super::history::{History, belongs_to};
use super::outages::Outages;
use super::record::{Allocation, Job, JobKey, Sample};
use super::reports;
use super::runs::{BatchRun, last_ended};
use super::tolerances::{GRACE, RESUMPTION, SHORTEST_RECOVERY};
use crate::doctor_json::Problem;

pub fn has_counterpart(history: History<'_>, problem: &Problem) -> bool {
    if let Some(outcome) = reports::counterpart(history, problem) {
        return outcome.is_ok();
    }
    let now = history.now();
    match (problem.subject.object_kind.as_str(), problem.job()) {
        (_, Some(key)) if problem.lead.check == "wrong_count" => {
            now.family(&key).iter().any(|job| is_miscounted(now, job))
        }
        (_, Some(key)) if problem.lead.check == "duplicate_name" => {
            now.family(&key).iter().any(|job| has_twins(now, job))
        }
        (_, Some(key)) if problem.lead.check == "deployment_failed" && works_in_its_version(history, &key) => false,
        (_, Some(key)) if was_collected_after_failure(history, &key) => true,
        (_, Some(key)) => history.within(GRACE).any(|moment| is_in_trouble(moment, &key)),
        ("node", _) => history.node(&problem.subject.object).is_some_and(|node| {
            !node.is_ready() || !node.is_eligible() || failed_recently(history, |allocation| allocation.node == node.id)
        }),
        ("scheduler", _) => now.is_scheduler_paused,
        ("service", _) => {
            now.services.iter().filter(|service| service.service_name == problem.subject.object).any(|service| {
                !now.allocations.iter().any(|allocation| allocation.id == service.allocation && allocation.is_live())
            })
        }
        _ => false,
    }
}

/// A control stops being one while it waits for a paused scheduler or for a node that another job blocks, or if an
/// overloaded machine cost it its node.
pub fn is_undisturbed(history: History<'_>, control: &JobKey) -> bool {
    let waits = |sample: &Sample| {
        let is_held = |job: &&Job| {
            sample.has_evaluation(job, "blocked")
                || (sample.is_scheduler_paused && sample.has_evaluation(job, "pending"))
        };
        sample.family(control).iter().any(is_held)
    };
    let has_node = |sample: &Sample| sample.nodes.iter().any(|node| node.name == SERVER_NODE && node.is_ready());
    history.newest_first().all(has_node) && !history.within(2 * GRACE).any(|moment| waits(moment.now()))
}

/// Garbage collection removes a failed batch job from the API, but does not repair it.
fn was_collected_after_failure(history: History<'_>, key: &JobKey) -> bool {
    history.now().job(key).is_none()
        && history.job(key).is_some_and(|job| !job.stop && job.periodic.is_none())
        && last_ended(history, key).iter().any(BatchRun::may_be_unfinished)
}

fn is_in_trouble(history: History<'_>, key: &JobKey) -> bool {
    let now = history.now();
    let mut jobs = now.family(key);
    jobs.retain(|job| !job.stop);
    let has_symptom = |job: &&Job| {
        now.has_evaluation(job, "blocked")
            || now.has_evaluation(job, "failed")
            || (now.is_scheduler_paused && now.has_evaluation(job, "pending"))
            || history.deployment_of(job).is_some_and(|deployment| deployment.status == "failed")
            || now.deployment_of(job).is_some_and(|row| row.status == "running" && row.unhealthy_group().is_some())
            || now.allocations_of(job).any(waits_for_template)
            || runs_nowhere(now, job)
    };
    !jobs.is_empty()
        && (ailment(history, key).is_some()
            || jobs.iter().any(has_symptom)
            || history.newest_first().find_map(|sample| failed_runs(sample, key)).is_some_and(|runs| runs > 0)
            || may_be_unsteady(history, key))
}

/// A failed deployment is only a warning once all wanted allocations work in its version.
fn works_in_its_version(history: History<'_>, key: &JobKey) -> bool {
    let works = |moment: History<'_>| {
        let now = moment.now();
        now.job(key).is_some_and(|job| {
            let mut live = now.allocations_of(job).filter(|row| row.is_live());
            shortfall(now, job).is_none()
                && live.all(|row| row.is_working() && !row.has_failed_check() && row.job_version == job.version)
        })
    };
    history.has_held(GRACE, &works) && !may_be_unsteady(history, key)
}

/// A system job that has lost its last node is not short, since no node should run it. It is down all the same.
fn runs_nowhere(sample: &Sample, job: &Job) -> bool {
    job.kind == "system" && !sample.allocations_of(job).any(Allocation::is_working)
}

pub fn waits_for_template(allocation: &Allocation) -> bool {
    let mut last_events = allocation.task_states.values().filter_map(|task| task.events.last());
    allocation.is_live()
        && last_events.any(|event| event.kind == "Template" && event.display_message.contains("Missing"))
}

/// Whether the job may not have worked long enough since its tasks failed.
pub fn may_be_unsteady(history: History<'_>, key: &JobKey) -> bool {
    let now = history.now();
    let may_recur = |job: &Job| {
        let outages = Outages::new(history, key);
        job.task_groups.iter().any(|group| outages.may_recur_in(group, now.time))
    };
    failed_recently(history, |allocation| belongs_to(allocation, key))
        || now.job(key).is_some_and(|job| job.kind == "service" && may_recur(job))
}

/// A crash loop ends when the task has run three times as long as between its crashes, and for at least
/// 15 seconds.
fn failed_recently(history: History<'_>, fits: impl Fn(&Allocation) -> bool) -> bool {
    let now = history.now();
    history.failures(RESUMPTION, &fits).iter().any(|(name, times)| {
        let Some(&last) = times.last() else { return false };
        let longest_gap = times.iter().zip(times.iter().skip(1)).map(|(earlier, later)| later - earlier).max();
        let successors = now.allocations.iter().filter(|row| fits(row) && row.name == *name && row.is_live());
        let starts =
            successors.flat_map(|row| row.task_states.values()).filter_map(|task| task.first_start_after(last));
        now.time - starts.max().unwrap_or(last) <= (3 * longest_gap.unwrap_or(0)).max(SHORTEST_RECOVERY) + GRACE
    })
}

/// Nomad's own summary of the job disagrees with its allocations or children.
fn is_miscounted(sample: &Sample, job: &Job) -> bool {
    let children = |status: &str| {
        sample.jobs.iter().filter(|child| job.is(&child.namespace, &child.parent) && child.status == status).count()
            as i64
    };
    let allocations = |group: &str, status: &str| {
        sample.allocations_of(job).filter(|row| row.task_group == group && row.client_status == status).count() as i64
    };
    let summary = &job.job_summary;
    summary.children.pending != children("pending")
        || summary.children.running != children("running")
        || summary.children.dead.is_some_and(|dead| dead < children("dead"))
        || summary.summary.iter().any(|(group, tally)| {
            tally.pending != allocations(group, "pending")
                || tally.running != allocations(group, "running")
                || tally.unknown.is_some_and(|unknown| unknown != allocations(group, "unknown"))
        })
}

fn has_twins(sample: &Sample, job: &Job) -> bool {
    let mut names = BTreeSet::new();
    let mut live = sample.allocations_of(job).filter(|row| row.is_live());
    job.kind != "system" && live.any(|allocation| !names.insert((&allocation.name, allocation.job_version)))
}
