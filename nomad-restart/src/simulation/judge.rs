//! Checks a simulated restart against the law in `decide`, which also explains the terms.
//!
//! The judge knows the cluster's true slots and processes. It uses none of the program's rules, and never reads its
//! record. The operator tells it what the program does, and each `check_` method returns a violation if that is wrong.

use std::collections::{BTreeMap, BTreeSet};

use super::answers::group_name;
use super::checks::CheckState;
use super::cluster::{ClientStatus, Cluster, Desired, Seconds, SimAlloc, SlotId, TaskEventKind};
use crate::settings::{Amount, Settings};

/// Says how the law was broken.
pub type Violation = String;

#[derive(Default)]
pub struct Judge {
    /// The slots that the restart has disturbed, and that no allocation has filled for long enough since.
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
    /// The allocations that the run has reported as healthy, by their IDs.
    restarted: BTreeMap<u64, Restarted>,
}

struct Restarted {
    slot: SlotId,
    /// The start of the process that was reported as healthy.
    started: Seconds,
    has_failed: bool,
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

    /// A new driver cannot know what became of an allocation that was collected before it began.
    pub fn begin_driver(&mut self, cluster: &Cluster) {
        self.run.restarted.retain(|id, _| cluster.alloc(*id).is_some());
    }

    pub fn note_restarted(&mut self, alloc: &SimAlloc) {
        let restarted = Restarted { slot: alloc.slot, started: alloc.report.started.unwrap(), has_failed: false };
        self.run.restarted.insert(alloc.id, restarted);
    }

    /// Notes that the user goes on after the failure of an allocation.
    pub fn excuse(&mut self, alloc: u64) {
        self.run.restarted.remove(&alloc);
    }

    /// Notes that the run has failed. If the user goes on, earlier restarts no longer count against it.
    pub fn excuse_all(&mut self) {
        self.run.restarted.clear();
    }

    /// Notes that the program has read the cluster in its present state.
    pub fn note_reading(&mut self, cluster: &Cluster) {
        for (id, restarted) in std::mem::take(&mut self.run.restarted) {
            match cluster.alloc(id) {
                Some(alloc) if alloc.desired == Desired::Run && !alloc.is_migrating => {
                    self.run.restarted.insert(id, restarted);
                }
                // A failure that was collected before any reading showed it leaves a slot that has to be filled.
                None if restarted.has_failed && is_wanted(restarted.slot, cluster) => {
                    self.owed.insert(restarted.slot, Disturbance { alloc: id, time: cluster.time });
                }
                _ => {}
            }
        }
        let filled = cluster.allocs.iter().filter(|alloc| alloc.is_live() && is_wanted(alloc.slot, cluster));
        self.seen_filled.extend(filled.map(|alloc| alloc.slot));
    }

    /// Settles the slots that have served for long enough since their disturbance, or are no longer wanted.
    pub fn follow(&mut self, cluster: &Cluster, settings: &Settings) {
        for (id, restarted) in &mut self.run.restarted {
            restarted.has_failed |= cluster.alloc(*id).is_some_and(|alloc| alloc.report.status == ClientStatus::Failed);
        }
        self.owed.retain(|slot, disturbance| {
            let mut allocs = cluster.allocs.iter().filter(|alloc| alloc.slot == *slot);
            let is_filled = allocs.any(|alloc| has_recovered(alloc, disturbance, cluster.time, settings));
            is_wanted(*slot, cluster) && !is_filled
        });
        self.seen_filled.retain(|slot| {
            let last = cluster.allocs.iter().rfind(|alloc| alloc.slot == *slot);
            is_wanted(*slot, cluster) && last.is_none_or(|last| last.desired != Desired::Stop)
        });
    }

    /// Checks that a batch leaves enough proven allocations, and does not follow a visible failure.
    pub fn check_batch(&self, batch: &[u64], cluster: &Cluster, settings: &Settings) -> Result<(), Violation> {
        for alloc in batch.iter().map(|id| cluster.alloc(*id).unwrap()) {
            let group = alloc.slot.group;
            let others = cluster.allocs.iter().filter(|other| other.slot.group == group && !batch.contains(&other.id));
            let proven = others.filter(|other| self.is_proven(other, cluster, settings));
            let proven = proven.map(|other| other.slot).collect::<BTreeSet<_>>().len();
            let floor = self.floor(group, cluster, settings);
            if !may_serve(alloc, cluster) {
                continue;
            }
            if let Some(harm) = self.visible_harm(cluster) {
                return Err(format!("{} was disturbed although {harm}", alloc.id));
            }
            if proven < floor {
                return Err(format!("{} was disturbed while {proven} others were proven, and not {floor}", alloc.id));
            }
        }
        Ok(())
    }

