//! Measures how long a wait between batches has made no progress.

use std::cmp::Reverse;
use std::time::{Duration, Instant};

/// Something that the restart waits for between batches. The wait fails if it makes no progress.
pub struct Obstacle {
    pub why: String,
    /// What the user can do if the wait fails.
    pub remedy: &'static str,
    pub reached: Milestone,
    /// This wait may go without progress for this much longer than the settings allow.
    pub grace: Duration,
}

/// A measure of a wait's progress.
#[derive(Clone, Copy)]
pub enum Milestone {
    /// The index of the last change to a deployment.
    Deployment(u64),
    /// The number of allocations that a rollout has yet to replace.
    Outdated(usize),
    /// The number of allocations that have begun to migrate.
    Migrations(usize),
    AllocationsUp(usize),
    SlotsOwed(usize),
    /// The number of restarted allocations whose checks have to pass again.
    Suspicions(usize),
}

/// Keeps the best milestone of each kind, so that a wait also ends if its reasons alternate. `Reverse` marks the counts
/// for which less is better.
pub struct Stall {
    /// The time of the last progress.
    since: Instant,
    deployment: Option<u64>,
    outdated: Option<Reverse<usize>>,
    migrations: Option<usize>,
    allocations_up: Option<usize>,
    slots_owed: Option<Reverse<usize>>,
    suspicions: Option<Reverse<usize>>,
}

impl Stall {
    pub fn new(since: Instant) -> Stall {
        Stall {
            since,
            deployment: None,
            outdated: None,
            migrations: None,
            allocations_up: None,
            slots_owed: None,
            suspicions: None,
        }
    }

    pub fn time_without_progress(&mut self, reached: Milestone, time: Instant) -> Duration {
        let is_progress = match reached {
            Milestone::Deployment(index) => improve(&mut self.deployment, index),
            Milestone::Outdated(count) => improve(&mut self.outdated, Reverse(count)),
            Milestone::Migrations(count) => improve(&mut self.migrations, count),
            Milestone::AllocationsUp(count) => improve(&mut self.allocations_up, count),
            Milestone::SlotsOwed(count) => improve(&mut self.slots_owed, Reverse(count)),
            Milestone::Suspicions(count) => improve(&mut self.suspicions, Reverse(count)),
        };
        if is_progress {
            self.since = time;
        }
        time - self.since
    }
}

/// Stores `reached` and returns true if it is better than the best value so far.
fn improve<T: Copy + Ord>(best: &mut Option<T>, reached: T) -> bool {
    let is_better = best.is_none_or(|best| reached > best);
    if is_better {
        *best = Some(reached);
    }
    is_better
}
