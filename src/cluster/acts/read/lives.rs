//! Reads the lifecycles of allocations and evaluations from the rows that a replayed entry changed.

use std::sync::Arc;

use jiff::Timestamp;

use super::requests::Request;
use super::{ActReader, task_steps};
use crate::cluster::acts::issue::{BadExit, FailedTask, TaskEventFacts};
use crate::cluster::acts::message::message;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{Action, AllocAction, EvalAction, JobPart};
use crate::cluster::acts::{Scope, placement};
use crate::cluster::model::statuses::{ClientStatus, EvalStatus, HasAllocStatus, HasStatus};
use crate::entry::body::alloc::AllocBody;
use crate::entry::body::details::EvalDetails;
use crate::entry::body::eval::EvalBody;
use crate::entry::body::task_events;
use crate::entry::message::Message;
use crate::entry::wire::Wire;
use crate::evidence::msgpack::Reader;
use crate::fsm::id::{Id, Word};
use crate::fsm::row::{Alloc, Eval};
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::rows::StateRow;
use crate::types::JobKey;

impl ActReader<'_> {
    /// Returns the allocation with its job, if that is known.
    pub(super) fn resolve_alloc(&self, id: &str, request: &Request<'_>) -> JobPart {
        let id = Id::new(id);
        match request.state().and_then(|state| state.alloc(&id)) {
            Some(stored) => JobPart::of(&stored.id, &stored.job_key),
            None => JobPart { job: self.inferred.owners.get(&id).cloned(), id },
        }
    }

    pub(super) fn read_lifecycles(&mut self, request: &Request<'_>, entry: &Replayed<'_>) {
        if let Message::AllocClientUpdate(update) = request.message
            && task_steps::has_restart_signal(request.record.data)
        {
            for body in &update.allocs {
                self.read_requested_restart(body, entry);
            }
        }
        if self.scope >= Scope::Job {
            self.read_deployment_lifecycles(entry);
            self.read_failures_and_ends(request, entry);
        }
        if self.scope < Scope::Object {
            return;
        }
        for row in &entry.net.evals {
            if let Some(eval) = row.after
                && row.before.is_none_or(|before| before.status != eval.status)
            {
                self.add(Sender::Server, self.eval_action(eval, row.before.is_none()));
            }
        }
        for row in &entry.net.allocs {
            match (row.before, row.after) {
                (Some(before), Some(after)) => self.read_alloc_change(before, after, request),
                (None, Some(alloc)) => self.add(Sender::Server, self.placement_action(alloc, entry.state)),
                (Some(alloc), None) => {
                    let alloc = JobPart::of(&alloc.id, &alloc.job_key);
                    match request.message {
                        Message::JobDeregister(_) => {
                            self.add_from_sender(request, Action::Alloc(alloc, AllocAction::Purged));
                        }
                        _ => self.add(Sender::Server, Action::Alloc(alloc, AllocAction::Collected)),
                    }
                }
                (None, None) => {}
            }
        }
        if !matches!(request.message, Message::ServiceDeleteById(_)) {
            self.read_dropped_services(entry);
        }
    }

    /// Adds an act if the report has a new requested restart. The client does not report who asked for it.
    fn read_requested_restart(&mut self, body: &AllocBody<'_>, entry: &Replayed<'_>) {
        let id = Id::new(&body.id);
        let Some(before) = entry.net.allocs.iter().find(|row| *row.key == id).and_then(|row| row.before) else {
            return;
        };
        let earlier = before.task_states.and_then(|origin| self.bodies.body(origin).ok());
        let earlier_times =
            earlier.map(|body| task_steps::requested_restarts(&body.bytes, body.offset as u64)).unwrap_or_default();
        if task_steps::requested_restarts(entry.record.data, body.at).iter().any(|time| !earlier_times.contains(time)) {
            self.add(Sender::Unnamed, Action::Alloc(JobPart::of(&id, &before.job_key), AllocAction::Restarted));
        }
    }

    /// Adds the failures and the ends of runs, which the history of a job shows.
    fn read_failures_and_ends(&mut self, request: &Request<'_>, entry: &Replayed<'_>) {
        match request.message {
            Message::AllocClientUpdate(update) => {
                for body in &update.allocs {
                    self.read_outcomes(body, request);
                }
            }
            // `Scope::Object` has an act for every evaluation anyway.
            Message::EvalUpdate(update) if self.scope == Scope::Job => {
                self.read_unsuccessful_evals(&update.evals, request);
            }
            Message::ApplyPlanResults(_) => {
                for row in &entry.net.allocs {
                    let was_live = row.before.is_some_and(|alloc| !alloc.is_client_terminal());
                    if was_live
                        && let Some(alloc) = row.after
                        && alloc.client_status() == ClientStatus::Lost
                    {
                        self.add_lost_run(&JobPart::of(&alloc.id, &alloc.job_key));
                    }
                }
            }
            _ => {}
        }
    }

    pub(super) fn read_unsuccessful_evals(&mut self, evals: &[EvalBody<'_>], request: &Request<'_>) {
        let is_unplaced = |eval: &EvalBody<'_>| eval.failed_groups.0 && eval.status() == EvalStatus::Complete;
        for eval in evals.iter().filter(|eval| is_unplaced(eval) || eval.status() == EvalStatus::Failed) {
            let unplaced = placement::of_eval(request.record.data, eval.at);
            let action = EvalAction {
                trigger: None,
                status: Word::new(&eval.status),
                unplaced,
                error: eval_error(eval, request),
                ..EvalAction::default()
            };
            let part = JobPart::of(&Id::new(&eval.id), &JobKey::canonical(&eval.namespace, &eval.job_id));
            self.add(Sender::Server, Action::Eval(part, action));
        }
    }

    pub(super) fn eval_action(&self, eval: &Arc<Eval>, is_new: bool) -> Action {
        let body = self.bodies.body(eval.origin).ok();
        let (data, offset) = body.as_ref().map_or((&[][..], 0), |body| (&body.bytes[..], body.offset as u64));
        let action = EvalAction {
            error: self.stored_eval_error(eval),
            trigger: is_new.then(|| eval.triggered_by.clone()),
            status: eval.status.clone(),
            unplaced: placement::of_eval(data, offset),
            waits_until: waits_until(eval.status(), data, offset),
            ..EvalAction::default()
        };
        Action::Eval(JobPart::of(&eval.id, &eval.job), action)
    }

    /// Returns the scheduler's description of a stored evaluation, if that has failed.
    fn stored_eval_error(&self, eval: &Arc<Eval>) -> Option<String> {
        if eval.status() != EvalStatus::Failed {
            return None;
        }
        message(self.build_row(&StateRow::Eval(eval.clone()))?.text("StatusDescription"))
    }

    pub(super) fn placement_action(&self, alloc: &Alloc, state: &State) -> Action {
        let action = AllocAction::Placed {
            name: self.name_at(alloc.origin),
            node: self.node(&alloc.node_id).name,
            trigger: state.eval(&alloc.eval_id).map(|eval| eval.triggered_by.clone()),
            replaces: alloc.previous.clone(),
        };
        Action::Alloc(JobPart::of(&alloc.id, &alloc.job_key), action)
    }

    fn read_alloc_change(&mut self, before: &Alloc, after: &Alloc, request: &Request<'_>) {
        let mut add = |sender, action| self.add(sender, Action::Alloc(JobPart::of(&after.id, &after.job_key), action));
        let is_client = matches!(request.message, Message::AllocClientUpdate(_));
        let reporter = if is_client { Sender::Client } else { Sender::Server };
        if !before.is_server_terminal() && after.is_server_terminal() {
            add(Sender::Server, AllocAction::ToldToStop { reason: after.desired_description.to_string() });
        }
        if before.next.is_empty() && !after.next.is_empty() {
            add(Sender::Server, AllocAction::Replaced { by: after.next.clone() });
        }
        if before.client_status != after.client_status {
            let status = after.client_status.clone();
            add(reporter.clone(), AllocAction::Status { status, failure: failure(&after.id, request) });
        }
        let healthy = |alloc: &Alloc| alloc.health.and_then(|health| health.healthy);
        if let Some(is_healthy) = healthy(after)
            && healthy(before) != Some(is_healthy)
        {
            add(reporter, AllocAction::Health { is_healthy });
        }
    }
}

