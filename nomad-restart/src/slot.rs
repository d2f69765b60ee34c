//! Defines a slot, and finds the allocation that holds it.
//!
//! A slot is one of a group's count, or a node of a system job. The record notes a slot before the restart disturbs its
//! allocation, which means to restart or stop it. The restart then owes the slot until an allocation has stayed healthy
//! in it, or the job demonstrably no longer wants it. Nomad can collect an ended allocation at any moment, so the note
//! has everything that is needed to find the slot without that allocation.
//!
//! The holder of a slot is:
//!
//! 1. the disturbed allocation, if it stays;
//! 2. otherwise a later allocation that Nomad has linked to it, or that has its name or its node;
//! 3. otherwise, if the group has its whole count, an allocation that is new or whose name repeats. Nothing shows which
//!    one, so they all have to be healthy. Without such an allocation, the job no longer wants the slot.

use std::collections::HashMap;
use std::fmt;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::checks::CheckKeys;
use crate::health::Observation;
use crate::model::{Alloc, Group, short};
use crate::reading::JobState;

pub const JOB_STOPPED: &str = "somebody stopped the job";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Slot {
    /// The ID of the allocation that the restart disturbs. In a settled slot, it is the ID of the holder.
    pub alloc: String,
    /// When that allocation's tasks had started. A later start shows that the restart has happened.
    pub started: Option<Timestamp>,
    /// The readiness checks that passed on other allocations but not on this one. The restart does not wait for them.
    #[serde(default, skip_serializing_if = "CheckKeys::is_empty")]
    pub unready: CheckKeys,
    pub note: SlotNote,
}

/// What the record notes about a slot when it disturbs its allocation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SlotNote {
    pub position: SlotPosition,
    /// Only an allocation that was created after this index can be a replacement.
    pub index: u64,
    pub time: Timestamp,
    /// The readiness checks that passed before the disturbance. They have to pass again, even in a later run.
    #[serde(default, skip_serializing_if = "CheckKeys::is_empty")]
    pub passed: CheckKeys,
    /// The user has chosen to go on after a failure. The slot may have been repaired, so only its present health
    /// counts.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_excused: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SlotPosition {
    /// The slot is one of a group's count, and `name` is that of its allocation. If another allocation shared the name,
    /// it does not identify a replacement.
    Count { group: String, name: String, is_shared: bool },
    /// The slot is the node with this ID and name.
    Node { group: String, id: String, name: String },
    /// The record has only the allocation's ID, as before 0.10.0. The restart had `total` allocations in `groups`,
    /// which is empty for the whole job.
    Unknown { groups: Vec<String>, total: usize },
}

