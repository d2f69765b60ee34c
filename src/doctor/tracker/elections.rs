//! The latest leader elections.

use std::collections::VecDeque;

use crate::doctor::Mark;
use crate::doctor::problem::MINUTE;

/// Elections that are further apart are not one series.
pub const LONGEST_GAP: i64 = 5 * MINUTE;

#[derive(Clone, Copy)]
pub struct Elections {
    pub first: Mark,
    pub last: Mark,
    pub count: usize,
    /// Between two of them.
    pub longest_gap: i64,
}

impl Elections {
    pub(super) fn with(earlier: Option<Elections>, at: Mark) -> Self {
        match earlier.and_then(|earlier| Some((earlier, at.since(earlier.last)?))) {
            Some((earlier, gap @ ..=LONGEST_GAP)) => {
                Elections { last: at, count: earlier.count + 1, longest_gap: earlier.longest_gap.max(gap), ..earlier }
            }
            _ => Elections { first: at, last: at, count: 1, longest_gap: 0 },
        }
    }
}

/// The elections of the last hour.
#[derive(Default)]
pub struct RecentElections(VecDeque<Mark>);

impl RecentElections {
    pub(super) fn add(&mut self, at: Mark) {
        self.0.retain(|earlier| is_recent(*earlier, at));
        self.0.push_back(at);
    }

    pub fn count(&self, now: Mark) -> usize {
        self.0.iter().filter(|at| is_recent(**at, now)).count()
    }
}

fn is_recent(election: Mark, now: Mark) -> bool {
    now.since(election).is_some_and(|age| age < 60 * MINUTE)
}
