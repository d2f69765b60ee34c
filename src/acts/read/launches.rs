//! Tells a forced launch of a periodic job from a scheduled one. Their entries look alike, but for the time.

use jiff::{SignedDuration, Timestamp};

use super::requests::Request;
use super::{ActReader, jobs};
use crate::acts::JobAction;
use crate::acts::schedule::launches_after;
use crate::entry::body::job::JobBody;
use crate::replay::clock::EntryTime;
use crate::types::{Index, JobKey};

/// A launch that is submitted less than this many nanoseconds after the second in its ID counts as scheduled, even if
/// our reading of the schedule disagrees.
const PUNCTUAL: i64 = 10_000_000;

/// A new leader makes up for missed launches within `CATCH_UP`. In a log without exact times, the limit is
/// `CATCH_UP_ENTRIES` entries.
const CATCH_UP: SignedDuration = SignedDuration::from_secs(10);
const CATCH_UP_ENTRIES: u64 = 100;

impl ActReader<'_> {
    pub(super) fn launch(&self, child: &JobKey, body: &JobBody<'_>, request: &Request<'_>) -> JobAction {
        if self.is_forced(child, body, request) == Some(true) { JobAction::LaunchForced } else { JobAction::Launched }
    }

    /// `None` if the schedule is unknown.
    fn is_forced(&self, child: &JobKey, body: &JobBody<'_>, request: &Request<'_>) -> Option<bool> {
        // The ID of a child ends with the second that it is for. A forced launch is submitted in that second.
        let second: i64 = child.id.rsplit_once('-')?.1.parse().ok()?;
        if !(PUNCTUAL..1_000_000_000).contains(&body.submit_time.checked_sub(second.checked_mul(1_000_000_000)?)?) {
            return Some(false);
        }
        let parent = jobs::parent_by_name(child)?;
        let (spec, submitted) = match request.state() {
            Some(state) => state.job(&parent).map(|job| (Some(job.origin), job.job_modify_index))?,
            None => self.recall.jobs.get(&parent)?.value().map(|job| (job.spec, job.at))?,
        };
        let mut due = launches_after(&self.job_row(spec)?["Periodic"], Timestamp::from_second(second - 1).ok()?);
        Some(due.next()?.as_second() != second && !self.can_catch_up(submitted))
    }

    /// Whether the leader is new, and has taken over a job that was submitted at this entry.
    fn can_catch_up(&self, submitted: Index) -> bool {
        let exact = |at: Option<EntryTime>| at.filter(|at| at.time_from.is_none()).map(|at| at.time);
        self.leader_since.filter(|since| since.index > submitted).is_some_and(|since| {
            match exact(since.time).zip(exact(self.at.time)) {
                Some((elected, now)) => now.duration_since(elected) < CATCH_UP,
                None => self.at.index.0.saturating_sub(since.index.0) < CATCH_UP_ENTRIES,
            }
        })
    }
}
