//! Supplies what a client's report leaves out about its allocation: where it runs, for which job, and why it was told
//! to stop.

use std::collections::HashMap;
use std::sync::Arc;

use super::ActReader;
use super::requests::Request;
use crate::cluster::acts::StopCause;
use crate::cluster::acts::stops::{MigrationSource, StopReason};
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

/// What the requests have said about stopping each allocation, until its client reports its end.
#[derive(Default)]
pub(super) struct StopOrders {
    /// The allocations that a drain or a request has marked for migration, and that no plan has stopped yet.
    marked: HashMap<Id, MigrationSource>,
    /// The allocations of batch jobs that a plan has stopped, each with the cause if the evidence shows it.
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
            Message::AllocUpdateDesiredTransition(transitions) => self.note_marks(transitions),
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

    fn note_marks(&mut self, transitions: &DesiredTransitions<'_>) {
        let Some(source) = MigrationSource::of(transitions) else { return };
        for (id, _) in &transitions.allocs.0 {
            self.stops.marked.entry(Id::new(id)).or_insert(source);
        }
    }

    /// Returns why a plan stops an allocation. It must be called before `note_stops` has seen that plan.
    pub(super) fn stop_reason(&self, body: &AllocBody<'_>, request: &Request<'_>) -> StopReason {
        let alloc = self.resolve_alloc(&body.id, request);
        let stated = StopReason::stated(&body.desired_description, !body.preempted_by.is_empty());
        let change = match request.state() {
            _ if stated != StopReason::NotNeeded => None,
            Some(state) => {
                state.alloc(&alloc.id).and_then(|row| StopReason::of_job_change(row, None, self.at.index, state))
            }
            None => {
                let job = alloc.job.and_then(|key| self.inferred.jobs.get(&key)?.value());
                job.is_some_and(|job| job.is_stopped).then_some(StopReason::JobStop(None))
            }
        };
        stated.narrowed(change, self.stops.marked.get(&alloc.id).copied())
    }

    fn note_plan(&mut self, plan: &ApplyPlanResults<'_>, request: &Request<'_>) {
        for body in plan.stopped.iter().chain(&plan.preempted) {
            let id = Id::new(&body.id);
            if let Some(context) = self.unfinished_batch_context(&id, request) {
                let cause =
                    self.stop_cause(self.stop_reason(body, request), &context.node, Id::new(&body.preempted_by));
                self.stops.stopped.entry(id.clone()).or_insert(cause);
            }
            self.stops.marked.remove(&id);
        }
    }

    /// Converts a reason to the form that acts store. `node` has the allocation.
    fn stop_cause(&self, reason: StopReason, node: &Id, preempted_by: Id) -> Option<StopCause> {
        match reason {
            StopReason::Drain => Some(StopCause::Drain(self.node(node))),
            StopReason::Request => Some(StopCause::Request),
            StopReason::Migration => Some(StopCause::Migration),
            StopReason::LostNode => Some(StopCause::LostNode),
            StopReason::Preemption => Some(StopCause::Preemption(preempted_by)),
            StopReason::JobStop(_) => Some(StopCause::JobStop),
            _ => reason.is_job_change().then_some(StopCause::JobChange),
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
                StopOrder::Given(self.stop_cause(StopReason::stated_in(row), &row.node_id, row.preempted_by.clone()))
            }
            _ => StopOrder::NoneKnown,
        }
    }
}
