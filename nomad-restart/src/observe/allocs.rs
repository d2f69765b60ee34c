//! Reads from Nomad and Consul everything that `health.rs` needs to judge an allocation.
//!
//! The requests for one reading of the job form a round. Answers are shared within a round, and what was seen since the
//! last start of an allocation's tasks is kept across rounds.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::time::{Duration, Instant};

use jiff::Timestamp;

use crate::checks::{self, CheckKeys, CheckStatus, FirstFailures};
use crate::consul::{AllocHealth, ConsulReader, ConsulStatus, ReadOptions};
use crate::health::{Contact, Observation};
use crate::http::Error;
use crate::model::{Alloc, Check, Group, Job, Provider, RegisteredService};
use crate::registration::{Absence, Registration, is_group_service};
use crate::settings::Scope;
use crate::slot::Slot;
use crate::source::Source;

/// How long Nomad may take to choose between an allocation that has returned and its replacement.
const RECONCILIATION: Duration = Duration::from_secs(5);

/// The latest start of an allocation's tasks, and what has been seen since.
struct TaskStart {
    time: Option<Timestamp>,
    first_seen: Instant,
    /// The age of the tasks when they were first seen. This compares the clocks of two machines.
    initial_age: Duration,
    /// An observation has reported the age of the tasks, which must not decrease afterwards.
    is_observed: bool,
    /// The IDs of Consul's checks that have been critical.
    was_critical: BTreeSet<String>,
    /// The readiness checks that have passed.
    passed: CheckKeys,
    first_failures: FirstFailures,
    /// All checks have been failing since this time.
    failing_since: Option<Instant>,
    absence: Absence,
}

impl TaskStart {
    fn new(time: Option<Timestamp>, first_seen: Instant, initial_age: Duration) -> TaskStart {
        TaskStart {
            time,
            first_seen,
            initial_age,
            is_observed: false,
            was_critical: BTreeSet::new(),
            passed: CheckKeys::new(),
            first_failures: FirstFailures::default(),
            failing_since: None,
            absence: Absence::default(),
        }
    }
}

pub struct HealthReader<'a> {
    source: &'a dyn Source,
    uses_consul: bool,
    /// The allocations that Consul is asked about in this round.
    consul_allocs: BTreeSet<String>,
    /// Consul's answers in this round.
    consul_reader: Option<ConsulReader<&'a dyn Source>>,
    /// The versions of the job that were read for allocations which do not run the latest one.
    versions: HashMap<u64, Job>,
    starts: HashMap<String, TaskStart>,
    /// When allocations were last seen to be disconnected, if that was within [`RECONCILIATION`].
    disconnected: HashMap<String, Instant>,
    /// Nodes that have already cost a timeout in this round.
    silent_nodes: HashSet<String>,
    /// The job's services in Nomad's catalog, which are read at most once in a round.
    services: Option<Vec<RegisteredService>>,
    is_first_round: bool,
}

