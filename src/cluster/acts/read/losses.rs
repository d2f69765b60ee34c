//! The allocations that a job loses with a node, and the return of a system job to that node.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use super::context::AllocContext;
use super::requests::Request;
use super::{ActReader, is_placement};
use crate::cluster::acts::parent_by_name;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{Act, Action, JobAction, JobTarget, NodeAction, NodeLoss, ObjectRef, TargetKind};
use crate::cluster::model::statuses::{
    ClientStatus, DesiredStatus, HasAllocStatus, HasJobType, JobType, NodeEligibility,
};
use crate::entry::body::alloc::{AllocBody, ApplyPlanResults, DesiredTransitions};
use crate::entry::message::Message;
use crate::fsm::id::Id;
use crate::fsm::row::Alloc;
use crate::fsm::state::State;
use crate::types::JobKey;

#[derive(Default)]
pub(super) struct NodeLosses {
    /// The allocations that a drain has marked. The plan that stops them does not name the drain.
    drained: HashSet<Id>,
    /// By node, the system jobs that lost their allocations on it and have got none since.
    absent: HashMap<Id, BTreeSet<JobKey>>,
}

impl NodeLosses {
    /// Adds the system jobs whose allocations on a node were all lost or told to migrate.
    pub fn learn(&mut self, state: &State) {
        for job in state.jobs().filter(|job| job.job_type() == JobType::System && !job.stop) {
            let allocs = || state.allocs_of(&job.key);
            let served: HashSet<&Id> = allocs().filter(|a| !a.is_terminal()).map(|alloc| &alloc.node_id).collect();
            let was_lost =
                |alloc: &Alloc| alloc.client_status() == ClientStatus::Lost || alloc.transition.migrate == Some(true);
            for alloc in allocs().filter(|alloc| was_lost(alloc) && !served.contains(&alloc.node_id)) {
                self.absent.entry(alloc.node_id.clone()).or_default().insert(job.key.clone());
            }
        }
    }

    pub fn forget_unused(&mut self, state: &State) {
        self.drained.retain(|id| state.alloc(id).is_some_and(|alloc| !alloc.is_terminal()));
        self.absent.retain(|node, jobs| {
            jobs.retain(|key| state.job(key).is_some());
            !jobs.is_empty() && state.node(node).is_some()
        });
    }

    /// The system jobs that could return to a node after this action.
    pub fn awaiting(&self, node: &Id, action: &NodeAction) -> Vec<ObjectRef> {
        let is_usable_again = match action {
            NodeAction::Back | NodeAction::Rejoined { is_back: true, .. } => true,
            NodeAction::DrainDisabled { is_eligible, .. } => *is_eligible,
            NodeAction::Eligibility(eligibility) => {
                NodeEligibility::named(eligibility.as_str()) == NodeEligibility::Eligible
            }
            _ => false,
        };
        self.absent.get(node).filter(|_| is_usable_again).into_iter().flatten().map(ObjectRef::of_job).collect()
    }

    fn end_absence(&mut self, node: &Id, job: &JobKey) -> bool {
        self.absent.get_mut(node).is_some_and(|jobs| jobs.remove(job))
    }
}

