//! Follows the allocations that a run has restarted until the run ends, because they can still fail later.
//!
//! A slot is settled once an allocation has stayed healthy in it. That allocation is its holder. If the holder fails,
//! the run owes the slot again and stops. If somebody else stops the holder, or its node is lost, the run is no longer
//! responsible for it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use super::SlotFailure;
use super::harm::{self, Harm};
use super::stall::{Milestone, Obstacle};
use crate::health::Health;
use crate::model::short;
use crate::reading::Reading;
use crate::record::Record;
use crate::slot::Slot;

/// A sign that a holder has failed, and when it was first seen.
struct Concern {
    harm: Harm,
    since: Instant,
}

/// What one driver remembers of the slots in `Record::settled`. All keys are the IDs of their holders.
#[derive(Default)]
pub struct SettledSlots {
    /// The holders that existed in the last reading.
    present: BTreeSet<String>,
    concerns: BTreeMap<String, Concern>,
    /// The user has resumed a failed run. If a holder has failed by the next reading, its slot is owed, but the run
    /// does not stop again.
    excuses_harm: bool,
}

impl SettledSlots {
    pub fn after_failure() -> SettledSlots {
        SettledSlots { excuses_harm: true, ..SettledSlots::default() }
    }

    /// Begins to follow the allocations that have just been proven in a slot.
    pub fn follow(&mut self, slot: &Slot, reading: &Reading, record: &mut Record) {
        for holder in slot.occupancy(&reading.state).holders() {
            let Some(observation) = reading.observations.get(&holder.id) else { continue };
            // If an earlier run owed the slot, this run may still have to restart its holder.
            if !record.is_due(holder) {
                record.settled.retain(|earlier| earlier.alloc != holder.id);
                record.settled.push(Slot::new(observation, &reading.state, record.excused()));
                self.present.insert(holder.id.clone());
            }
        }
    }

    /// Forgets the last reading, because too much can have happened since then.
    pub fn ignore_gap(&mut self) {
        *self = SettledSlots { excuses_harm: self.excuses_harm, ..SettledSlots::default() };
    }

    /// Judges each holder again. A slot stays settled, is owed again, or is no longer followed.
    pub fn review(&mut self, reading: &Reading, record: &mut Record) {
        let earlier = std::mem::take(self);
        for mut slot in std::mem::take(&mut record.settled) {
            let Some(alloc) = reading.state.alloc(&slot.alloc) else {
                // The holder has ended and was collected between two readings, so it may well have failed.
                if earlier.present.contains(&slot.alloc) {
                    record.owe(slot);
                }
                continue;
            };
            let is_up = is_up(&slot, reading, record);
            let earlier_concern = earlier.concerns.get(&alloc.id);
            let mut harm = harm::since_healthy(alloc, slot.started, &slot.note.passed, reading);
            // Only a pass clears a concern. A client can be silent, and a reading can lack the checks of some holders.
            if harm.is_none() && !is_up && alloc.stays() && !alloc.is_unreachable() {
                harm = earlier_concern.map(|concern| concern.harm.clone());
            }
            match harm {
                Some(_) if earlier.excuses_harm => {
                    record.owe(slot);
                    continue;
                }
                Some(harm) => {
                    let since = earlier_concern.map_or(reading.state.time.instant, |concern| concern.since);
                    self.concerns.insert(alloc.id.clone(), Concern { harm, since });
                }
                None if !alloc.stays() => continue,
                None if is_up => slot.started = alloc.started(),
                None => {}
            }
            self.present.insert(alloc.id.clone());
            record.settled.push(slot);
        }
    }

    /// Returns the failure of the first holder that has failed. The record then owes its slot again.
    pub fn take_failure(&mut self, reading: &Reading, record: &mut Record) -> Option<SlotFailure> {
        let failure = self.concerns.iter().find_map(|(id, concern)| concern.as_failure(id, reading, record))?;
        self.concerns.remove(&failure.alloc);
        let position = record.settled.iter().position(|slot| slot.alloc == failure.alloc)?;
        let slot = record.settled.remove(position);
        record.owe(slot);
        Some(failure)
    }

    /// Returns a reason to wait if the check of a holder has failed, and its next result has to decide.
    pub fn obstacle(&self, reading: &Reading) -> Option<Obstacle> {
        let (id, Concern { harm: Harm::Suspected(why), .. }) = self.concerns.first_key_value()? else { return None };
        Some(Obstacle {
            why: format!("waiting for the next result of {}, which this run has restarted: {why}", short(id)),
            remedy: "repair its checks",
            reached: Milestone::Suspicions(self.concerns.len()),
            grace: reading.longest_lag(),
        })
    }
}

fn is_up(slot: &Slot, reading: &Reading, record: &Record) -> bool {
    reading
        .observations
        .get(&slot.alloc)
        .is_some_and(|observation| observation.health(&slot.excused(record.excused())) == Health::Up)
}

impl Concern {
    /// Returns the failure if the harm is certain, or if no result has cleared a suspicion by the deadline.
    fn as_failure(&self, id: &str, reading: &Reading, record: &Record) -> Option<SlotFailure> {
        let why = match &self.harm {
            Harm::Certain(why) => why.clone(),
            Harm::Suspected(why) => {
                let deadline = record.settings.healthy_deadline;
                let lag = reading.observations.get(id)?.longest_lag();
                if reading.state.time.instant - self.since <= deadline.0.saturating_add(lag) {
                    return None;
                }
                format!("has not been healthy again for {deadline}: {why}")
            }
        };
        Some(SlotFailure { alloc: id.to_owned(), culprit: id.to_owned(), why })
    }
}
