//! Reads the acts of requests about jobs: submissions, scalings, reverts, stops, and requests to evaluate a job.

use std::sync::Arc;

use super::ActReader;
use super::inferred::{InferredJob, Prior, VersionPair};
use super::requests::Request;
use crate::cluster::acts::hidden_values::HiddenValue;
use crate::cluster::acts::job_changes::{self, JobChange};
use crate::cluster::acts::message::message;
pub(super) use crate::cluster::acts::parent_by_name;
use crate::cluster::acts::senders::{Sender, is_internal};
use crate::cluster::acts::{
    Act, Action, AllocAction, Changes, Effect, GroupCount, JobAction, JobEdit, JobTarget, ScalingReport,
    SchedulerRequest,
};
use crate::cluster::model::JobModel;
use crate::cluster::model::statuses::{EvalStatus, HasStatus};
use crate::entry::body::alloc::DesiredTransitions;
use crate::entry::body::eval::EvalBody;
use crate::entry::body::job::{JobBody, JobRegister, ScalingEventRegister};
use crate::fsm::row::{Job, Origin};
use crate::rows::{Row, StateRow};
use crate::types::{ChildId, JobKey, LaunchKind};

/// Returns true if a job is a launch of a periodic job.
pub(crate) fn is_launch(job: &JobBody<'_>) -> bool {
    !job.parent_id.is_empty() && ChildId::parse(&job.id).is_some_and(|child| child.kind == LaunchKind::Periodic)
}

