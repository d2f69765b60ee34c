//! Reads the acts of requests about deployments, and those with which deployments begin and end.

use super::ActReader;
use super::inferred::{InferredJob, Prior};
use super::requests::Request;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{Action, DeploymentAction, JobPart};
use crate::cluster::model::statuses::DeploymentStatus;
use crate::entry::body::deployment::{DeploymentAllocHealth, DeploymentPromote, DeploymentStatusUpdate};
use crate::entry::body::eval::EvalBody;
use crate::entry::body::job::JobBody;
use crate::entry::message::Message;
use crate::fsm::id::{Id, Word};
use crate::fsm::row::{Origin, Source};
use crate::replay::Replayed;
use crate::types::JobKey;

/// How the description of a deployment begins if somebody ended it.
const MARKED_PREFIX: &str = "Deployment marked";

impl ActReader<'_> {
    /// Returns the deployment with its job, if that is known. `eval` is the evaluation that the same request carries.
    fn resolve_deployment(&self, id: &str, eval: Option<&EvalBody<'_>>, request: &Request<'_>) -> JobPart {
        let id = Id::new(id);
        if let Some(stored) = request.state().and_then(|state| state.deployment(&id)) {
            return JobPart::of(&stored.id, &stored.job);
        }
        let job = self.inferred.owners.get(&id).cloned();
        JobPart { job: job.or_else(|| eval.map(|eval| JobKey::canonical(&eval.namespace, &eval.job_id))), id }
    }

    pub(super) fn read_deployment_status(&mut self, status: &DeploymentStatusUpdate<'_>, request: &Request<'_>) {
        let update = &status.update;
        let deployment = self.resolve_deployment(&update.deployment_id, status.eval.as_ref(), request);
        let action = match DeploymentStatus::named(&update.status) {
            DeploymentStatus::Running => Some(DeploymentAction::Resumed),
            DeploymentStatus::Paused => Some(DeploymentAction::Paused),
            DeploymentStatus::Failed if update.status_description.starts_with(MARKED_PREFIX) => {
                Some(DeploymentAction::MarkedFailed)
            }
            _ => None,
        };
        if let Some(action) = action {
            self.add_from_sender(request, Action::Deployment(deployment.clone(), action));
        }
        self.read_auto_revert(status.job.as_ref(), deployment, request);
    }

    pub(super) fn read_promotion(&mut self, promote: &DeploymentPromote<'_>, request: &Request<'_>) {
        self.mark_effect_unknown(request);
        let deployment = self.resolve_deployment(&promote.deployment_id, promote.eval.as_ref(), request);
        if request.is_internal() {
            self.add(Sender::Server, Action::Deployment(deployment, DeploymentAction::AutoPromoted));
        } else {
            self.add_from_sender(request, Action::Deployment(deployment, DeploymentAction::Promoted));
        }
    }

    pub(super) fn read_deployment_health(&mut self, health: &DeploymentAllocHealth<'_>, request: &Request<'_>) {
        let deployment = self.resolve_deployment(&health.deployment_id, health.eval.as_ref(), request);
        let action = DeploymentAction::Health { healthy: health.healthy.len(), unhealthy: health.unhealthy.len() };
        self.add_from_sender(request, Action::Deployment(deployment.clone(), action));
        self.read_auto_revert(health.job.as_ref(), deployment, request);
    }

    /// Adds the revert of a job by its failed deployment. `job` is the version that the request puts back, if any.
    fn read_auto_revert(&mut self, job: Option<&JobBody<'_>>, deployment: JobPart, request: &Request<'_>) {
        let Some(job) = job else { return };
        if request.replayed.is_none() {
            let spec = Some(Origin { source: Source::Entry(self.at.index), offset: job.at });
            let inferred = Prior::Present(Some(InferredJob { at: self.at.index, spec, is_stopped: job.stop }));
            self.inferred.jobs.insert(JobKey::canonical(&job.namespace, &job.id), inferred);
        }
        self.add(Sender::Server, Action::Deployment(deployment, DeploymentAction::Reverted { to: job.version }));
    }

    /// Adds the acts for deployments that start or end in a replayed entry.
    pub(super) fn read_deployment_lifecycles(&mut self, entry: &Replayed<'_>) {
        for row in &entry.net.deployments {
            let Some(after) = row.after else { continue };
            let action = match row.before {
                None => Some(DeploymentAction::Started { version: after.job_version }),
                Some(before) if before.status != after.status => ended(after.status.as_str(), &after.description),
                Some(_) => None,
            };
            if let Some(action) = action {
                self.add(Sender::Server, Action::Deployment(JobPart::of(&after.id, &after.job), action));
            }
        }
    }

    /// Adds the acts for deployments that start or end in a request that has no state.
    pub(super) fn read_carried_deployments(&mut self, request: &Request<'_>) {
        let (new, updates) = match request.message {
            Message::ApplyPlanResults(plan) => (plan.deployment.as_ref(), plan.deployment_updates.as_slice()),
            Message::JobRegister(register) => (register.deployment.as_ref(), &[][..]),
            Message::DeploymentStatusUpdate(status) => (None, std::slice::from_ref(&status.update)),
            Message::DeploymentAllocHealth(health) => (None, health.update.as_slice()),
            _ => return,
        };
        if let Some(new) = new {
            let id = Id::new(&new.id);
            let job = JobKey::canonical(&new.namespace, &new.job_id);
            if self.inferred.statuses.insert(id.clone(), Word::new(&new.status)).is_none() {
                let action = DeploymentAction::Started { version: new.job_version };
                self.add(Sender::Server, Action::Deployment(JobPart::of(&id, &job), action));
            }
            self.inferred.owners.insert(id, job);
        }
        for update in updates {
            let deployment = self.resolve_deployment(&update.deployment_id, None, request);
            let before = self.inferred.statuses.insert(deployment.id.clone(), Word::new(&update.status));
            let has_changed = before.is_none_or(|status| status.as_str() != update.status);
            if has_changed && let Some(action) = ended(&update.status, &update.status_description) {
                self.add(Sender::Server, Action::Deployment(deployment, action));
            }
        }
    }
}

/// Returns the action for the end of a deployment. It returns `None` while the deployment runs, and also if somebody
/// ended it, because that request has an act of its own.
pub(super) fn ended(status: &str, description: &str) -> Option<DeploymentAction> {
    let is_end = DeploymentStatus::named(status).has_ended() && !description.starts_with(MARKED_PREFIX);
    is_end.then(|| DeploymentAction::Ended { status: Word::new(status), description: description.to_owned() })
}
