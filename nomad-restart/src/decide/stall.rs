//! Measures how long a wait between batches has made no progress.

use std::cmp::Reverse;
use std::time::{Duration, Instant};

/// A wait that fails if it makes no progress.
pub struct Obstacle {
    pub why: String,
    pub remedy: &'static str,
    pub reached: Milestone,
    /// The wait may take this much longer than others.
    pub grace: Duration,
}

/// How far the thing that is waited for has come.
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

/// Keeps the best milestone of each kind, so that a wait also ends if its reasons take turns.
pub struct Stall {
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
            Milestone::Deployment(index) => raise(&mut self.deployment, index),
            Milestone::Outdated(count) => raise(&mut self.outdated, Reverse(count)),
            Milestone::Migrations(count) => raise(&mut self.migrations, count),
            Milestone::AllocationsUp(count) => raise(&mut self.allocations_up, count),
            Milestone::SlotsOwed(count) => raise(&mut self.slots_owed, Reverse(count)),
            Milestone::Suspicions(count) => raise(&mut self.suspicions, Reverse(count)),
        };
        if is_progress {
            self.since = time;
        }
        time - self.since
    }
}

/// Returns true if `reached` is the new best.
fn raise<T: Copy + Ord>(best: &mut Option<T>, reached: T) -> bool {
    let is_better = best.is_none_or(|best| reached > best);
    if is_better {
        *best = Some(reached);
    }
    is_better
}
