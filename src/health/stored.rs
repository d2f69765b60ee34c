//! Reads the parts of rows that the state leaves in the log or the snapshot.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::hash::Hash;
use std::rc::Rc;
use std::sync::Arc;

use super::node_pool;
use crate::acts::revealed_values::SecretValues;
use crate::entry::redact::CredentialVariables;
use crate::entry::wire::Wire;
use crate::evidence::msgpack::Reader;
use crate::fsm::row::{Job, Origin};
use crate::fsm::state::State;
use crate::model::JobModel;
use crate::model::dependencies::{FacilityNeed, JobOffer, services_needed};
use crate::model::memory::TaskMemory;
use crate::model::needs::JobNeeds;
use crate::model::resources::ResourceAmounts;
use crate::model::scheduler::SchedulerRules;
use crate::model::settings::{GroupSettings, RescheduleLimit, groups_without_reschedule_limit};
use crate::rows::bodies::{self, Body};
use crate::rows::{Bodies, Row, RowError, StateRow, canonical};
use crate::types::Index;

pub struct StoredValues<'b> {
    bodies: &'b dyn Bodies,
    /// The credentials that are attached to the rows of jobs. They must be learned before a row is built.
    pub variables: CredentialVariables,
    pub secret_values: SecretValues,
    /// This must be set before the first demand is read.
    pub scheduler: SchedulerRules,
    jobs: Cache<Origin, Option<Rc<Row>>, 256>,
    versions: Cache<(Origin, Index), Option<Rc<Row>>, 256>,
    demands: Cache<(Origin, Arc<str>), Option<ResourceAmounts>>,
    settings: Cache<(Origin, Arc<str>), Option<Rc<GroupSettings>>>,
    /// For each job, the groups whose reschedule policy is unlimited.
    unlimited_groups: Cache<Origin, Rc<[String]>>,
    offers: Cache<Origin, Rc<[JobOffer]>>,
    named_services: Cache<Origin, Rc<[FacilityNeed]>>,
    unknown_pool_settings: Cache<Origin, bool>,
    has_failed: Cell<bool>,
}

/// A cache that forgets everything when it is full.
pub struct Cache<K, V, const CAPACITY: usize = 4096>(RefCell<HashMap<K, V>>);

impl<K, V, const CAPACITY: usize> Default for Cache<K, V, CAPACITY> {
    fn default() -> Self {
        Cache(RefCell::default())
    }
}

impl<K: Eq + Hash, V: Clone, const CAPACITY: usize> Cache<K, V, CAPACITY> {
    pub fn get(&self, key: K, read: impl FnOnce() -> V) -> V {
        let mut values = self.0.borrow_mut();
        if values.len() >= CAPACITY && !values.contains_key(&key) {
            values.clear();
        }
        values.entry(key).or_insert_with(read).clone()
    }
}

/// Empty if it cannot be read.
pub struct StoredValue(Option<Body>);

impl StoredValue {
    fn reader(&self) -> Option<Reader<'_>> {
        self.0.as_ref().map(|body| Reader::at(&body.bytes, body.offset))
    }

    pub fn read<'v, T: Wire<'v> + Default>(&'v self) -> T {
        self.0.as_ref().map(|body| read_at(&body.bytes, body.offset as u64)).unwrap_or_default()
    }
}

pub fn read_at<'v, T: Wire<'v> + Default>(data: &'v [u8], offset: u64) -> T {
    T::read(&mut Reader::at(data, usize::try_from(offset).unwrap_or(usize::MAX))).unwrap_or_default()
}

impl<'b> StoredValues<'b> {
    pub fn new(bodies: &'b dyn Bodies) -> Self {
        StoredValues {
            bodies,
            variables: CredentialVariables::default(),
            secret_values: SecretValues::Hidden,
            scheduler: SchedulerRules::default(),
            jobs: Cache::default(),
            versions: Cache::default(),
            demands: Cache::default(),
            settings: Cache::default(),
            unlimited_groups: Cache::default(),
            offers: Cache::default(),
            named_services: Cache::default(),
            unknown_pool_settings: Cache::default(),
            has_failed: Cell::new(false),
        }
    }

