//! Gathers from Nomad and Consul what `health.rs` judges.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::time::{Duration, Instant};

use jiff::Timestamp;

use crate::api::Api;
use crate::checks::{self, CheckKeys, Verdict};
use crate::consul::{self, AllocHealth, ConsulReader, ConsulStatus, ReadOptions};
use crate::drain::DrainWatch;
use crate::health::Observation;
use crate::http::{Client, Error};
use crate::model::{Alloc, Check, Group, Job, Provider, RegisteredService};
use crate::registration::{Absence, Registration, is_group_service};
use crate::source::Source;

/// A job with all of its allocations.
pub struct JobNow {
    pub job: Job,
    pub allocs: Vec<Alloc>,
    /// How long after this program's first look the allocations were read.
    pub watched_for: Duration,
}

impl JobNow {
    pub fn alloc(&self, id: &str) -> Option<&Alloc> {
        self.allocs.iter().find(|alloc| alloc.id == id)
    }

    pub fn live(&self, group: &str) -> impl Iterator<Item = &Alloc> {
        self.allocs.iter().filter(move |alloc| alloc.task_group == group && alloc.is_live())
    }

    /// The allocation that took this one's place. Nomad does not always link them, and may have collected a link.
    /// Without a link, only an allocation that was created after the index `after` counts.
    pub fn successor(&self, alloc: &Alloc, after: u64) -> Option<&Alloc> {
        let newer = || self.allocs.iter().filter(|other| other.create_index > alloc.create_index);
        let has_its_place = |other: &&Alloc| {
            !alloc.is_live()
                && other.create_index > after
                && other.name == alloc.name
                && (!self.job.is_system() || other.node_id == alloc.node_id)
        };
        let linked = newer().find(|other| Some(&*other.id) == alloc.next());
        linked.or_else(|| newer().filter(has_its_place).max_by_key(|other| other.create_index))
    }

    /// How many allocations a group should have.
    pub fn want(&self, group: &Group) -> usize {
        let live = || self.live(&group.name);
        match &*self.job.kind {
            "service" => group.count,
            "system" => {
                let failed =
                    self.allocs.iter().filter(|alloc| alloc.task_group == group.name && alloc.awaits_replacement());
                let mut nodes: HashSet<_> = failed.map(|alloc| &alloc.node_id).collect();
                nodes.retain(|node| live().all(|alloc| alloc.node_id != **node));
                live().count() + nodes.len()
            }
            _ => live().count(),
        }
    }
}

/// The present start of an allocation's tasks.
struct TaskStart {
    time: Option<Timestamp>,
    first_seen: Instant,
    /// Its age when first seen. This compares the clocks of two machines.
    earlier: Duration,
    /// IDs of Consul's checks.
    was_critical: BTreeSet<String>,
    passed: CheckKeys,
    failing_since: Option<Instant>,
    absence: Absence,
}

impl TaskStart {
    fn new(time: Option<Timestamp>, earlier: Duration) -> TaskStart {
        TaskStart {
            time,
            first_seen: Instant::now(),
            earlier,
            was_critical: BTreeSet::new(),
            passed: CheckKeys::new(),
            failing_since: None,
            absence: Absence::default(),
        }
    }
}

pub struct Observer<'a> {
    pub api: &'a Api,
    pub drains: DrainWatch,
    /// Set up on first use, so that Consul's settings do not matter to jobs without its checks.
    consul: Option<Client>,
    /// The allocations that Consul is asked about in this round.
    consul_allocs: BTreeSet<String>,
    /// Consul's answers in this round.
    consul_reader: Option<ConsulReader<Client>>,
    versions: HashMap<u64, Job>,
    starts: HashMap<String, TaskStart>,
    /// Nodes that have already cost a timeout in this round.
    silent_nodes: HashSet<String>,
    /// The job's services in Nomad's catalog, read at most once in a round.
    services: Option<Vec<RegisteredService>>,
    first_look: Instant,
}

