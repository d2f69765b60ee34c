//! Says who sent a request of `nomad-restart`, for a reader that does not assemble whole restarts, as the doctor.
//!
//! The requests carry no token. But the program, the *driver*, writes its record right before each batch, and that
//! write has one. `requests.rs` pairs requests and writes in the same way.
//!
//! A run either restarts or replaces, and asks once for each allocation. If its requests break one of these rules,
//! somebody else has sent some of them. Only `requests.rs` has the times to tell which, so the sender is unknown here.

use std::collections::HashMap;

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use super::RestartStatus;
use super::driven::RecordOwner;
use super::requests::LONGEST_LAG;
use crate::cluster::acts::senders::Sender;
use crate::cluster::acts::{Action, AllocAction, Mark};
use crate::cluster::health::thresholds::RECENT_CHANGE;
use crate::entry::body::cluster::VarApplyState;
use crate::fsm::id::Id;
use crate::types::{Index, JobKey};

/// A job keeps this many writes. A problem is explained soon after its request, and a driver writes every 15 seconds.
const WRITES_PER_JOB: usize = 32;

/// A request can seem to precede its write by this much, because its time is by a client's clock.
const CLOCK_ERROR: SignedDuration = SignedDuration::from_millis(500);

/// The last run of each job.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct RestartDrivers(#[serde(with = "crate::cluster::acts::pairs")] HashMap<JobKey, DriverRun>);

#[derive(Default, Serialize, Deserialize)]
struct DriverRun {
    /// The ID of the run, or `None` if its writes have no labels.
    id: Option<String>,
    /// The last writes of the record, the oldest first.
    writes: Vec<DriverWrite>,
    /// Everybody's requests about the job's allocations while the run was running.
    requests: Vec<AllocRequest>,
}

/// A request to restart an allocation in place, or to stop it.
#[derive(Serialize, Deserialize)]
struct AllocRequest {
    alloc: Id,
    entry: Index,
    is_stop: bool,
}

#[derive(Serialize, Deserialize)]
struct DriverWrite {
    at: Mark,
    by: Option<Sender>,
    /// False if the write says that the run is paused or over, so that no request follows it.
    is_running: bool,
}

impl DriverRun {
    /// Returns true if the run's requests are of both kinds, or if this allocation had one before this entry.
    fn may_be_foreign(&self, alloc: &Id, entry: Index) -> bool {
        let has_kind = |is_stop: bool| self.requests.iter().any(|request| request.is_stop == is_stop);
        let is_repeated = self.requests.iter().any(|earlier| earlier.alloc == *alloc && earlier.entry < entry);
        is_repeated || (has_kind(true) && has_kind(false))
    }
}

impl RestartDrivers {
    /// Takes the write of a variable that took effect. `data` is its entry, and `sender` is called only for a record.
    pub fn note(
        &mut self,
        request: &VarApplyState<'_>,
        data: &[u8],
        at: Mark,
        sender: impl FnOnce() -> Option<Sender>,
    ) {
        let Some(RecordOwner { job, label }) = RecordOwner::of(request, data) else { return };
        let run = self.0.entry(job).or_default();
        let id = label.as_ref().map(|label| label.run.clone());
        if run.id != id {
            *run = DriverRun { id, ..DriverRun::default() };
        }
        if run.writes.len() == WRITES_PER_JOB {
            run.writes.remove(0);
        }
        let is_running = label.is_none_or(|label| label.status == RestartStatus::Running);
        run.writes.push(DriverWrite { at, by: sender(), is_running });
    }

    /// Takes an action of this entry, and keeps it if it restarts or stops an allocation during a run.
    pub fn note_request(&mut self, action: &Action, entry: Index) {
        let Action::Alloc(alloc, kind @ (AllocAction::Restarted | AllocAction::Stopped)) = action else { return };
        let Some(job) = &alloc.job else { return };
        if let Some(run) = self.0.get_mut(job)
            && run.writes.last().is_some_and(|write| write.is_running)
        {
            let is_stop = matches!(kind, AllocAction::Stopped);
            run.requests.push(AllocRequest { alloc: alloc.id.clone(), entry, is_stop });
        }
    }

    /// Returns the sender of the run whose write came right before a request about this allocation.
    pub fn sender_of(&self, job: &JobKey, alloc: &Id, request: Mark) -> Option<&Sender> {
        let run = self.0.get(job)?;
        if run.may_be_foreign(alloc, request.index) {
            return None;
        }
        let lag = |write: &DriverWrite| request.elapsed(write.at);
        let is_earlier =
            |write: &&DriverWrite| write.at.index < request.index && lag(write).is_some_and(|lag| lag >= -CLOCK_ERROR);
        let write = run.writes.iter().rfind(is_earlier)?;
        if write.is_running && lag(write)? <= SignedDuration::from_nanos(LONGEST_LAG) {
            write.by.as_ref()
        } else {
            None
        }
    }

    pub fn forget_old(&mut self, now: Mark) {
        self.0.retain(|_, run| run.writes.last().is_some_and(|last| now.is_within(RECENT_CHANGE, last.at)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::acts::JobPart;
    use crate::query::restarts::clock::SECOND;

    /// Each second has one entry.
    fn at(second: u32) -> Mark {
        Mark::at(Index(second.into()), (1000 + i64::from(second)) * SECOND)
    }

    /// Returns a run that writes at the seconds 10 and 25, and ends at 27 if `has_ended`.
    fn drivers(job: &JobKey, has_ended: bool) -> RestartDrivers {
        let write = |second, is_running| DriverWrite { at: at(second), by: Some(Sender::UnknownToken), is_running };
        let mut writes = vec![write(10, true), write(25, true)];
        if has_ended {
            writes.push(write(27, false));
        }
        RestartDrivers([(job.clone(), DriverRun { writes, ..DriverRun::default() })].into())
    }

    #[test]
    fn only_a_request_right_after_the_write_of_a_running_driver_has_its_sender() {
        let job = JobKey::new("default", "web");
        let alloc = Id::new("first");
        let drivers = drivers(&job, true);
        let has_sender = |second| drivers.sender_of(&job, &alloc, at(second)).is_some();
        assert_eq!([9, 11, 20, 26, 28].map(has_sender), [false, true, false, true, false]);
        let reported_late = Mark { index: Index(30), ..at(11) };
        assert!(drivers.sender_of(&job, &alloc, reported_late).is_some());
        assert!(drivers.sender_of(&JobKey::new("default", "api"), &alloc, at(11)).is_none());
    }

    #[test]
    fn a_second_request_for_an_allocation_or_one_of_the_other_kind_has_no_sender() {
        let job = JobKey::new("default", "web");
        let request =
            |alloc: &str, action| Action::Alloc(JobPart { job: Some(job.clone()), id: Id::new(alloc) }, action);
        for (alloc, action, has_sender) in [
            ("second", AllocAction::Restarted, true),
            ("first", AllocAction::Restarted, false),
            ("second", AllocAction::Stopped, false),
        ] {
            let mut drivers = drivers(&job, false);
            drivers.note_request(&request("first", AllocAction::Restarted), Index(11));
            drivers.note_request(&request(alloc, action), Index(26));
            assert_eq!(drivers.sender_of(&job, &Id::new(alloc), at(26)).is_some(), has_sender, "{alloc}");
        }
    }
}
