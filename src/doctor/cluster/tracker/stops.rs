//! The services and system jobs that were working when somebody stopped them, purged them or scaled them to 0.

use foldhash::HashMap;
use serde::{Deserialize, Serialize};

use super::Tracker;
use crate::acts::job_changes::JobChange;
use crate::acts::operations::{Operation, StopMethod};
use crate::acts::senders::Sender;
use crate::acts::{Act, Action, Effect, JobAction};
use crate::doctor::cluster::targets::CheckTarget;
use crate::fsm::row::{Alloc, Job};
use crate::fsm::state::State;
use crate::health::Mark;
use crate::health::thresholds::BULK_STOP_MEMORY;
use crate::model::statuses::{ClientStatus, HasAllocStatus, HasJobType};
use crate::replay::Replayed;
use crate::types::{Index, JobKey};

/// A burst must leave this many working services stopped at once.
const FEWEST_IN_BURST: usize = 3;

#[derive(Default, Serialize, Deserialize)]
pub struct TrackedStops {
    #[serde(with = "crate::acts::pairs")]
    jobs: HashMap<JobKey, ServiceStop>,
    /// The stops in entries without a state. The next snapshot can show that their jobs were working.
    #[serde(with = "crate::acts::pairs")]
    unjudged: HashMap<JobKey, ServiceStop>,
    /// The last entry that had a state.
    replayed: Index,
    /// The working job that the current entry has stopped.
    just_stopped: Option<JobKey>,
}

#[derive(Serialize, Deserialize)]
pub struct ServiceStop {
    pub at: Mark,
    pub by: Option<Sender>,
    pub method: StopMethod,
    /// The changes of a scaling.
    pub changes: Vec<JobChange>,
    pub is_in_burst: bool,
}

impl TrackedStops {
    /// Takes a stop that an earlier replay saw, unless the job has been started since.
    pub fn recall(&mut self, job: JobKey, stop: ServiceStop, state: &State) {
        let has_later_stop = self.jobs.get(&job).is_some_and(|own| own.at.index > stop.at.index);
        if !has_later_stop && state.job(&job).is_none_or(|job| wants_nothing(job)) {
            self.jobs.insert(job, stop);
        }
    }

    /// The job's stop, if the job has not been started since, and if enough other services were stopped with it.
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

    /// A job that is only up between two crashes does not work.
    fn was_working(&self, job: &Job, now: Mark) -> bool {
        let timeline = &self.health.job(&job.key).timeline;
        let lowest = timeline.ongoing_outage(now).and_then(|outage| outage.depth.measure.as_ref());
        timeline.capacity().is_some_and(|capacity| capacity.working > 0)
            && lowest.is_none_or(|lowest| lowest.job.capacity.working > 0)
    }

    /// Takes an act of the current entry, after the finder of operations has.
    pub(super) fn note_stop(&mut self, act: &Act) {
        let Action::Job(job, action) = &act.action else { return };
        let is_stop = act.effect == Effect::Applied && job.parent.is_none();
        let Some(method) = StopMethod::of(action).filter(|_| is_stop) else { return };
        let changes = if let JobAction::Changed(_, Some(changes)) = action { changes.clone() } else { Vec::new() };
        let by = Some(act.sender.clone()).filter(Sender::is_user);
        let stop = ServiceStop { at: self.health.now(), by, method, changes, is_in_burst: false };
        if self.stops.just_stopped.take_if(|key| *key == job.key).is_some() {
            self.stops.jobs.insert(job.key.clone(), stop);
            self.find_burst(act.at.index);
        } else if self.stops.replayed != act.at.index {
            self.stops.unjudged.insert(job.key.clone(), stop);
        }
    }

    /// Marks the stops that are one operation with the stop at `index`, if they are enough.
    fn find_burst(&mut self, index: Index) {
        let operation_of = |index| self.operations.of(index).map(Operation::id);
        let Some(id) = operation_of(index) else { return };
        let stops = self.stops.jobs.iter_mut().filter(|(_, stop)| operation_of(stop.at.index) == Some(id));
        let stops = Vec::from_iter(stops);
        if stops.len() < FEWEST_IN_BURST {
            return;
        }
        for (job, stop) in stops.into_iter().filter(|(_, stop)| !stop.is_in_burst) {
            stop.is_in_burst = true;
            self.touched.push(CheckTarget::Job(job.clone()));
        }
    }

    /// Judges the earlier stops by a snapshot. A job was working if its stop ended an allocation that had run, and that
    /// had never failed. A purge leaves no such evidence.
    pub(super) fn load_stops(&mut self, state: &State) {
        self.stops.jobs.retain(|key, _| state.job(key).is_none_or(|job| wants_nothing(job)));
        let mut earlier = std::mem::take(&mut self.stops.unjudged);
        earlier.retain(|key, stop| {
            let was_working = |alloc: &Alloc| {
                let tasks = &self.health.alloc(&alloc.id).tasks;
                alloc.is_server_terminal()
                    && alloc.alloc_modify_index >= stop.at.index
                    && matches!(alloc.client_status(), ClientStatus::Running | ClientStatus::Complete)
                    && tasks.iter().any(|task| task.good.is_some() || task.running_since.is_some())
                    && tasks.iter().all(|task| !task.has_failed_here)
            };
            let is_stopped_service = |job: &Job| {
                job.job_type().is_long_running() && wants_nothing(job) && job.job_modify_index == stop.at.index
            };
            state.job(key).is_some_and(|job| is_stopped_service(job))
                && state.allocs_of(key).any(|alloc| was_working(alloc))
        });
        let indexes = Vec::from_iter(earlier.values().map(|stop| stop.at.index));
        self.stops.jobs.extend(earlier);
        for index in indexes {
            self.find_burst(index);
        }
    }

    pub(super) fn forget_old_stops(&mut self) {
        let now = self.health.now();
        self.stops.jobs.retain(|_, stop| now.is_within(BULK_STOP_MEMORY, stop.at));
    }
}
