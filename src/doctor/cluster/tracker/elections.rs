//! The latest leader elections.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};

use crate::health::Mark;
use crate::health::thresholds::RECENT_ELECTIONS;

/// The elections of the last hour.
#[derive(Default, Serialize, Deserialize)]
pub struct RecentElections(VecDeque<Mark>);

impl RecentElections {
    pub(super) fn add(&mut self, at: Mark) {
        self.0.retain(|earlier| at.is_within(RECENT_ELECTIONS, *earlier));
        self.0.push_back(at);
    }

    pub fn count(&self, now: Mark) -> usize {
        self.0.iter().filter(|at| now.is_within(RECENT_ELECTIONS, **at)).count()
    }
}
