//! The figures of one service or system job.

use std::cmp::Reverse;

use jiff::SignedDuration;

use super::deploys::DeployCounts;
use crate::health::timeline::{ServiceState, StateTimes};
use crate::ledger::JobPhase;

#[derive(Debug, Default)]
pub(super) struct ServiceReview {
    pub times: ReviewTimes,
    pub outages: usize,
    pub open_outages: usize,
    /// The job had an error in the period, or has an open problem at its end.
    pub has_serious_problem: bool,
    pub deploys: DeployCounts,
}

/// The phases of a job on the clock of the covered time.
#[derive(Debug, Default)]
pub(super) struct PhaseLog(Vec<PhaseStart>);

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
    pub stopped: SignedDuration,
    pub without_nodes: SignedDuration,
}

impl ServiceReview {
    pub fn had_trouble(&self) -> bool {
        self.has_serious_problem || self.outages + self.deploys.failed + self.deploys.reverted > 0
    }

    /// Sorts the worst job first.
    pub fn rank(&self) -> impl Ord + use<> {
        Reverse((self.had_trouble(), self.times.down(), self.times.unknown(), self.times.degraded()))
    }
}

impl PhaseLog {
    /// `at` is the covered time so far. `None` ends the current phase.
    pub fn enter(&mut self, phase: Option<JobPhase>, at: SignedDuration) {
        let current = self.0.last().and_then(|start| start.phase);
        // A stopped job stays stopped when Nomad collects it.
        if phase != current && (current, phase) != (Some(JobPhase::Stopped), Some(JobPhase::Gone)) {
            self.0.push(PhaseStart { at, phase });
        }
    }

    /// Gives the job this state from a moment on, wherever it wanted allocations.
    pub fn correct(&mut self, state: ServiceState, at: SignedDuration) {
        let next = self.0.partition_point(|start| start.at <= at);
        if let Some(&PhaseStart { phase, .. }) = next.checked_sub(1).and_then(|before| self.0.get(before)) {
            self.0.insert(next, PhaseStart { at, phase });
        }
        for start in self.0.iter_mut().skip(next) {
            if let Some(JobPhase::Wanted(own)) = &mut start.phase {
                *own = state;
            }
        }
    }

    pub fn times(&self, end: SignedDuration) -> ReviewTimes {
        let mut times = ReviewTimes::default();
        let ends = self.0.iter().skip(1).map(|next| next.at).chain([end]);
        for (start, end) in self.0.iter().zip(ends) {
            let length = end - start.at;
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