/// Returns the end of the delay of the evaluation at `offset`, if it is pending and has one.
pub(super) fn waits_until(status: EvalStatus, data: &[u8], offset: u64) -> Option<Timestamp> {
    if status != EvalStatus::Pending {
        return None;
    }
    let until = EvalDetails::read(&mut Reader::at(data, usize::try_from(offset).ok()?)).ok()?.wait_until;
    if until.is_zero() {
        return None;
    }
    Timestamp::from_nanosecond(until.unix_nanos().into()).ok()
}

/// Returns the scheduler's description of an evaluation in a request, if that has failed.
pub(super) fn eval_error(eval: &EvalBody<'_>, request: &Request<'_>) -> Option<String> {
    if eval.status() != EvalStatus::Failed {
        return None;
    }
    message(&request.text_at(eval.at, "StatusDescription"))
}

/// Returns the task that made an allocation fail, if its client reports a failure in this request.
pub(super) fn failure(alloc: &Id, request: &Request<'_>) -> Option<FailedTask> {
    let Message::AllocClientUpdate(update) = request.message else { return None };
    let body = update
        .allocs
        .iter()
        .find(|body| body.client_status() == ClientStatus::Failed && Id::new(&body.id) == *alloc)?;
    let tasks = task_events::read(request.record.data, body.at).ok()?.tasks.0;
    // The task that failed is searched first, because the other tasks of the group are killed after it.
    let (failed, others): (Vec<_>, Vec<_>) =
        tasks.iter().partition(|(_, task)| task.events.iter().any(|e| e.fails_task));
    failed.into_iter().chain(others).find_map(|(name, task)| {
        let at = task.events.iter().rposition(|event| BadExit::of(event).is_some() || event.fails_task)?;
        // The event `Not Restarting` follows the event with the reason.
        let event = task.events.iter().take(at + 1).rev().take(2).find(|event| event.kind != "Not Restarting");
        let event = event.or(task.events.get(at))?;
        Some(FailedTask { task: name.to_string(), event: TaskEventFacts::of(event, None) })
    })
}
