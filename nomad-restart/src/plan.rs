//! This module decides which allocations of a task group restart next.
//!
//! `GroupNow` holds the current health of a group's allocations. Its method `next` returns a `NextBatch`: restart a
//! batch, wait until more allocations are proven, or stop because waiting cannot help. All functions are pure.

use std::collections::BTreeSet;

use crate::health::{Health, HealthySince, Observation, up_word};
use crate::model::{Group, Node, short};
use crate::reading::Reading;
use crate::record::Record;
use crate::settings::Settings;
use crate::wanted;

/// A reason names at most this many nodes.
const MOST_NAMED: usize = 5;

/// A group with its live allocations as they are now.
pub struct GroupNow<'a> {
    name: &'a str,
    /// How many allocations it should have.
    pub want: usize,
    allocs: Vec<Candidate<'a>>,
    vacant_nodes: BTreeSet<&'a str>,
    settings: &'a Settings,
    pub is_checked: bool,
}

struct Candidate<'a> {
    seen: &'a Observation,
    /// `Health::Up` if the allocation is proven.
    health: Health,
    is_due: bool,
    /// `--replace` would leave its node empty, because the node is ineligible.
    is_irreplaceable: bool,
}

pub enum NextBatch<'a> {
    Restart(Vec<&'a Observation>),
    /// Too few are up, and why.
    Wait(String),
    /// Waiting cannot help, and why.
    Stop(String),
}

impl<'a> Candidate<'a> {
    fn new(seen: &'a Observation, reading: &Reading, record: &Record, unproven: &BTreeSet<&str>) -> Candidate<'a> {
        let alloc = &seen.alloc;
        let health = match seen.proven(record.excused(), HealthySince::default(), record.settings.min_healthy_time) {
            // It may get no traffic.
            Health::Up if alloc.is_canary() => Health::Degraded("it is an unpromoted canary".into()),
            Health::Up if unproven.contains(&*alloc.id) => Health::Degraded("its slot is still owed".into()),
            health => health,
        };
        let is_irreplaceable = record.settings.scope.evaluates(&reading.now.job)
            && reading.node(&alloc.node_id).is_some_and(Node::is_ineligible);
        Candidate { seen, health, is_due: record.is_due(alloc), is_irreplaceable }
    }

    fn is_up(&self) -> bool {
        self.health == Health::Up
    }
}

impl<'a> GroupNow<'a> {
    /// `unproven` has the IDs of the allocations that hold an owed slot, and have yet to stay healthy.
    pub fn new(group: &'a Group, reading: &'a Reading, record: &'a Record, unproven: &BTreeSet<&str>) -> GroupNow<'a> {
        let observations = reading.observations_of(&group.name);
        let mut allocs: Vec<_> = observations.map(|seen| Candidate::new(seen, reading, record, unproven)).collect();
        allocs.sort_by_key(|Candidate { seen, .. }| (number(&seen.alloc.name), &seen.alloc.id));
        GroupNow {
            name: &group.name,
            want: wanted::count(group, &reading.now, record),
            is_checked: allocs.iter().all(|alloc| alloc.seen.is_checked(record.excused())),
            allocs,
            vacant_nodes: wanted::vacant_nodes(&group.name, &reading.now, record),
            settings: &record.settings,
        }
    }

    pub fn up(&self) -> usize {
        self.allocs.iter().filter(|alloc| alloc.is_up()).count()
    }

    pub fn floor(&self) -> usize {
        self.settings.floor(self.want)
    }

    /// Chooses the next batch among the allocations that are due.
    ///
    /// Those that are down come first, because restarting them costs nothing. One that may serve is taken only if enough
    /// others are proven, so a batch can be smaller than its limit. One without results has to wait.
    pub fn next(&self) -> NextBatch<'a> {
        let floor = self.floor();
        let mut due: Vec<_> = self.allocs.iter().filter(|alloc| alloc.is_due && !alloc.is_irreplaceable).collect();
        due.retain(|alloc| self.settings.scope.can_restart(&alloc.seen.alloc));
        due.sort_by_key(|alloc| (alloc.is_up(), !matches!(alloc.health, Health::Down(_))));
        let mut up = self.up();
        due.retain(|alloc| match alloc.health {
            Health::Down(_) => true,
            Health::Degraded(_) => up >= floor,
            Health::Up if up > floor => {
                up -= 1;
                true
            }
            Health::Up | Health::Unknown(_) => false,
        });
        if !due.is_empty() {
            return NextBatch::Restart(
                due.iter().take(self.settings.batch(self.want)).map(|alloc| alloc.seen).collect(),
            );
        }
        match self.dead_end() {
            Some(why) => NextBatch::Stop(format!("{why}; scale the group up, or resume with a lower --min-running")),
            None => NextBatch::Wait(self.shortage()),
        }
    }

