//! How far a claim may lie from the samples.
//!
//! The largest margins are not here, because they are measured: [`truth`](super::truth) sets aside the ticks in which
//! a check or a heartbeat had not yet revealed a change. The distance between two ticks counts with its real size.

use super::jobs::{CHECK_INTERVAL, CHECK_LIMIT, CHECK_TIMEOUT};
use super::record::SECOND;
use super::situation::CheckRestart;

/// The log dates an entry when the leader appends it. That is up to a second or so after the time that a client or an
/// endpoint wrote into it, and more on a loaded machine.
pub const LOG_LAG: i64 = 2 * SECOND;

/// The margin for each stretch of downtime. Its length is the difference of two times in the log, in whole seconds.
pub const PER_STRETCH: i64 = LOG_LAG + SECOND;

/// The manual promises to list an outage only if a group has nothing working for this long.
pub const SHORTEST_OUTAGE: i64 = 10 * SECOND;

/// After a failure, a task must run for this long before its outage counts as over.
pub const STEADY_RUN: i64 = 15 * SECOND;

/// The failed checks that stop a task can have begun this long before the stop.
pub const FAILING_CHECKS: i64 = CHECK_LIMIT * (CHECK_INTERVAL + CHECK_TIMEOUT);

/// Returns the time after a start within which the check stops a task that fails at once, unless the client is late.
/// A task that runs for longer seems to have passed the check.
pub fn usual_stop(restart: CheckRestart) -> i64 {
    restart.grace_seconds * SECOND + CHECK_LIMIT * CHECK_INTERVAL
}

/// Returns the time after a start within which the check stops a task even if every request times out. A task that
/// has run for less may still be failing.
pub fn latest_stop(restart: CheckRestart) -> i64 {
    restart.grace_seconds * SECOND + FAILING_CHECKS
}
