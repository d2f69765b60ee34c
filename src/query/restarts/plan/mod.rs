//! Predicts what `nomad job restart` would do to a replayed state.
//!
//! `plan` takes the command's options and returns the batches of allocations that it would restart. `emit.rs` turns
//! such a plan into log entries of the early restart design.

use std::sync::Arc;

use serde::Serialize;

use super::clock::SECOND;
use super::json::Seconds;
use super::threshold::Amount;
use crate::cluster::model::replacements::is_in_service;
use crate::fsm::row::{Alloc, Job};
use crate::fsm::state::State;
use crate::types::{Index, JobKey};

mod emit;

pub use crate::compat::restart_plan::*;
pub use emit::{EmitPosition, PlannedEnd, entries};

/// The options of `nomad job restart`.
#[derive(Clone, Debug)]
pub struct RestartRequest {
    pub job: JobKey,
    pub group: Option<String>,
    /// A percentage refers to the allocations that would be restarted.
    pub batch_size: Amount,
    /// The wait between batches in nanoseconds.
    pub batch_wait: i64,
    pub reschedule: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SkippedAlloc {
    pub alloc: String,
    pub group: Arc<str>,
    pub reason: String,
}

/// The predicted batches of a restart. Its JSON, texts included, decides the ID of the restart in [`entries`].
#[derive(Clone, Debug, Serialize)]
pub struct RestartPlan {
    pub namespace: Arc<str>,
    pub job: Arc<str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// `in_place` or `reschedule`.
    pub kind: &'static str,
    /// The plan is for the state after this entry.
    pub index: Index,
    pub batch_size: i64,
    pub batch_wait_s: Seconds,
    /// Why the command would restart nothing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refused: Option<String>,
    /// The IDs of the allocations in each batch.
    pub batches: Vec<Vec<String>>,
    /// The task group of each allocation in `batches`.
    #[serde(skip)]
    pub groups: Vec<Vec<Arc<str>>>,
    pub skipped: Vec<SkippedAlloc>,
    /// The sum of the groups' counts.
    pub count: i64,
    pub running: i64,
    /// The number of allocations that run while the largest batch is down.
    pub lowest_running: i64,
    pub notes: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    #[error("there is no job {0} in the state after entry {1}")]
    NoJob(JobKey, Index),
    #[error("job {job} has no task group {group:?}; try {there}")]
    NoGroup { job: JobKey, group: String, there: String },
    #[error("{option} {asked} is after the last batch; the plan has {batches}")]
    NoBatch { option: &'static str, asked: usize, batches: usize },
}

/// Plans a restart. `state` is the state after entry `index`.
pub fn plan(state: &State, index: Index, request: &RestartRequest) -> Result<RestartPlan, PlanError> {
    let job = state.job(&request.job).ok_or_else(|| PlanError::NoJob(request.job.clone(), index))?;
    let groups: Vec<_> = job.groups.iter().filter(|group| request.includes(&group.name)).collect();
    if groups.is_empty()
        && let Some(group) = request.group.clone()
    {
        let there = job.groups.iter().map(|group| &*group.name).collect::<Vec<_>>().join(", ");
        return Err(PlanError::NoGroup { job: request.job.clone(), group, there });
    }
    let refused = request.refusal(state, job);
    let mut allocs: Vec<&Arc<Alloc>> = state.allocs_of(&request.job).collect();
    // The command takes them in the order in which the server lists them.
    allocs.sort_by(|a, b| a.id.cmp(&b.id));
    let mut restarted = Vec::new();
    let mut skipped = Vec::new();
    for alloc in &allocs {
        match request.reason_to_skip(alloc).or_else(|| refused.clone()) {
            None => restarted.push(alloc),
            Some(reason) => {
                skipped.push(SkippedAlloc { alloc: alloc.id.to_string(), group: alloc.task_group.clone(), reason });
            }
        }
    }
    let total = restarted.len() as i64;
    let batch_size = request.batch_size.of(total).max(1);
    let batches = restarted.chunks(usize::try_from(batch_size).unwrap_or(usize::MAX));
    let in_groups = allocs.iter().filter(|alloc| groups.iter().any(|group| group.name == alloc.task_group));
    let running = in_groups.filter(|alloc| alloc.client_status == "running").count() as i64;
    Ok(RestartPlan {
        namespace: request.job.namespace.clone(),
        job: request.job.id.clone(),
        group: request.group.clone(),
        kind: if request.reschedule { "reschedule" } else { "in_place" },
        index,
        batch_size,
        batch_wait_s: Seconds(request.batch_wait),
        refused,
        count: groups.iter().map(|group| group.count).fold(0, i64::saturating_add),
        running,
        lowest_running: running - batch_size.min(total),
        notes: if batches.len() > 1 { request.caveats() } else { Vec::new() },
        groups: batches.clone().map(|batch| batch.iter().map(|alloc| alloc.task_group.clone()).collect()).collect(),
        batches: batches.map(|batch| batch.iter().map(|alloc| alloc.id.to_string()).collect()).collect(),
        skipped,
    })
}

impl RestartRequest {
    fn includes(&self, group: &str) -> bool {
        self.group.as_deref().is_none_or(|wanted| wanted == group)
    }

    fn refusal(&self, state: &State, job: &Job) -> Option<String> {
        if let Some(active) = state.deployments_of(&self.job).find(|deployment| deployment.is_active()) {
            return Some(format!("an active deployment forbids it: {}, {}", active.id, active.status));
        }
        (self.reschedule && job.kind == "sysbatch").then(|| "allocations of a sysbatch job are not rescheduled".into())
    }

    fn reason_to_skip(&self, alloc: &Alloc) -> Option<String> {
        if !self.includes(&alloc.task_group) {
            Some(format!("it is of group {}", alloc.task_group))
        } else if !alloc.next.is_empty() && is_in_service(alloc) {
            Some(format!("it has outlived a disconnect, but the command treats it as replaced by {}", alloc.next))
        } else if !alloc.next.is_empty() {
            Some(format!("already replaced by {}", alloc.next))
        } else if alloc.is_client_terminal() {
            Some(format!("terminal: {}", alloc.client_status))
        } else if alloc.is_server_terminal() {
            Some(format!("terminal: it is to {}", alloc.desired_status))
        } else {
            (alloc.client_status != "running").then(|| format!("not running: {}", alloc.client_status))
        }
    }

    /// Returns the reasons why fewer allocations than planned may serve between two batches.
    fn caveats(&self) -> Vec<String> {
        let mut caveats = Vec::new();
        if !self.reschedule && self.batch_wait < SECOND {
            caveats.push(
                "the command goes on when the old tasks have ended: without a longer wait the next batch begins \
                 before this one runs again, and fewer may run"
                    .into(),
            );
        }
        caveats.push("it waits for allocations to run and not to be healthy".into());
        caveats
    }
}
