//! Events of one kind that follow each other closely, such as restarts, rollbacks or elections.

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use super::Mark;
use super::thresholds::SeriesLimits;

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct EventSeries {
    pub first: Mark,
    pub last: Mark,
    pub count: usize,
    pub longest_gap: SignedDuration,
    limits: SeriesLimits,
}

impl EventSeries {
    /// Adds an event to the `earlier` series, or begins a new series if that one is over.
    pub fn with(earlier: Option<Self>, at: Mark, limits: SeriesLimits) -> Self {
        if let Some(earlier) = earlier
            && let Some(gap) = at.elapsed(earlier.last)
            && gap <= limits.longest_gap
        {
            let longest_gap = earlier.longest_gap.max(gap);
            return EventSeries { last: at, count: earlier.count + 1, longest_gap, ..earlier };
        }
        EventSeries { first: at, last: at, count: 1, longest_gap: SignedDuration::ZERO, limits }
    }

    /// Returns the last series among these events, which are in order.
    pub fn last_of(events: impl IntoIterator<Item = Mark>, limits: SeriesLimits) -> Option<Self> {
        events.into_iter().fold(None, |series, at| Some(EventSeries::with(series, at, limits)))
    }

    /// Returns how long nothing must happen to show that the series is over.
    pub fn calm(&self) -> SignedDuration {
        self.longest_gap.saturating_mul(3).clamp(self.limits.shortest_calm, self.limits.longest_gap)
    }

    /// Returns the nanoseconds from the first event to the last.
    pub fn span(&self) -> i64 {
        self.last.since(self.first).unwrap_or(0)
    }
}
