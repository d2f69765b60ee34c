//! Judges one owed slot, from the request that restarts or stops its allocation until the slot is settled.
//!
//! At each reading, `Watch::judge` finds the holders, which are the allocations that fill the slot or may. A new
//! failure of the slot's allocation or of a replacement fails the slot. Otherwise each holder has to be proven: the old
//! processes are gone, and it has stayed healthy for `--min-healthy-time`. `vacancy` judges a slot that has no holder.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use jiff::Timestamp;

use super::harm::{self, Harm};
use super::vacancy;
use crate::health::{Contact, Health, HealthySince, Observation, up_word};
use crate::model::{Alloc, Group, Job, Migrate};
use crate::reading::{JobState, Reading};
use crate::record::Record;
use crate::registration::SIGNAL_LAG;
use crate::settings::Scope;
use crate::slot::{Occupancy, Slot};

/// The state of an owed slot after one reading.
#[derive(Debug)]
pub enum Progress {
    Waiting(String),
    Settled(Settlement),
    /// The request had no effect. The allocation has to be chosen again, since the budget may have changed.
    Untouched(String),
    Failed {
        /// The ID of the allocation that has failed, which can be a replacement.
        culprit: String,
        why: String,
    },
}

/// These are the only ways in which a disturbed slot stops being owed.
#[derive(Debug)]
pub enum Settlement {
    /// A proven allocation holds the slot. `holder` is `None` if nothing shows which one.
    Proven { holder: Option<String>, is_checked: bool },
    /// A proven replacement holds the slot, but the disturbed allocation is disconnected and may have missed its
    /// request.
    Displaced,
    /// A batch allocation did its work after the restart.
    Finished,
    /// The job no longer wants the slot, for this reason.
    Unwanted(String),
}

/// What is known about the request to restart or stop the slot's allocation.
enum Request {
    /// The slot only has to be filled, whether or not its allocation has restarted.
    None,
    Sent,
    /// Nobody knows whether the request has arrived, and it has had no visible effect since then.
    InDoubt {
        since: Instant,
        why: String,
    },
}

/// An unbroken series of readings in which an allocation was healthy.
#[derive(Clone, Copy)]
struct HealthyPeriod {
    /// The start of the allocation's tasks. Another start ends the period.
    started: Option<Timestamp>,
    since: HealthySince,
}

/// What the driver remembers about one owed slot. Allocations are identified by their IDs.
pub struct Watch {
    /// The deadline counts from this time.
    since: Instant,
    request: Request,
    /// The holders that were healthy in the last reading.
    healthy: BTreeMap<String, HealthyPeriod>,
    /// The holders that were healthy in any reading, each with the start that its tasks then had.
    was_healthy: BTreeMap<String, Option<Timestamp>>,
    /// The holders that were not proven in the last reading.
    unproven: Vec<String>,
    /// When this slot last asked for an evaluation.
    evaluated: Option<Instant>,
}

impl Watch {
    pub fn sent(since: Instant) -> Watch {
        Watch {
            since,
            request: Request::Sent,
            healthy: BTreeMap::new(),
            was_healthy: BTreeMap::new(),
            unproven: Vec::new(),
            evaluated: None,
        }
    }

    /// Watches a slot from the batch of an earlier driver, which may have died before or after sending its request.
    pub fn inherited(since: Instant) -> Watch {
        let request = Request::InDoubt { since, why: "its last driver saw no answer".into() };
        Watch { request, ..Watch::sent(since) }
    }

    pub fn without_request(since: Instant) -> Watch {
        Watch { request: Request::None, ..Watch::sent(since) }
    }

    pub fn doubt_request(&mut self, why: String, since: Instant) {
        self.request = Request::InDoubt { since, why };
    }

    /// Extends the deadline by a time without readings. Health has to be proven again after such a gap.
    pub fn ignore_gap(&mut self, gap: Duration) {
        self.since += gap;
        self.healthy.clear();
    }

    pub fn duration(&self, state: &JobState) -> Duration {
        state.time.instant.saturating_duration_since(self.since)
    }

    pub fn unproven(&self) -> impl Iterator<Item = &str> {
        self.unproven.iter().map(String::as_str)
    }

    /// Returns true if it is time to ask the scheduler again to fill the slot, and then notes that time.
    pub fn take_due_evaluation(&mut self, slot: &Slot, state: &JobState, record: &Record) -> bool {
        let is_due = record.settings.scope.requires_evaluation(&state.job)
            && slot.is_vacant(state)
            && self.evaluated.is_none_or(|time| state.time.instant > time + SIGNAL_LAG);
        if is_due {
            self.evaluated = Some(state.time.instant);
        }
        is_due
    }

