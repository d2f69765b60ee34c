//! Measures how bad a part of a timeline was: its lowest count, and its time in each state. Ledgers store these types.
//!
//! A measure holds the sum of the periods that have ended, and the start of the current one. So each method whose name
//! ends in `_by` takes the moment up to which the current period counts.

use serde::{Deserialize, Serialize};

use super::counts::{Capacity, ServiceState};
use crate::cluster::acts::is_zero;
use crate::cluster::health::Mark;

/// The nanoseconds that a job has spent in each state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StateTimes {
    #[serde(skip_serializing_if = "is_zero")]
    pub down: i64,
    #[serde(skip_serializing_if = "is_zero")]
    pub unknown: i64,
    #[serde(skip_serializing_if = "is_zero")]
    pub degraded: i64,
}

/// A job has been in this state since a moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StateSince {
    pub at: Mark,
    pub state: ServiceState,
}

/// The worst state so far, the times of the periods that have ended, and the current state unless that is `Whole`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct StateClock {
    worst: ServiceState,
    ended: StateTimes,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    current: Option<StateSince>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct CountSince {
    at: Mark,
    capacity: Capacity,
}

/// The lowest count of one group, or of the sum of a job's groups, together with the time at that count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutageMeasure {
    /// The lowest capacity.
    pub capacity: Capacity,
    /// The length of the ended periods at the lowest capacity.
    nanos: i64,
    /// The start of the current period, if that is at the lowest capacity.
    since: Option<Mark>,
    /// The length of the ended periods that were above the lowest capacity only by allocations in an unknown state.
    #[serde(default, skip_serializing_if = "is_zero")]
    doubtful_nanos: i64,
    /// The present count, if it is short but not the lowest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    higher: Option<CountSince>,
    /// The evidence does not show the whole outage, so it may have been worse or longer.
    pub is_partial: bool,
    /// `None` if a ledger of schema 12 or older recorded the outage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    states: Option<StateClock>,
}

fn nanos_between(since: Mark, end: Mark) -> i64 {
    end.since(since).unwrap_or_default().max(0)
}

impl StateTimes {
    pub fn add(&mut self, state: ServiceState, nanos: i64) {
        let time = match state {
            ServiceState::Whole => return,
            ServiceState::Degraded => &mut self.degraded,
            ServiceState::Unknown => &mut self.unknown,
            ServiceState::Down => &mut self.down,
        };
        *time = time.saturating_add(nanos);
    }
}

impl StateClock {
    fn times_by(self, end: Mark) -> StateTimes {
        let mut times = self.ended;
        if let Some(StateSince { at, state }) = self.current {
            times.add(state, nanos_between(at, end));
        }
        times
    }

    fn and_then(self, mut later: Self) -> Self {
        let StateTimes { down, unknown, degraded } = self.ended;
        later.ended.add(ServiceState::Down, down);
        later.ended.add(ServiceState::Unknown, unknown);
        later.ended.add(ServiceState::Degraded, degraded);
        StateClock { worst: self.worst.max(later.worst), ..later }
    }

    fn followed_by(self, change: StateSince) -> Self {
        if self.current.is_some_and(|current| current.state == change.state) {
            return self;
        }
        let current = (change.state != ServiceState::Whole).then_some(change);
        StateClock { worst: self.worst.max(change.state), ended: self.times_by(change.at), current }
    }
}

impl OutageMeasure {
    /// Adds the counts that a job has from a moment on. The result is `None` until the job has been short.
    pub(super) fn follow(earlier: Option<Self>, capacity: Capacity, change: StateSince) -> Option<Self> {
        let at = change.at;
        if !capacity.is_short() {
            return earlier.map(|earlier| earlier.ended(at));
        }
        let states = Some(earlier.and_then(|earlier| earlier.states).unwrap_or_default().followed_by(change));
        let is_partial = at.or_earlier || earlier.is_some_and(|earlier| earlier.is_partial);
        let new_lowest =
            OutageMeasure { capacity, nanos: 0, since: Some(at), doubtful_nanos: 0, higher: None, is_partial, states };
        let Some(earlier) = earlier else { return Some(new_lowest) };
        if earlier.start_of_count(capacity).is_some() {
            // The count has not changed.
            return Some(OutageMeasure { is_partial, states, ..earlier });
        }
        let earlier = OutageMeasure { is_partial, states, ..earlier.ended(at) };
        if capacity.is_same_count(earlier.capacity) {
            return Some(OutageMeasure { since: Some(at), ..earlier });
        }
        if capacity.level() >= earlier.capacity.level() {
            return Some(OutageMeasure { higher: Some(CountSince { at, capacity }), ..earlier });
        }
        if capacity.working < earlier.capacity.working {
            return Some(new_lowest);
        }
        // The earlier count was higher only by unknown allocations, so its time may have been just as bad.
        Some(OutageMeasure { doubtful_nanos: earlier.most_nanos_by(at), ..new_lowest })
    }

