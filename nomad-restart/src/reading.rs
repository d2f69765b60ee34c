//! Defines a reading, which is everything that the next decision knows about a job. `observe` gathers it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::Timestamp;

use crate::health::Observation;
use crate::model::{Alloc, Deployment, Evaluation, Job, Node};
use crate::source::Moment;
use crate::unreplaced::Unreplaced;
use crate::versions::Rollout;

pub struct Reading {
    pub state: JobState,
    /// The health of the allocations that matter to the next step, by their IDs. An allocation that is missing here
    /// counts as down.
    pub observations: BTreeMap<String, Observation>,
    /// The active deployment. While a batch is watched, it is read only after a failure.
    pub deployment: Option<Deployment>,
    /// The evaluations are read only if a slot is vacant or an allocation has failed.
    pub evaluations: Vec<Evaluation>,
    /// This is `None` if the token cannot read nodes.
    pub nodes: Option<Nodes>,
    /// The failed allocations that Nomad will not replace.
    pub unreplaced: Vec<Unreplaced>,
    pub rollout: Rollout,
}

impl Reading {
    pub fn observations_of(&self, group: &str) -> impl Iterator<Item = &Observation> {
        self.observations.values().filter(move |observation| observation.alloc.task_group == group)
    }

    /// Returns the time after which every observed check has had a result.
    pub fn longest_lag(&self) -> Duration {
        self.observations.values().map(Observation::longest_lag).max().unwrap_or_default()
    }

    pub fn node(&self, id: &str) -> Option<&Node> {
        self.nodes.as_ref()?.get(id)
    }
}

/// The nodes that are ineligible, and those on which a system job lacks its allocation.
#[derive(Default)]
pub struct Nodes {
    pub listed: Vec<Node>,
    /// Nomad has answered that these nodes do not exist.
    pub removed: BTreeSet<String>,
    /// A drain of these nodes is under way, and applies to this job.
    pub draining: BTreeSet<String>,
}

impl Nodes {
    pub fn get(&self, id: &str) -> Option<&Node> {
        self.listed.iter().find(|node| node.id == id)
    }

    /// If a system job no longer wants a node, this returns the words that follow the node's name in a message. A drain
    /// that ended before `since` does not count, because it left the job running.
    pub fn why_unwanted(&self, id: &str, since: Timestamp) -> Option<&'static str> {
        if self.removed.contains(id) {
            return Some("was removed");
        }
        let node = self.get(id)?;
        if node.status == "down" {
            return Some("is down");
        }
        (self.draining.contains(id) || node.was_drained_since(since)).then_some("is drained")
    }
}

/// A job and all of its allocations at one moment.
#[derive(Clone)]
pub struct JobState {
    pub job: Job,
    pub allocs: Vec<Alloc>,
    /// When the allocations were read.
    pub time: Moment,
    /// The time since this program first read the allocations.
    pub watched_for: Duration,
}

impl JobState {
    pub fn alloc(&self, id: &str) -> Option<&Alloc> {
        self.allocs.iter().find(|alloc| alloc.id == id)
    }

    pub fn of_group(&self, group: &str) -> impl Iterator<Item = &Alloc> {
        self.allocs.iter().filter(move |alloc| alloc.task_group == group)
    }

    /// Returns a group's live allocations, without the disconnected ones that have a replacement.
    pub fn live(&self, group: &str) -> impl Iterator<Item = &Alloc> {
        self.of_group(group).filter(|alloc| alloc.is_live() && !self.is_displaced(alloc))
    }

    /// Returns the highest create index of the job and its allocations. Every later allocation gets a higher one.
    pub fn last_index(&self) -> u64 {
        self.allocs.iter().map(|alloc| alloc.create_index).fold(self.job.create_index, u64::max)
    }

    /// Returns true if the allocation's client is disconnected, and another allocation replaces it until it returns.
    pub fn is_displaced(&self, alloc: &Alloc) -> bool {
        alloc.client_status == "unknown"
            && alloc.is_live()
            && alloc.next().is_some()
            && self.newer_in_place_of(alloc).any(Alloc::is_live)
    }

    /// Returns the chain of replacements that `NextAllocation` gives. It ends before the first that Nomad has
    /// collected.
    pub fn linked_to<'a>(&'a self, alloc: &Alloc) -> impl Iterator<Item = &'a Alloc> + use<'a> {
        std::iter::successors(self.next_of(alloc), |alloc| self.next_of(alloc))
    }

    /// Returns the allocation that has replaced this one. Nomad does not always link the two, and may have collected a
    /// part of the chain, so the name decides if there is no link.
    pub fn successor(&self, alloc: &Alloc) -> Option<&Alloc> {
        if alloc.is_live() && !self.is_displaced(alloc) {
            return None;
        }
        self.next_of(alloc).or_else(|| self.newer_in_place_of(alloc).max_by_key(|other| other.create_index))
    }

    fn next_of(&self, alloc: &Alloc) -> Option<&Alloc> {
        self.alloc(alloc.next()?).filter(|next| next.create_index > alloc.create_index)
    }

    /// Returns the later allocations with the same name. In a system or sysbatch job, they also need the same node.
    fn newer_in_place_of(&self, alloc: &Alloc) -> impl Iterator<Item = &Alloc> {
        self.allocs.iter().filter(move |other| {
            other.create_index > alloc.create_index
                && other.name == alloc.name
                && (!self.job.is_per_node() || other.node_id == alloc.node_id)
        })
    }
}
