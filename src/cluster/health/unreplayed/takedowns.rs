//! Finds the *takedowns* in entries without a state: the requests that stopped a job, purged it or scaled it to 0. It
//! says whether each such job was working, and which services went with it.

use std::mem::take;

use foldhash::{HashMap, HashSet};

use super::owners::DeletedRegistrations;
use crate::cluster::acts::parent_by_name;
use crate::cluster::health::stored::{StoredValues, read_at};
use crate::cluster::health::{HealthRecord, Mark, TrackedRequest};
use crate::cluster::model::dependencies::JobOffer;
use crate::cluster::model::registrations::{possible_service_names, registered_alloc};
use crate::cluster::model::statuses::{HasJobType, JobType};
use crate::entry::body::alloc::ApplyPlanResults;
use crate::entry::body::details::ServiceDetails;
use crate::entry::body::job::JobBody;
use crate::entry::body::service::{ServiceBody, ServiceDeleteById};
use crate::entry::message::Message;
use crate::fsm::id::Id;
use crate::fsm::row::{Origin, Source};
use crate::fsm::state::State;
use crate::types::{Index, JobKey};

#[derive(Default)]
pub(super) struct UnreplayedTakedowns {
    /// The jobs without a parent that a request has named.
    jobs: HashMap<JobKey, RequestedJob>,
    /// The takedowns in the order of their entries.
    pub list: Vec<Takedown>,
    /// The job of each evaluation that a purge made. The plan for such an evaluation has no job.
    purge_evals: HashMap<Id, JobKey>,
    /// The allocations that are older than the log, and whose job a request has named.
    pub linked: HashSet<Id>,
    /// The registrations that were deleted for each allocation that is older than the log.
    pub registrations: HashMap<Id, DeletedRegistrations>,
}

#[derive(Default)]
struct RequestedJob {
    spec: Option<RequestedSpec>,
    /// The allocations that the job has got since its last takedown.
    allocs: Vec<Id>,
    /// The position of the job's takedown in the list, unless the job has been started since.
    takedown: Option<usize>,
}

/// A version of a job that a request carried.
#[derive(Clone, Copy)]
struct RequestedSpec {
    origin: Origin,
    job_type: JobType,
}

/// A request that left a job without any allocation to run.
pub(super) struct Takedown {
    pub job: JobKey,
    pub at: Mark,
    pub is_purge: bool,
    /// The allocations that are known to have belonged to the job.
    pub allocs: Vec<Id>,
    /// A working allocation was killed soon after this purge, but may have belonged to another job.
    pub may_have_killed: bool,
    spec: Option<RequestedSpec>,
    restarted: Option<Index>,
}

/// The takedown of a service or a system job that was working, or may have been.
pub struct WorkingTakedown {
    pub job: JobKey,
    pub at: Index,
    /// The entry that started the job again.
    pub restarted: Option<Index>,
    /// The allocation that was working may have belonged to another job.
    pub is_unconfirmed: bool,
}

impl RequestedSpec {
    fn of(job: &JobBody<'_>, entry: Index) -> Self {
        RequestedSpec { origin: Origin { source: Source::Entry(entry), offset: job.at }, job_type: job.job_type() }
    }
}

impl UnreplayedTakedowns {
    fn note_register(&mut self, body: &JobBody<'_>, now: Mark) {
        let key = JobKey::canonical(&body.namespace, &body.id);
        let job = self.jobs.entry(key.clone()).or_default();
        job.spec = Some(RequestedSpec::of(body, now.index));
        if body.stop || body.groups.iter().all(|group| group.count == 0) {
            self.take_down(key, now, false);
        } else if let Some(takedown) = job.takedown.take().and_then(|position| self.list.get_mut(position)) {
            takedown.restarted = Some(now.index);
        }
    }

    fn take_down(&mut self, key: JobKey, at: Mark, is_purge: bool) {
        let job = self.jobs.entry(key.clone()).or_default();
        if job.takedown.is_some() {
            return;
        }
        job.takedown = Some(self.list.len());
        let allocs = take(&mut job.allocs);
        let spec = job.spec;
        self.list.push(Takedown { job: key, at, is_purge, allocs, may_have_killed: false, spec, restarted: None });
    }

    fn note_plan(&mut self, plan: &ApplyPlanResults<'_>, entry: Index) {
        let key = match &plan.job {
            Some(body) if !body.parent_id.is_empty() => return,
            Some(body) => Some(JobKey::canonical(&body.namespace, &body.id)),
            None => self.purge_evals.get(&Id::new(&plan.eval_id)).cloned(),
        };
        let Some(key) = key else { return };
        let job = self.jobs.entry(key).or_default();
        if let Some(body) = &plan.job {
            job.spec = Some(RequestedSpec::of(body, entry));
        }
        let Some(takedown) = job.takedown.and_then(|position| self.list.get_mut(position)) else {
            job.allocs.extend(plan.updated.iter().map(|body| Id::new(&body.id)));
            return;
        };
        takedown.spec = takedown.spec.or(job.spec);
        for id in plan.stopped.iter().map(|body| Id::new(&body.id)) {
            takedown.allocs.push(id.clone());
            self.linked.insert(id);
        }
    }
}

