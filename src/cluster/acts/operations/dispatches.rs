//! Distinguishes a burst of dispatches from a steady stream.
//!
//! A stream has the dispatches of one job by one sender. Its latest dispatches form a window, and those that have left
//! the window without being part of a burst give its usual pace. A burst begins when the window is both short and much
//! faster than usual. It ends when the window is no longer even half that fast.

use std::collections::VecDeque;

use jiff::SignedDuration;
use serde::{Deserialize, Serialize};

use crate::cluster::acts::Mark;
use crate::types::Index;

/// The number of dispatches in a window, and so in the smallest burst.
const WINDOW: usize = 20;
/// A burst begins with a window that is shorter than this.
const BURST_WINDOW: SignedDuration = SignedDuration::from_secs(15);
/// A burst begins at this many times the usual pace.
const BURST_FACTOR: i32 = 4;
/// A pause of this length ends a burst.
const BURST_PAUSE: SignedDuration = SignedDuration::from_secs(10);
/// A pace that lasts this long is the stream's usual pace.
const LONGEST_BURST: SignedDuration = SignedDuration::from_mins(10);
/// A pause of this length ends a stream.
const STREAM_PAUSE: SignedDuration = SignedDuration::from_mins(10);

#[derive(Serialize, Deserialize)]
pub(super) struct DispatchStream {
    window: VecDeque<Mark>,
    /// The number of dispatches at the end of the window that are part of no burst.
    unclaimed: usize,
    /// The dispatches that give the usual pace.
    usual: DispatchCount,
    /// The dispatches of the current burst.
    burst: Option<DispatchCount>,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct DispatchCount {
    since: Mark,
    count: usize,
}

/// What a dispatch does to the bursts of its stream.
pub(super) enum BurstProgress {
    None,
    /// These dispatches are a new burst.
    Began(Vec<Mark>),
    /// The dispatch extends the burst that began at this entry.
    Grew(Index),
}

impl DispatchStream {
    pub fn new(at: Mark) -> Self {
        let usual = DispatchCount { since: at, count: 0 };
        DispatchStream { window: VecDeque::new(), unclaimed: 0, usual, burst: None }
    }

    /// Returns true unless the stream has paused for too long before `now`.
    pub fn is_active(&self, now: Mark) -> bool {
        self.window.back().is_some_and(|last| now.is_within(STREAM_PAUSE, *last))
    }

    /// Returns the entry of the first dispatch that can still become part of a burst.
    pub fn first_undecided(&self) -> Option<Index> {
        self.window.get(self.window.len().saturating_sub(self.unclaimed)).map(|at| at.index)
    }

    /// Adds a dispatch to the window, and begins, extends or ends a burst.
    pub fn add(&mut self, at: Mark) -> BurstProgress {
        let has_paused = self.window.back().is_some_and(|last| !at.is_within(BURST_PAUSE, *last));
        if self.window.len() == WINDOW {
            self.window.pop_front();
            if self.unclaimed == WINDOW {
                self.unclaimed -= 1;
                self.usual.count += 1;
            }
        }
        self.window.push_back(at);
        let limit = self.longest_burst_window();
        let is_shorter_than = |limit| self.window.front().is_some_and(|first| at.is_within(limit, *first));
        if let Some(burst) = self.burst.take() {
            if !at.is_within(LONGEST_BURST, burst.since) {
                self.usual = burst;
            } else if !has_paused && is_shorter_than(limit.saturating_mul(2)) {
                self.burst = Some(DispatchCount { count: burst.count + 1, ..burst });
                return BurstProgress::Grew(burst.since.index);
            }
        }
        self.unclaimed += 1;
        match self.window.front() {
            Some(&since) if self.unclaimed == WINDOW && is_shorter_than(limit) => {
                self.unclaimed = 0;
                self.burst = Some(DispatchCount { since, count: WINDOW });
                BurstProgress::Began(self.window.iter().copied().collect())
            }
            _ => BurstProgress::None,
        }
    }

    /// Returns the time within which a full window counts as a burst. It is shorter if the usual pace is fast.
    fn longest_burst_window(&self) -> SignedDuration {
        let usual_until = self.burst.map(|burst| burst.since).or(self.window.front().copied());
        let usual_windows = self.usual.count as f64 / WINDOW as f64;
        match usual_until.and_then(|until| until.elapsed(self.usual.since)) {
            Some(elapsed) if usual_windows >= 1.0 => BURST_WINDOW.min(elapsed.div_f64(usual_windows) / BURST_FACTOR),
            _ => BURST_WINDOW,
        }
    }
}
