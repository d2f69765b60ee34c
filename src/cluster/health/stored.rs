//! Reads and caches the parts of rows that the state does not decode, such as the specification of a job.
//!
//! The state keeps only an [`Origin`] for those: the position of their bytes in the log or the snapshot.

use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;

use foldhash::HashSet;

use super::node_pool;
use super::traces::Reschedule;
use crate::cluster::acts::cache::Cache;
use crate::cluster::acts::job_secrets::{JobSecrets, JobSecretsCache};
use crate::cluster::acts::revealed_values::SecretValues;
use crate::cluster::model::JobModel;
use crate::cluster::model::dependencies::{DependencyNeed, JobOffer, services_needed};
use crate::cluster::model::memory::TaskMemory;
use crate::cluster::model::needs::JobNeeds;
use crate::cluster::model::resources::ResourceAmounts;
use crate::cluster::model::scheduler::{self, SchedulerRules};
use crate::cluster::model::settings::{GroupSettings, RescheduleLimit, groups_without_reschedule_limit};
use crate::entry::body::details::AllocDetails;
use crate::entry::redact::CredentialVariables;
use crate::entry::wire::Wire;
use crate::evidence::msgpack::Reader;
use crate::fsm::job_copies::JobCopies;
use crate::fsm::row::{Job, Origin};
use crate::fsm::state::State;
use crate::rows::bodies::{self, Body};
use crate::rows::{Bodies, Row, RowError, StateRow, canonical};
use crate::types::Index;

pub struct StoredValues<'b> {
    bodies: &'b dyn Bodies,
    /// The credentials that are attached to the rows of jobs. They must be learned before a row is built.
    pub variables: CredentialVariables,
    pub secret_values: SecretValues,
    /// The rules by which the demand of an allocation is computed. They must be set before the first demand is read.
    pub scheduler: SchedulerRules,
    /// Which jobs in the current state's snapshot are copies of each other. Without this, each copy is read by itself.
    pub copies: JobCopies,
    secrets: JobSecretsCache,
    needs: Cache<Origin, Rc<JobNeeds>, 256>,
    jobs: Cache<Origin, Option<Rc<Row>>, 256>,
    versions: Cache<(Origin, Index), Option<Rc<Row>>, 256>,
    /// A comparison with all nodes asks for the demands of all allocations, so this cache has no fixed capacity.
    demands: Cache<(Origin, Arc<str>), Option<ResourceAmounts>, { usize::MAX }>,
    settings: Cache<(Origin, Arc<str>), Option<Rc<GroupSettings>>>,
    /// For each job, the groups whose reschedule policy is unlimited.
    unlimited_groups: Cache<Origin, Rc<[String]>>,
    offers: Cache<Origin, Rc<[JobOffer]>>,
    named_services: Cache<Origin, Rc<[DependencyNeed]>>,
    unknown_pool_settings: Cache<Origin, bool>,
    reschedules: Cache<Origin, Rc<[Reschedule]>>,
    has_failed: Cell<bool>,
}