    /// Returns an error message if `--min-running` allows no restart, even when all allocations are up.
    pub fn dead_end(&self) -> Option<String> {
        let GroupNow { name, want, .. } = *self;
        let floor = self.floor();
        (floor >= want).then(|| format!("{name}: --min-running {floor} of {want} leaves nothing to restart"))
    }

    /// Returns an error message if, without the `failed` allocations, the budget can never allow the restart of one
    /// that is up.
    pub fn dead_end_without(&self, failed: usize) -> Option<String> {
        let GroupNow { name, want, .. } = *self;
        let floor = self.floor();
        let left = want.saturating_sub(failed).max(self.allocs.len());
        let needs_budget = self.allocs.iter().any(|alloc| alloc.is_due && alloc.is_up());
        (needs_budget && left <= floor).then(|| {
            format!("{name}: {floor} of {want} must stay up, so the failed allocations have to be replaced first")
        })
    }

    /// Explains why `--replace` cannot yet stop an allocation that is due.
    pub fn irreplaceable(&self) -> Option<String> {
        let alloc = &self.allocs.iter().find(|alloc| alloc.is_due && alloc.is_irreplaceable)?.seen.alloc;
        Some(format!("node {} is ineligible, so Nomad would not replace {}", alloc.node_name, alloc.short()))
    }

    /// Says what to do if the wait for the next batch does not end.
    pub fn remedy(&self) -> &'static str {
        if self.allocs.iter().all(|alloc| !alloc.is_due || alloc.is_irreplaceable) {
            return "make the node eligible, or begin a new restart without --replace";
        }
        "repair that, or resume with a lower --min-running"
    }

    /// Says how many are up, and whether that is too few.
    pub fn balance(&self) -> String {
        let floor = self.floor();
        let shortfall = if self.up() < floor { format!(", below --min-running {floor}") } else { String::new() };
        format!("{} had {} of {} up{shortfall}", self.name, self.up(), self.want)
    }

    /// Describes the group if it has fewer proven allocations than it should.
    pub fn shortfall(&self) -> Option<String> {
        (self.up() < self.want).then(|| format!("{} ({})", self.tally(), self.reasons()))
    }

    fn shortage(&self) -> String {
        let floor = self.floor();
        if self.up() > floor || floor == 0 {
            return format!("{}: {}", self.name, self.reasons());
        }
        format!("{}, and {floor} must stay so ({})", self.tally(), self.reasons())
    }

    fn tally(&self) -> String {
        format!("{}: {} of {} are {}", self.name, self.up(), self.want, up_word(self.is_checked))
    }

    fn reasons(&self) -> String {
        let mut reasons: Vec<_> = self.irreplaceable().into_iter().collect();
        for Candidate { seen, health, .. } in &self.allocs {
            if let Some(problem) = health.problem() {
                reasons.push(format!("{}: {problem}", seen.alloc.short()));
            } else if !self.settings.scope.can_restart(&seen.alloc) {
                reasons.push(format!("{}: a task to restart is not running", seen.alloc.short()));
            }
        }
        if self.want > self.allocs.len() {
            reasons.push(format!("{} not placed", self.want - self.allocs.len()));
        }
        reasons.extend(self.vacant_nodes.iter().take(MOST_NAMED).map(|id| format!("none runs on node {}", short(id))));
        reasons.join("; ")
    }
}

/// The number in a name such as `web.front[12]`.
fn number(name: &str) -> usize {
    let digits = name.rsplit_once('[').and_then(|(_, rest)| rest.strip_suffix(']'));
    digits.and_then(|digits| digits.parse().ok()).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests;