    pub fn ended(self, at: Mark) -> Self {
        let states = self.states.map(|states| states.followed_by(StateSince { at, state: ServiceState::Whole }));
        let doubtful_nanos = self.doubtful_nanos_by(at);
        OutageMeasure { nanos: self.nanos_by(at), since: None, doubtful_nanos, higher: None, states, ..self }
    }

    /// Returns since when this count has held without a break, or `None` if it is not the present one.
    pub fn start_of_count(self, count: Capacity) -> Option<Mark> {
        self.present_count().filter(|present| present.capacity.is_same_count(count)).map(|present| present.at)
    }

    fn present_count(self) -> Option<CountSince> {
        self.higher.or(self.since.map(|at| CountSince { at, capacity: self.capacity }))
    }

    fn doubtful_nanos_by(self, end: Mark) -> i64 {
        let current = self.higher.filter(|CountSince { capacity, .. }| {
            capacity.working <= self.capacity.working && capacity.unknown > self.capacity.unknown
        });
        self.doubtful_nanos.saturating_add(current.map_or(0, |current| nanos_between(current.at, end)))
    }

    /// Returns the time at the lowest count by `end`, supposing that no allocation of unknown health has worked.
    pub fn most_nanos_by(self, end: Mark) -> i64 {
        self.nanos_by(end).saturating_add(self.doubtful_nanos_by(end))
    }

    /// Returns how long any allocation had been lacking by `end`. An older ledger has only the time at the lowest
    /// count.
    pub fn short_nanos_by(self, end: Mark) -> i64 {
        let Some(times) = self.times_by(end) else { return self.nanos_by(end) };
        times.down.saturating_add(times.unknown).saturating_add(times.degraded)
    }

    /// Returns how long the job had been at its lowest capacity by `end`.
    pub fn nanos_by(self, end: Mark) -> i64 {
        self.nanos.saturating_add(self.since.map_or(0, |since| nanos_between(since, end)))
    }

    /// An older ledger has only the sum of the groups, which then reads as one group.
    pub fn worst_state(self) -> ServiceState {
        self.states.map_or(self.capacity.state(), |states| states.worst)
    }

    /// Returns `None` if an older ledger did not record these times.
    pub fn times_by(self, end: Mark) -> Option<StateTimes> {
        self.states.map(|states| states.times_by(end))
    }

    /// Returns how long the job had been down by `end`.
    pub fn downtime_by(self, end: Mark) -> i64 {
        match self.times_by(end) {
            Some(times) => times.down,
            None if self.worst_state() == ServiceState::Down => self.nanos_by(end),
            None => 0,
        }
    }

    /// Adds the measure of a later period to this one, which has ended.
    pub fn and_then(self, later: Self) -> Self {
        let lowest = if later.capacity.is_same_count(self.capacity) {
            OutageMeasure {
                nanos: self.nanos.saturating_add(later.nanos),
                doubtful_nanos: self.doubtful_nanos.saturating_add(later.doubtful_nanos),
                ..later
            }
        } else if later.capacity.level() < self.capacity.level() {
            later
        } else {
            OutageMeasure { higher: later.present_count(), ..self }
        };
        let states = self.states.zip(later.states).map(|(earlier, later)| earlier.and_then(later));
        OutageMeasure { is_partial: self.is_partial || later.is_partial, states, ..lowest }
    }

    /// Joins what two replays have seen of one problem.
    pub(super) fn continued(self, later: Option<Self>) -> Self {
        if let Some(later) = later.filter(|later| later.capacity.level() <= self.capacity.level()) {
            return later;
        }
        let states = self.states.map(|states| StateClock { current: None, ..states });
        OutageMeasure { since: None, higher: None, is_partial: true, states, ..self }
    }
}
