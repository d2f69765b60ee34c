//! Judges one owed slot, from the request that disturbs it until it is settled.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use jiff::Timestamp;

use super::harm::{self, Harm};
use super::vacancy;
use crate::health::{Contact, Health, HealthySince, Observation, up_word};
use crate::model::{Alloc, Group, Job, Migrate};
use crate::reading::{JobNow, Reading};
use crate::record::Record;
use crate::registration::LOOK;
use crate::settings::Scope;
use crate::slot::{Occupancy, Slot};

#[derive(Debug)]
pub enum Progress {
    Waiting(String),
    Settled(Settlement),
    /// The request had no effect. The allocation has to be chosen again, since the budget may have changed.
    Untouched(String),
    Failed {
        culprit: String,
        why: String,
    },
}

/// These are the only ways in which a disturbed slot stops being owed.
#[derive(Debug)]
pub enum Settlement {
    /// A proven allocation holds it. `holder` is `None` if nothing shows which one.
    Proven { holder: Option<String>, is_checked: bool },
    /// A proven replacement holds it, but the disturbed allocation is disconnected and may not have got its request.
    Displaced,
    /// A batch allocation did its work after the restart.
    Finished,
    /// The job no longer wants it, for this reason.
    Unwanted(String),
}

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
    /// When its tasks had started.
    started: Option<Timestamp>,
    since: HealthySince,
}

pub struct Watch {
    since: Instant,
    request: Request,
    /// The holders that were healthy in the last reading.
    healthy: BTreeMap<String, HealthyPeriod>,
    /// The holders that were healthy in any reading, each with the start that its tasks then had.
    was_healthy: BTreeMap<String, Option<Timestamp>>,
    /// The holders that were not proven in the last reading.
    unproven: Vec<String>,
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

    /// The driver that noted the slot may have died before its request, or after it.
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

    pub fn discount(&mut self, gap: Duration) {
        self.since += gap;
        self.healthy.clear();
    }

    pub fn duration(&self, now: &JobNow) -> Duration {
        now.time.instant.saturating_duration_since(self.since)
    }

    pub fn unproven(&self) -> impl Iterator<Item = &str> {
        self.unproven.iter().map(String::as_str)
    }

    /// Returns true if it is time to ask the scheduler again to fill the slot.
    pub fn takes_evaluation(&mut self, slot: &Slot, now: &JobNow, record: &Record) -> bool {
        let is_due = record.settings.scope.evaluates(&now.job)
            && slot.is_vacant(now)
            && self.evaluated.is_none_or(|time| now.time.instant > time + LOOK);
        if is_due {
            self.evaluated = Some(now.time.instant);
        }
        is_due
    }

    pub fn judge_until_deadline(&mut self, slot: &Slot, reading: &Reading, record: &Record) -> Progress {
        let progress = self.judge(slot, reading, record);
        let Progress::Waiting(why) = &progress else { return progress };
        let deadline = record.settings.healthy_deadline;
        let shutdown = slot.groups(&reading.now).map(Group::shutdown).max().unwrap_or_default();
        if self.duration(&reading.now).saturating_sub(self.time_to_prove(reading, record)) < deadline.0 + shutdown {
            return progress;
        }
        let culprit = match self.unproven.first() {
            Some(holder) if !slot.is_vacant(&reading.now) => holder,
            _ => slot.history(&reading.now).pop().map_or(&slot.alloc, |last| &last.id),
        };
        let is_checked = match reading.observations.get(culprit) {
            Some(seen) => seen.is_checked(&slot.excused(record.excused())),
            None => slot.groups(&reading.now).any(Group::has_any_checks),
        };
        let why = format!("is not {} after {deadline}: {why}", up_word(is_checked));
        Progress::Failed { culprit: culprit.clone(), why }
    }

