//! Reads the acts for allocations that a job loses with a node, and for the return of a system job to that node.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use super::context::AllocContext;
use super::requests::Request;
use super::{ActReader, is_placement};
use crate::cluster::acts::parent_by_name;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::stops::StopReason;
use crate::cluster::acts::{Act, Action, JobAction, JobTarget, NodeAction, NodeLoss, ObjectRef, TargetKind};
use crate::cluster::model::statuses::{
    ClientStatus, DesiredStatus, HasAllocStatus, HasJobType, JobType, NodeEligibility,
};
use crate::entry::body::alloc::{AllocBody, ApplyPlanResults};
use crate::entry::message::Message;
use crate::fsm::id::Id;
use crate::fsm::row::Alloc;
use crate::fsm::state::State;
use crate::types::JobKey;

/// An allocation's job and node, and how it was lost. The allocations of a plan that agree in these share one act.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct LossGroup {
    job: JobKey,
    node: Option<Id>,
    how: NodeLoss,
    is_system: bool,
}

#[derive(Default)]
pub(super) struct NodeLosses {
    /// For each node, the system jobs that lost their allocations on it and have not got a new one since.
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
        self.absent.retain(|node, jobs| {
            jobs.retain(|key| state.job(key).is_some());
            !jobs.is_empty() && state.node(node).is_some()
        });
    }

    /// Returns the system jobs that could return to a node after this action.
    pub fn awaiting(&self, node: &Id, action: &NodeAction) -> Vec<ObjectRef> {
        let is_usable_again = match action {
            NodeAction::Back | NodeAction::Rejoined { is_back: true, .. } => true,
            NodeAction::DrainDisabled { is_eligible, .. } => *is_eligible,
            NodeAction::Eligibility(eligibility) => {
                NodeEligibility::named(eligibility.as_str()) == NodeEligibility::Eligible
            }
            _ => false,
        };
        match self.absent.get(node) {
            Some(jobs) if is_usable_again => jobs.iter().map(ObjectRef::of_job).collect(),
            _ => Vec::new(),
        }
    }

    fn end_absence(&mut self, node: &Id, job: &JobKey) -> bool {
        self.absent.get_mut(node).is_some_and(|jobs| jobs.remove(job))
    }
}

impl ActReader<'_> {
    /// Adds the acts for lost allocations and returning system jobs. They come last in their entry, so that the IDs of
    /// the other acts do not depend on them.
    pub(super) fn read_node_losses(&mut self, request: &Request<'_>) {
        match request.message {
            Message::ApplyPlanResults(plan) => {
                self.read_lost_allocs(plan, request);
                self.read_placements(plan, request);
            }
            Message::JobDeregister(stop) => {
                let job = JobKey::canonical(&stop.namespace, &stop.job_id);
                for jobs in self.losses.absent.values_mut() {
                    jobs.remove(&job);
                }
            }
            _ => {}
        }
    }

    fn read_lost_allocs(&mut self, plan: &ApplyPlanResults<'_>, request: &Request<'_>) {
        let mut lost: BTreeMap<LossGroup, Vec<Id>> = BTreeMap::new();
        for body in plan.stopped.iter().chain(&plan.updated).chain(&plan.allocs) {
            let Some(how) = self.note_loss(body, request) else { continue };
            let alloc = self.resolve_alloc(&body.id, request);
            // A periodic or dispatched run gets an act for its end instead.
            let Some(job) = alloc.job.filter(|job| parent_by_name(job).is_none()) else { continue };
            let context = self.alloc_context(&alloc.id, request);
            let is_system = context.as_ref().is_some_and(|context| context.is_system);
            let node = context.map(|context| context.node);
            lost.entry(LossGroup { job, node, how, is_system }).or_default().push(alloc.id);
        }
        for (LossGroup { job, node, how, is_system }, mut allocs) in lost {
            allocs.sort();
            // The allocations of a disconnected node can still run, and need no new placement.
            let is_absent = is_system && how != NodeLoss::Disconnected;
            if is_absent && let Some(node) = &node {
                self.losses.absent.entry(node.clone()).or_default().insert(job.clone());
            }
            let action = JobAction::LostAllocs { node: node.as_ref().map(|id| self.node(id)), how, allocs, is_absent };
            self.add_job_act_on_node(job, node.as_ref(), action);
        }
    }

    /// Returns how a plan takes the allocation from its job, if its node is the reason and the loss is new.
    fn note_loss(&mut self, body: &AllocBody<'_>, request: &Request<'_>) -> Option<NodeLoss> {
        let how = match body.client_status() {
            ClientStatus::Lost => NodeLoss::Down,
            ClientStatus::Disconnected => NodeLoss::Disconnected,
            ClientStatus::Failed | ClientStatus::Complete => return None,
            // A plan lists its stops without a desired status.
            _ if body.desired_status() == DesiredStatus::Run => return None,
            _ if self.stop_reason(body, request) == StopReason::Drain => NodeLoss::Drained,
            _ => return None,
        };
        let id = Id::new(&body.id);
        let is_new = match request.replayed {
            Some(entry) => {
                let before = entry.net.allocs.iter().find(|row| *row.key == id).and_then(|row| row.before);
                before.is_some_and(|before| {
                    let is_still_disconnected =
                        how == NodeLoss::Disconnected && before.client_status() == ClientStatus::Disconnected;
                    !before.is_terminal() && !is_still_disconnected
                })
            }
            None => self.inferred.losses.insert(id, how) != Some(how),
        };
        is_new.then_some(how)
    }

    /// Adds an act for each system job that a plan returns to a node. For an unreplayed entry, it also notes the
    /// context of every placement.
    fn read_placements(&mut self, plan: &ApplyPlanResults<'_>, request: &Request<'_>) {
        for body in plan.updated.iter().chain(&plan.allocs).filter(|body| is_placement(body)) {
            let alloc = Id::new(&body.id);
            let node = Id::new(&body.node_id);
            if request.replayed.is_none() {
                let context = AllocContext::of_placement(body, body.job.as_ref().or(plan.job.as_ref()), self.at.index);
                self.inferred.contexts.insert(alloc.clone(), context);
            }
            let job = JobKey::canonical(&body.namespace, &body.job_id);
            if self.losses.end_absence(&node, &job) {
                self.add_job_act_on_node(job, Some(&node), JobAction::BackOnNode { node: self.node(&node), alloc });
            }
        }
    }

    /// Adds an act on a job that is also in the history of the node.
    fn add_job_act_on_node(&mut self, key: JobKey, node: Option<&Id>, action: JobAction) {
        let related = node.map(|id| ObjectRef::by_id(TargetKind::Node, id)).into_iter().collect();
        let act = Act::new(self.at, Sender::Server, Action::Job(JobTarget { key, parent: None }, action));
        self.push(Act { related, ..act });
    }
}
