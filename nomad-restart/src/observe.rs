//! Gathers a reading of the job from Nomad and Consul.
//!
//! The health of an allocation costs a request to its client (`allocs`), so a reading has only what the next step needs.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use crate::health::Health;
use crate::http::Error;
use crate::model::{Alloc, Deployment, Group, Job};
use crate::reading::{JobNow, Nodes, Reading};
use crate::record::Record;
use crate::slot::Slot;
use crate::source::Source;
use crate::versions::Rollout;
use crate::{drain, unreplaced, wanted};

mod allocs;

use allocs::HealthReader;

/// A reading that cannot lead to a batch asks for the checks of at most this many settled slots. They take turns.
const MOST_SETTLED: usize = 20;

#[derive(PartialEq)]
enum Purpose {
    Watch,
    /// A budget also depends on the deployment and on drains.
    Budget,
}

pub struct Observer<'a> {
    source: &'a dyn Source,
    health: HealthReader<'a>,
    first_look: Instant,
    /// Nomad has refused to list the nodes, so it is not asked again.
    lacks_nodes: bool,
    /// The position of the settled slot whose turn is next.
    next_settled: usize,
}

impl<'a> Observer<'a> {
    pub fn new(source: &'a dyn Source) -> Observer<'a> {
        Observer {
            source,
            health: HealthReader::new(source),
            first_look: source.time().instant,
            lacks_nodes: false,
            next_settled: 0,
        }
    }

    pub fn uses_consul(&self) -> bool {
        self.health.uses_consul()
    }

    pub fn own_group(&mut self, job: &Job, alloc: &Alloc) -> Result<Group, Error> {
        self.health.own_group(job, alloc)
    }

    /// Begins a reading. Returns `None` if the job does not exist.
    pub fn job(&mut self, id: &str) -> Result<Option<JobNow>, Error> {
        let time = self.source.time();
        // The job is read last, so that it explains why an allocation was stopped.
        let allocs = self.source.allocs(id)?;
        self.health.begin_round(&allocs);
        let watched_for = time.instant - self.first_look;
        Ok(self.source.job(id)?.map(|job| JobNow { job, allocs, time, watched_for }))
    }

    /// Completes a reading with what the next step needs.
    pub fn read(&mut self, now: JobNow, record: &Record) -> Result<Reading, Error> {
        if !record.restarting.is_empty() {
            return self.read_slots(now, record, Purpose::Watch);
        }
        let Some(group) = record.next_group(&now).cloned() else { return self.read_all(now, record) };
        if record.is_resting(now.time) {
            return self.read_slots(now, record, Purpose::Watch);
        }
        let reading = self.read_slots(now, record, Purpose::Budget)?;
        if reading.deployment.is_some() || drain::draining_node(&reading, &group).is_some() {
            return Ok(reading);
        }
        self.with_health(reading, &group.name)
    }

    /// Completes a reading with the budget of one group.
    pub fn read_group(&mut self, now: JobNow, record: &Record, group: &str) -> Result<Reading, Error> {
        let reading = self.read_slots(now, record, Purpose::Budget)?;
        self.with_health(reading, group)
    }

    /// Completes a reading with the budgets of all groups to restart.
    pub fn read_all(&mut self, now: JobNow, record: &Record) -> Result<Reading, Error> {
        let groups: Vec<_> = record.groups(&now).map(|group| group.name.clone()).collect();
        let mut reading = self.read_slots(now, record, Purpose::Budget)?;
        for group in groups {
            reading = self.with_health(reading, &group)?;
        }
        Ok(reading)
    }

    fn with_health(&mut self, mut reading: Reading, group: &str) -> Result<Reading, Error> {
        for alloc in reading.now.live(group) {
            if !reading.observations.contains_key(&alloc.id) {
                reading.observations.insert(alloc.id.clone(), self.health.observe(&reading.now.job, alloc)?);
            }
        }
        Ok(reading)
    }

    /// Returns a reading that has the health of the owed and the settled slots only.
    fn read_slots(&mut self, now: JobNow, record: &Record, purpose: Purpose) -> Result<Reading, Error> {
        let needs_budget = purpose == Purpose::Budget;
        let has_vacancy = record.owed_slots().any(|slot| slot.is_vacant(&now));
        let failed = unreplaced::candidates(&now, &record.settings.scope);
        let has_failure = !failed.is_empty();
        let deployment = if needs_budget || has_failure { self.source.deployment(&record.job)? } else { None };
        let evaluations = if has_vacancy || has_failure { self.source.evaluations(&record.job)? } else { Vec::new() };
        let unreplaced = unreplaced::find(self.source, &now, failed, deployment.as_ref(), &evaluations)?;
        let nodes = self.nodes(&now, record, needs_budget)?;

        let mut observations = BTreeMap::new();
        for slot in record.owed_slots() {
            for alloc in slot.occupancy(&now).holders().into_iter().filter(|alloc| alloc.is_live()) {
                if !observations.contains_key(&alloc.id) {
                    observations.insert(
                        alloc.id.clone(),
                        self.health.observe_holder(&now.job, alloc, slot, &record.settings.scope)?,
                    );
                }
            }
        }
        for alloc in self.settled_to_read(&now, record, needs_budget) {
            if !observations.contains_key(&alloc.id) {
                observations.insert(alloc.id.clone(), self.health.observe(&now.job, alloc)?);
            }
        }
        let rollout = self.rollout(&now, record)?;
        Ok(Reading {
            rollout,
            now,
            observations,
            deployment: deployment.filter(Deployment::is_active),
            evaluations,
            nodes,
            unreplaced,
        })
    }

    fn rollout(&mut self, now: &JobNow, record: &Record) -> Result<Rollout, Error> {
        let job = &now.job;
        if !record.settings.scope.replace || job.stop {
            return Ok(Rollout::Settled);
        }
        let mut outdated = Vec::new();
        // No request reaches the allocation of a disconnected client.
        for alloc in now.allocs.iter().filter(|alloc| alloc.stays() && !alloc.is_unreachable()) {
            if alloc.job_version != job.version {
                let definition = self.own_group(job, alloc)?.definition;
                if job.group(&alloc.task_group).is_none_or(|latest| latest.definition != definition) {
                    outdated.push(alloc);
                }
            }
        }
        Rollout::read(self.source, now, &outdated, |alloc| {
            Ok(!matches!(self.health.observe(job, alloc)?.health(record.excused()), Health::Down(_)))
        })
    }

    fn settled_to_read<'n>(&mut self, now: &'n JobNow, record: &Record, needs_all: bool) -> Vec<&'n Alloc> {
        let ids: BTreeSet<&str> = record.settled.iter().map(|slot| &*slot.alloc).collect();
        let mut holders: Vec<&Alloc> = now.allocs.iter().filter(|alloc| ids.contains(&*alloc.id)).collect();
        holders.retain(|alloc| alloc.stays() && !alloc.is_unreachable());
        if !needs_all && holders.len() > MOST_SETTLED {
            let first = self.next_settled % holders.len();
            holders.rotate_left(first);
            holders.truncate(MOST_SETTLED);
            self.next_settled = first + MOST_SETTLED;
        }
        holders
    }

    /// Returns `None` if the token cannot read nodes.
    fn nodes(&mut self, now: &JobNow, record: &Record, needs_budget: bool) -> Result<Option<Nodes>, Error> {
        if self.lacks_nodes {
            return Ok(None);
        }
        let vacant = nodes_in_question(now, record);
        if vacant.is_empty() && !needs_budget {
            return Ok(Some(Nodes::default()));
        }
        let mut nodes = match self.source.ineligible_nodes_and(&vacant) {
            Err(e) if e.is_denied() => {
                self.lacks_nodes = true;
                return Ok(None);
            }
            listed => Nodes { listed: listed?, ..Nodes::default() },
        };
        for id in &vacant {
            if nodes.get(id).is_none() && self.source.is_node_removed(id)? {
                nodes.removed.insert((*id).to_owned());
            }
        }
        for node in nodes.listed.iter().filter(|node| node.drain) {
            let is_used = vacant.contains(&*node.id) || now.allocs.iter().any(|alloc| alloc.node_id == node.id);
            if is_used && !(now.job.is_system() && self.source.drain_ignores_system_jobs(&node.id)?) {
                nodes.draining.insert(node.id.clone());
            }
        }
        Ok(Some(nodes))
    }
}

/// Returns the IDs of the nodes whose state decides whether a system job still wants them.
fn nodes_in_question<'a>(now: &'a JobNow, record: &'a Record) -> BTreeSet<&'a str> {
    let mut nodes: BTreeSet<_> =
        record.owed_slots().filter(|slot| slot.is_vacant(now)).filter_map(Slot::node).collect();
    if now.job.is_system() {
        nodes.extend(now.job.task_groups.iter().flat_map(|group| wanted::vacant_nodes(&group.name, now, record)));
        nodes.extend(now.allocs.iter().filter(|alloc| alloc.awaits_replacement()).map(|alloc| &*alloc.node_id));
    }
    nodes
}