    /// Returns the time that does not count against the deadline. An allocation that came up just in time still has to
    /// wait for its first results, stay up, and wait for the results that confirm it.
    fn time_to_prove(&self, reading: &Reading, record: &Record) -> Duration {
        let mut time = Duration::ZERO;
        for seen in self.unproven.iter().filter_map(|id| reading.observations.get(id)) {
            let lag = seen.longest_lag();
            if self.was_healthy.get(&seen.alloc.id) == Some(&seen.alloc.started()) {
                let for_verdict = seen.verdict_rules().map(Migrate::min_healthy_time).unwrap_or_default();
                let least = record.settings.min_healthy_time.0.max(for_verdict);
                time = time.max(lag.saturating_mul(2).saturating_add(least));
            } else if seen.age < lag {
                time = time.max(lag);
            }
        }
        time
    }

    pub fn judge(&mut self, slot: &Slot, reading: &Reading, record: &Record) -> Progress {
        let now = &reading.now;
        let occupancy = slot.occupancy(now);
        let proof = self.prove_all(slot, occupancy.holders(), reading, record);
        if let Some(failure) = self.new_failure(slot, reading, &record.settings.scope) {
            return failure;
        }
        let is_displaced = now.alloc(&slot.alloc).is_some_and(|own| now.is_displaced(own));
        Progress::Settled(match (occupancy, proof) {
            (Occupancy::Unwanted(why), _) => Settlement::Unwanted(why.into()),
            (Occupancy::Vacant(_), _) => return vacancy::judge(slot, reading, &record.settings.scope),
            (_, Err(obstacle)) => return obstacle,
            (_, Ok(_)) if is_displaced => Settlement::Displaced,
            (Occupancy::HeldBy(alloc), Ok(_)) if alloc.has_finished() => finished(slot, alloc),
            (Occupancy::HeldBy(alloc), Ok(Proof { is_checked })) => {
                Settlement::Proven { holder: Some(alloc.id.clone()), is_checked }
            }
            (Occupancy::HeldByOneOf(_), Ok(Proof { is_checked })) => Settlement::Proven { holder: None, is_checked },
        })
    }

    /// Follows the health of all holders. Returns their proof, or the first obstacle to it.
    fn prove_all(
        &mut self,
        slot: &Slot,
        holders: Vec<&Alloc>,
        reading: &Reading,
        record: &Record,
    ) -> Result<Proof, Progress> {
        let periods = std::mem::take(&mut self.healthy);
        self.unproven.clear();
        let mut first_obstacle = None;
        let mut is_checked = true;
        for alloc in holders {
            let proof = match reading.observations.get(&alloc.id) {
                Some(seen) => self.prove(slot, seen, periods.get(&alloc.id).copied(), &reading.now, record),
                None if alloc.has_finished() => Ok(Proof { is_checked: false }),
                None => Err(Progress::Waiting("its health has not been read yet".into())),
            };
            match proof {
                Ok(proof) => is_checked &= proof.is_checked,
                Err(obstacle) => {
                    self.unproven.push(alloc.id.clone());
                    first_obstacle.get_or_insert(obstacle.naming(alloc, slot));
                }
            }
        }
        first_obstacle.map_or(Ok(Proof { is_checked }), Err)
    }

    /// A slot that is owed outside the batch has already failed, and the user has gone on.
    fn is_excused(&self, slot: &Slot) -> bool {
        slot.note.is_excused || matches!(self.request, Request::None)
    }

