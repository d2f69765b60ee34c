//! Remembers the services and system jobs that were working when somebody stopped them, purged them or scaled them to
//! 0.
//!
//! Several such stops by one sender in a short time are a *burst*, which the check `stopped_in_bulk` reports.

use std::collections::BTreeMap;
use std::mem::take;

use foldhash::HashMap;
use serde::{Deserialize, Serialize};

use super::Tracker;
use crate::cluster::acts::job_changes::JobChange;
use crate::cluster::acts::operations::{Operation, StopMethod};
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{Act, Action, Effect, JobAction};
use crate::cluster::health::Mark;
use crate::cluster::health::thresholds::BULK_STOP_MEMORY;
use crate::doctor::cluster::targets::CheckTarget;
use crate::fsm::row::Job;
use crate::fsm::state::State;
use crate::replay::Replayed;
use crate::types::{Index, JobKey};

/// A burst must leave this many working services stopped at once.
const FEWEST_IN_BURST: usize = 3;

#[derive(Default, Serialize, Deserialize)]
pub struct TrackedStops {
    /// The stop of each job that has not been started since.
    #[serde(with = "crate::cluster::acts::pairs")]
    jobs: HashMap<JobKey, ServiceStop>,
    /// The stops in entries without a state, by their entries. The next snapshot can show that their jobs were working.
    #[serde(skip)]
    unjudged: HashMap<Index, ServiceStop>,
    /// The last entry that had a state.
    replayed: Index,
    /// The working job that the current entry has stopped.
    just_stopped: Option<JobKey>,
}

/// The request that took down a working job.
#[derive(Serialize, Deserialize)]
pub struct ServiceStop {
    pub at: Mark,
    pub by: Option<Sender>,
    pub method: StopMethod,
    /// The changes of a scaling.
    pub changes: Vec<JobChange>,
    /// Enough other jobs were stopped in the same operation.
    pub is_in_burst: bool,
    /// The evidence shows only that the job may have been working.
    pub is_unconfirmed: bool,
}

impl TrackedStops {
    /// Takes a stop that an earlier replay saw, unless the job has been started since.
    pub fn reload(&mut self, job: JobKey, stop: ServiceStop, state: &State) {
        let has_later_stop = self.jobs.get(&job).is_some_and(|later| later.at.index > stop.at.index);
        if !has_later_stop && state.job(&job).is_none_or(|job| wants_nothing(job)) {
            self.jobs.insert(job, stop);
        }
    }

    /// Returns the jobs that a burst has stopped and that the state no longer has, in the order of their stops.
    pub fn removed_in_bursts(&self, state: &State) -> Vec<JobKey> {
        let mut stops: Vec<_> =
            self.jobs.iter().filter(|(job, stop)| stop.is_in_burst && state.job(job).is_none()).collect();
        stops.sort_by_key(|(_, stop)| stop.at.index);
        stops.into_iter().map(|(job, _)| job.clone()).collect()
    }

    /// Returns the job's stop, if the job has not been started since, and if enough other services were stopped with
    /// it.
    pub fn in_burst(&self, job: &JobKey) -> Option<&ServiceStop> {
        self.jobs.get(job).filter(|stop| stop.is_in_burst)
    }
}

fn wants_nothing(job: &Job) -> bool {
    job.stop || job.groups.iter().all(|group| group.count == 0)
}

impl Tracker {
    /// Notes whether an entry stops a working job or starts one again. The record of health must not have seen it yet.
    pub(super) fn compare_jobs(&mut self, entry: &Replayed<'_>, now: Mark) {
        self.stops.replayed = now.index;
        self.stops.just_stopped = None;
        for row in &entry.net.jobs {
            if row.after.is_some_and(|job| !wants_nothing(job)) {
                self.stops.jobs.remove(row.key);
            } else if row.before.is_some_and(|job| self.was_working(job, now)) {
                self.stops.just_stopped = Some(row.key.clone());
            }
        }
    }

    /// Returns true if an allocation of the job works. A job that is only up between two crashes does not count.
    fn was_working(&self, job: &Job, now: Mark) -> bool {
        let timeline = &self.health.job(&job.key).timeline;
        let lowest = timeline.ongoing_outage(now).and_then(|outage| outage.depth.measure.as_ref());
        timeline.capacity().is_some_and(|capacity| capacity.working > 0)
            && lowest.is_none_or(|lowest| lowest.job.capacity.working > 0)
    }

    /// Takes an act of the current entry, after the finder of operations has.
    pub(super) fn note_stop(&mut self, act: &Act) {
        let Action::Job(job, action) = &act.action else { return };
        let Some(method) = StopMethod::of(action) else { return };
        if act.effect != Effect::Applied || job.parent.is_some() {
            return;
        }
        let changes = if let JobAction::Changed(_, Some(changes)) = action { changes.clone() } else { Vec::new() };
        let by = act.sender.is_user().then(|| act.sender.clone());
        let stop =
            ServiceStop { at: self.health.now(), by, method, changes, is_in_burst: false, is_unconfirmed: false };
        if self.stops.just_stopped.take_if(|key| *key == job.key).is_some() {
            self.stops.jobs.insert(job.key.clone(), stop);
            self.find_burst(act.at.index);
        } else if self.stops.replayed != act.at.index {
            self.stops.unjudged.insert(act.at.index, stop);
        }
    }

    /// Marks the stops that are one operation with the stop at `index`, if they are enough.
    fn find_burst(&mut self, index: Index) {
        let operation_of = |index| self.operations.of(index).map(Operation::id);
        let Some(id) = operation_of(index) else { return };
        let stops = self.stops.jobs.iter_mut().filter(|(_, stop)| operation_of(stop.at.index) == Some(id));
        let stops: Vec<_> = stops.collect();
        if stops.len() < FEWEST_IN_BURST {
            return;
        }
        for (job, stop) in stops.into_iter().filter(|(_, stop)| !stop.is_in_burst) {
            stop.is_in_burst = true;
            self.touched.push(CheckTarget::Job(job.clone()));
        }
    }

    /// Goes through the stops in the entries before a snapshot, now that the record of health has said which of their
    /// jobs were working. The stops and the starts are replayed in order, because a burst needs its jobs stopped at
    /// once.
    pub(super) fn load_stops(&mut self, state: &State) {
        let mut unjudged = take(&mut self.stops.unjudged);
        // These are the entries that started a stopped job again, and that the loop has yet to reach.
        let mut restarts = BTreeMap::<Index, JobKey>::new();
        for takedown in take(&mut self.health.changes.takedowns) {
            let Some(stop) = unjudged.remove(&takedown.at) else { continue };
            while let Some(restart) = restarts.first_entry().filter(|restart| *restart.key() < takedown.at) {
                self.stops.jobs.remove(&restart.remove());
            }
            if let Some(entry) = takedown.restarted {
                restarts.insert(entry, takedown.job.clone());
            }
            self.stops.jobs.insert(takedown.job, ServiceStop { is_unconfirmed: takedown.is_unconfirmed, ..stop });
            self.find_burst(takedown.at);
        }
        for job in restarts.values() {
            self.stops.jobs.remove(job);
        }
        self.stops.jobs.retain(|key, _| state.job(key).is_none_or(|job| wants_nothing(job)));
    }

    pub(super) fn forget_old_stops(&mut self) {
        let now = self.health.now();
        self.stops.jobs.retain(|_, stop| now.is_within(BULK_STOP_MEMORY, stop.at));
    }
}