impl<'a> Observer<'a> {
    pub fn new(api: &'a Api) -> Observer<'a> {
        Observer {
            api,
            drains: DrainWatch::default(),
            consul: None,
            consul_allocs: BTreeSet::new(),
            consul_reader: None,
            versions: HashMap::new(),
            starts: HashMap::new(),
            silent_nodes: HashSet::new(),
            services: None,
            first_look: api.time().instant,
        }
    }

    pub fn uses_consul(&self) -> bool {
        self.consul.is_some()
    }

    /// Begins a round of observations. `None` if the job does not exist.
    pub fn job(&mut self, id: &str) -> Result<Option<JobNow>, Error> {
        self.consul_reader = None;
        self.silent_nodes.clear();
        self.services = None;
        let watched_for = self.first_look.elapsed();
        // In this order, so that the job explains why an allocation was stopped.
        let allocs = self.api.allocs(id)?;
        self.consul_allocs = allocs.iter().filter(|alloc| alloc.is_live()).map(|alloc| alloc.id.clone()).collect();
        Ok(self.api.job(id)?.map(|job| JobNow { job, allocs, watched_for }))
    }

    pub fn group(&mut self, now: &JobNow, group: &Group) -> Result<Vec<Observation>, Error> {
        now.live(&group.name).map(|alloc| self.alloc(&now.job, alloc)).collect()
    }

    /// Observes an allocation that has just restarted. Its age is only the time that it was seen to run.
    pub fn restarted(&mut self, job: &Job, alloc: &Alloc) -> Result<Observation, Error> {
        let start = self.starts.entry(alloc.id.clone()).or_insert_with(|| TaskStart::new(None, Duration::ZERO));
        start.earlier = Duration::ZERO;
        self.alloc(job, alloc)
    }

    fn alloc(&mut self, job: &Job, alloc: &Alloc) -> Result<Observation, Error> {
        let group = self.own_group(job, alloc)?;
        let time = alloc.started();
        let mut start = match self.starts.remove(&alloc.id) {
            Some(start) if start.time == time => start,
            Some(_) => TaskStart::new(time, Duration::ZERO),
            None => TaskStart::new(time, time.map(|time| self.api.time().since(time)).unwrap_or_default()),
        };
        let observation = self.with_checks(alloc, group, &mut start);
        self.starts.insert(alloc.id.clone(), start);
        observation
    }

    fn with_checks(&mut self, alloc: &Alloc, group: Group, start: &mut TaskStart) -> Result<Observation, Error> {
        let age = start.earlier + start.first_seen.elapsed();
        let mut checks = Vec::new();
        if group.has_checks(Provider::Nomad) {
            checks = checks::of_nomad(&group, &self.nomad_checks(alloc)?.unwrap_or_default(), start.time);
        }
        let has_unseen_checks = group.has_checks(Provider::Consul) && !consul::is_configured();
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
        let ready = checks.iter().filter(|check| check.is_readiness && check.verdict == Verdict::Passing);
        start.passed.extend(ready.map(|check| check.key.clone()));
        let all_fail = checks.iter().all(|check| matches!(check.verdict, Verdict::Failing(_)));
        start.failing_since = all_fail.then(|| start.failing_since.unwrap_or_else(Instant::now));
        let failing_for = start.failing_since.map(|since| since.elapsed()).unwrap_or_default();
        let registration = match is_registered {
            _ if group.shutdown_delay().is_zero() => Registration::InOrder,
            Some(is_registered) => start.absence.observe(is_registered, group.shutdown_delay(), Instant::now()),
            None => Registration::Invisible,
        };
        Ok(Observation {
            alloc: alloc.clone(),
            group,
            checks,
            passed: start.passed.clone(),
            has_unseen_checks,
            registration,
            age,
            failing_for,
        })
    }

    /// After a failed deployment, allocations run another version than the job's latest.
    pub fn own_group(&mut self, job: &Job, alloc: &Alloc) -> Result<Group, Error> {
        if alloc.job_version != job.version && !self.versions.contains_key(&alloc.job_version) {
            self.versions.extend(self.api.job_of(&alloc.id)?.map(|own| (own.version, own)));
        }
        let own = self.versions.get(&alloc.job_version).unwrap_or(job);
        Ok(own.group(&alloc.task_group).cloned().unwrap_or_default())
    }

    /// `None` if the allocation's client does not answer.
    pub fn nomad_checks(&mut self, alloc: &Alloc) -> Result<Option<Vec<Check>>, Error> {
        if self.silent_nodes.contains(&alloc.node_id) {
            return Ok(None);
        }
        match self.api.checks(&alloc.id) {
            Err(Error::NoAnswer { .. }) => {
                self.silent_nodes.insert(alloc.node_id.clone());
                Ok(None)
            }
            Err(Error::Refused { status: 404 | 500.., .. }) => Ok(None),
            checks => checks.map(Some),
        }
    }

    fn has_nomad_service(&mut self, alloc: &Alloc) -> Result<bool, Error> {
        let services = self.services.take().map_or_else(|| self.api.services(&alloc.job), Ok)?;
        Ok(self.services.insert(services).iter().any(|service| is_group_service(&service.id, &alloc.id)))
    }

    fn consul_health<'g>(&mut self, alloc: &Alloc, group: &'g Group) -> Result<AllocHealth<'g>, Error> {
        if self.consul_allocs.insert(alloc.id.clone()) {
            self.consul_reader = None;
        }
        let mut reader = self.consul_reader.take().map_or_else(|| self.read_consul(), Ok)?;
        let health = reader.health_of(&alloc.id, &group.consul_services());
        if let Some(error) = reader.take_failure() {
            return Err(error);
        }
        self.consul_reader = Some(reader);
        Ok(health)
    }

    /// Every restart deregisters services for a while, so other datacenters are not searched for them.
    fn read_consul(&mut self) -> Result<ConsulReader<Client>, Error> {
        let client = self.consul.take().map_or_else(Client::of_consul, Ok)?;
        let allocs = Vec::from_iter(self.consul_allocs.iter().map(String::as_str));
        ConsulReader::read(self.consul.insert(client).clone(), &allocs, ReadOptions::default())
    }
}