impl ActReader<'_> {
    pub(super) fn add_job_act(&mut self, key: JobKey, action: JobAction, request: &Request<'_>) {
        self.push(self.act_on_job(key, action, request));
    }

    fn act_on_job(&self, key: JobKey, action: JobAction, request: &Request<'_>) -> Act {
        let row = request.replayed.and_then(|entry| entry.net.jobs.iter().find(|row| *row.key == key));
        let parent = match row {
            // A child that is submitted through the HTTP API loses its ParentID with this entry.
            Some(row) => row.after.into_iter().chain(row.before).find_map(|job| job.parent()),
            None => parent_by_name(&key),
        };
        // The leader launches children, also when somebody forces it.
        let is_launched = matches!(
            action,
            JobAction::Launched | JobAction::LaunchForced | JobAction::LaunchedLate { .. } | JobAction::LaunchedAgain
        );
        let sender = if is_launched { Sender::Server } else { self.sender(request) };
        Act { effect: self.effect, ..Act::new(self.at, sender, Action::Job(JobTarget { key, parent }, action)) }
    }

    pub(super) fn read_job_deregister(&mut self, key: JobKey, action: JobAction, request: &Request<'_>) {
        if request.replayed.is_none() {
            let before = self.inferred.job_before(&key, self.at.index);
            let after = match (&before, &action) {
                (Prior::Absent, _) => {
                    self.effect = Effect::Nothing;
                    Prior::Absent
                }
                (_, JobAction::Stopped) => {
                    let spec = before.value().and_then(|job| job.spec);
                    Prior::Present(Some(InferredJob { at: self.at.index, spec, is_stopped: true }))
                }
                _ => Prior::Absent,
            };
            self.inferred.jobs.insert(key.clone(), after);
        }
        self.add_job_act(key, action, request);
    }

    /// Adds the act of a `JobRegister`. That message carries new jobs, updates, scalings, reverts, launches and
    /// dispatches alike, so this function works out which of them it is.
    pub(super) fn read_job_register(&mut self, register: &JobRegister<'_>, request: &Request<'_>) {
        let Some(body) = &register.job else { return };
        let key = JobKey::canonical(&body.namespace, &body.id);
        let stored = match request.replayed {
            Some(entry) => {
                let row = entry.net.jobs.iter().find(|row| *row.key == key);
                let Some(row) = row else { return };
                let Some(after) = row.after else { return };
                Some(VersionPair { before: row.before.cloned(), after: after.clone() })
            }
            None => self.inferred.version_made(&key, self.at.index).cloned(),
        };
        let is_parent = body.periodic.is_some() || (body.parameterized.0.is_some() && !body.dispatched);
        if register.eval.is_none() && !is_scaling(register) && !is_parent {
            self.without_eval.insert(key.clone());
        }
        if stored.is_none() && register.enforce_index && self.checks_job_index {
            self.effect = Effect::Unknown;
        }
        let mut hidden_values = Vec::new();
        let is_new_run = !is_scaling(register) && !self.resubmits_child(&key, body, stored.as_ref(), request);
        let action = match stored {
            // A periodic job that was dispatched hands `dispatched` down to its launches.
            _ if is_launch(body) && is_new_run => self.launch_action(&key, body, request),
            _ if body.dispatched && is_new_run => JobAction::Dispatched,
            Some(VersionPair { before: Some(before), after }) => {
                let edit = if is_stale_scaling(register, &before) {
                    JobEdit::RevertedByScaling { to: body.version }
                } else {
                    edit(register, body, before.stop)
                };
                JobAction::Changed(edit, self.job_changes(edit, &before, &after, &mut hidden_values))
            }
            Some(VersionPair { after, .. }) if after.indexes.create == self.at.index => {
                let groups = after.groups.iter().map(|g| GroupCount { name: g.name.to_string(), count: g.count });
                JobAction::Registered(groups.collect())
            }
            _ => self.infer_register_action(&key, register, body, &mut hidden_values),
        };
        if request.replayed.is_none() {
            let spec = if self.effect == Effect::Applied { self.carried_spec(register, body) } else { None };
            self.inferred.jobs.insert(
                key.clone(),
                Prior::Present(Some(InferredJob { at: self.at.index, spec, is_stopped: body.stop })),
            );
        }
        if let (Some(eval), JobAction::Changed(JobEdit::Updated, Some(changes))) = (&register.eval, &action)
            && matches!(changes[..], [] | [JobChange::Submitter])
        {
            self.open_requests.open(eval, SchedulerRequest::SameJob);
        }
        let repeated_values = self.recent_values.note(hidden_values, self.at.index);
        self.push(Act { repeated_values, ..self.act_on_job(key, action, request) });
    }

    /// Returns true if somebody submitted a child again, as `nomad job revert` does. Such a request carries the same
    /// job as the launch did. The leader can repeat a launch too, but it uses neither an RPC nor a token.
    fn resubmits_child(
        &self,
        key: &JobKey,
        body: &JobBody<'_>,
        stored: Option<&VersionPair>,
        request: &Request<'_>,
    ) -> bool {
        if body.parent_id.is_empty() {
            return false;
        }
        let existed = match stored {
            Some(versions) => versions.after.indexes.create < self.at.index,
            None => matches!(self.inferred.job_before(key, self.at.index), Prior::Present(_)),
        };
        if existed { !is_internal(request.record.data) } else { is_launch(body) && self.sender(request).is_user() }
    }

    /// Returns the position of the job in the request, or `None` if the server kept parts of the earlier version, so
    /// that the stored job differs from it.
    fn carried_spec(&self, register: &JobRegister<'_>, body: &JobBody<'_>) -> Option<Origin> {
        let is_whole = !register.preserve_counts && !register.preserve_resources;
        is_whole.then_some(self.origin_in_entry(body.at))
    }

    /// Returns the action of a `JobRegister` whose stored versions are unknown, from what earlier requests showed.
    fn infer_register_action(
        &self,
        key: &JobKey,
        register: &JobRegister<'_>,
        body: &JobBody<'_>,
        values: &mut Vec<HiddenValue>,
    ) -> JobAction {
        let before = self.inferred.job_before(key, self.at.index);
        let groups = body.groups.iter().map(|g| GroupCount { name: g.name.to_string(), count: g.count }).collect();
        let edit = edit(register, body, before.value().is_some_and(|job| job.is_stopped));
        let changes = self.inferred_changes(edit, &before, self.carried_spec(register, body), values);
        match (&before, edit, changes) {
            (Prior::Absent, ..) => JobAction::Registered(groups),
            (_, JobEdit::Scaled, None) => JobAction::ScaledTo(groups),
            (Prior::Unknown, JobEdit::Updated, _) => {
                JobAction::RegisteredOrUpdated(if register.preserve_counts { Vec::new() } else { groups })
            }
            (_, edit, changes) => JobAction::Changed(edit, changes),
        }
    }

    /// Compares the job as the last request left it with the job at `spec`.
    fn inferred_changes(
        &self,
        edit: JobEdit,
        before: &Prior<InferredJob>,
        spec: Option<Origin>,
        values: &mut Vec<HiddenValue>,
    ) -> Changes<JobChange> {
        let old = self.job_row(before.value()?.spec)?;
        let new = self.job_row(spec)?;
        Some(self.compare_job_rows(edit, &old, &new, values))
    }

    fn job_changes(
        &self,
        edit: JobEdit,
        before: &Arc<Job>,
        after: &Arc<Job>,
        values: &mut Vec<HiddenValue>,
    ) -> Changes<JobChange> {
        let row = |job: &Arc<Job>| self.build_row(&StateRow::Job(job.clone()));
        Some(self.compare_job_rows(edit, &row(before)?, &row(after)?, values))
    }

    /// Returns the changes between two rows of a job, and adds the new values that they leave out to `values`.
    fn compare_job_rows(
        &self,
        edit: JobEdit,
        before: &Row,
        after: &Row,
        values: &mut Vec<HiddenValue>,
    ) -> Vec<JobChange> {
        let (changes, hidden) = job_changes::changes_and_values(before, after, self.secret_values);
        values.extend(hidden);
        if changes.is_empty()
            && edit == JobEdit::Updated
            && JobModel::of(before).token_accessor() != JobModel::of(after).token_accessor()
        {
            return vec![JobChange::Submitter];
        }
        changes
    }

    pub(super) fn read_scaling_event(&mut self, register: &ScalingEventRegister<'_>, request: &Request<'_>) {
        const CLI_MESSAGE: &str = "submitted using the Nomad CLI";
        let Some(row) = register.event.0.and_then(|at| self.struct_row("ScalingReport", self.origin_in_entry(at)))
        else {
            return;
        };
        let event = ScalingReport {
            group: register.task_group.to_string(),
            count: row["Count"].as_int(),
            message: message(row.text("Message")).filter(|message| message != CLI_MESSAGE),
            is_error: row["Error"] == Row::Bool(true),
        };
        self.add_job_act(
            JobKey::canonical(&register.namespace, &register.job_id),
            JobAction::ScalingEvent(event),
            request,
        );
    }

    /// Adds an act if the evaluation shows that a job was submitted without a change. Such a submission writes an
    /// evaluation and no `JobRegister`. Old servers write both for every submission and dispatch, the `JobRegister`
    /// first.
    pub(super) fn read_resubmission(&mut self, eval: &EvalBody<'_>, request: &Request<'_>) {
        if eval.triggered_by != "job-register" || eval.status() != EvalStatus::Pending {
            return;
        }
        let key = JobKey::canonical(&eval.namespace, &eval.job_id);
        if !self.without_eval.remove(&key) && parent_by_name(&key).is_none() {
            self.add_job_act(key, JobAction::Resubmitted, request);
            self.open_requests.open(eval, SchedulerRequest::SameJob);
        }
    }

    /// Adds the acts of a request to stop or reschedule allocations, or to evaluate a job. Drains and deployments send
    /// the same message, but their evaluations have other triggers.
    pub(super) fn read_transitions(&mut self, transitions: &DesiredTransitions<'_>, request: &Request<'_>) {
        let triggered = |trigger: &str| transitions.evals.iter().find(|eval| eval.triggered_by == trigger);
        let (eval, scheduler_request) = match (triggered("alloc-stop"), triggered("job-register")) {
            (Some(eval), _) => (eval, SchedulerRequest::AllocStop),
            (_, Some(eval)) if transitions.allocs.0.is_empty() => (eval, SchedulerRequest::Evaluation),
            (_, Some(eval)) => (eval, SchedulerRequest::Reschedule),
            _ => return,
        };
        self.open_requests.open(eval, scheduler_request);
        let action = if scheduler_request == SchedulerRequest::AllocStop {
            AllocAction::Stopped
        } else {
            AllocAction::Rescheduled
        };
        let job = JobKey::canonical(&eval.namespace, &eval.job_id);
        for (id, _) in &transitions.allocs.0 {
            let mut alloc = self.resolve_alloc(id, request);
            alloc.job.get_or_insert_with(|| job.clone());
            self.add_from_sender(request, Action::Alloc(alloc, action.clone()));
        }
        if scheduler_request == SchedulerRequest::Evaluation {
            self.add_job_act(job, JobAction::Evaluated, request);
        }
    }
}