/// The bytes of one value. If they cannot be read, the value decodes to the default of its type.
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
            copies: JobCopies::default(),
            secrets: JobSecretsCache::default(),
            needs: Cache::default(),
            jobs: Cache::default(),
            versions: Cache::default(),
            demands: Cache::default(),
            settings: Cache::default(),
            unlimited_groups: Cache::default(),
            offers: Cache::default(),
            named_services: Cache::default(),
            unknown_pool_settings: Cache::default(),
            reschedules: Cache::default(),
            has_failed: Cell::new(false),
        }
    }

    pub fn value(&self, origin: impl Into<Option<Origin>>) -> StoredValue {
        StoredValue(origin.into().and_then(|origin| self.body(origin).ok()))
    }

    /// Returns a job as it was submitted.
    pub fn job(&self, origin: Origin) -> Option<Rc<Row>> {
        let origin = self.copies.first(origin);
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

    pub fn forget_unused_demands(&mut self, state: &State) {
        let jobs = state.allocs().filter_map(|alloc| alloc.job.as_ref());
        let in_use: HashSet<_> = jobs.map(|job| self.copies.first(job.origin)).collect();
        self.demands.retain(|(job, _)| in_use.contains(job));
    }

    /// Returns `None` if the job cannot be read.
    pub fn secrets(&self, job: Origin) -> Option<JobSecrets> {
        self.secrets.get(self.copies.first(job), &self.variables, self)
    }

    /// Returns what one allocation of a group asks for, or `None` if the job cannot be read.
    pub fn demand(&self, job: Origin, group: &Arc<str>) -> Option<ResourceAmounts> {
        let read = || self.job(job).map(|row| self.demand_in(&row, group));
        self.demands.get((self.copies.first(job), group.clone()), read)
    }

    /// Returns what one allocation of a group asks for. A version that lacks the group asks for nothing.
    pub fn demand_in(&self, job: &Row, group: &str) -> ResourceAmounts {
        JobModel::of(job).group(group).map(|group| ResourceAmounts::of_group(group, self.scheduler)).unwrap_or_default()
    }

    /// Returns `None` if the job cannot be read, or lacks the group.
    pub fn settings(&self, job: Origin, group: &Arc<str>) -> Option<Rc<GroupSettings>> {
        self.settings.get((self.copies.first(job), group.clone()), || {
            GroupSettings::of(JobModel::of(&*self.job(job)?).group(group)?).map(Rc::new)
        })
    }

    /// Returns `None` if the group is rescheduled without limit, or if the job cannot be read.
    pub fn reschedule_limit(&self, job: Origin, group: &Arc<str>) -> Option<RescheduleLimit> {
        let read = || self.value(job).reader().into_iter().flat_map(groups_without_reschedule_limit).collect();
        if self.unlimited_groups.get(self.copies.first(job), read).iter().any(|name| **name == **group) {
            return None;
        }
        self.settings(job, group)?.reschedule_limit()
    }

    /// Returns the memory that a task has in the allocation with this name.
    pub fn task_memory(&self, job: Origin, alloc: &str, task: &str) -> Option<TaskMemory> {
        Some(JobModel::of(&*self.job(job)?).task(&self.needs(job).group_of_alloc(alloc)?.name, task)?.memory())
    }

    pub fn needs(&self, job: impl Into<Option<Origin>>) -> Rc<JobNeeds> {
        let Some(job) = job.into() else { return Rc::new(JobNeeds::UNKNOWN) };
        let read = || Rc::new(self.value(job).reader().map_or(JobNeeds::UNKNOWN, JobNeeds::decode));
        self.needs.get(self.copies.first(job), read)
    }

    /// Returns the services and plugins that a job provides. The job's row does not enter the cache of jobs, because
    /// the credentials of its variables may not be known yet.
    pub fn offers(&self, job: Origin) -> Rc<[JobOffer]> {
        let read = || canonical::job_of(job, None, self).map(|row| JobModel::of(&row).offers());
        self.offers.get(self.copies.first(job), || read().unwrap_or_default().into())
    }

    /// Returns the services that any task of a job names.
    pub fn named_services(&self, job: Origin) -> Rc<[DependencyNeed]> {
        let read = || self.job(job).map(|row| services_needed(JobModel::of(&row).tasks()));
        self.named_services.get(self.copies.first(job), || read().unwrap_or_default().into())
    }

    /// Returns the reschedules that led to an allocation, the oldest first.
    pub fn reschedules(&self, alloc: Origin) -> Rc<[Reschedule]> {
        self.reschedules.get(alloc, || {
            self.value(alloc).read::<AllocDetails<'_>>().reschedules.events.iter().map(Reschedule::of).collect()
        })
    }

    pub fn available_nodes(&self, alloc: Origin) -> Option<i64> {
        scheduler::available_nodes(&bodies::object(self, "Allocation", Some(alloc)).ok()?)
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::fsm::restore::Restore;
    use crate::fsm::rules::Rules;
    use crate::types::Version;

    fn encoded(value: &serde_json::Value) -> Vec<u8> {
        rmp_serde::to_vec(value).unwrap()
    }

    /// Answers every request with the same job, and counts the requests.
    #[derive(Default)]
    struct CountedReads(Cell<usize>);

    impl Bodies for CountedReads {
        fn body(&self, _: Origin) -> Result<Body, RowError> {
            self.0.set(self.0.get() + 1);
            Ok(Body { bytes: encoded(&json!({"ID": "web"})).into(), offset: 0 })
        }
    }

    /// Restores a snapshot with an allocation for each of these versions, and asks twice about the job of each.
    fn reads_for(versions: impl Iterator<Item = u64>, ask: impl Fn(&StoredValues<'_>, Origin)) -> usize {
        const ALLOC_RECORD: u8 = 4;
        let mut restore = Restore::new(&Rules::for_version(Version::NEWEST), Index(1));
        for (version, number) in versions.zip(0_u64..) {
            let alloc = json!({"ID": number.to_string(), "JobID": "web", "Job": {"JobModifyIndex": version}});
            restore.record(ALLOC_RECORD, 1000 * number, &encoded(&alloc));
        }
        let reads = CountedReads::default();
        let mut stored = StoredValues::new(&reads);
        let state = restore.finish().state;
        stored.copies = state.job_copies.clone();
        for _ in 0..2 {
            stored.forget_unused_demands(&state);
            for alloc in state.allocs() {
                ask(&stored, alloc.job.as_ref().unwrap().origin);
            }
        }
        reads.0.get()
    }

    #[test]
    fn each_version_is_read_once_for_its_demand() {
        let ask = |stored: &StoredValues<'_>, job| assert!(stored.demand(job, &"main".into()).is_some());
        assert_eq!(reads_for((0..100).map(|number| number % 2), ask), 2);
        assert_eq!(reads_for(0..5000, ask), 5000);
    }

    #[test]
    fn each_version_is_searched_once_for_its_secrets() {
        assert_eq!(
            reads_for((0..100).map(|number| number % 2), |stored, job| assert!(stored.secrets(job).is_some())),
            2
        );
    }
}
