//! The figures of one service or system job.

use std::cmp::Reverse;

use jiff::SignedDuration;

use super::deploys::DeployCounts;
use crate::ledger::JobPhase;

#[derive(Debug, Default)]
pub(super) struct ServiceReview {
    pub times: PhaseTimes,
    pub outages: usize,
    pub open_outages: usize,
    /// The job had an error in the period, or has an open problem at its end.
    pub has_serious_problem: bool,
    pub deploys: DeployCounts,
}

/// How much of the covered time a job spent in each phase.
#[derive(Debug, Default)]
pub(super) struct PhaseTimes {
    pub whole: SignedDuration,
    pub degraded: SignedDuration,
    pub down: SignedDuration,
    pub stopped: SignedDuration,
    pub without_nodes: SignedDuration,
    phase: Option<JobPhase>,
    since: SignedDuration,
}

impl ServiceReview {
    pub fn had_trouble(&self) -> bool {
        self.has_serious_problem || self.outages + self.deploys.failed + self.deploys.reverted > 0
    }

    /// Sorts the worst job first.
    pub fn rank(&self) -> impl Ord + use<> {
        Reverse((self.had_trouble(), self.times.down, self.times.degraded))
    }
}

impl PhaseTimes {
    /// `now` is the covered time so far.
    pub fn enter(&mut self, phase: JobPhase, now: SignedDuration) {
        // A stopped job stays stopped when Nomad collects it.
        if phase == JobPhase::Gone && self.phase == Some(JobPhase::Stopped) {
            return;
        }
        self.interrupt(now);
        self.phase = Some(phase);
    }

    /// Ends the current phase. No time is counted until the job enters another.
    pub fn interrupt(&mut self, now: SignedDuration) {
        let length = now - self.since;
        self.since = now;
        match self.phase.take() {
            Some(JobPhase::Whole) => self.whole += length,
            Some(JobPhase::Degraded) => self.degraded += length,
            Some(JobPhase::Down) => self.down += length,
            Some(JobPhase::Stopped) => self.stopped += length,
            Some(JobPhase::WithoutNodes) => self.without_nodes += length,
            _ => {}
        }
    }

    /// Returns the time in which the job wanted allocations.
    pub fn wanted(&self) -> SignedDuration {
        self.whole + self.degraded + self.down
    }

    /// Returns the share of the wanted time in which the job was not down, in hundredths of a percent and rounded down.
    pub fn share(&self) -> Option<i128> {
        ((self.whole + self.degraded).as_nanos() * 10_000).checked_div(self.wanted().as_nanos())
    }
}