impl HealthRecord {
    pub(super) fn note_unreplayed_takedowns(&mut self, request: TrackedRequest<'_>) {
        let now = self.now;
        let takedowns = &mut self.unreplayed.takedowns;
        match request.message {
            Message::JobRegister(register) => {
                if let Some(body) = register.job.as_ref().filter(|body| body.parent_id.is_empty()) {
                    takedowns.note_register(body, now);
                }
            }
            Message::JobDeregister(stop) => {
                let key = JobKey::canonical(&stop.namespace, &stop.job_id);
                if parent_by_name(&key).is_some() {
                    return;
                }
                if stop.purge
                    && let Some(eval) = &stop.eval
                {
                    takedowns.purge_evals.insert(Id::new(&eval.id), key.clone());
                }
                takedowns.take_down(key, now, stop.purge);
            }
            Message::ApplyPlanResults(plan) => takedowns.note_plan(plan, now.index),
            Message::ServiceUpsert(upsert) => {
                for service in &upsert.services {
                    self.note_registration(&service.body, request.data);
                }
            }
            Message::ServiceDeleteById(delete) => self.note_deregistration(delete),
            _ => {}
        }
    }

    fn note_registration(&mut self, service: &ServiceBody<'_>, data: &[u8]) {
        let alloc = Id::new(&service.alloc_id);
        if self.alloc(&alloc).placed.index == Index(0) && self.unreplayed.takedowns.linked.insert(alloc.clone()) {
            let key = JobKey::canonical(&service.namespace, &read_at::<ServiceDetails<'_>>(data, service.at).job_id);
            self.unreplayed.takedowns.jobs.entry(key).or_default().allocs.push(alloc);
        }
    }

    fn note_deregistration(&mut self, delete: &ServiceDeleteById<'_>) {
        let Some(alloc) = registered_alloc(&delete.id).map(Id::new) else { return };
        let tracked = self.alloc(&alloc);
        let was_replaced = tracked.stopped.is_some() && !self.unreplayed.takedowns.linked.contains(&alloc);
        if tracked.placed.index == Index(0) && !was_replaced {
            self.unreplayed.takedowns.registrations.entry(alloc).or_default().add(delete);
        }
    }

    /// Withdraws the services of the jobs that the state lacks, and returns the takedowns of working jobs in order. The
    /// record must have the allocations of the state, and must still have those that the state lacks.
    pub(in crate::cluster::health) fn judge_takedowns(
        &mut self,
        state: &State,
        stored: &StoredValues<'_>,
    ) -> Vec<WorkingTakedown> {
        let mut takedowns = take(&mut self.unreplayed.takedowns);
        takedowns.find_owners(self, state);
        let mut working = Vec::new();
        for takedown in &takedowns.list {
            if takedown.restarted.is_none() && state.job(&takedown.job).is_none() {
                let offers = self.offers_of(takedown, &takedowns, stored);
                // Declaring the offers and then none leaves them in the graph as withdrawn.
                self.graph.declare(&takedown.job, &offers, takedown.at);
                self.graph.declare(&takedown.job, &[], takedown.at);
            }
            let stored_type = || Some(state.job(&takedown.job)?.job_type());
            let job_type = takedown.spec.map(|spec| spec.job_type).or_else(stored_type);
            if job_type.is_some_and(|job_type| !job_type.is_long_running()) {
                continue;
            }
            let mut allocs = takedown.allocs.iter().chain(state.allocs_of(&takedown.job).map(|alloc| &alloc.id));
            let was_working = allocs.any(|id| {
                self.alloc(id).was_working_until(takedown.at.index)
                    && (job_type.is_some() || takedowns.looks_like_service(id, self))
            });
            if was_working || (takedown.may_have_killed && takedown.allocs.is_empty()) {
                let Takedown { job, at, restarted, .. } = takedown;
                let is_unconfirmed = !was_working;
                working.push(WorkingTakedown { job: job.clone(), at: at.index, restarted: *restarted, is_unconfirmed });
            }
        }
        working
    }

    /// Returns the services that a job provided. If no request carried the job, only the IDs of its registrations show
    /// them. If an ID can be read in several ways, a name that another job provides is left out.
    fn offers_of(
        &self,
        takedown: &Takedown,
        takedowns: &UnreplayedTakedowns,
        stored: &StoredValues<'_>,
    ) -> Vec<JobOffer> {
        if let Some(spec) = takedown.spec {
            return if spec.job_type.is_long_running() { stored.offers(spec.origin).to_vec() } else { Vec::new() };
        }
        let mut offers = Vec::new();
        let registrations = takedown.allocs.iter().filter_map(|alloc| takedowns.registrations.get(alloc));
        for id in registrations.flat_map(|deleted| &deleted.ids) {
            let names = possible_service_names(id);
            for name in &names {
                let offer = JobOffer::of_registration(&takedown.job.namespace, name);
                let is_certain = names.len() == 1 || **name == *takedown.job.id;
                if !offers.contains(&offer) && (is_certain || !self.graph.is_offered(&offer.dependency)) {
                    offers.push(offer);
                }
            }
        }
        offers
    }
}
