//! Reads the lifecycles of allocations and evaluations from an unreplayed entry, which has no state to be applied to.
//! Only what the request carries is known, together with what `InferredState` remembers of earlier requests.

use super::requests::Request;
use super::{ActReader, lives, task_steps};
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{Action, AllocAction, Effect, EvalAction, JobPart};
use crate::cluster::acts::{Scope, placement};
use crate::cluster::model::statuses::{ClientStatus, DesiredStatus, EvalStatus, HasAllocStatus, HasStatus};
use crate::entry::body::alloc::{AllocBody, ApplyPlanResults};
use crate::entry::body::eval::{CarriedEvals, EvalBody};
use crate::entry::message::Message;
use crate::entry::wire::Wire;
use crate::evidence::Record;
use crate::evidence::msgpack::Reader;
use crate::fsm::id::{Id, Word};
use crate::fsm::row::{Origin, Source};
use crate::types::JobKey;

impl ActReader<'_> {
    pub(super) fn read_carried_lifecycles(&mut self, request: &Request<'_>) {
        if self.effect == Effect::Nothing {
            self.effect = Effect::Applied;
        }
        if let Message::ApplyPlanResults(plan) = request.message
            && let Some(job) = &plan.job
        {
            // A plan stops allocations and ends deployments of its own job only.
            let stopped_allocs = plan.stopped.iter().map(|alloc| &alloc.id);
            let deployments = plan.deployment_updates.iter().map(|update| &update.deployment_id);
            for id in stopped_allocs.chain(deployments) {
                self.inferred.owners.insert(Id::new(id), JobKey::canonical(&job.namespace, &job.id));
            }
        }
        self.read_carried_deployments(request);
        if self.scope == Scope::Object {
            for eval in &carried_evals(request.record) {
                self.read_carried_eval(eval, request);
            }
        }
        match request.message {
            Message::ApplyPlanResults(plan) => self.read_carried_plan(plan, request),
            Message::AllocClientUpdate(update) => {
                let has_signal = task_steps::has_restart_signal(request.record.data);
                for alloc in &update.allocs {
                    self.read_carried_report(alloc, has_signal, request);
                }
            }
            Message::EvalUpdate(update) if self.scope == Scope::Job => {
                self.read_unsuccessful_evals(&update.evals, request);
            }
            Message::EvalDelete(delete) => {
                for id in &delete.allocs {
                    self.add(Sender::Server, Action::Alloc(self.resolve_alloc(id, request), AllocAction::Collected));
                }
            }
            _ => {}
        }
    }

    fn read_carried_eval(&mut self, eval: &EvalBody<'_>, request: &Request<'_>) {
        let id = Id::new(&eval.id);
        let status = Word::new(&eval.status);
        let trigger = Word::new(&eval.triggered_by);
        let job = JobKey::canonical(&eval.namespace, &eval.job_id);
        self.inferred.owners.insert(id.clone(), job.clone());
        self.inferred.triggers.insert(id.clone(), trigger.clone());
        let before = self.inferred.statuses.insert(id.clone(), status.clone());
        if before.as_ref() == Some(&status) {
            return;
        }
        let is_new = before.is_none() && matches!(eval.status(), EvalStatus::Pending | EvalStatus::Blocked);
        let unplaced = placement::of_eval(request.record.data, eval.at);
        let action = EvalAction {
            trigger: is_new.then_some(trigger),
            status,
            unplaced,
            error: lives::eval_error(eval, request),
            waits_until: lives::waits_until(eval.status(), request.record.data, eval.at),
            ..EvalAction::default()
        };
        self.add(Sender::Server, Action::Eval(JobPart::of(&id, &job), action));
    }

    fn read_carried_plan(&mut self, plan: &ApplyPlanResults<'_>, request: &Request<'_>) {
        for body in plan.stopped.iter().chain(&plan.preempted) {
            let reason = if body.preempted_by.is_empty() { &*body.desired_description } else { "preempted" };
            let action = AllocAction::ToldToStop { reason: reason.to_owned() };
            self.add(Sender::Server, Action::Alloc(self.resolve_alloc(&body.id, request), action));
            if body.client_status() == ClientStatus::Lost {
                self.add_lost_run(&self.resolve_alloc(&body.id, request));
            }
        }
        for body in plan.updated.iter().chain(&plan.allocs) {
            let id = Id::new(&body.id);
            let job = JobKey::canonical(&body.namespace, &body.job_id);
            self.inferred.owners.insert(id.clone(), job.clone());
            let spec = body.job.as_ref().or(plan.job.as_ref());
            self.inferred.reports.entry(id.clone()).or_default().job =
                spec.map(|job| Origin { source: Source::Entry(self.at.index), offset: job.at });
            if !is_placement(body) {
                if let Some(context) = self.inferred.contexts.get_mut(&id) {
                    context.deployment = Id::new(&body.deployment_id);
                }
                continue;
            }
            self.inferred.statuses.insert(id.clone(), Word::new(&body.client_status));
            let replaces = Id::new(&body.previous_allocation);
            let action = AllocAction::Placed {
                name: request.text_at(body.at, "Name"),
                node: self.node(&Id::new(&body.node_id)).name,
                trigger: self.inferred.triggers.get(&Id::new(&body.eval_id)).cloned(),
                replaces: replaces.clone(),
            };
            self.add(Sender::Server, Action::Alloc(JobPart::of(&id, &job), action));
            if !replaces.is_empty() {
                self.add(Sender::Server, Action::Alloc(JobPart::of(&replaces, &job), AllocAction::Replaced { by: id }));
            }
        }
    }

    /// Adds the acts for one allocation in a client's report. `has_signal` is false if no task in the whole entry was
    /// told to restart.
    fn read_carried_report(&mut self, body: &AllocBody<'_>, has_signal: bool, request: &Request<'_>) {
        let alloc = self.resolve_alloc(&body.id, request);
        if has_signal && self.is_new_restart(&alloc.id, body, request) {
            self.add(Sender::Unnamed, Action::Alloc(alloc.clone(), AllocAction::Restarted));
        }
        self.read_outcomes(body, request);
        self.inferred.losses.remove(&alloc.id);
        let status = Word::new(&body.client_status);
        let failure = lives::failure(&alloc.id, request);
        let before = self.inferred.statuses.insert(alloc.id.clone(), status.clone());
        let action = match &before {
            None => Some(AllocAction::Reported { status, failure }),
            Some(before) if *before != status => Some(AllocAction::Status { status, failure }),
            Some(_) => None,
        };
        if let Some(action) = action {
            self.add(Sender::Client, Action::Alloc(alloc.clone(), action));
        }
        if let Some(is_healthy) = body.deployment_status.and_then(|health| health.healthy) {
            let was_healthy = self.inferred.health.insert(alloc.id.clone(), is_healthy);
            if was_healthy != Some(is_healthy) && before.is_some() {
                self.add(Sender::Client, Action::Alloc(alloc, AllocAction::Health { is_healthy }));
            }
        }
    }

    /// Notes the latest requested restart of an allocation, and returns true if it is new. Clients repeat the last
    /// events of each task, so only a later time shows a new restart.
    fn is_new_restart(&mut self, id: &Id, body: &AllocBody<'_>, request: &Request<'_>) -> bool {
        let Some(time) = task_steps::requested_restarts(request.record.data, body.at).into_iter().max() else {
            return false;
        };
        match self.inferred.restarts.insert(id.clone(), time) {
            Some(previous) => time > previous,
            None => self.is_in_log(time),
        }
    }
}

/// Returns true if a plan places this allocation anew. One that it updates in place was stored before, and has indexes.
pub(crate) fn is_placement(alloc: &AllocBody<'_>) -> bool {
    alloc.alloc_modify_index == 0 && alloc.desired_status() == DesiredStatus::Run
}

/// Returns the evaluations that a command of any type carries.
pub(crate) fn carried_evals<'a>(record: &Record<'a>) -> Vec<EvalBody<'a>> {
    let carried = CarriedEvals::read(&mut Reader::at(record.data, 1)).unwrap_or_default();
    carried.eval.into_iter().chain(carried.evals).chain(carried.preemptions).collect()
}