/// Says which allocation holds a slot.
pub enum Occupancy<'a> {
    HeldBy(&'a Alloc),
    HeldByOneOf(Vec<&'a Alloc>),
    /// Nothing shows that an allocation holds the slot, although one of these may.
    Vacant(Vec<&'a Alloc>),
    /// The job no longer wants the slot, for this reason.
    Unwanted(&'static str),
}

impl<'a> Occupancy<'a> {
    /// Returns the allocations that hold the slot, or may.
    pub fn holders(&self) -> Vec<&'a Alloc> {
        match self {
            Occupancy::HeldBy(alloc) => vec![alloc],
            Occupancy::HeldByOneOf(allocs) | Occupancy::Vacant(allocs) => allocs.clone(),
            Occupancy::Unwanted(_) => Vec::new(),
        }
    }
}

impl SlotPosition {
    /// Returns the position that an allocation had among those that existed at `index`.
    fn of_alloc(alloc: &Alloc, state: &JobState, index: u64) -> SlotPosition {
        let group = alloc.task_group.clone();
        if state.job.is_per_node() {
            return SlotPosition::Node { group, id: alloc.node_id.clone(), name: alloc.node_name.clone() };
        }
        let is_shared = state
            .live(&group)
            .any(|other| other.name == alloc.name && other.id != alloc.id && other.create_index <= index);
        SlotPosition::Count { group, name: alloc.name.clone(), is_shared }
    }

    /// Returns true if the allocation is certainly at this position.
    fn has(&self, alloc: &Alloc) -> bool {
        match self {
            SlotPosition::Count { group, name, is_shared } => {
                alloc.task_group == *group && alloc.name == *name && !is_shared
            }
            SlotPosition::Node { group, id, .. } => alloc.task_group == *group && alloc.node_id == *id,
            SlotPosition::Unknown { .. } => false,
        }
    }
}

impl Slot {
    pub fn new(observation: &Observation, state: &JobState, excused: &CheckKeys) -> Slot {
        let index = state.last_index();
        Slot {
            alloc: observation.alloc.id.clone(),
            started: observation.alloc.started(),
            unready: observation.unready().filter(|key| !excused.contains(*key)).cloned().collect(),
            note: SlotNote {
                position: SlotPosition::of_alloc(&observation.alloc, state, index),
                index,
                time: state.time.wall,
                passed: observation.passed.clone(),
                is_excused: false,
            },
        }
    }

    /// Fills in an unknown position, if the allocation still exists.
    pub fn locate(&mut self, state: &JobState) {
        if let (SlotPosition::Unknown { .. }, Some(alloc)) = (&self.note.position, state.alloc(&self.alloc)) {
            self.note.position = SlotPosition::of_alloc(alloc, state, self.note.index);
        }
    }

    /// Returns the readiness checks that may fail in this slot, given those that may fail in the whole job.
    pub fn excused(&self, in_job: &CheckKeys) -> CheckKeys {
        let allowed_to_fail = in_job | &self.unready;
        &allowed_to_fail - &self.note.passed
    }

    pub fn is_same(&self, other: &Slot) -> bool {
        let is_exact =
            matches!(self.note.position, SlotPosition::Node { .. } | SlotPosition::Count { is_shared: false, .. });
        self.alloc == other.alloc || (is_exact && self.note.position == other.note.position)
    }

    /// Returns true if the slot belongs to the group with this name, or may belong to it because its position is
    /// unknown.
    pub fn may_be_in(&self, name: &str) -> bool {
        match &self.note.position {
            SlotPosition::Count { group, .. } | SlotPosition::Node { group, .. } => group == name,
            SlotPosition::Unknown { groups, .. } => groups.is_empty() || groups.iter().any(|group| group == name),
        }
    }

    /// Returns the slot's group, or all groups in which an unknown position can be.
    pub fn groups<'a>(&self, state: &'a JobState) -> impl Iterator<Item = &'a Group> {
        state.job.task_groups.iter().filter(|group| self.may_be_in(&group.name))
    }

    pub fn node(&self) -> Option<&str> {
        match &self.note.position {
            SlotPosition::Node { id, .. } => Some(id),
            SlotPosition::Count { .. } | SlotPosition::Unknown { .. } => None,
        }
    }

    /// Returns true if the allocation was created after the slot was noted.
    pub fn is_older_than(&self, alloc: &Alloc) -> bool {
        self.note.index < alloc.create_index
    }

    /// Returns the disturbed allocation and its replacements, oldest first, as far as Nomad still has them.
    pub fn history<'a>(&self, state: &'a JobState) -> Vec<&'a Alloc> {
        let mut history = Vec::new();
        let mut linked = Vec::new();
        if let Some(disturbed) = state.alloc(&self.alloc) {
            history.push(disturbed);
            linked.extend(state.linked_to(disturbed).map(|alloc| &alloc.id));
        }
        let later = state.allocs.iter().filter(|alloc| self.is_older_than(alloc) && !alloc.is_canary());
        history.extend(later.filter(|alloc| linked.contains(&&alloc.id) || self.note.position.has(alloc)));
        history.sort_by_key(|alloc| alloc.create_index);
        history
    }

    pub fn is_vacant(&self, state: &JobState) -> bool {
        matches!(self.occupancy(state), Occupancy::Vacant(_))
    }

    pub fn occupancy<'a>(&self, state: &'a JobState) -> Occupancy<'a> {
        if state.job.stop {
            return Occupancy::Unwanted(JOB_STOPPED);
        }
        if self.groups(state).all(|group| group.count == 0) {
            return Occupancy::Unwanted("its group was removed or scaled to 0");
        }
        let mut holders = self.history(state);
        holders.retain(|alloc| holds_a_slot(alloc, state));
        match holders[..] {
            [] if self.node().is_some() => Occupancy::Vacant(Vec::new()),
            [] => self.occupancy_by_count(state),
            [holder] => Occupancy::HeldBy(holder),
            [oldest, ..] if oldest.id == self.alloc => Occupancy::HeldBy(oldest),
            _ => Occupancy::HeldByOneOf(holders),
        }
    }

    /// Judges a slot for which no link, name or node shows a holder, by counting the allocations of its group.
    fn occupancy_by_count<'a>(&self, state: &'a JobState) -> Occupancy<'a> {
        let allocs = state.allocs.iter().filter(|alloc| self.may_be_in(&alloc.task_group) && !alloc.is_canary());
        let mut holders: Vec<_> = allocs.filter(|alloc| holds_a_slot(alloc, state)).collect();
        // What an earlier version of a batch job has finished does not count for the present one.
        holders.retain(|alloc| !alloc.has_finished() || alloc.job_version == state.job.version);
        let candidates = self.candidates_among(&holders, state);
        let is_full = match self.note.position {
            SlotPosition::Unknown { total, .. } if state.job.is_per_node() => {
                holders.len() >= total && !candidates.is_empty()
            }
            _ => self
                .groups(state)
                .all(|group| holders.iter().filter(|alloc| alloc.task_group == group.name).count() >= group.count),
        };
        if !is_full {
            Occupancy::Vacant(candidates)
        } else if candidates.is_empty() {
            Occupancy::Unwanted("its group has its whole count without it")
        } else {
            Occupancy::HeldByOneOf(candidates)
        }
    }

    /// Returns the allocations that may hold this slot. An allocation from before the disturbance has another slot,
    /// unless its name repeats. It can then be an original that has returned from a disconnect, or the replacement of
    /// one.
    fn candidates_among<'a>(&self, allocs: &[&'a Alloc], state: &JobState) -> Vec<&'a Alloc> {
        let mut name_counts = HashMap::<&str, usize>::new();
        if let SlotPosition::Count { name, .. } = &self.note.position {
            name_counts.insert(name, 1);
        }
        for alloc in allocs {
            *name_counts.entry(&alloc.name).or_default() += 1;
        }
        let repeats = |name: &str| !state.job.is_per_node() && name_counts.get(name).is_some_and(|count| *count > 1);
        allocs.iter().copied().filter(|alloc| self.is_older_than(alloc) || repeats(&alloc.name)).collect()
    }
}

/// Returns true if the allocation fills any slot. An allocation of a batch job keeps its slot after it has finished.
fn holds_a_slot(alloc: &Alloc, state: &JobState) -> bool {
    let stays = alloc.stays() && !alloc.has_failed() && !state.is_displaced(alloc);
    stays || (state.job.is_batch() && alloc.has_finished())
}

impl fmt::Display for Slot {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        match &self.note.position {
            SlotPosition::Count { name, .. } => f.write_str(name),
            SlotPosition::Node { group, name, .. } => write!(f, "{group} on node {name}"),
            SlotPosition::Unknown { .. } => write!(f, "the slot of {}", short(&self.alloc)),
        }
    }
}

#[cfg(test)]
mod tests;
