//! This module decides which allocations of a task group restart next.
//!
//! `Budget` holds the current health of a group's allocations. Its method `next` returns a `NextBatch`: restart a
//! batch, wait until more allocations are proven, or stop because waiting cannot help. All functions are pure.
//!
//! An allocation is *proven* once it has stayed healthy for `--min-healthy-time`, and only then counts as up here. It
//! is *due* while it still needs its restart. The *floor* is the number of allocations that must stay up.

use std::collections::BTreeSet;

use crate::health::{Health, HealthySince, Observation, up_word};
use crate::model::{Group, Node, short};
use crate::reading::Reading;
use crate::record::Record;
use crate::settings::Settings;
use crate::wanted;

/// A reason names at most this many nodes.
const MAX_NAMED_NODES: usize = 5;

/// A group's live allocations with their health, from which follows how many may be restarted.
pub struct Budget<'a> {
    name: &'a str,
    /// The number of allocations that the group should have.
    pub wanted_count: usize,
    allocs: Vec<Candidate<'a>>,
    vacant_nodes: BTreeSet<&'a str>,
    settings: &'a Settings,
    /// Checks show the health of every allocation. Otherwise some are only known to run.
    pub is_checked: bool,
}

struct Candidate<'a> {
    observation: &'a Observation,
    /// This is `Health::Up` only if the allocation is proven.
    health: Health,
    is_due: bool,
    /// `--replace` would leave the allocation's node empty, because the node is ineligible.
    is_irreplaceable: bool,
}

pub enum NextBatch<'a> {
    Restart(Vec<&'a Observation>),
    /// Too few allocations are up. The text says why.
    Wait(String),
    /// Waiting cannot help. The text says why.
    Stop(String),
}

impl<'a> Candidate<'a> {
    fn new(
        observation: &'a Observation,
        reading: &Reading,
        record: &Record,
        unproven: &BTreeSet<&str>,
    ) -> Candidate<'a> {
        let alloc = &observation.alloc;
        let health =
            match observation.proven(record.excused(), HealthySince::default(), record.settings.min_healthy_time) {
                // A canary may get no traffic.
                Health::Up if alloc.is_canary() => Health::Degraded("it is an unpromoted canary".into()),
                Health::Up if unproven.contains(&*alloc.id) => Health::Degraded("its slot is still owed".into()),
                health => health,
            };
        let is_irreplaceable = record.settings.scope.requires_evaluation(&reading.state.job)
            && reading.node(&alloc.node_id).is_some_and(Node::is_ineligible);
        Candidate { observation, health, is_due: record.is_due(alloc), is_irreplaceable }
    }

    fn is_up(&self) -> bool {
        self.health == Health::Up
    }
}

impl<'a> Budget<'a> {
    /// `unproven` has the IDs of the allocations that hold an owed slot, and have yet to stay healthy.
    pub fn new(group: &'a Group, reading: &'a Reading, record: &'a Record, unproven: &BTreeSet<&str>) -> Budget<'a> {
        let observations = reading.observations_of(&group.name);
        let mut allocs: Vec<_> =
            observations.map(|observation| Candidate::new(observation, reading, record, unproven)).collect();
        allocs
            .sort_by_key(|Candidate { observation, .. }| (name_index(&observation.alloc.name), &observation.alloc.id));
        Budget {
            name: &group.name,
            wanted_count: wanted::count(group, &reading.state, record),
            is_checked: allocs.iter().all(|alloc| alloc.observation.is_checked(record.excused())),
            allocs,
            vacant_nodes: wanted::vacant_nodes(&group.name, &reading.state, record),
            settings: &record.settings,
        }
    }

    pub fn up(&self) -> usize {
        self.allocs.iter().filter(|alloc| alloc.is_up()).count()
    }

    pub fn floor(&self) -> usize {
        self.settings.floor(self.wanted_count)
    }

    /// Chooses the next batch among the allocations that are due.
    ///
    /// Allocations that are down come first, because restarting them costs nothing. An allocation that may serve is
    /// taken only if enough others are proven, so a batch can be smaller than its limit. One whose health is unknown
    /// has to wait.
    pub fn next(&self) -> NextBatch<'a> {
        let floor = self.floor();
        let mut due: Vec<_> = self.allocs.iter().filter(|alloc| alloc.is_due && !alloc.is_irreplaceable).collect();
        due.retain(|alloc| self.settings.scope.can_restart(&alloc.observation.alloc));
        due.sort_by_key(|alloc| match alloc.health {
            Health::Down(_) => 0,
            Health::Degraded(_) | Health::Unknown(_) => 1,
            Health::Up => 2,
        });
        let mut still_up = self.up();
        let mut batch = Vec::new();
        for alloc in due {
            match alloc.health {
                Health::Down(_) => batch.push(alloc.observation),
                Health::Degraded(_) if still_up >= floor => batch.push(alloc.observation),
                Health::Up if still_up > floor => {
                    still_up -= 1;
                    batch.push(alloc.observation);
                }
                Health::Degraded(_) | Health::Up | Health::Unknown(_) => {}
            }
        }
        if !batch.is_empty() {
            batch.truncate(self.settings.batch(self.wanted_count));
            return NextBatch::Restart(batch);
        }
        match self.why_impossible() {
            Some(why) => NextBatch::Stop(format!("{why}; scale the group up, or resume with a lower --min-running")),
            None => NextBatch::Wait(self.why_waiting()),
        }
    }