    pub fn value(&self, origin: impl Into<Option<Origin>>) -> StoredValue {
        StoredValue(origin.into().and_then(|origin| self.body(origin).ok()))
    }

    /// A job as it was submitted.
    pub fn job(&self, origin: Origin) -> Option<Rc<Row>> {
        self.jobs.get(origin, || self.with_variables(canonical::job_of(origin, None, self)))
    }

    /// Returns a version of a job as the state has it. Its status and its flag `Stable` can be out of date.
    pub fn version(&self, job: &Arc<Job>) -> Option<Rc<Row>> {
        self.versions
            .get((job.origin, job.job_modify_index), || self.with_variables(StateRow::Job(job.clone()).build(self)))
    }

    fn with_variables(&self, job: Result<Row, RowError>) -> Option<Rc<Row>> {
        Some(Rc::new(self.variables.attach(job.ok()?)))
    }

    pub fn learn_variables(&mut self, state: &State) {
        self.variables.follow_state(state, self.bodies);
    }

    /// Returns what one allocation of a group asks for, or `None` if the job cannot be read.
    pub fn demand(&self, job: Origin, group: &Arc<str>) -> Option<ResourceAmounts> {
        self.demands.get((job, group.clone()), || Some(self.demand_in(&*self.job(job)?, group)))
    }

    /// Returns what one allocation of a group asks for. A version that lacks the group asks for nothing.
    pub fn demand_in(&self, job: &Row, group: &str) -> ResourceAmounts {
        JobModel::of(job).group(group).map(|group| ResourceAmounts::of_group(group, self.scheduler)).unwrap_or_default()
    }

    /// Returns `None` if the job cannot be read, or lacks the group.
    pub fn settings(&self, job: Origin, group: &Arc<str>) -> Option<Rc<GroupSettings>> {
        self.settings
            .get((job, group.clone()), || GroupSettings::of(JobModel::of(&*self.job(job)?).group(group)?).map(Rc::new))
    }

    /// Returns `None` if the group is rescheduled without limit, or if the job cannot be read.
    pub fn reschedule_limit(&self, job: Origin, group: &Arc<str>) -> Option<RescheduleLimit> {
        let read = || self.value(job).reader().into_iter().flat_map(groups_without_reschedule_limit).collect();
        if self.unlimited_groups.get(job, read).iter().any(|name| **name == **group) {
            return None;
        }
        self.settings(job, group)?.reschedule_limit()
    }

    /// Returns the memory that a task has in the allocation with this name.
    pub fn task_memory(&self, job: Origin, alloc: &str, task: &str) -> Option<TaskMemory> {
        Some(JobModel::of(&*self.job(job)?).task(&self.needs(job).group_of_alloc(alloc)?.name, task)?.memory())
    }

    pub fn needs(&self, job: impl Into<Option<Origin>>) -> Rc<JobNeeds> {
        Rc::new(self.value(job).reader().map_or(JobNeeds::UNKNOWN, JobNeeds::decode))
    }

    /// The row does not enter the cache of jobs, because the credentials of its variables may not be known yet.
    pub fn offers(&self, job: Origin) -> Rc<[JobOffer]> {
        let read = || canonical::job_of(job, None, self).map(|row| JobModel::of(&row).offers());
        self.offers.get(job, || read().unwrap_or_default().into())
    }

    /// Returns the services that any task of a job names.
    pub fn named_services(&self, job: Origin) -> Rc<[FacilityNeed]> {
        let read = || self.job(job).map(|row| services_needed(JobModel::of(&row).tasks()));
        self.named_services.get(job, || read().unwrap_or_default().into())
    }

    pub fn has_unknown_pool_setting(&self, pool: Origin) -> bool {
        let read =
            || bodies::object(self, "NodePool", Some(pool)).is_ok_and(|row| node_pool::has_unknown_setting(&row));
        self.unknown_pool_settings.get(pool, read)
    }

    pub fn was_all_readable(&self) -> bool {
        !self.has_failed.get()
    }
}

impl Bodies for StoredValues<'_> {
    fn body(&self, origin: Origin) -> Result<Body, RowError> {
        self.bodies.body(origin).inspect_err(|_| self.has_failed.set(true))
    }
}