    /// A failure that follows the request stops the restart, even if Nomad restarts or replaces the allocation.
    fn new_failure(&self, slot: &Slot, reading: &Reading, scope: &Scope) -> Option<Progress> {
        let now = &reading.now;
        if self.is_excused(slot) || now.job.stop {
            return None;
        }
        for alloc in slot.history(now) {
            if alloc.is_unreachable() || (scope.replace && alloc.id == slot.alloc) {
                continue;
            }
            if let Some(why) = harm::final_failure(alloc, &now.job).or_else(|| new_crash(slot, alloc, &now.job)) {
                return Some(Progress::failed(alloc, &why));
            }
            if let Some(started) = self.was_healthy.get(&alloc.id)
                && let Some(Harm::Certain(why)) = harm::since_health(alloc, *started, &slot.note.passed, reading)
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
        seen: &Observation,
        earlier: Option<HealthyPeriod>,
        now: &JobNow,
        record: &Record,
    ) -> Result<Proof, Progress> {
        let alloc = &seen.alloc;
        if alloc.id == slot.alloc {
            self.await_request(slot, seen, now.time.instant, &record.settings.scope)?;
        }
        let excused = slot.excused(record.excused());
        let verdict_rules = if slot.is_older_than(alloc) { seen.verdict_rules() } else { None };
        // A client judges a new allocation once and for all, so after a repair only present health counts.
        if let Some(rules) = verdict_rules
            && !self.is_excused(slot)
            && alloc.client_verdict() == Some(false)
        {
            return Err(Progress::failed(alloc, &format!("its client calls it unhealthy by {rules}")));
        }
        let period = match earlier {
            Some(period) if period.started == alloc.started() => period,
            _ => HealthyPeriod { started: alloc.started(), since: seen.healthy_since(&excused) },
        };
        if seen.health(&excused) == Health::Up {
            self.healthy.insert(alloc.id.clone(), period);
            self.was_healthy.insert(alloc.id.clone(), period.started);
        }
        if let Some(why) = seen.proven(&excused, period.since, record.settings.min_healthy_time).problem() {
            return Err(Progress::Waiting(why.into()));
        }
        if let Some(rules) = verdict_rules
            && alloc.client_verdict().is_none()
        {
            return Err(Progress::Waiting(format!("the client has not yet judged its replacement by {rules}")));
        }
        Ok(Proof { is_checked: seen.is_checked(&excused) })
    }

    /// Succeeds once the old processes of the disturbed allocation are gone.
    fn await_request(&mut self, slot: &Slot, seen: &Observation, time: Instant, scope: &Scope) -> Result<(), Progress> {
        let old: Vec<_> = seen.old_tasks(scope, slot.started).collect();
        let has_effect = !scope.replace && old.iter().all(|(_, task)| task.is_signalled());
        match &mut self.request {
            Request::None => Ok(()),
            // While its client does not answer, the servers' view may be old.
            Request::InDoubt { since, .. } if !has_effect && !scope.replace && seen.contact == Contact::Silent => {
                *since = time;
                Err(Progress::Waiting(format!("node {} does not answer", seen.alloc.node_name)))
            }
            Request::InDoubt { since, why } if !has_effect => {
                if time.saturating_duration_since(*since) > LOOK + seen.group.shutdown_delay() {
                    return Err(Progress::Untouched(why.clone()));
                }
                Err(Progress::Waiting(why.clone()))
            }
            _ if scope.replace => Err(Progress::Waiting("it has not stopped yet".into())),
            _ => match old.first() {
                Some((name, _)) => Err(Progress::Waiting(format!("task {name} has not started again"))),
                None => Ok(()),
            },
        }
    }
}

struct Proof {
    /// True if checks have passed. Otherwise only the tasks are known to run.
    is_checked: bool,
}

impl Progress {
    /// A wait is reported under the ID of the disturbed allocation, so its reason has to name any other holder.
    fn naming(self, holder: &Alloc, slot: &Slot) -> Progress {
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

/// Names a crash that came after the request. The disturbed allocation can have crashed before it.
fn new_crash(slot: &Slot, alloc: &Alloc, job: &Job) -> Option<String> {
    if alloc.id != slot.alloc {
        return harm::crash(alloc, job, None);
    }
    let signal = alloc.tasks().flat_map(|(_, task)| task.signals_after(slot.started)).min_by_key(|event| event.time)?;
    harm::crash(alloc, job, signal.timestamp())
}

fn finished(slot: &Slot, holder: &Alloc) -> Settlement {
    if holder.id == slot.alloc && holder.started() == slot.started {
        return Settlement::Unwanted("it ended by itself".into());
    }
    Settlement::Finished
}
