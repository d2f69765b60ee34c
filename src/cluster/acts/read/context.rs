//! Supplies what a client's report leaves out about its allocation: where it runs, for which job, and why it was told
//! to stop.

use std::collections::HashMap;
use std::sync::Arc;

use super::ActReader;
use super::requests::Request;
use crate::cluster::acts::StopCause;
use crate::cluster::model::statuses::{HasAllocStatus, HasJobType, JobType};
use crate::entry::body::alloc::{AllocBody, ApplyPlanResults, DesiredTransitions};
use crate::entry::body::job::JobBody;
use crate::entry::message::Message;
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Origin, Source};
use crate::fsm::state::State;
use crate::types::Index;

/// The facts about an allocation that were fixed when it was placed.
#[derive(Clone, Debug)]
pub(super) struct AllocContext {
    pub node: Id,
    pub group: Arc<str>,
    /// This is empty if the allocation is in no deployment, or if that is unknown.
    pub deployment: Id,
    /// The job as the allocation runs it.
    pub job: Option<Origin>,
    pub is_system: bool,
    pub is_batch: bool,
}

impl AllocContext {
    pub fn of(alloc: &Alloc, state: &State) -> Self {
        AllocContext {
            node: alloc.node_id.clone(),
            group: alloc.task_group.clone(),
            deployment: alloc.deployment_id.clone(),
            job: alloc.job.as_ref().map(|job| job.origin),
            is_system: alloc.job.as_ref().is_some_and(|job| job.system),
            is_batch: state.job(&alloc.job_key).is_some_and(|job| job.job_type().is_batch()),
        }
    }

    /// Returns the context of an allocation that the plan at entry `at` places.
    pub fn of_placement(body: &AllocBody<'_>, job: Option<&JobBody<'_>>, at: Index) -> Self {
        AllocContext {
            node: Id::new(&body.node_id),
            group: (*body.task_group).into(),
            deployment: Id::new(&body.deployment_id),
            job: job.map(|job| Origin { source: Source::Entry(at), offset: job.at }),
            is_system: job.is_some_and(|job| job.job_type() == JobType::System),
            is_batch: job.is_some_and(|job| job.job_type().is_batch()),
        }
    }
}

/// Why each batch allocation was told to stop, until its client reports its end.
#[derive(Default)]
pub(super) struct StopOrders {
    /// The allocations that a drain or a request has marked for migration. The plan that stops them names neither.
    marked: HashMap<Id, StopCause>,
    /// The allocations that a plan has stopped, each with the cause if the evidence shows it.
    stopped: HashMap<Id, Option<StopCause>>,
}

impl StopOrders {
    pub fn forget_unused(&mut self, state: &State) {
        keep_live(&mut self.marked, state);
        keep_live(&mut self.stopped, state);
    }
}

fn keep_live<T>(allocs: &mut HashMap<Id, T>, state: &State) {
    allocs.retain(|id, _| state.alloc(id).is_some_and(|alloc| !alloc.is_client_terminal()));
}

/// Whether the servers told an allocation to stop.
pub(super) enum StopOrder {
    NoneKnown,
    /// The servers told the allocation to stop. The cause is set if the evidence shows it.
    Given(Option<StopCause>),
}

impl ActReader<'_> {
    pub(super) fn alloc_context(&self, id: &Id, request: &Request<'_>) -> Option<AllocContext> {
        match request.state() {
            Some(state) => state.alloc(id).map(|alloc| AllocContext::of(alloc, state)),
            None => self.inferred.contexts.get(id).cloned(),
        }
    }

    pub(super) fn note_stops(&mut self, request: &Request<'_>) {
        match request.message {
            Message::AllocUpdateDesiredTransition(transitions) => self.note_marks(transitions, request),
            Message::ApplyPlanResults(plan) => self.note_plan(plan, request),
            _ => {}
        }
    }

    /// Returns the context of an allocation of a batch job, unless its client has reported its end.
    fn unfinished_batch_context(&self, id: &Id, request: &Request<'_>) -> Option<AllocContext> {
        let has_ended = match request.state() {
            Some(state) => state.alloc(id).is_some_and(|alloc| alloc.client_status().has_ended()),
            None => self.inferred.reports.get(id).is_some_and(|report| report.has_ended),
        };
        if has_ended {
            return None;
        }
        self.alloc_context(id, request).filter(|context| context.is_batch)
    }

    fn note_marks(&mut self, transitions: &DesiredTransitions<'_>, request: &Request<'_>) {
        let is_trigger = |trigger: &str| transitions.evals.iter().any(|eval| eval.triggered_by == trigger);
        let is_drain = is_trigger("node-drain");
        let is_request = is_trigger("alloc-stop");
        if !is_drain && !is_request {
            return;
        }
        for (id, _) in &transitions.allocs.0 {
            let id = Id::new(id);
            if let Some(context) = self.unfinished_batch_context(&id, request) {
                let cause = if is_drain { StopCause::Drain(self.node(&context.node)) } else { StopCause::Request };
                self.stops.marked.entry(id).or_insert(cause);
            }
        }
    }

    fn note_plan(&mut self, plan: &ApplyPlanResults<'_>, request: &Request<'_>) {
        for body in plan.stopped.iter().chain(&plan.preempted) {
            let alloc = self.resolve_alloc(&body.id, request);
            if self.unfinished_batch_context(&alloc.id, request).is_none() {
                continue;
            }
            let is_job_stopped = alloc.job.is_some_and(|key| match request.state() {
                Some(state) => state.job(&key).is_some_and(|job| job.stop),
                None => self.inferred.jobs.get(&key).and_then(|job| job.value()).is_some_and(|job| job.is_stopped),
            });
            let marked = self.stops.marked.remove(&alloc.id);
            let cause = match described_cause(&Id::new(&body.preempted_by), &body.desired_description) {
                Some(StopCause::JobChange) if is_job_stopped => Some(StopCause::JobStop),
                described @ (None | Some(StopCause::Migration)) => marked.or(described),
                described => described,
            };
            self.stops.stopped.entry(alloc.id).or_insert(cause);
        }
    }

    /// Returns and forgets the order to stop an allocation. `row` is the stored allocation, which shows the order if
    /// its plan is older than the log.
    pub(super) fn take_stop_order(&mut self, id: &Id, row: Option<&Alloc>) -> StopOrder {
        self.stops.marked.remove(id);
        if let Some(cause) = self.stops.stopped.remove(id) {
            return StopOrder::Given(cause);
        }
        match row {
            Some(row) if row.is_server_terminal() => {
                StopOrder::Given(described_cause(&row.preempted_by, &row.desired_description))
            }
            _ => StopOrder::NoneKnown,
        }
    }
}

/// Returns the cause of a stop, as far as the scheduler's description of it proves one.
fn described_cause(preempted_by: &Id, description: &str) -> Option<StopCause> {
    if !preempted_by.is_empty() {
        Some(StopCause::Preemption(preempted_by.clone()))
    } else if description.contains("node is down") {
        Some(StopCause::LostNode)
    } else if description.contains("being migrated") {
        Some(StopCause::Migration)
    } else if description.contains("due to job update") {
        Some(StopCause::JobChange)
    } else {
        None
    }
}