    /// Judges the slot, and turns a wait into a failure once `--healthy-deadline` has passed.
    pub fn judge_until_deadline(&mut self, slot: &Slot, reading: &Reading, record: &Record) -> Progress {
        let progress = self.judge(slot, reading, record);
        let Progress::Waiting(why) = &progress else { return progress };
        let deadline = record.settings.healthy_deadline;
        let shutdown_time = slot.groups(&reading.state).map(Group::shutdown_time).max().unwrap_or_default();
        let waited = self.duration(&reading.state).saturating_sub(self.time_to_prove(reading, record));
        if waited < deadline.0 + shutdown_time {
            return progress;
        }
        let culprit = match self.unproven.first() {
            Some(holder) if !slot.is_vacant(&reading.state) => holder,
            _ => slot.history(&reading.state).pop().map_or(&slot.alloc, |last| &last.id),
        };
        let is_checked = match reading.observations.get(culprit) {
            Some(observation) => observation.is_checked(&slot.excused(record.excused())),
            None => slot.groups(&reading.state).any(Group::has_any_checks),
        };
        let why = format!("is not {} after {deadline}: {why}", up_word(is_checked));
        Progress::Failed { culprit: culprit.clone(), why }
    }

    /// Returns the time that does not count against the deadline. An allocation that came up just in time still has to
    /// wait for its first results, stay up, and wait for the results that confirm it.
    fn time_to_prove(&self, reading: &Reading, record: &Record) -> Duration {
        let mut time = Duration::ZERO;
        for observation in self.unproven.iter().filter_map(|id| reading.observations.get(id)) {
            let lag = observation.longest_lag();
            if self.was_healthy.get(&observation.alloc.id) == Some(&observation.alloc.started()) {
                let for_verdict = observation.verdict_rules().map(Migrate::min_healthy_time).unwrap_or_default();
                let healthy_time = record.settings.min_healthy_time.0.max(for_verdict);
                time = time.max(lag.saturating_mul(2).saturating_add(healthy_time));
            } else if observation.age < lag {
                time = time.max(lag);
            }
        }
        time
    }

    pub fn judge(&mut self, slot: &Slot, reading: &Reading, record: &Record) -> Progress {
        let state = &reading.state;
        let occupancy = slot.occupancy(state);
        let proof = self.prove_all(slot, occupancy.holders(), reading, record);
        if let Some(failure) = self.new_failure(slot, reading, &record.settings.scope) {
            return failure;
        }
        let is_displaced = state.alloc(&slot.alloc).is_some_and(|alloc| state.is_displaced(alloc));
        let settlement = match (occupancy, proof) {
            (Occupancy::Unwanted(why), _) => Settlement::Unwanted(why.into()),
            (Occupancy::Vacant(_), _) => return vacancy::judge(slot, reading, &record.settings.scope),
            (_, Err(obstacle)) => return obstacle,
            (_, Ok(_)) if is_displaced => Settlement::Displaced,
            (Occupancy::HeldBy(alloc), Ok(_)) if alloc.has_finished() => finished(slot, alloc),
            (Occupancy::HeldBy(alloc), Ok(Proof { is_checked })) => {
                Settlement::Proven { holder: Some(alloc.id.clone()), is_checked }
            }
            (Occupancy::HeldByOneOf(_), Ok(Proof { is_checked })) => Settlement::Proven { holder: None, is_checked },
        };
        Progress::Settled(settlement)
    }

    /// Follows the health of all holders. Returns their proof, or the first obstacle to it.
    fn prove_all(
        &mut self,
        slot: &Slot,
        holders: Vec<&Alloc>,
        reading: &Reading,
        record: &Record,
    ) -> Result<Proof, Progress> {
        let earlier_periods = std::mem::take(&mut self.healthy);
        self.unproven.clear();
        let mut first_obstacle = None;
        let mut is_checked = true;
        for alloc in holders {
            let proof = match reading.observations.get(&alloc.id) {
                Some(observation) => {
                    self.prove(slot, observation, earlier_periods.get(&alloc.id).copied(), &reading.state, record)
                }
                None if alloc.has_finished() => Ok(Proof { is_checked: false }),
                None => Err(Progress::Waiting("its health has not been read yet".into())),
            };
            match proof {
                Ok(proof) => is_checked &= proof.is_checked,
                Err(obstacle) => {
                    self.unproven.push(alloc.id.clone());
                    first_obstacle.get_or_insert(obstacle.with_holder_id(alloc, slot));
                }
            }
        }
        match first_obstacle {
            Some(obstacle) => Err(obstacle),
            None => Ok(Proof { is_checked }),
        }
    }

    /// Returns true if the user has gone on after a failure of the slot, so that only its present health counts. That
    /// is so for every slot that is owed outside the batch.
    fn is_excused(&self, slot: &Slot) -> bool {
        slot.note.is_excused || matches!(self.request, Request::None)
    }

    /// Returns a failure that has followed the request. It stops the restart, even if Nomad restarts or replaces the
    /// allocation.
    fn new_failure(&self, slot: &Slot, reading: &Reading, scope: &Scope) -> Option<Progress> {
        let state = &reading.state;
        if self.is_excused(slot) || state.job.stop {
            return None;
        }
        for alloc in slot.history(state) {
            if alloc.is_unreachable() || (scope.replace && alloc.id == slot.alloc) {
                continue;
            }
            if let Some(why) = harm::final_failure(alloc, &state.job).or_else(|| new_crash(slot, alloc, &state.job)) {
                return Some(Progress::failed(alloc, &why));
            }
            if let Some(started) = self.was_healthy.get(&alloc.id)
                && let Some(Harm::Certain(why)) = harm::since_healthy(alloc, *started, &slot.note.passed, reading)
            {
                return Some(Progress::failed(alloc, &why));
            }
        }
        None
    }

