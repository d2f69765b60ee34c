//! Gathers a reading of the job from Nomad and Consul. A reading is all that the next decision knows about the cluster.
//!
//! The health of an allocation costs a request to its client (see `allocs`), so a reading has only what the next step
//! needs. It always covers the slots that the restart owes or has settled, which `decide` explains. Before a batch, it
//! also covers the whole group, whose budget says how many allocations may go down.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use crate::health::Health;
use crate::http::Error;
use crate::model::{Alloc, Deployment, Group, Job};
use crate::reading::{JobState, Nodes, Reading};
use crate::record::Record;
use crate::slot::Slot;
use crate::source::Source;
use crate::versions::Rollout;
use crate::{drain, unreplaced, wanted};

mod allocs;

use allocs::HealthReader;

/// A reading that cannot lead to a batch asks for the checks of at most this many settled slots. The slots take turns.
const MAX_SETTLED_PER_READING: usize = 20;

#[derive(PartialEq)]
enum Purpose {
    /// The reading only follows the slots, and cannot lead to a batch.
    Watch,
    /// The reading is for a budget, which also depends on the deployment and on drains.
    Budget,
}

pub struct Observer<'a> {
    source: &'a dyn Source,
    health: HealthReader<'a>,
    first_reading: Instant,
    /// Nomad has refused to list the nodes, so it is not asked again.
    cannot_read_nodes: bool,
    /// The position of the settled slot whose turn is next.
    next_settled: usize,
}

