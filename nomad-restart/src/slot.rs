//! A slot is what a job wants filled: one of a group's count, or a node of a system job.
//!
//! The record notes a slot before the restart disturbs its allocation. The restart then owes the slot until a proven
//! allocation holds it, or the job demonstrably no longer wants it. Nomad can collect an ended allocation at any moment,
//! so the note has everything that is needed to find the slot without it.
//!
//! This file finds who holds a slot:
//!
//! 1. the disturbed allocation, if it stays;
//! 2. otherwise a later allocation that Nomad has linked to it, or that has its name or its node;
//! 3. otherwise, if the group has its whole count, an allocation that is new or whose name repeats. Nothing shows which
//!    one, so they all have to be proven. Without such an allocation, the job no longer wants the slot.

use std::collections::HashMap;
use std::fmt;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::checks::CheckKeys;
use crate::health::Observation;
use crate::model::{Alloc, Group, short};
use crate::reading::JobNow;

pub const JOB_STOPPED: &str = "somebody stopped the job";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Slot {
    /// The ID of the allocation that the restart disturbs. In a settled slot, it is the ID of the holder.
    pub alloc: String,
    /// When that allocation's tasks had started. A later start shows that the restart has happened.
    pub started: Option<Timestamp>,
    /// Readiness checks that passed elsewhere but not here, and are not waited for.
    #[serde(default, skip_serializing_if = "CheckKeys::is_empty")]
    pub unready: CheckKeys,
    pub note: SlotNote,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SlotNote {
    pub position: SlotPosition,
    /// Only an allocation that was created after this index can be a replacement.
    pub index: u64,
    pub time: Timestamp,
    /// The readiness checks that passed before the disturbance. They have to pass again, even in a later run.
    #[serde(default, skip_serializing_if = "CheckKeys::is_empty")]
    pub passed: CheckKeys,
    /// The user has chosen to go on after a failure. The slot may have been repaired, so only its present health counts.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_excused: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SlotPosition {
    /// One of a group's count. If another allocation shared its name, the name does not identify a replacement.
    Count {
        group: String,
        name: String,
        is_shared: bool,
    },
    Node {
        group: String,
        id: String,
        name: String,
    },
    /// The record has only the allocation's ID, as before 0.10.0. The restart had `total` allocations in `groups`, which
    /// is empty for the whole job.
    Unknown {
        groups: Vec<String>,
        total: usize,
    },
}

pub enum Occupancy<'a> {
    HeldBy(&'a Alloc),
    HeldByOneOf(Vec<&'a Alloc>),
    /// Nothing shows that an allocation holds it, although one of these may.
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
    fn of_alloc(alloc: &Alloc, now: &JobNow, index: u64) -> SlotPosition {
        let group = alloc.task_group.clone();
        if now.job.is_per_node() {
            return SlotPosition::Node { group, id: alloc.node_id.clone(), name: alloc.node_name.clone() };
        }
        let is_shared = now
            .live(&group)
            .any(|other| other.name == alloc.name && other.id != alloc.id && other.create_index <= index);
        SlotPosition::Count { group, name: alloc.name.clone(), is_shared }
    }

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
    pub fn new(seen: &Observation, now: &JobNow, excused: &CheckKeys) -> Slot {
        let index = now.last_index();
        Slot {
            alloc: seen.alloc.id.clone(),
            started: seen.alloc.started(),
            unready: seen.unready().filter(|key| !excused.contains(*key)).cloned().collect(),
            note: SlotNote {
                position: SlotPosition::of_alloc(&seen.alloc, now, index),
                index,
                time: now.time.wall,
                passed: seen.passed.clone(),
                is_excused: false,
            },
        }
    }

    /// Fills in an unknown position, if the allocation still exists.
    pub fn locate(&mut self, now: &JobNow) {
        if let (SlotPosition::Unknown { .. }, Some(alloc)) = (&self.note.position, now.alloc(&self.alloc)) {
            self.note.position = SlotPosition::of_alloc(alloc, now, self.note.index);
        }
    }

    /// Returns the readiness checks that may fail in this slot, given those that may fail in the whole job.
    pub fn excused(&self, in_job: &CheckKeys) -> CheckKeys {
        &(in_job | &self.unready) - &self.note.passed
    }

    pub fn is_same(&self, other: &Slot) -> bool {
        let is_exact =
            matches!(self.note.position, SlotPosition::Node { .. } | SlotPosition::Count { is_shared: false, .. });
        self.alloc == other.alloc || (is_exact && self.note.position == other.note.position)
    }

    pub fn may_be_in(&self, name: &str) -> bool {
        match &self.note.position {
            SlotPosition::Count { group, .. } | SlotPosition::Node { group, .. } => group == name,
            SlotPosition::Unknown { groups, .. } => groups.is_empty() || groups.iter().any(|group| group == name),
        }
    }

    /// Returns the slot's group, or all groups in which an unknown position can be.
    pub fn groups<'a>(&self, now: &'a JobNow) -> impl Iterator<Item = &'a Group> {
        now.job.task_groups.iter().filter(|group| self.may_be_in(&group.name))
    }

    pub fn node(&self) -> Option<&str> {
        match &self.note.position {
            SlotPosition::Node { id, .. } => Some(id),
            SlotPosition::Count { .. } | SlotPosition::Unknown { .. } => None,
        }
    }

    pub fn is_older_than(&self, alloc: &Alloc) -> bool {
        self.note.index < alloc.create_index
    }

    /// Returns the disturbed allocation and its replacements, oldest first, as far as Nomad still has them.
    pub fn history<'a>(&self, now: &'a JobNow) -> Vec<&'a Alloc> {
        let mut history: Vec<_> = now.alloc(&self.alloc).into_iter().collect();
        let linked: Vec<_> = history.iter().flat_map(|own| now.linked_to(own)).map(|alloc| &alloc.id).collect();
        let later = now.allocs.iter().filter(|alloc| self.is_older_than(alloc) && !alloc.is_canary());
        history.extend(later.filter(|alloc| linked.contains(&&alloc.id) || self.note.position.has(alloc)));
        history.sort_by_key(|alloc| alloc.create_index);
        history
    }

    pub fn is_vacant(&self, now: &JobNow) -> bool {
        matches!(self.occupancy(now), Occupancy::Vacant(_))
    }

    pub fn occupancy<'a>(&self, now: &'a JobNow) -> Occupancy<'a> {
        if now.job.stop {
            return Occupancy::Unwanted(JOB_STOPPED);
        }
        if self.groups(now).all(|group| group.count == 0) {
            return Occupancy::Unwanted("its group was removed or scaled to 0");
        }
        let mut holders = self.history(now);
        holders.retain(|alloc| holds_a_slot(alloc, now));
        match holders[..] {
            [] if self.node().is_some() => Occupancy::Vacant(Vec::new()),
            [] => self.occupancy_by_count(now),
            [holder] => Occupancy::HeldBy(holder),
            [own, ..] if own.id == self.alloc => Occupancy::HeldBy(own),
            _ => Occupancy::HeldByOneOf(holders),
        }
    }

    fn occupancy_by_count<'a>(&self, now: &'a JobNow) -> Occupancy<'a> {
        let allocs = now.allocs.iter().filter(|alloc| self.may_be_in(&alloc.task_group) && !alloc.is_canary());
        let mut holders: Vec<_> = allocs.filter(|alloc| holds_a_slot(alloc, now)).collect();
        // What an earlier version of a batch job has finished does not count for the present one.
        holders.retain(|alloc| !alloc.has_finished() || alloc.job_version == now.job.version);
        let candidates = self.candidates_among(&holders, now);
        let is_full = match self.note.position {
            SlotPosition::Unknown { total, .. } if now.job.is_per_node() => {
                holders.len() >= total && !candidates.is_empty()
            }
            _ => self
                .groups(now)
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

    /// An older allocation has a slot of its own, unless its name repeats. It can then be an original that has returned
    /// from a disconnect, or the replacement of one.
    fn candidates_among<'a>(&self, allocs: &[&'a Alloc], now: &JobNow) -> Vec<&'a Alloc> {
        let mut uses = HashMap::<&str, usize>::new();
        if let SlotPosition::Count { name, .. } = &self.note.position {
            uses.insert(name, 1);
        }
        for alloc in allocs {
            *uses.entry(&alloc.name).or_default() += 1;
        }
        let repeats = |name: &str| !now.job.is_per_node() && uses.get(name).is_some_and(|uses| *uses > 1);
        allocs.iter().copied().filter(|alloc| self.is_older_than(alloc) || repeats(&alloc.name)).collect()
    }
}

/// An allocation of a batch job keeps its slot after it has finished.
fn holds_a_slot(alloc: &Alloc, now: &JobNow) -> bool {
    let stays = alloc.stays() && !alloc.has_failed() && !now.is_displaced(alloc);
    stays || (now.job.is_batch() && alloc.has_finished())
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
