//! Decides the next step of a restart:
//!
//! ```text
//! the record + one reading of the job, with its time → the next step
//! ```
//!
//! Nothing here sends a request, reads a clock, sleeps or prints. `run` does all that around the decision.
//!
//! A *slot* is one of a group's count, or a node of a system job. To restart or stop its allocation *disturbs* the
//! slot, and the restart then *owes* it. The slot is *settled* when a proven allocation holds it, or when the job no
//! longer wants it. An allocation is *proven* once it has stayed healthy for `--min-healthy-time`, and it is *due*
//! while it still needs its restart.
//!
//! `simulation` drives the decision through thousands of restarts to check this law:
//!
//! - An allocation that may serve is disturbed only if `--min-running` others were proven in the last reading.
//! - Health is measured between results: `--min-healthy-time` ends only with a pass that came at or after its end.
//! - A restart does not complete while it owes a slot.
//! - A run is responsible for the allocations that it has restarted, until it ends. If one of them crashes or fails its
//!   checks, the run disturbs no other, and fails unless the user tells it to go on.
//! - A run restarts no allocation twice, and completes only if none is due.
//! - Every request that can disturb an allocation is a step of this decision, and so is an evaluation. None of them
//!   moves an allocation that may serve to another version of the job.
//!
//! `watch` judges one owed slot, and `settled` follows the slot afterwards. `harm` defines the failures for both.
//! `between` decides what happens when no batch is under way.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use crate::drain::DrainWatch;
use crate::model::{Alloc, Group};
use crate::plan::Budget;
use crate::reading::Reading;
use crate::record::{Record, Status};
use crate::slot::{JOB_STOPPED, Slot};
use crate::source::Moment;
use crate::versions::Rollout;

mod between;
mod harm;
mod settled;
mod stall;
mod vacancy;
mod watch;

pub use between::time_to_watch;
use settled::SettledSlots;
use stall::Stall;
use watch::Watch;
pub use watch::{Progress, Settlement};

/// A request that has no effect is sent at most this many times.
const MAX_ATTEMPTS: usize = 3;

pub struct Decision {
    pub reports: Vec<SlotReport>,
    pub step: Step,
}

/// What has become of one slot of the batch.
pub struct SlotReport {
    pub alloc: String,
    pub progress: Progress,
    pub took: Duration,
    /// The number of allocations that are restarted, up to and including this report.
    pub restarted: usize,
}

#[derive(Debug)]
pub enum Step {
    /// Read the job again after this time, or at the next tick if that is later.
    ReadAgain(Duration),
    /// No batch can begin yet, for this reason.
    Wait(String),
    /// Ask whether the next batch may begin.
    Confirm,
    /// Write the record, which now has the slots of these allocations. Then send their requests, and call
    /// [`Decider::sent`] for each.
    Disturb(Vec<Alloc>, Disturbance),
    /// Request an evaluation of the job, and then call [`Decider::evaluated`].
    Evaluate,
    /// Report the failure. Then stop the restart, or call [`Decider::skip`].
    SlotFailed(SlotFailure),
    /// The restart fails, for this reason.
    Fail(String),
    /// The restart has come to its end, and fails because it skipped the allocations with these IDs.
    FailForSkipped(Vec<String>),
    /// The restart is complete, with these warnings.
    Complete(Vec<String>),
}

/// The requests for each allocation of a batch.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Disturbance {
    Restart,
    Stop,
    /// Only a later evaluation replaces the allocation of a system job. That evaluation is requested at once, so that a
    /// pause leaves no node empty.
    StopAndEvaluate,
}

#[derive(Debug)]
pub struct SlotFailure {
    /// The ID of the disturbed allocation.
    pub alloc: String,
    /// The ID of the allocation that failed, which can be a replacement.
    pub culprit: String,
    pub why: String,
}

/// A slot that is still owed outside the batch.
pub struct UnsettledSlot {
    pub text: String,
    /// The slot's allocation has failed, and Nomad will not replace it.
    has_failed_for_good: bool,
}