    /// Returns the proof for a holder of the slot, or why it is not proven.
    fn prove(
        &mut self,
        slot: &Slot,
        observation: &Observation,
        earlier: Option<HealthyPeriod>,
        state: &JobState,
        record: &Record,
    ) -> Result<Proof, Progress> {
        let alloc = &observation.alloc;
        if alloc.id == slot.alloc {
            self.await_request(slot, observation, state.time.instant, &record.settings.scope)?;
        }
        let excused = slot.excused(record.excused());
        let verdict_rules = if slot.is_older_than(alloc) { observation.verdict_rules() } else { None };
        // A client judges a new allocation once and for all, so after a repair only present health counts.
        if let Some(rules) = verdict_rules
            && !self.is_excused(slot)
            && alloc.client_verdict() == Some(false)
        {
            return Err(Progress::failed(alloc, &format!("its client calls it unhealthy by {rules}")));
        }
        let period = match earlier {
            Some(period) if period.started == alloc.started() => period,
            _ => HealthyPeriod { started: alloc.started(), since: observation.healthy_since(&excused) },
        };
        if observation.health(&excused) == Health::Up {
            self.healthy.insert(alloc.id.clone(), period);
            self.was_healthy.insert(alloc.id.clone(), period.started);
        }
        if let Some(why) = observation.proven(&excused, period.since, record.settings.min_healthy_time).problem() {
            return Err(Progress::Waiting(why.into()));
        }
        if let Some(rules) = verdict_rules
            && alloc.client_verdict().is_none()
        {
            return Err(Progress::Waiting(format!("the client has not yet judged its replacement by {rules}")));
        }
        Ok(Proof { is_checked: observation.is_checked(&excused) })
    }

    /// Succeeds once the old processes of the disturbed allocation are gone, and otherwise returns the slot's progress.
    fn await_request(
        &mut self,
        slot: &Slot,
        observation: &Observation,
        time: Instant,
        scope: &Scope,
    ) -> Result<(), Progress> {
        let old_tasks: Vec<_> = observation.old_tasks(scope, slot.started).collect();
        let has_effect = !scope.replace && old_tasks.iter().all(|(_, task)| task.is_signalled());
        match &mut self.request {
            Request::None => Ok(()),
            // While the allocation's client does not answer, the servers' view may be old.
            Request::InDoubt { since, .. }
                if !has_effect && !scope.replace && observation.contact == Contact::Silent =>
            {
                *since = time;
                Err(Progress::Waiting(format!("node {} does not answer", observation.alloc.node_name)))
            }
            Request::InDoubt { since, why } if !has_effect => {
                if time.saturating_duration_since(*since) > SIGNAL_LAG + observation.group.shutdown_delay() {
                    return Err(Progress::Untouched(why.clone()));
                }
                Err(Progress::Waiting(why.clone()))
            }
            _ if scope.replace => Err(Progress::Waiting("it has not stopped yet".into())),
            _ => match old_tasks.first() {
                Some((name, _)) => Err(Progress::Waiting(format!("task {name} has not started again"))),
                None => Ok(()),
            },
        }
    }
}

/// Shows that the holders of a slot have stayed healthy for long enough.
struct Proof {
    /// True if checks have passed. Otherwise only the tasks are known to run.
    is_checked: bool,
}

impl Progress {
    /// Adds the holder's ID to the reason for a wait, if it is not the disturbed allocation under whose ID the wait is
    /// reported.
    fn with_holder_id(self, holder: &Alloc, slot: &Slot) -> Progress {
        match self {
            Progress::Waiting(why) if holder.id != slot.alloc => {
                Progress::Waiting(format!("{why} ({})", holder.short()))
            }
            progress => progress,
        }
    }

    pub(super) fn failed(culprit: &Alloc, why: &str) -> Progress {
        Progress::Failed { culprit: culprit.id.clone(), why: why.into() }
    }
}

/// Returns the reason if a task has crashed after the request. The disturbed allocation can also have crashed before
/// it.
fn new_crash(slot: &Slot, alloc: &Alloc, job: &Job) -> Option<String> {
    if alloc.id != slot.alloc {
        return harm::crash(alloc, job, None);
    }
    let signal = alloc.tasks().flat_map(|(_, task)| task.signals_after(slot.started)).min_by_key(|event| event.time)?;
    harm::crash(alloc, job, signal.timestamp())
}

/// Settles a slot whose holder has finished its work, as in a batch job.
fn finished(slot: &Slot, holder: &Alloc) -> Settlement {
    if holder.id == slot.alloc && holder.started() == slot.started {
        return Settlement::Unwanted("it ended by itself".into());
    }
    Settlement::Finished
}
