//! The latest series of leader elections.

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