/// The record of a restart, and what its driver remembers of earlier readings.
pub struct Decider {
    pub record: Record,
    pub drains: DrainWatch,
    /// The slots of `record.restarting` whose requests may have been sent, by the IDs of their allocations.
    batch: BTreeMap<String, Watch>,
    /// The slots of `record.owed`, by the IDs of their allocations.
    owed: BTreeMap<String, Watch>,
    settled: SettledSlots,
    /// The IDs of the allocations that failed after their batch, and that the user chose to go on without.
    passed_over: Vec<String>,
    /// For each allocation, this counts the requests that had no effect.
    attempts: BTreeMap<String, usize>,
    /// Nomad has accepted an evaluation from this driver.
    has_evaluated: bool,
    /// The wait between batches that is under way, if there is one.
    stall: Option<Stall>,
}

impl Decider {
    pub fn new(record: Record, time: Instant) -> Decider {
        Decider {
            batch: record.restarting.iter().map(|slot| (slot.alloc.clone(), Watch::inherited(time))).collect(),
            record,
            drains: DrainWatch::default(),
            owed: BTreeMap::new(),
            settled: SettledSlots::default(),
            passed_over: Vec::new(),
            attempts: BTreeMap::new(),
            has_evaluated: false,
            stall: None,
        }
    }

    /// Continues a run with this process as its driver.
    pub fn resume(mut record: Record, time: Moment) -> Decider {
        let has_failed = record.status == Status::Failed;
        record.resume(time.wall);
        let mut decider = Decider::new(record, time.instant);
        if has_failed {
            decider.settled = SettledSlots::after_failure();
        }
        decider
    }

    pub fn decide(&mut self, reading: &Reading) -> Decision {
        self.withdraw_unsent();
        let unsettled = self.review(reading);
        let mut reports = Vec::new();
        let mut step = if let Some(failure) = self.settled.take_failure(reading, &mut self.record) {
            Step::SlotFailed(failure)
        } else if self.record.restarting.is_empty() {
            self.between_batches(reading, &unsettled)
        } else {
            self.watch_batch(reading, &mut reports)
        };
        // This comes last, because the reports of the batch are still of interest if the job was stopped.
        if reading.state.job.stop {
            step = Step::Fail(JOB_STOPPED.into());
        }
        Decision { reports, step }
    }

    /// Updates the record from a reading, and settles the slots that are owed outside the batch. Returns the slots of
    /// that kind that stay owed.
    pub fn review(&mut self, reading: &Reading) -> Vec<UnsettledSlot> {
        self.record.nodes.update(reading);
        self.record.update_readiness(reading.observations.values());
        self.drains.remember(&reading.state);
        self.settled.review(reading, &mut self.record);
        let mut unsettled = Vec::new();
        for slot in self.record.owed.clone() {
            let watch =
                self.owed.entry(slot.alloc.clone()).or_insert(Watch::without_request(reading.state.time.instant));
            let progress = watch.judge(&slot, reading, &self.record);
            let has_failed_for_good = matches!(progress, Progress::Failed { .. });
            match progress {
                Progress::Settled(settlement) => {
                    self.owed.remove(&slot.alloc);
                    self.record.owed.retain(|other| other.alloc != slot.alloc);
                    // The user is asked only once about an allocation that keeps crashing.
                    if matches!(settlement, Settlement::Proven { .. }) && !self.passed_over.contains(&slot.alloc) {
                        self.settled.follow(&slot, reading, &mut self.record);
                    }
                }
                Progress::Waiting(why) | Progress::Untouched(why) | Progress::Failed { why, .. } => {
                    unsettled.push(UnsettledSlot { text: format!("{slot} is still owed: {why}"), has_failed_for_good });
                }
            }
        }
        unsettled
    }

