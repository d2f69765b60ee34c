//! Finds a job's first start. If it went well, the review of a period does not count it as downtime.

use jiff::SignedDuration;

use crate::cluster::health::timeline::ServiceState;
use crate::doctor::Mark;
use crate::ledger::JobPhase;
use crate::types::Index;

/// A start that takes longer counts as downtime, as it does in a job's history.
const LONGEST: SignedDuration = SignedDuration::from_secs(60);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum FirstStart {
    /// The job does not exist yet.
    #[default]
    Ahead,
    UnderWay {
        since: Mark,
    },
    /// The start went well, and all the allocations that the job wanted worked at `until`.
    Routine {
        until: Mark,
    },
    /// The start was slow or had a problem, or the ledger does not have all of it.
    Counted,
}

impl FirstStart {
    pub fn note_phase(&mut self, phase: JobPhase, at: Mark) {
        use ServiceState::{Degraded, Down, Whole};
        *self = match (*self, phase) {
            (FirstStart::Routine { .. }, _) => return,
            _ if at.or_earlier => FirstStart::Counted,
            (FirstStart::Ahead, JobPhase::WithoutNodes) => return,
            (FirstStart::Ahead, JobPhase::Wanted(Down)) => FirstStart::UnderWay { since: at },
            (FirstStart::UnderWay { .. }, JobPhase::Wanted(Down | Degraded)) => return,
            (FirstStart::UnderWay { since }, JobPhase::Wanted(Whole)) if at.is_within(LONGEST, since) => {
                FirstStart::Routine { until: at }
            }
            _ => FirstStart::Counted,
        };
    }

    /// Call this after the last phase, with the first entry of each problem of the job.
    pub fn note_problem(&mut self, since: Index) {
        if self.end().is_some_and(|until| since <= until.index) {
            *self = FirstStart::Counted;
        }
    }

    /// Returns the end of the start if the review leaves it out.
    pub fn end(self) -> Option<Mark> {
        if let FirstStart::Routine { until } = self { Some(until) } else { None }
    }
}