    /// Checks that an evaluation could move no serving allocation to the latest version. Every stop causes an
    /// evaluation.
    pub fn check_evaluation(&self, cluster: &Cluster) -> Result<(), Violation> {
        let mut staying = cluster.allocs.iter().filter(|alloc| alloc.is_connected() && !alloc.is_migrating);
        match staying.find(|alloc| cluster.is_outdated(alloc) && may_serve(alloc, cluster)) {
            Some(outdated) => Err(format!("a request could move {} to another version", outdated.id)),
            None => Ok(()),
        }
    }

    /// Describes a crash or a failed check of an allocation that the run has restarted, if the servers show one.
    fn visible_harm(&self, cluster: &Cluster) -> Option<String> {
        self.run.restarted.iter().find_map(|(id, Restarted { started, .. })| {
            let alloc = cluster.alloc(*id).filter(|alloc| !cluster.nodes[alloc.node].is_missed)?;
            let mut reported = alloc.events[..alloc.report.events].iter();
            let has_crashed = reported.any(|event| event.kind == TaskEventKind::Crash && event.time > *started);
            // Just after somebody else's restart, a failure may be that of the old process.
            let lag = if alloc.report.started == Some(*started) { 0 } else { cluster.spec.check.blind_time() + 2 };
            let fails_check = alloc.report.is_task_running
                && cluster.is_reachable(alloc)
                && alloc.is_connected()
                && matches!(alloc.check.shown, CheckState::Failed(time) if time > alloc.report.started.unwrap() + lag);
            (has_crashed || fails_check || alloc.report.status == ClientStatus::Failed)
                .then(|| format!("{id} had failed after its restart"))
        })
    }

    /// Notes a request that Nomad carries out, and checks that its allocation needed it.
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
        if let Some(harm) = self.visible_harm(cluster) {
            return Err(format!("the restart completed although {harm}"));
        }
        let mut staying = cluster.allocs.iter().filter(|alloc| alloc.is_connected() && !alloc.is_migrating);
        match staying.find(|alloc| self.run.due.get(&alloc.id) == Some(&alloc.report.started)) {
            Some(missed) => Err(format!("the restart completed without {}", missed.id)),
            None => Ok(()),
        }
    }

    /// A process counts if it has served at the end of `--min-healthy-time`, and no result can yet show a later fault.
    fn is_proven(&self, alloc: &SimAlloc, cluster: &Cluster, settings: &Settings) -> bool {
        let min_healthy_time = settings.min_healthy_time.0.as_secs();
        let Some(process) = alloc.process else { return false };
        let last_known = (process.started + min_healthy_time).max(cluster.time - cluster.spec.check.blind_time());
        let is_in_slot = alloc.is_live() && !alloc.is_canary && !self.owed.contains_key(&alloc.slot);
        is_in_slot && last_known.max(process.ready) <= cluster.time && !process.is_broken(last_known)
    }

    fn floor(&self, group: usize, cluster: &Cluster, settings: &Settings) -> usize {
        let mut wanted = cluster.spec.counts[group];
        if cluster.spec.is_system {
            let slots = self.seen_filled.iter().chain(self.owed.keys());
            wanted = slots.filter(|slot| slot.group == group).collect::<BTreeSet<_>>().len();
        }
        match (settings.min_running, settings.batch_size) {
            (Some(Amount::Number(floor)), _) => floor,
            (None, Amount::Number(batch)) => wanted.saturating_sub(batch),
            _ => panic!("no scenario has a percentage"),
        }
    }
}

/// Returns true if the allocation has a new process since the disturbance, which has served for `--min-healthy-time`.
fn has_recovered(alloc: &SimAlloc, disturbance: &Disturbance, time: Seconds, settings: &Settings) -> bool {
    let Some(process) = alloc.process else { return false };
    let is_new = if alloc.id == disturbance.alloc { process.started > disturbance.time } else { !alloc.is_canary };
    is_new && alloc.is_live() && process.serves(time) && time - process.ready >= settings.min_healthy_time.0.as_secs()
}

fn may_serve(alloc: &SimAlloc, cluster: &Cluster) -> bool {
    alloc.process.is_some_and(|process| !process.is_broken(cluster.time))
}

fn is_wanted(slot: SlotId, cluster: &Cluster) -> bool {
    if !cluster.spec.is_system {
        return cluster.slots.iter().any(|wanted| wanted.id == slot);
    }
    let node = &cluster.nodes[slot.number];
    !cluster.is_down(slot.number) && !node.is_draining && !node.is_drained
}
