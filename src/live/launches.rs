//! Infers the last launch of each periodic job, which no endpoint gives.
//!
//! The ID of a child has the time of its launch. But garbage collection removes children, so the newest one that is
//! left counts only if there is no sign of a later one. Otherwise the launch stays unknown.

use std::collections::{BTreeSet, HashMap};

use jiff::Timestamp;
use serde_json::json;

use super::failure::LiveError;
use super::jobs::JobSpecs;
use super::lists::{JobLists, ListedJob, OfJob};
use super::{LivePurpose, ReadPlan};
use crate::cluster::model::JobModel;
use crate::cluster::model::statuses::{HasStatus, JobStatus};
use crate::evidence::answers::AnsweredState;
use crate::evidence::coverage::{CoveredRows, TableCoverage};
use crate::fsm::table::TableName;
use crate::types::{ChildId, JobKey};

pub(super) fn add(
    plan: &ReadPlan<'_>,
    lists: &JobLists,
    specs: &JobSpecs,
    now: Timestamp,
    state: &mut AnsweredState,
) -> Result<(), LiveError> {
    // The rows are inferred, so only a diagnosis gets them, and `raftscope state` does not print them.
    if *plan.purpose != LivePurpose::Diagnosis {
        return Ok(());
    }
    let mut children: HashMap<JobKey, Vec<&ListedJob>> = HashMap::new();
    for job in &lists.jobs {
        children.entry(JobKey::new(&*job.namespace, &*job.parent_id)).or_default().push(job);
    }
    let mut last_changes: HashMap<JobKey, i64> = HashMap::new();
    for alloc in &lists.allocs {
        let last = last_changes.entry(alloc.job()).or_default();
        *last = alloc.modify_time.max(*last);
    }
    let mut unknown = BTreeSet::new();
    for job in &lists.jobs {
        let Some(spec) = specs.periodic.get(&job.key()) else { continue };
        let children = children.get(&job.key()).map_or(&[][..], Vec::as_slice);
        match last_launch(job, JobModel::of(spec), children, now, |child| last_changes.get(&child.key()).copied()) {
            Some(time) => {
                let row = json!({"ID": job.id, "Namespace": job.namespace, "Launch": time.to_string()});
                state.add(TableName::PeriodicLaunches, &row)?;
            }
            None if job.stop => {}
            None => {
                unknown.insert(job.key());
            }
        }
    }
    let mut coverage = plan.coverage_of(&plan.access.details, lists);
    if !unknown.is_empty() {
        let known =
            lists.jobs.iter().map(|job| job.key()).filter(|job| coverage.covers_job(job) && !unknown.contains(job));
        coverage = TableCoverage { whole_jobs: known.collect(), ..TableCoverage::of(CoveredRows::Filtered) };
    }
    state.coverage.set(TableName::PeriodicLaunches, coverage);
    Ok(())
}

/// `last_change` returns when an allocation of a child last changed, in nanoseconds.
fn last_launch(
    job: &ListedJob,
    spec: JobModel<'_>,
    children: &[&ListedJob],
    now: Timestamp,
    last_change: impl Fn(&ListedJob) -> Option<i64>,
) -> Option<Timestamp> {
    let Some(newest) = children.iter().max_by_key(|child| child.create_index) else {
        let counts = job.job_summary["Children"].as_object()?;
        let has_never_launched = counts.values().all(|count| count.as_i64() == Some(0));
        if !has_never_launched || spec.submit_time() == 0 {
            return None;
        }
        return Timestamp::from_nanosecond(spec.submit_time().into()).ok();
    };
    let launched = Timestamp::from_second(ChildId::parse(&newest.id)?.scheduled_second()?).ok()?;
    let next = spec.periodic().launches_after(launched).next();
    let has_blocked_others = spec.periodic().prohibits_overlap();
    // A child that was still there when the next one was due can have outlived that one.
    let mut ended = now;
    if newest.status() == JobStatus::Dead
        && let Some(nanos) = last_change(newest)
    {
        ended = Timestamp::from_nanosecond(nanos.into()).unwrap_or(now);
    }
    let ended_before_next = next.is_some_and(|next| next > ended);
    // Each launch and each end of a child changes the summary of its parent.
    let last_seen = children.iter().map(|child| child.modify_index).max()?;
    let is_last_change_seen = job.job_summary["ModifyIndex"].as_u64()? <= last_seen.max(job.modify_index);
    // Until the next launch is due, there cannot have been another.
    let is_not_due = next.is_none_or(|next| next > now);
    (is_not_due || (is_last_change_seen && (has_blocked_others || ended_before_next))).then_some(launched)
}
