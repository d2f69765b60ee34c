//! Turns a request into acts. An act comes from the entry alone; the state, where there is one, adds detail.

use super::{ActReader, jobs, storage};
use crate::cluster::acts::carried;
use crate::cluster::acts::object::{self, ClusterObject};
use crate::cluster::acts::senders::{self, Sender};
use crate::cluster::acts::{Action, ClusterAction, Effect, JobAction, NodeAction, RefusedRequest, Scope};
use crate::entry::message::Message;
use crate::evidence::Record;
use crate::fsm::id::Word;
use crate::fsm::outcome::{Outcome, Refusal};
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::types::JobKey;

/// A command in the log.
#[derive(Clone, Copy)]
pub(super) struct Request<'a> {
    pub record: &'a Record<'a>,
    pub message: &'a Message<'a>,
    /// This is `None` if there was no state to apply the request to.
    pub replayed: Option<&'a Replayed<'a>>,
}

impl<'a> Request<'a> {
    /// Returns the state after the request.
    pub fn state(&self) -> Option<&'a State> {
        self.replayed.map(|entry| entry.state)
    }

    pub fn is_internal(&self) -> bool {
        senders::is_internal(self.record.data)
    }

    /// Reads a text field that the decoded message lacks, from the map at `offset`.
    pub fn text_at(&self, offset: u64, name: &str) -> String {
        senders::text_at(self.record.data, offset, name.as_bytes()).unwrap_or_default().into_owned()
    }
}