    /// Returns an error message if `--min-running` allows no restart, even when all allocations are up.
    pub fn why_impossible(&self) -> Option<String> {
        let Budget { name, wanted_count, .. } = *self;
        let floor = self.floor();
        (floor >= wanted_count)
            .then(|| format!("{name}: --min-running {floor} of {wanted_count} leaves nothing to restart"))
    }

    /// Returns an error message if so many allocations have `failed` for good that the floor can never allow the
    /// restart of one that is up.
    pub fn why_impossible_without(&self, failed: usize) -> Option<String> {
        let Budget { name, wanted_count, .. } = *self;
        let floor = self.floor();
        let remaining = wanted_count.saturating_sub(failed).max(self.allocs.len());
        let needs_budget = self.allocs.iter().any(|alloc| alloc.is_due && alloc.is_up());
        (needs_budget && remaining <= floor).then(|| {
            format!(
                "{name}: {floor} of {wanted_count} must stay up, so the failed allocations have to be replaced first"
            )
        })
    }

    /// Explains why `--replace` cannot yet stop an allocation that is due.
    pub fn irreplaceable(&self) -> Option<String> {
        let alloc = &self.allocs.iter().find(|alloc| alloc.is_due && alloc.is_irreplaceable)?.observation.alloc;
        Some(format!("node {} is ineligible, so Nomad would not replace {}", alloc.node_name, alloc.short()))
    }

    /// Says what to do if the wait for the next batch does not end.
    pub fn remedy(&self) -> &'static str {
        if self.allocs.iter().all(|alloc| !alloc.is_due || alloc.is_irreplaceable) {
            return "make the node eligible, or begin a new restart without --replace";
        }
        "repair that, or resume with a lower --min-running"
    }

    /// Says how many allocations are up, and whether that is too few.
    pub fn balance(&self) -> String {
        let floor = self.floor();
        let shortfall = if self.up() < floor { format!(", below --min-running {floor}") } else { String::new() };
        format!("{} had {} of {} up{shortfall}", self.name, self.up(), self.wanted_count)
    }

    /// Describes the group if it has fewer proven allocations than it should.
    pub fn shortfall(&self) -> Option<String> {
        (self.up() < self.wanted_count).then(|| format!("{} ({})", self.tally(), self.reasons()))
    }

    /// Says why no batch can begin yet.
    fn why_waiting(&self) -> String {
        let floor = self.floor();
        if self.up() > floor || floor == 0 {
            return format!("{}: {}", self.name, self.reasons());
        }
        format!("{}, and {floor} must stay so ({})", self.tally(), self.reasons())
    }

    fn tally(&self) -> String {
        format!("{}: {} of {} are {}", self.name, self.up(), self.wanted_count, up_word(self.is_checked))
    }

    /// Lists what is wrong with each allocation that is not up, cannot be restarted or is missing.
    fn reasons(&self) -> String {
        let mut reasons: Vec<_> = self.irreplaceable().into_iter().collect();
        for Candidate { observation, health, .. } in &self.allocs {
            if let Some(problem) = health.problem() {
                reasons.push(format!("{}: {problem}", observation.alloc.short()));
            } else if !self.settings.scope.can_restart(&observation.alloc) {
                reasons.push(format!("{}: a task to restart is not running", observation.alloc.short()));
            }
        }
        if self.wanted_count > self.allocs.len() {
            reasons.push(format!("{} not placed", self.wanted_count - self.allocs.len()));
        }
        reasons.extend(
            self.vacant_nodes.iter().take(MAX_NAMED_NODES).map(|id| format!("none runs on node {}", short(id))),
        );
        reasons.join("; ")
    }
}

/// Returns the index in an allocation's name, such as 12 in `web.front[12]`.
fn name_index(name: &str) -> usize {
    let digits = name.rsplit_once('[').and_then(|(_, rest)| rest.strip_suffix(']'));
    digits.and_then(|digits| digits.parse().ok()).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests;
