//! Says who sent a request of `nomad-restart`, for a reader that does not assemble whole restarts, as the doctor.
//!
//! The requests carry no token. But the program, the *driver*, writes its record right before each batch, and that
//! write has one. `requests.rs` pairs requests and writes in the same way, and can also weigh them against each other.

use std::collections::HashMap;

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use super::RestartStatus;
use super::driven::RecordOwner;
use super::requests::LONGEST_LAG;
use crate::cluster::acts::Mark;
use crate::cluster::acts::senders::Sender;
use crate::cluster::health::thresholds::RECENT_CHANGE;
use crate::entry::body::cluster::VarApplyState;
use crate::types::JobKey;

/// A job keeps this many writes. A problem is explained soon after its request, and a driver writes every 15 seconds.
const WRITES_PER_JOB: usize = 32;

/// A request can seem to precede its write by this much, because its time is by a client's clock.
const CLOCK_ERROR: SignedDuration = SignedDuration::from_millis(500);

/// The last writes of the record of each job, the oldest first.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct RestartDrivers(#[serde(with = "crate::cluster::acts::pairs")] HashMap<JobKey, Vec<DriverWrite>>);

#[derive(Serialize, Deserialize)]
struct DriverWrite {
    at: Mark,
    by: Option<Sender>,
    /// False if the write says that the run is paused or over, so that no request follows it.
    is_running: bool,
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
        let writes = self.0.entry(job).or_default();
        if writes.len() == WRITES_PER_JOB {
            writes.remove(0);
        }
        let is_running = label.is_none_or(|label| label.status == RestartStatus::Running);
        writes.push(DriverWrite { at, by: sender(), is_running });
    }

    /// Returns the sender of the run whose write came right before a request about this job.
    pub fn sender_of(&self, job: &JobKey, request: Mark) -> Option<&Sender> {
        let lag = |write: &DriverWrite| request.elapsed(write.at);
        let is_earlier =
            |write: &&DriverWrite| write.at.index < request.index && lag(write).is_some_and(|lag| lag >= -CLOCK_ERROR);
        let write = self.0.get(job)?.iter().rfind(is_earlier)?;
        if write.is_running && lag(write)? <= SignedDuration::from_nanos(LONGEST_LAG) {
            write.by.as_ref()
        } else {
            None
        }
    }

    pub fn forget_old(&mut self, now: Mark) {
        self.0.retain(|_, writes| writes.last().is_some_and(|last| now.is_within(RECENT_CHANGE, last.at)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::query::restarts::clock::SECOND;
    use crate::types::Index;

    /// Each second has one entry.
    fn at(second: u32) -> Mark {
        Mark::at(Index(second.into()), (1000 + i64::from(second)) * SECOND)
    }

    #[test]
    fn only_a_request_right_after_the_write_of_a_running_driver_has_its_sender() {
        let job = JobKey::new("default", "web");
        let write = |second, is_running| DriverWrite { at: at(second), by: Some(Sender::UnknownToken), is_running };
        let drivers = RestartDrivers([(job.clone(), vec![write(10, true), write(25, true), write(27, false)])].into());
        let has_sender = |second| drivers.sender_of(&job, at(second)).is_some();
        assert_eq!([9, 11, 20, 26, 28].map(has_sender), [false, true, false, true, false]);
        let reported_late = Mark { index: Index(30), ..at(11) };
        assert!(drivers.sender_of(&job, reported_late).is_some());
        assert!(drivers.sender_of(&JobKey::new("default", "api"), at(11)).is_none());
    }
}
