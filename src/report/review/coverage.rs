//! Measures the *covered* time of a period, which is the time for which the ledger has recorded the health of jobs.

use std::ops::Range;

use jiff::{SignedDuration, Timestamp};

use crate::doctor::Mark;
use crate::ledger::{RecordedPeriod, RecordedRange};

/// A clock that runs only in the covered parts of the period. It never steps back, even if a leader's clock does.
#[derive(Debug)]
pub(super) struct CoveredClock {
    /// The parts are in order, and do not overlap.
    parts: Vec<CoveredPart>,
    now: SignedDuration,
}

#[derive(Debug)]
struct CoveredPart {
    times: Range<Timestamp>,
    /// The length of all earlier parts.
    earlier: SignedDuration,
}

impl CoveredClock {
    pub fn new(period: &RecordedPeriod) -> Self {
        let mut clock = CoveredClock { parts: Vec::new(), now: SignedDuration::ZERO };
        let (Some(mut from), Some(to)) = (period.first.time, period.last.time) else { return clock };
        for RecordedRange { first, last } in &period.ranges {
            let (Some(first), Some(last)) = (first.time, last.time) else { continue };
            let times = first.max(from)..last.min(to);
            if !times.is_empty() {
                from = times.end;
                clock.parts.push(CoveredPart { times, earlier: clock.total() });
            }
        }
        clock
    }

    /// Moves on to `at`, and returns the covered time up to there.
    pub fn advance(&mut self, at: Mark) -> SignedDuration {
        if let Some(time) = at.time {
            self.now = self.now.max(self.covered_by(time));
        }
        self.now
    }

    pub fn total(&self) -> SignedDuration {
        self.covered_by(Timestamp::MAX)
    }

    /// Returns the first and the last covered moment.
    pub fn span(&self) -> Option<Range<Timestamp>> {
        Some(self.parts.first()?.times.start..self.parts.last()?.times.end)
    }

    pub fn covered_by(&self, time: Timestamp) -> SignedDuration {
        let begun = self.parts.partition_point(|part| part.times.start <= time);
        let Some(part) = begun.checked_sub(1).and_then(|last| self.parts.get(last)) else {
            return SignedDuration::ZERO;
        };
        part.earlier + time.min(part.times.end).duration_since(part.times.start)
    }
}