impl ActReader<'_> {
    pub(super) fn sender(&self, request: &Request<'_>) -> Sender {
        self.senders.of_entry(Some(request.message), request.record.data)
    }

    /// Adds an act of the request's sender.
    pub(super) fn add_from_sender(&mut self, request: &Request<'_>, action: Action) {
        self.add(self.sender(request), action);
    }

    /// Adds all acts of a request: what the sender asked for, what followed from it, and its refusal.
    pub(super) fn read_request(&mut self, request: &Request<'_>) {
        let Some(entry) = request.replayed else {
            self.read_requested_change(request);
            self.read_carried_lifecycles(request);
            return self.close_entry(request);
        };
        match &entry.step.outcome {
            Outcome::Applied | Outcome::AppliedWithout(_) | Outcome::PartiallyApplied(_) => {
                // The replay can be unsure whether one of these requests failed. A deployment that marks a pruned
                // version as stable is not among them, because it succeeds in any case.
                let can_fail = matches!(
                    request.message,
                    Message::JobVersionTag(_) | Message::JobStability(_) | Message::VolumeClaimDelete(_)
                );
                if can_fail && entry.doubt().is_some_and(|doubt| doubt.concerns_outcome()) {
                    self.effect = Effect::Unknown;
                }
                self.read_requested_change(request);
                self.read_dropped_volumes(request, entry);
                self.read_lifecycles(request, entry);
                self.read_plugin_lifecycles(request, entry);
                self.close_entry(request);
            }
            // Old servers log the error of a namespace's deletion, but do not return it.
            Outcome::NoEffect(error) if matches!(request.message, Message::NamespaceDelete(_)) => {
                self.add_refusal(request, entry, &Refusal(error.clone()));
            }
            Outcome::NoEffect(_) => {
                self.effect = Effect::Nothing;
                self.read_requested_change(request);
            }
            _ => {}
        }
        if let Outcome::Refused(error) | Outcome::PartiallyApplied(error) = &entry.step.outcome {
            self.add_refusal(request, entry, error);
        }
    }

    /// Adds the acts that come last in an entry.
    fn close_entry(&mut self, request: &Request<'_>) {
        self.note_answers(request);
        if self.scope < Scope::Job {
            return;
        }
        self.read_node_losses(request);
        self.note_stops(request);
        for act in std::mem::take(&mut self.closing_acts) {
            self.push(act);
        }
        if self.scope == Scope::Object {
            self.read_removals(request);
        }
    }

    fn add_refusal(&mut self, request: &Request<'_>, entry: &Replayed<'_>, error: &Refusal) {
        let (facts, _) = carried::facts(request.record);
        let job =
            facts.jobs.first().and_then(|job| Some(JobKey::canonical(job.namespace.as_deref()?, job.job.as_deref()?)));
        let is_stale_scaling = match (request.message, job.as_ref().and_then(|key| entry.state.job(key))) {
            (Message::JobRegister(register), Some(stored)) => jobs::is_stale_scaling(register, stored),
            _ => false,
        };
        let object = match (request.message, &*object::writes(request.message, self.at.index)) {
            (Message::CsiVolumeClaim(claim), _) => Some(storage::claimed_volume(claim)),
            (_, [only]) => Some(ClusterObject::new(only.id.kind, &only.id.key, None)),
            _ => None,
        };
        let sender = self.sender(request);
        // The part of a request that was applied has an act already.
        let is_by_user = !matches!(entry.step.outcome, Outcome::PartiallyApplied(_))
            && (sender.is_user()
                || matches!(
                    request.message,
                    Message::JobRegister(_)
                        | Message::JobDeregister(_)
                        | Message::HostVolumeDelete(_)
                        | Message::NamespaceUpsert(_)
                ));
        let error = error.to_string();
        self.add(sender, Action::Refused(RefusedRequest { error, job, object, is_by_user, is_stale_scaling }));
    }

    /// Adds the acts for what the sender asked for.
    fn read_requested_change(&mut self, request: &Request<'_>) {
        match request.message {
            Message::JobRegister(register) => self.read_job_register(register, request),
            Message::JobDeregister(stop) => {
                let action = if stop.purge { JobAction::Purged } else { JobAction::Stopped };
                self.read_job_deregister(JobKey::canonical(&stop.namespace, &stop.job_id), action, request);
            }
            Message::JobBatchDeregister(batch) => {
                for (job, _) in &batch.jobs.0 {
                    self.read_job_deregister(JobKey::canonical(&job.namespace, &job.id), JobAction::Collected, request);
                }
            }
            Message::JobStability(mark) => {
                let action = JobAction::Stability { version: mark.job_version, is_stable: mark.stable };
                self.add_job_act(JobKey::canonical(&mark.namespace, &mark.job_id), action, request);
            }
            Message::JobVersionTag(apply) => {
                self.mark_effect_unknown(request);
                let version = (!apply.latest).then_some(apply.version);
                let action = match &apply.tag {
                    Some(tag) => JobAction::Tagged { version, name: tag.name.to_string() },
                    None => JobAction::Untagged(apply.name.to_string()),
                };
                self.add_job_act(JobKey::canonical(&apply.namespace, &apply.job_id), action, request);
            }
            Message::ScalingEventRegister(register) => self.read_scaling_event(register, request),
            Message::EvalUpdate(update) => {
                for eval in &update.evals {
                    self.read_resubmission(eval, request);
                }
            }
            Message::AllocUpdateDesiredTransition(transitions) => self.read_transitions(transitions, request),
            Message::DeploymentStatusUpdate(update) => self.read_deployment_status(update, request),
            Message::DeploymentPromote(promote) => self.read_promotion(promote, request),
            Message::DeploymentAllocHealth(health) => self.read_deployment_health(health, request),
            Message::ReconcileJobSummaries(_) => {
                self.add_from_sender(request, Action::Cluster(ClusterAction::Reconciled));
            }
            Message::EvalDelete(delete) if delete.user_initiated || !delete.filter.is_empty() => {
                self.add_from_sender(request, Action::Cluster(ClusterAction::EvalsDeleted));
            }
            Message::NodeRegister(register) => {
                if let Some(node) = &register.node {
                    self.read_node_register(node, request);
                }
            }
            Message::NodeUpdateStatus(update) => self.read_node_status(update, request),
            Message::NodeUpdateDrain(update) => self.read_node_drain(update, request),
            Message::ApplyPlanResults(plan) => {
                for node in &plan.ineligible_nodes {
                    self.add_plans_rejected(node);
                }
            }
            Message::BatchNodeUpdateDrain(batch) => {
                for (node, _) in &batch.updates.0 {
                    self.add_node_act(node, NodeAction::DrainFinished, request);
                }
            }
            Message::NodeUpdateEligibility(update) => {
                self.add_node_act(&update.node_id, NodeAction::Eligibility(Word::new(&update.eligibility)), request);
            }
            Message::NodeDeregister(purge) => self.read_node_removal(&purge.node_id, NodeAction::Purged, request),
            Message::NodeBatchDeregister(batch) => {
                for node in &batch.node_ids {
                    self.read_node_removal(node, NodeAction::Collected, request);
                }
            }
            Message::CsiVolumeClaim(claim) => {
                self.mark_effect_unknown(request);
                self.read_claim(claim, request);
            }
            Message::CsiVolumeClaimBatch(batch) => {
                for claim in &batch.claims {
                    self.read_claim(claim, request);
                }
            }
            _ => self.read_object_writes(request),
        }
    }

    /// Marks the effect of an unreplayed request as unknown. It is called for requests that the state machine often
    /// refuses.
    pub(super) fn mark_effect_unknown(&mut self, request: &Request<'_>) {
        if request.replayed.is_none() {
            self.effect = Effect::Unknown;
        }
    }
}
