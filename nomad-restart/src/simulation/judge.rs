//! Judges a restart by the cluster's true slots and processes. It uses none of the program's rules, and never its record.

use std::collections::{BTreeMap, BTreeSet};

use super::answers::group_name;
use super::cluster::{Cluster, Desired, Process, Seconds, SimAlloc, SlotId};
use crate::settings::{Amount, Settings};

/// Says how the law was broken.
pub type Violation = String;

#[derive(Default)]
pub struct Judge {
    owed: BTreeMap<SlotId, Disturbance>,
    /// The slots of a system job that a driver could see filled, and that nobody has given up since.
    seen_filled: BTreeSet<SlotId>,
    run: Run,
}

struct Disturbance {
    alloc: u64,
    time: Seconds,
}

#[derive(Default)]
struct Run {
    /// The allocations that the run has to restart, each with the start of its task as the servers knew it.
    due: BTreeMap<u64, Option<Seconds>>,
    disturbed: BTreeSet<u64>,
}

impl Judge {
    pub fn some_owed_slot(&self) -> Option<SlotId> {
        self.owed.keys().next().copied()
    }

    pub fn begin_run(&mut self, cluster: &Cluster, settings: &Settings) {
        let groups = &settings.scope.groups;
        let chosen =
            cluster.allocs.iter().filter(|alloc| groups.is_empty() || groups.contains(&group_name(alloc.slot.group)));
        self.run = Run { due: chosen.map(|alloc| (alloc.id, alloc.report.started)).collect(), ..Run::default() };
    }

    pub fn note_reading(&mut self, cluster: &Cluster) {
        let filled = cluster.allocs.iter().filter(|alloc| alloc.is_live() && is_wanted(alloc.slot, cluster));
        self.seen_filled.extend(filled.map(|alloc| alloc.slot));
    }

    /// Settles the slots that have served for long enough since their disturbance, or are no longer wanted.
    pub fn follow(&mut self, cluster: &Cluster, settings: &Settings) {
        self.owed.retain(|slot, disturbance| {
            let is_filled = cluster.allocs.iter().filter(|alloc| alloc.slot == *slot).any(|alloc| {
                serving(alloc, cluster).is_some_and(|process| {
                    (alloc.id != disturbance.alloc || process.started > disturbance.time)
                        && cluster.time - process.ready >= settings.min_healthy_time.0.as_secs()
                })
            });
            is_wanted(*slot, cluster) && !is_filled
        });
        self.seen_filled.retain(|slot| {
            let last = cluster.allocs.iter().rfind(|alloc| alloc.slot == *slot);
            is_wanted(*slot, cluster) && last.is_none_or(|last| last.desired != Desired::Stop)
        });
    }

    pub fn check_batch(&self, batch: &[u64], cluster: &Cluster, settings: &Settings) -> Result<(), Violation> {
        for alloc in batch.iter().map(|id| cluster.alloc(*id).unwrap()) {
            let group = alloc.slot.group;
            let others = cluster.allocs.iter().filter(|other| other.slot.group == group && !batch.contains(&other.id));
            let proven = others.filter(|other| self.is_proven(other, cluster, settings));
            let proven = BTreeSet::from_iter(proven.map(|other| other.slot)).len();
            let floor = self.floor(group, cluster, settings);
            let may_serve = alloc.process.is_some_and(|process| !process.is_broken(cluster.time));
            if may_serve && proven < floor {
                return Err(format!("{} was disturbed while {proven} others were proven, and not {floor}", alloc.id));
            }
        }
        Ok(())
    }

    /// Notes a request that Nomad carries out.
    pub fn check_request(&mut self, alloc: &SimAlloc, time: Seconds) -> Result<(), Violation> {
        self.owed.insert(alloc.slot, Disturbance { alloc: alloc.id, time });
        if !self.run.due.contains_key(&alloc.id) {
            return Err(format!("{} needed no restart", alloc.id));
        }
        if !self.run.disturbed.insert(alloc.id) {
            return Err(format!("{} was restarted twice", alloc.id));
        }
        Ok(())
    }

    pub fn check_completion(&self, cluster: &Cluster) -> Result<(), Violation> {
        if let Some(slot) = self.some_owed_slot() {
            return Err(format!("the restart completed while it owed {slot:?}"));
        }
        let mut staying = cluster.allocs.iter().filter(|alloc| alloc.is_connected() && !alloc.is_migrating);
        match staying.find(|alloc| self.run.due.get(&alloc.id) == Some(&alloc.report.started)) {
            Some(missed) => Err(format!("the restart completed without {}", missed.id)),
            None => Ok(()),
        }
    }

    fn is_proven(&self, alloc: &SimAlloc, cluster: &Cluster, settings: &Settings) -> bool {
        let least = settings.min_healthy_time.0.as_secs();
        !self.owed.contains_key(&alloc.slot)
            && serving(alloc, cluster).is_some_and(|process| cluster.time - process.started >= least)
    }

    fn floor(&self, group: usize, cluster: &Cluster, settings: &Settings) -> usize {
        let mut wanted = cluster.spec.counts[group];
        if cluster.spec.is_system {
            let slots = self.seen_filled.iter().chain(self.owed.keys());
            wanted = BTreeSet::from_iter(slots.filter(|slot| slot.group == group)).len();
        }
        match (settings.min_running, settings.batch_size) {
            (Some(Amount::Number(floor)), _) => floor,
            (None, Amount::Number(batch)) => wanted.saturating_sub(batch),
            _ => panic!("no story has a percentage"),
        }
    }
}

/// Returns the process of an allocation that serves in its slot.
fn serving(alloc: &SimAlloc, cluster: &Cluster) -> Option<Process> {
    alloc.process.filter(|process| process.serves(cluster.time) && alloc.is_live() && !alloc.is_canary)
}

fn is_wanted(slot: SlotId, cluster: &Cluster) -> bool {
    if !cluster.spec.is_system {
        return cluster.slots.iter().any(|wanted| wanted.id == slot);
    }
    let node = &cluster.nodes[slot.number];
    !cluster.is_down(slot.number) && !node.is_draining && !node.is_drained
}
