//! Gathers from Nomad and Consul what `health.rs` judges.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::time::{Duration, Instant};

use jiff::Timestamp;

use crate::checks::{self, CheckKeys, FirstFailures, Verdict};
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

/// The present start of an allocation's tasks.
struct TaskStart {
    time: Option<Timestamp>,
    first_seen: Instant,
    /// Its age when first seen. This compares the clocks of two machines.
    earlier: Duration,
    /// An observation has reported its age, which must not sink afterwards.
    is_observed: bool,
    /// IDs of Consul's checks.
    was_critical: BTreeSet<String>,
    passed: CheckKeys,
    first_failures: FirstFailures,
    failing_since: Option<Instant>,
    absence: Absence,
}

impl TaskStart {
    fn new(time: Option<Timestamp>, first_seen: Instant, earlier: Duration) -> TaskStart {
        TaskStart {
            time,
            first_seen,
            earlier,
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
    versions: HashMap<u64, Job>,
    starts: HashMap<String, TaskStart>,
    /// When allocations were last seen to be disconnected, if that was within [`RECONCILIATION`].
    disconnected: HashMap<String, Instant>,
    /// Nodes that have already cost a timeout in this round.
    silent_nodes: HashSet<String>,
    /// The job's services in Nomad's catalog, read at most once in a round.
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
        let live = allocs.iter().filter(|alloc| alloc.is_live());
        self.consul_allocs = live.clone().map(|alloc| alloc.id.clone()).collect();
        let now = self.source.time().instant;
        self.disconnected.retain(|_, time| now - *time < RECONCILIATION);
        self.disconnected
            .extend(live.clone().filter(|alloc| alloc.is_unreachable()).map(|alloc| (alloc.id.clone(), now)));
        self.starts = live.map(|alloc| (alloc.id.clone(), self.take_start(alloc))).collect();
        self.is_first_round = false;
    }

    /// A node's clock can be behind, so it gives the age only of tasks that were already there in the first round.
    fn take_start(&mut self, alloc: &Alloc) -> TaskStart {
        let now = self.source.time();
        match (self.starts.remove(&alloc.id), alloc.started()) {
            (Some(start), time) if start.time == time => start,
            (_, Some(time)) if self.is_first_round => TaskStart::new(Some(time), now.instant, now.since(time)),
            (_, time) => TaskStart::new(time, now.instant, Duration::ZERO),
        }
    }

    pub fn observe(&mut self, job: &Job, alloc: &Alloc) -> Result<Observation, Error> {
        let group = self.own_group(job, alloc)?;
        let mut start = self.take_start(alloc);
        start.is_observed = true;
        let observation = self.with_checks(alloc, group, &mut start);
        self.starts.insert(alloc.id.clone(), start);
        observation
    }

    /// Observes the holder of an owed slot. Unless it was observed before, its age is only the time that it was seen to run.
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
            start.earlier = Duration::ZERO;
        }
        let mut seen = self.observe(job, alloc)?;
        // A restart that the servers do not show may have happened on a silent client, so it is asked even without checks.
        let awaits_restart =
            !scope.replace && alloc.id == slot.alloc && seen.old_tasks(scope, slot.started).next().is_some();
        if awaits_restart && !seen.group.has_checks(Provider::Nomad) && self.nomad_checks(alloc)?.is_none() {
            seen.contact = Contact::Silent;
        }
        Ok(seen)
    }

    fn with_checks(&mut self, alloc: &Alloc, group: Group, start: &mut TaskStart) -> Result<Observation, Error> {
        let now = self.source.time().instant;
        let age = start.earlier + (now - start.first_seen);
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
        if !group.shutdown_delay().is_zero() && group.has_own_nomad_service() {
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
        let ready = checks.iter().filter(|check| check.is_readiness && check.verdict == Verdict::Passing);
        start.passed.extend(ready.map(|check| check.key.clone()));
        let all_fail = checks.iter().all(|check| matches!(check.verdict, Verdict::Failing(_)));
        start.failing_since = all_fail.then(|| start.failing_since.unwrap_or(now));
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

    /// After a failed deployment, allocations run another version than the job's latest.
    pub fn own_group(&mut self, job: &Job, alloc: &Alloc) -> Result<Group, Error> {
        if alloc.job_version != job.version && !self.versions.contains_key(&alloc.job_version) {
            self.versions.extend(self.source.job_of(&alloc.id)?.map(|own| (own.version, own)));
        }
        let own = self.versions.get(&alloc.job_version).unwrap_or(job);
        Ok(own.group(&alloc.task_group).cloned().unwrap_or_default())
    }

    /// `None` if the allocation's client does not answer.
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
        let services = self.services.take().map_or_else(|| self.source.services(&alloc.job), Ok)?;
        Ok(self.services.insert(services).iter().any(|service| is_group_service(&service.id, &alloc.id)))
    }

    fn consul_health<'g>(&mut self, alloc: &Alloc, group: &'g Group) -> Result<AllocHealth<'g>, Error> {
        let mut reader = self.consul_reader.take().map_or_else(|| self.read_consul(), Ok)?;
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