    /// Returns a group's budget, in which an owed slot counts as wanted and as down.
    pub fn budget<'a>(&'a self, group: &'a Group, reading: &'a Reading) -> Budget<'a> {
        let unproven: BTreeSet<_> = self.batch.values().chain(self.owed.values()).flat_map(Watch::unproven).collect();
        Budget::new(group, reading, &self.record, &unproven)
    }

    /// Judges each slot of the batch, and adds a report on it. The first slot that has failed ends this early.
    fn watch_batch(&mut self, reading: &Reading, reports: &mut Vec<SlotReport>) -> Step {
        let mut needs_evaluation = false;
        for slot in self.record.restarting.clone() {
            let Some(watch) = self.batch.get_mut(&slot.alloc) else { continue };
            let mut progress = watch.judge_until_deadline(&slot, reading, &self.record);
            if matches!(progress, Progress::Waiting(_)) {
                needs_evaluation |= watch.take_due_evaluation(&slot, &reading.state, &self.record);
            }
            let took = watch.duration(&reading.state);
            if let Progress::Untouched(why) = &progress
                && self.count_attempt(&slot) >= MAX_ATTEMPTS
            {
                progress = Progress::Failed { culprit: slot.alloc.clone(), why: format!("did not restart: {why}") };
            }
            match &progress {
                Progress::Waiting(_) => {}
                Progress::Untouched(_) => self.leave_batch(&slot.alloc),
                Progress::Settled(settlement) => self.settle(&slot, settlement, reading),
                Progress::Failed { culprit, why } => {
                    return Step::SlotFailed(SlotFailure {
                        alloc: slot.alloc,
                        culprit: culprit.clone(),
                        why: why.clone(),
                    });
                }
            }
            reports.push(SlotReport { alloc: slot.alloc, progress, took, restarted: self.record.restarted.len() });
        }
        match &reading.rollout {
            Rollout::Stable if needs_evaluation => Step::Evaluate,
            Rollout::Abandoned(versions) if needs_evaluation => Step::Fail(versions.problem()),
            _ => Step::ReadAgain(Duration::ZERO),
        }
    }

    /// Counts a request that had no effect, and returns the number of such requests for the slot.
    fn count_attempt(&mut self, slot: &Slot) -> usize {
        let attempts = self.attempts.entry(slot.alloc.clone()).or_default();
        *attempts += 1;
        *attempts
    }

    fn settle(&mut self, slot: &Slot, settlement: &Settlement, reading: &Reading) {
        self.leave_batch(&slot.alloc);
        let record = &mut self.record;
        match settlement {
            Settlement::Proven { is_checked, .. } => {
                record.note_restarted(slot, *is_checked);
                self.settled.follow(slot, reading, record);
            }
            Settlement::Finished => record.note_restarted(slot, false),
            Settlement::Displaced if !record.settings.scope.replace => record.unconfirmed.push(slot.clone()),
            Settlement::Displaced => {}
            Settlement::Unwanted(_) => return,
        }
        record.batch_ended = Some(reading.state.time.wall);
    }

    fn leave_batch(&mut self, alloc: &str) {
        self.batch.remove(alloc);
        self.record.restarting.retain(|slot| slot.alloc != alloc);
        self.record.note.clear();
    }

    /// Removes the slots whose requests were not sent from the batch. A batch is safe only for the reading that chose
    /// it, so those slots have to be chosen again.
    pub fn withdraw_unsent(&mut self) {
        self.record.restarting.retain(|slot| self.batch.contains_key(&slot.alloc));
    }

    /// Notes that the request for an allocation is being sent.
    pub fn sent(&mut self, alloc: &str, time: Instant) {
        self.batch.insert(alloc.to_owned(), Watch::sent(time));
    }

    /// Notes that Nomad has accepted an evaluation.
    pub fn evaluated(&mut self) {
        self.has_evaluated = true;
    }

    /// Notes that nobody knows whether the request for an allocation has arrived.
    pub fn lost_answer(&mut self, alloc: &str, why: String, time: Instant) {
        if let Some(watch) = self.batch.get_mut(alloc) {
            watch.doubt_request(why, time);
        }
    }

    /// Notes that Nomad has refused the request for an allocation, so that its slot is not owed.
    pub fn refused(&mut self, alloc: &str) {
        self.leave_batch(alloc);
    }

    /// Goes on without a slot that has failed. The slot stays owed.
    pub fn skip(&mut self, alloc: &str, time: Moment) {
        if let Some(slot) = self.record.restarting.iter().find(|slot| slot.alloc == alloc).cloned() {
            self.record.skipped.push(slot.clone());
            self.record.owe(slot);
        } else {
            self.passed_over.push(alloc.to_owned());
        }
        self.owed.retain(|alloc, _| self.record.owed.iter().any(|slot| slot.alloc == *alloc));
        self.record.batch_ended = Some(time.wall);
        self.leave_batch(alloc);
    }

    /// Notes that the job could not be read for a time, which counts neither for nor against a slot.
    pub fn ignore_gap(&mut self, gap: Duration) {
        for watch in self.batch.values_mut().chain(self.owed.values_mut()) {
            watch.ignore_gap(gap);
        }
        self.settled.ignore_gap();
    }
}