impl<'a> HealthReader<'a> {
    pub fn new(source: &'a dyn Source) -> HealthReader<'a> {
        HealthReader {
            source,
            uses_consul: false,
            consul_allocs: BTreeSet::new(),
            consul_reader: None,
            versions: HashMap::new(),
            starts: HashMap::new(),
            disconnected: HashMap::new(),
            silent_nodes: HashSet::new(),
            services: None,
            is_first_round: true,
        }
    }

    pub fn uses_consul(&self) -> bool {
        self.uses_consul
    }

    /// Forgets the answers of the last round, and notes which tasks have started since.
    pub fn begin_round(&mut self, allocs: &[Alloc]) {
        self.consul_reader = None;
        self.silent_nodes.clear();
        self.services = None;
        let live: Vec<_> = allocs.iter().filter(|alloc| alloc.is_live()).collect();
        self.consul_allocs = live.iter().map(|alloc| alloc.id.clone()).collect();
        let now = self.source.time().instant;
        self.disconnected.retain(|_, time| now - *time < RECONCILIATION);
        let mut starts = HashMap::new();
        for alloc in live {
            if alloc.is_unreachable() {
                self.disconnected.insert(alloc.id.clone(), now);
            }
            starts.insert(alloc.id.clone(), self.take_start(alloc));
        }
        self.starts = starts;
        self.is_first_round = false;
    }

    /// Removes and returns the remembered start of an allocation, or returns a new one if its tasks have started again.
    /// A node's clock can be behind, so it is trusted only for the age of tasks that already ran in the first round.
    fn take_start(&mut self, alloc: &Alloc) -> TaskStart {
        let now = self.source.time();
        match (self.starts.remove(&alloc.id), alloc.started()) {
            (Some(start), time) if start.time == time => start,
            (_, Some(time)) if self.is_first_round => TaskStart::new(Some(time), now.instant, now.since(time)),
            (_, time) => TaskStart::new(time, now.instant, Duration::ZERO),
        }
    }

    pub fn observe(&mut self, job: &Job, alloc: &Alloc) -> Result<Observation, Error> {
        let group = self.group_of(job, alloc)?;
        let mut start = self.take_start(alloc);
        start.is_observed = true;
        let observation = self.with_checks(alloc, group, &mut start);
        self.starts.insert(alloc.id.clone(), start);
        observation
    }

    /// Observes the allocation in a slot that the restart owes. Unless it was observed before, its age is only the time
    /// for which it was seen to run.
    pub fn observe_holder(
        &mut self,
        job: &Job,
        alloc: &Alloc,
        slot: &Slot,
        scope: &Scope,
    ) -> Result<Observation, Error> {
        if let Some(start) = self.starts.get_mut(&alloc.id)
            && !start.is_observed
        {
            start.initial_age = Duration::ZERO;
        }
        let mut observation = self.observe(job, alloc)?;
        // A silent client may have restarted the tasks without telling the servers. So a request for its checks tests
        // whether it answers, even if the group has none.
        let awaits_restart =
            !scope.replace && alloc.id == slot.alloc && observation.old_tasks(scope, slot.started).next().is_some();
        if awaits_restart && !observation.group.has_checks(Provider::Nomad) && self.nomad_checks(alloc)?.is_none() {
            observation.contact = Contact::Silent;
        }
        Ok(observation)
    }

    /// Reads the checks and the registration of an allocation, and notes in `start` what they show.
    fn with_checks(&mut self, alloc: &Alloc, group: Group, start: &mut TaskStart) -> Result<Observation, Error> {
        let now = self.source.time().instant;
        let age = start.initial_age + (now - start.first_seen);
        let mut contact =
            if self.disconnected.contains_key(&alloc.id) { Contact::JustRestored } else { Contact::Steady };
        let mut checks = Vec::new();
        if group.has_checks(Provider::Nomad) {
            let results = self.nomad_checks(alloc)?;
            if results.is_none() {
                contact = Contact::Silent;
            }
            checks = checks::of_nomad(&group, &results.unwrap_or_default(), start.time);
        }
        let has_unseen_checks = group.has_checks(Provider::Consul) && !self.source.has_consul();
        let mut is_registered = None;
        if !group.shutdown_delay().is_zero() && group.has_nomad_group_service() {
            is_registered = Some(self.has_nomad_service(alloc)?);
        }
        if group.has_checks(Provider::Consul) && !has_unseen_checks {
            let health = self.consul_health(alloc, &group).map_err(|e| Error::Consul(Box::new(e)))?;
            let results = health.seen.iter().map(|seen| &seen.result);
            if group.checks(Provider::Consul).any(|spec| spec.task.is_none()) {
                is_registered = Some(results.clone().any(|check| is_group_service(&check.service_id, &alloc.id)));
            }
            checks.extend(checks::of_consul(&group, &health, age, &start.was_critical));
            let critical = results.filter(|check| check.status == ConsulStatus::Critical);
            start.was_critical.extend(critical.map(|check| check.id.clone()));
        }
        start.first_failures.confirm(&mut checks);
        let ready = checks.iter().filter(|check| check.is_readiness && check.status == CheckStatus::Passing);
        start.passed.extend(ready.map(|check| check.key.clone()));
        let all_fail = checks.iter().all(|check| matches!(check.status, CheckStatus::Failing(_)));
        if all_fail {
            start.failing_since.get_or_insert(now);
        } else {
            start.failing_since = None;
        }
        let failing_for = start.failing_since.map(|since| now - since).unwrap_or_default();
        let registration = match is_registered {
            _ if group.shutdown_delay().is_zero() => Registration::InOrder,
            Some(is_registered) => start.absence.observe(is_registered, group.shutdown_delay(), now),
            None => Registration::Invisible,
        };
        Ok(Observation {
            alloc: alloc.clone(),
            group,
            checks,
            passed: start.passed.clone(),
            has_unseen_checks,
            contact,
            registration,
            age,
            failing_for,
        })
    }

    /// Returns an allocation's group from its own version of the job. After a failed deployment, that is not the
    /// latest.
    pub fn group_of(&mut self, job: &Job, alloc: &Alloc) -> Result<Group, Error> {
        if alloc.job_version != job.version
            && !self.versions.contains_key(&alloc.job_version)
            && let Some(alloc_job) = self.source.job_of(&alloc.id)?
        {
            self.versions.insert(alloc_job.version, alloc_job);
        }
        let alloc_job = self.versions.get(&alloc.job_version).unwrap_or(job);
        Ok(alloc_job.group(&alloc.task_group).cloned().unwrap_or_default())
    }

    /// Returns the results of Nomad's checks, or `None` if the allocation's client does not answer.
    fn nomad_checks(&mut self, alloc: &Alloc) -> Result<Option<Vec<Check>>, Error> {
        if self.silent_nodes.contains(&alloc.node_id) {
            return Ok(None);
        }
        match self.source.checks(&alloc.id) {
            Err(Error::NoAnswer { .. }) => {
                self.silent_nodes.insert(alloc.node_id.clone());
                Ok(None)
            }
            Err(Error::Refused { status: 404 | 500.., .. }) => Ok(None),
            checks => checks.map(Some),
        }
    }

    fn has_nomad_service(&mut self, alloc: &Alloc) -> Result<bool, Error> {
        let services = match self.services.take() {
            Some(services) => services,
            None => self.source.services(&alloc.job)?,
        };
        Ok(self.services.insert(services).iter().any(|service| is_group_service(&service.id, &alloc.id)))
    }

    fn consul_health<'g>(&mut self, alloc: &Alloc, group: &'g Group) -> Result<AllocHealth<'g>, Error> {
        let mut reader = match self.consul_reader.take() {
            Some(reader) => reader,
            None => self.read_consul()?,
        };
        let health = reader.health_of(&alloc.id, &group.consul_services());
        if let Some(error) = reader.take_failure() {
            return Err(error);
        }
        self.consul_reader = Some(reader);
        Ok(health)
    }

    /// Every restart deregisters services for a while, so other datacenters are not searched for them.
    fn read_consul(&mut self) -> Result<ConsulReader<&'a dyn Source>, Error> {
        self.uses_consul = true;
        let allocs: Vec<_> = self.consul_allocs.iter().map(String::as_str).collect();
        ConsulReader::read(self.source, &allocs, ReadOptions::default())
    }
}