/// Returns how a `JobRegister` changes a job that exists already.
fn edit(register: &JobRegister<'_>, body: &JobBody<'_>, was_stopped: bool) -> JobEdit {
    match (was_stopped, body.stop) {
        _ if is_scaling(register) => JobEdit::Scaled,
        _ if body.modify_index > 0 => JobEdit::Reverted { to: body.version },
        (false, true) => JobEdit::Stopped,
        (true, false) => JobEdit::Started,
        _ => JobEdit::Updated,
    }
}

/// Returns true if the request scales a job. Scalings and reverts copy the job from the state, with its indexes. A
/// scaling enforces an index of that copy. A revert enforces none, or the index of the later version that it replaces.
fn is_scaling(register: &JobRegister<'_>) -> bool {
    let enforces_index_of =
        |job: &JobBody<'_>| [job.modify_index, job.job_modify_index].contains(&register.job_modify_index);
    register.enforce_index && register.job.as_ref().is_some_and(|job| job.modify_index > 0 && enforces_index_of(job))
}

/// Returns true if the request is a scaling whose copy of the job is older than the stored job.
pub(super) fn is_stale_scaling(register: &JobRegister<'_>, stored: &Job) -> bool {
    is_scaling(register) && register.job.as_ref().is_some_and(|body| body.modify_index < stored.job_modify_index.0)
}
