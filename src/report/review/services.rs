//! Computes the figures of one service or system job for the review of a period.
//!
//! All times are durations of *covered* time since the start of the period. That is the time for which the ledger has
//! recorded the health of jobs.

use std::cmp::Reverse;
use std::ops::Range;

use jiff::SignedDuration;

use super::deploys::DeployCounts;
use super::first_start::FirstStart;
use crate::cluster::health::timeline::{ServiceState, StateTimes};
use crate::ledger::JobPhase;

#[derive(Debug, Default)]
pub(super) struct ServiceReview {
    pub times: ReviewTimes,
    pub outages: usize,
    pub open_outages: usize,
    /// The job had an error in the period, or has an open problem at its end.
    pub has_serious_problem: bool,
    /// The job had health checks at some time of the period. It is `None` if the ledger does not say.
    pub has_checks: Option<bool>,
    pub deploys: DeployCounts,
}

/// The phases that a job went through, such as being stopped or wanting allocations, each with its start.
#[derive(Debug, Default)]
pub(super) struct PhaseLog {
    starts: Vec<PhaseStart>,
    pub first_start: FirstStart,
    /// No earlier time is counted.
    pub counted_from: SignedDuration,
    pub outages: Vec<Range<SignedDuration>>,
}

#[derive(Clone, Copy, Debug)]
struct PhaseStart {
    at: SignedDuration,
    /// No time is counted while it is `None`.
    phase: Option<JobPhase>,
}

/// How much of the covered time a job spent in each phase.
#[derive(Debug, Default)]
pub(super) struct ReviewTimes {
    /// The time in which the job wanted allocations.
    wanted: SignedDuration,
    states: StateTimes,
    /// The part of the time down that lies in outages.
    pub down_in_outages: SignedDuration,
    pub stopped: SignedDuration,
    pub without_nodes: SignedDuration,
}

impl ServiceReview {
    pub fn had_problems(&self) -> bool {
        self.has_serious_problem || self.outages + self.deploys.failed + self.deploys.reverted > 0
    }

    /// Returns a sort key that puts the worst job first.
    pub fn rank(&self) -> impl Ord + use<> {
        Reverse((self.had_problems(), self.times.down(), self.times.unknown(), self.times.degraded()))
    }
}

impl PhaseLog {
    /// `at` is the covered time so far. `None` ends the current phase.
    pub fn enter(&mut self, phase: Option<JobPhase>, at: SignedDuration) {
        let current = self.starts.last().and_then(|start| start.phase);
        // A stopped job stays stopped when Nomad collects it.
        if phase != current && (current, phase) != (Some(JobPhase::Stopped), Some(JobPhase::Gone)) {
            self.starts.push(PhaseStart { at, phase });
        }
    }

    /// Gives the job this state in every phase after `at` in which it wanted allocations.
    pub fn correct(&mut self, state: ServiceState, at: SignedDuration) {
        let next = self.starts.partition_point(|start| start.at <= at);
        if let Some(&PhaseStart { phase, .. }) = next.checked_sub(1).and_then(|before| self.starts.get(before)) {
            self.starts.insert(next, PhaseStart { at, phase });
        }
        for start in self.starts.iter_mut().skip(next) {
            if let Some(JobPhase::Wanted(recorded_state)) = &mut start.phase {
                *recorded_state = state;
            }
        }
    }

    pub fn times(&self, end: SignedDuration) -> ReviewTimes {
        let mut times = ReviewTimes::default();
        let ends = self.starts.iter().skip(1).map(|next| next.at).chain([end]);
        for (start, end) in self.starts.iter().zip(ends) {
            let range = start.at.max(self.counted_from)..end.max(self.counted_from);
            let length = range.end - range.start;
            if start.phase == Some(JobPhase::Wanted(ServiceState::Down)) {
                times.down_in_outages += self.time_in_outages(range);
            }
            match start.phase {
                Some(JobPhase::Wanted(state)) => {
                    times.wanted += length;
                    times.states.add(state, i64::try_from(length.as_nanos()).unwrap_or(i64::MAX));
                }
                Some(JobPhase::Stopped) => times.stopped += length,
                Some(JobPhase::WithoutNodes) => times.without_nodes += length,
                _ => {}
            }
        }
        times
    }

    /// The outages must be in the order of their starts. They can overlap.
    fn time_in_outages(&self, mut range: Range<SignedDuration>) -> SignedDuration {
        let mut time = SignedDuration::ZERO;
        for outage in &self.outages {
            let shared = outage.start.max(range.start)..outage.end.min(range.end);
            if !shared.is_empty() {
                time += shared.end - shared.start;
                range.start = shared.end;
            }
        }
        time
    }
}

impl ReviewTimes {
    pub fn down(&self) -> SignedDuration {
        SignedDuration::from_nanos(self.states.down)
    }

    pub fn unknown(&self) -> SignedDuration {
        SignedDuration::from_nanos(self.states.unknown)
    }

    pub fn degraded(&self) -> SignedDuration {
        SignedDuration::from_nanos(self.states.degraded)
    }

    /// Returns the time in which the job wanted allocations, and in which it is known whether any worked.
    pub fn known(&self) -> SignedDuration {
        self.wanted - self.unknown()
    }

    /// Returns the share of the known time in which the job was not down, in hundredths of a percent and rounded down.
    pub fn share(&self) -> Option<i128> {
        ((self.known() - self.down()).as_nanos() * 10_000).checked_div(self.known().as_nanos())
    }
}
