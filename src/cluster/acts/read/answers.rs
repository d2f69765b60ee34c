//! Follows each request that only asks the scheduler to look at a job, and adds an act for the scheduler's answer.
//!
//! Such a request carries an evaluation. The plans of that evaluation are collected until it is complete.

use std::collections::HashMap;

use super::requests::Request;
use super::{ActReader, is_placement};
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{
    Act, Action, EvalAction, JobPart, NoPlacementReason, SchedulerAnswer, SchedulerRequest, Scope,
};
use crate::cluster::model::replacements::{has_replacement, is_withdrawn};
use crate::cluster::model::statuses::{
    ClientStatus, DeploymentStatus, DesiredStatus, EvalStatus, HasAllocStatus, HasJobType, HasStatus, JobType,
};
use crate::entry::body::alloc::ApplyPlanResults;
use crate::entry::body::eval::EvalBody;
use crate::entry::message::Message;
use crate::fsm::id::{Id, Word};
use crate::fsm::state::State;
use crate::types::JobKey;

/// The requests that the scheduler has yet to answer, by the IDs of their evaluations.
#[derive(Default)]
pub(super) struct OpenRequests(HashMap<Id, SchedulerAnswer>);

impl OpenRequests {
    pub fn open(&mut self, eval: &EvalBody<'_>, request: SchedulerRequest) {
        let answer = SchedulerAnswer { request, placed: Vec::new(), stopped: Vec::new(), reason: None };
        self.0.insert(Id::new(&eval.id), answer);
    }

    pub fn forget_unused(&mut self, state: &State) {
        self.0.retain(|id, _| state.eval(id).is_some_and(|eval| !eval.is_terminal()));
    }

    fn note_plan(&mut self, plan: &ApplyPlanResults<'_>) {
        let Some(answer) = self.0.get_mut(&Id::new(&plan.eval_id)) else { return };
        let placed = plan.updated.iter().chain(&plan.allocs).filter(|alloc| is_placement(alloc));
        answer.placed.extend(placed.map(|alloc| Id::new(&alloc.id)));
        let updated_to_stop = plan.allocs.iter().filter(|alloc| alloc.desired_status() == DesiredStatus::Stop);
        answer.stopped.extend(plan.stopped.iter().chain(updated_to_stop).map(|alloc| Id::new(&alloc.id)));
    }
}

impl ActReader<'_> {
    /// Collects the plans of the open requests, and closes a request once its evaluation is no longer pending.
    pub(super) fn note_answers(&mut self, request: &Request<'_>) {
        if self.open_requests.0.is_empty() {
            return;
        }
        match request.message {
            Message::ApplyPlanResults(plan) => self.open_requests.note_plan(plan),
            Message::EvalUpdate(update) => {
                for eval in update.evals.iter().filter(|eval| eval.status() != EvalStatus::Pending) {
                    self.close_request(eval, request.state());
                }
            }
            _ => {}
        }
    }

    fn close_request(&mut self, eval: &EvalBody<'_>, state: Option<&State>) {
        let id = Id::new(&eval.id);
        let Some(mut answer) = self.open_requests.0.remove(&id) else { return };
        // An evaluation that failed or found no node has an act already.
        if eval.status() != EvalStatus::Complete || eval.failed_groups.0 {
            return;
        }
        let job = JobKey::canonical(&eval.namespace, &eval.job_id);
        if answer.placed.is_empty() {
            answer.reason = state.and_then(|state| no_placement_reason(&job, state));
        }
        let has_effect = !answer.placed.is_empty() || !answer.stopped.is_empty();
        let is_worth_listing = match answer.request {
            SchedulerRequest::Reschedule | SchedulerRequest::Evaluation => true,
            // Another evaluation often carries out a stop, so one without any effect shows nothing.
            SchedulerRequest::AllocStop => has_effect && answer.placed.is_empty(),
            // Pipelines submit unchanged services all day, and expect nothing to happen.
            SchedulerRequest::SameJob => has_effect || answer.reason.is_some() || JobType::named(&eval.kind).is_batch(),
        };
        if is_worth_listing && self.scope >= Scope::Job {
            let action =
                EvalAction { status: Word::new(&eval.status), answer: Some(answer.into()), ..EvalAction::default() };
            self.closing_acts.push(Act::new(self.at, Sender::Server, Action::Eval(JobPart::of(&id, &job), action)));
        }
    }
}

/// Returns why the scheduler places nothing for a job, if the state shows it.
fn no_placement_reason(key: &JobKey, state: &State) -> Option<NoPlacementReason> {
    let job = state.job(key)?;
    if job.stop {
        return Some(NoPlacementReason::JobStopped);
    }
    let mut allocs: Vec<_> = state.allocs_of(key).collect();
    allocs.retain(|alloc| !has_replacement(alloc, |id| state.alloc(id)) && !is_withdrawn(alloc));
    allocs.retain(|alloc| {
        alloc.job.as_ref().is_some_and(|copy| copy.create_index == job.indexes.create && copy.version == job.version)
    });
    if !job.job_type().is_batch() {
        let failed = allocs.iter().filter(|alloc| alloc.client_status() == ClientStatus::Failed);
        let mut deployments = failed.filter_map(|alloc| state.deployment(&alloc.deployment_id));
        let has_failed_deployment = deployments.any(|deployment| deployment.status() == DeploymentStatus::Failed);
        return has_failed_deployment.then_some(NoPlacementReason::DeploymentFailed);
    }
    if allocs.is_empty() || allocs.iter().any(|alloc| alloc.is_server_terminal() || !alloc.followup_eval.is_empty()) {
        None
    } else if allocs.iter().all(|alloc| alloc.is_client_terminal()) {
        Some(NoPlacementReason::HasRun { version: job.version })
    } else {
        Some(NoPlacementReason::StillRuns { version: job.version })
    }
}
