//! Finds out whether a drain is moving a group's allocations.
//!
//! Nomad stops the next allocation of a draining node about a second after the last replacement has become healthy. A
//! restart that only counted healthy allocations would begin its next batch at the same moment.
//!
//! A token that can read nodes sees the drain itself. Any token sees the migrations, which `nomad alloc stop` also
//! causes. If the token cannot read nodes, a drain counts as over when no new migration follows the last one within
//! [`NEXT_STOP`].

use std::collections::{BTreeMap, HashSet};
use std::time::{Duration, Instant};

use crate::model::{Alloc, Group};
use crate::reading::{JobState, Reading};
use crate::record::Record;

/// How long a drain may take to stop the next allocation, with a margin for a busy server.
pub const NEXT_STOP: Duration = Duration::from_secs(5);

/// Why a drain holds up a group's next batch.
#[derive(Clone)]
pub enum DrainWait {
    /// The group still has allocations on a draining node.
    Node { name: String, allocs: usize },
    /// The allocation is marked for migration and is still live, because the scheduler has not yet replaced it.
    Unplaced { alloc: String },
    /// The replacement of a migrated allocation is starting, and its client has not yet reported whether it is healthy.
    Starting { alloc: String, replacement: String },
    /// A replacement has just become healthy, so a drain that the token cannot see would go on now.
    NextStop,
}

impl DrainWait {
    /// Returns the words that follow "waiting for" in a message.
    pub fn subject(&self, group: &str) -> String {
        match self {
            DrainWait::Node { name, allocs } => {
                let plural = if *allocs == 1 { "" } else { "s" };
                format!("the drain of node {name}, which has {allocs} allocation{plural} of {group}")
            }
            DrainWait::Unplaced { alloc } => format!("the migration of {alloc}, which has no replacement yet"),
            DrainWait::Starting { alloc, replacement } => {
                format!("the migration of {alloc}, whose replacement {replacement} is not healthy yet")
            }
            DrainWait::NextStop => format!("{} s, in case a drain stops another allocation", NEXT_STOP.as_secs()),
        }
    }

    /// Says what to do if the wait does not end.
    pub fn remedy(&self) -> &'static str {
        match self {
            DrainWait::Node { .. } | DrainWait::NextStop => "let the drain finish, or cancel it",
            DrainWait::Unplaced { .. } => "check that the scheduler is not paused",
            DrainWait::Starting { .. } => "repair the replacement, or resume with a longer --healthy-deadline",
        }
    }
}

/// What the driver remembers of drains and migrations from its earlier readings.
#[derive(Default)]
pub struct DrainWatch {
    /// All allocations that were seen to migrate, by their IDs. Nomad can collect one before its migration is over.
    migrated: BTreeMap<String, Alloc>,
    /// The IDs of the replacements that their clients have reported as healthy or unhealthy.
    judged: HashSet<String>,
    /// When `judged` last grew.
    last_verdict: Option<Instant>,
    /// The drain that the last call of `wait_for` found.
    last_drain: Option<DrainWait>,
}

impl DrainWatch {
    /// Notes the allocations that are migrating in a new reading.
    pub fn remember(&mut self, state: &JobState) {
        // Nomad collects only allocations that have ended. So each remembered allocation counts as complete, unless the
        // new reading overwrites it below.
        for alloc in self.migrated.values_mut().filter(|alloc| alloc.is_live()) {
            alloc.client_status = "complete".into();
        }
        let migrating = state.allocs.iter().filter(|alloc| alloc.is_migrating());
        self.migrated.extend(migrating.map(|alloc| (alloc.id.clone(), alloc.clone())));
    }

    /// Returns the number of migrations so far, which grows while a drain makes progress.
    pub fn migrations(&self) -> usize {
        self.migrated.len()
    }

    /// Returns why the group's next batch has to wait for a drain, or `None` if it does not.
    pub fn wait_for(&mut self, reading: &Reading, group: &Group, record: &Record) -> Option<DrainWait> {
        let migration = self.unfinished_migration(&reading.state, group, record);
        // The allocations were read before the nodes, so they may not show the last stop of a drain that has just
        // ended.
        let current = draining_node(reading, group);
        let just_ended = std::mem::replace(&mut self.last_drain, current.clone());
        if let Some(drain) = current.or(migration).or(just_ended) {
            return Some(drain);
        }
        let is_recent = self.last_verdict.is_some_and(|time| reading.state.time.instant < time + NEXT_STOP);
        (reading.nodes.is_none() && is_recent).then_some(DrainWait::NextStop)
    }

    /// Returns the first migration in the group that is not over, and notes the replacements that have been judged.
    fn unfinished_migration(&mut self, state: &JobState, group: &Group, record: &Record) -> Option<DrainWait> {
        // An allocation of a system job belongs to its node, so a drain does not replace it.
        if state.job.is_per_node() {
            return None;
        }
        let mut unfinished = None;
        for old in self.migrated.values().filter(|alloc| alloc.task_group == group.name) {
            let alloc = old.short().to_owned();
            let wait = match replacement(state, old) {
                // Once the old allocation has stopped, a missing replacement only counts against the budget.
                None if old.is_live() => DrainWait::Unplaced { alloc },
                Some(new) if new.is_live() && is_starting(state, new) => {
                    DrainWait::Starting { alloc, replacement: new.short().to_owned() }
                }
                Some(new) if new.client_verdict().is_some() => {
                    if self.judged.insert(new.id.clone()) {
                        self.last_verdict = Some(state.time.instant);
                    }
                    continue;
                }
                _ => continue,
            };
            // `--replace` also causes migrations, and has its own rules for when they are over.
            if !record.has_touched(&old.id) {
                unfinished.get_or_insert(wait);
            }
        }
        unfinished
    }
}

/// Returns the wait for the first draining node on which the group still has allocations.
pub fn draining_node(reading: &Reading, group: &Group) -> Option<DrainWait> {
    let nodes = reading.nodes.as_ref()?;
    nodes.draining.iter().filter_map(|id| nodes.get(id)).find_map(|node| {
        let allocs = reading.state.live(&group.name).filter(|alloc| alloc.node_id == node.id).count();
        (allocs > 0).then(|| DrainWait::Node { name: node.name.clone(), allocs })
    })
}

/// Returns the allocation that has replaced a migrated one. Attempts that ended before they were healthy are skipped.
fn replacement<'n>(state: &'n JobState, old: &Alloc) -> Option<&'n Alloc> {
    let mut new = state.successor(old)?;
    while new.client_verdict() != Some(true)
        && let Some(next) = state.successor(new)
    {
        new = next;
    }
    Some(new)
}

/// Clients judge the health only of the allocations of services. One that is judged unhealthy is no longer starting, so
/// the budget decides about it as about any other allocation.
fn is_starting(state: &JobState, alloc: &Alloc) -> bool {
    if state.job.is_batch() { alloc.client_status == "pending" } else { alloc.client_verdict().is_none() }
}