impl<'a> Observer<'a> {
    pub fn new(source: &'a dyn Source) -> Observer<'a> {
        Observer {
            source,
            health: HealthReader::new(source),
            first_reading: source.time().instant,
            cannot_read_nodes: false,
            next_settled: 0,
        }
    }

    pub fn uses_consul(&self) -> bool {
        self.health.uses_consul()
    }

    pub fn group_of(&mut self, job: &Job, alloc: &Alloc) -> Result<Group, Error> {
        self.health.group_of(job, alloc)
    }

    /// Begins a reading. Returns `None` if the job does not exist.
    pub fn job(&mut self, id: &str) -> Result<Option<JobState>, Error> {
        let time = self.source.time();
        // The job is read last, so that it explains why an allocation was stopped.
        let allocs = self.source.allocs(id)?;
        self.health.begin_round(&allocs);
        let watched_for = time.instant - self.first_reading;
        Ok(self.source.job(id)?.map(|job| JobState { job, allocs, time, watched_for }))
    }

    /// Completes a reading with what the next step needs.
    pub fn read(&mut self, state: JobState, record: &Record) -> Result<Reading, Error> {
        if !record.restarting.is_empty() {
            return self.read_slots(state, record, Purpose::Watch);
        }
        let Some(group) = record.next_group(&state).cloned() else { return self.read_all(state, record) };
        if record.is_in_batch_wait(state.time) {
            return self.read_slots(state, record, Purpose::Watch);
        }
        let reading = self.read_slots(state, record, Purpose::Budget)?;
        if reading.deployment.is_some() || drain::draining_node(&reading, &group).is_some() {
            return Ok(reading);
        }
        self.with_health(reading, &group.name)
    }

    /// Completes a reading with the budget of one group.
    pub fn read_group(&mut self, state: JobState, record: &Record, group: &str) -> Result<Reading, Error> {
        let reading = self.read_slots(state, record, Purpose::Budget)?;
        self.with_health(reading, group)
    }

    /// Completes a reading with the budgets of all groups to restart.
    pub fn read_all(&mut self, state: JobState, record: &Record) -> Result<Reading, Error> {
        let groups: Vec<_> = record.groups(&state).map(|group| group.name.clone()).collect();
        let mut reading = self.read_slots(state, record, Purpose::Budget)?;
        for group in groups {
            reading = self.with_health(reading, &group)?;
        }
        Ok(reading)
    }

    /// Adds the health of all live allocations of a group.
    fn with_health(&mut self, mut reading: Reading, group: &str) -> Result<Reading, Error> {
        for alloc in reading.state.live(group) {
            if !reading.observations.contains_key(&alloc.id) {
                reading.observations.insert(alloc.id.clone(), self.health.observe(&reading.state.job, alloc)?);
            }
        }
        Ok(reading)
    }

    /// Returns a reading that has the health of the owed and the settled slots only.
    fn read_slots(&mut self, state: JobState, record: &Record, purpose: Purpose) -> Result<Reading, Error> {
        let needs_budget = purpose == Purpose::Budget;
        let has_vacancy = record.owed_slots().any(|slot| slot.is_vacant(&state));
        let failed = unreplaced::candidates(&state, &record.settings.scope);
        let has_failure = !failed.is_empty();
        let deployment = if needs_budget || has_failure { self.source.deployment(&record.job)? } else { None };
        let evaluations = if has_vacancy || has_failure { self.source.evaluations(&record.job)? } else { Vec::new() };
        let unreplaced = unreplaced::find(self.source, &state, failed, deployment.as_ref(), &evaluations)?;
        let nodes = self.nodes(&state, record, needs_budget)?;

        let mut observations = BTreeMap::new();
        for slot in record.owed_slots() {
            for alloc in slot.occupancy(&state).holders().into_iter().filter(|alloc| alloc.is_live()) {
                if !observations.contains_key(&alloc.id) {
                    let observation = self.health.observe_holder(&state.job, alloc, slot, &record.settings.scope)?;
                    observations.insert(alloc.id.clone(), observation);
                }
            }
        }
        for alloc in self.settled_to_read(&state, record, needs_budget) {
            if !observations.contains_key(&alloc.id) {
                observations.insert(alloc.id.clone(), self.health.observe(&state.job, alloc)?);
            }
        }
        let rollout = self.rollout(&state, record)?;
        Ok(Reading {
            rollout,
            state,
            observations,
            deployment: deployment.filter(Deployment::is_active),
            evaluations,
            nodes,
            unreplaced,
        })
    }

    /// Finds out whether `--replace` could move an allocation to another version of the job.
    fn rollout(&mut self, state: &JobState, record: &Record) -> Result<Rollout, Error> {
        let job = &state.job;
        if !record.settings.scope.replace || job.stop {
            return Ok(Rollout::Stable);
        }
        let mut outdated = Vec::new();
        // No request reaches the allocation of a disconnected client.
        for alloc in state.allocs.iter().filter(|alloc| alloc.stays() && !alloc.is_unreachable()) {
            if alloc.job_version != job.version {
                let definition = self.group_of(job, alloc)?.definition;
                if job.group(&alloc.task_group).is_none_or(|latest| latest.definition != definition) {
                    outdated.push(alloc);
                }
            }
        }
        Rollout::read(self.source, state, &outdated, |alloc| {
            let health = self.health.observe(job, alloc)?.health(record.excused());
            Ok(!matches!(health, Health::Down(_)))
        })
    }

    /// Returns the allocations in settled slots whose health this reading asks for.
    fn settled_to_read<'n>(&mut self, state: &'n JobState, record: &Record, needs_all: bool) -> Vec<&'n Alloc> {
        let ids: BTreeSet<&str> = record.settled.iter().map(|slot| &*slot.alloc).collect();
        let mut holders: Vec<&Alloc> = state.allocs.iter().filter(|alloc| ids.contains(&*alloc.id)).collect();
        holders.retain(|alloc| alloc.stays() && !alloc.is_unreachable());
        if !needs_all && holders.len() > MAX_SETTLED_PER_READING {
            let first = self.next_settled % holders.len();
            holders.rotate_left(first);
            holders.truncate(MAX_SETTLED_PER_READING);
            self.next_settled = first + MAX_SETTLED_PER_READING;
        }
        holders
    }

    /// Reads the nodes that matter to the next step. Returns `None` if the token cannot read nodes.
    fn nodes(&mut self, state: &JobState, record: &Record, needs_budget: bool) -> Result<Option<Nodes>, Error> {
        if self.cannot_read_nodes {
            return Ok(None);
        }
        let vacant = nodes_in_question(state, record);
        if vacant.is_empty() && !needs_budget {
            return Ok(Some(Nodes::default()));
        }
        let mut nodes = match self.source.ineligible_nodes_and(&vacant) {
            Err(e) if e.is_denied() => {
                self.cannot_read_nodes = true;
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
            let is_used = vacant.contains(&*node.id) || state.allocs.iter().any(|alloc| alloc.node_id == node.id);
            if is_used && !(state.job.is_system() && self.source.drain_ignores_system_jobs(&node.id)?) {
                nodes.draining.insert(node.id.clone());
            }
        }
        Ok(Some(nodes))
    }
}

/// Returns the IDs of the nodes whose state decides whether a system job still wants them.
fn nodes_in_question<'a>(state: &'a JobState, record: &'a Record) -> BTreeSet<&'a str> {
    let mut nodes: BTreeSet<_> =
        record.owed_slots().filter(|slot| slot.is_vacant(state)).filter_map(Slot::node).collect();
    if state.job.is_system() {
        nodes.extend(state.job.task_groups.iter().flat_map(|group| wanted::vacant_nodes(&group.name, state, record)));
        nodes.extend(state.allocs.iter().filter(|alloc| alloc.awaits_replacement()).map(|alloc| &*alloc.node_id));
    }
    nodes
}