impl ActReader<'_> {
    /// These acts come last in their entry, so the IDs of the others do not depend on them.
    pub(super) fn node_losses(&mut self, request: &Request<'_>) {
        match request.message {
            Message::AllocUpdateDesiredTransition(transitions) => self.marked_by_drain(transitions),
            Message::ApplyPlanResults(plan) => {
                self.lost_allocs(plan, request);
                self.placed_again(plan, request);
            }
            Message::JobDeregister(stop) => {
                let job = JobKey::canonical(&stop.namespace, &stop.job_id);
                self.losses.absent.values_mut().for_each(|jobs| _ = jobs.remove(&job));
            }
            _ => {}
        }
    }

    fn marked_by_drain(&mut self, transitions: &DesiredTransitions<'_>) {
        if transitions.evals.iter().any(|eval| eval.triggered_by == "node-drain") {
            self.losses.drained.extend(transitions.allocs.0.iter().map(|(id, _)| Id::new(id)));
        }
    }

    fn lost_allocs(&mut self, plan: &ApplyPlanResults<'_>, request: &Request<'_>) {
        let mut lost: BTreeMap<_, Vec<Id>> = BTreeMap::new();
        for body in plan.stopped.iter().chain(&plan.updated).chain(&plan.allocs) {
            let Some(how) = self.loss(body, request) else { continue };
            let alloc = self.alloc(&body.id, request);
            // A periodic or dispatched run has a line for its end.
            let Some(job) = alloc.job.filter(|job| parent_by_name(job).is_none()) else { continue };
            let host = self.context(&alloc.id, request);
            let is_system = host.as_ref().is_some_and(|host| host.is_system);
            lost.entry((job, host.map(|host| host.node), how, is_system)).or_default().push(alloc.id);
        }
        for ((job, node, how, is_system), mut allocs) in lost {
            allocs.sort();
            // The allocations of a disconnected node can still run, and need no new placement.
            let is_absent = is_system && how != NodeLoss::Disconnected;
            if let Some(node) = node.clone().filter(|_| is_absent) {
                self.losses.absent.entry(node).or_default().insert(job.clone());
            }
            let action = JobAction::LostAllocs { node: node.as_ref().map(|id| self.node(id)), how, allocs, is_absent };
            self.on_node(job, node.as_ref(), action);
        }
    }

    /// How a plan takes the allocation from its job, if its node is the reason.
    fn loss(&mut self, body: &AllocBody<'_>, request: &Request<'_>) -> Option<NodeLoss> {
        let how = match body.client_status() {
            ClientStatus::Lost => NodeLoss::Down,
            ClientStatus::Disconnected => NodeLoss::Disconnected,
            ClientStatus::Failed | ClientStatus::Complete => return None,
            // A plan lists its stops without a desired status.
            _ if body.desired_status() == DesiredStatus::Run || self.losses.drained.is_empty() => return None,
            _ => self.losses.drained.remove(&Id::new(&body.id)).then_some(NodeLoss::Drained)?,
        };
        let id = Id::new(&body.id);
        let is_news = match request.replayed {
            Some(entry) => {
                let before = entry.net.allocs.iter().find(|row| *row.key == id).and_then(|row| row.before);
                before.is_some_and(|before| {
                    !before.is_terminal()
                        && (how, before.client_status()) != (NodeLoss::Disconnected, ClientStatus::Disconnected)
                })
            }
            None => self.inferred.losses.insert(id, how) != Some(how),
        };
        is_news.then_some(how)
    }

    fn placed_again(&mut self, plan: &ApplyPlanResults<'_>, request: &Request<'_>) {
        for body in plan.updated.iter().chain(&plan.allocs).filter(|body| is_placement(body)) {
            let alloc = Id::new(&body.id);
            let node = Id::new(&body.node_id);
            if request.replayed.is_none() {
                let context = AllocContext::of_placement(body, body.job.as_ref().or(plan.job.as_ref()), self.at.index);
                self.inferred.contexts.insert(alloc.clone(), context);
            }
            let job = JobKey::canonical(&body.namespace, &body.job_id);
            if self.losses.end_absence(&node, &job) {
                self.on_node(job, Some(&node), JobAction::BackOnNode { node: self.node(&node), alloc });
            }
        }
    }

    fn on_node(&mut self, key: JobKey, node: Option<&Id>, action: JobAction) {
        let related = node.map(|id| ObjectRef::by_id(TargetKind::Node, id)).into_iter().collect();
        let act = Act::new(self.at, Sender::Server, Action::Job(JobTarget { key, parent: None }, action));
        self.push(Act { related, ..act });
    }
}
