//! How far a claim may lie from what the API shows, and the waiting times that the manual promises.
//!
//! The distance between two samples is not among them: a [`Window`](super::timeline::Window) has its real size.

use super::record::SECOND;

/// The log dates an entry when the leader appends it. That is up to a second or so after the time that a client or an
/// endpoint wrote into it, and more on a loaded machine.
pub const LOG_LAG: i64 = 2 * SECOND;

/// If no task was lost, an outage may be dated this long after the job became short.
pub const LATE_START: i64 = 5 * SECOND;

/// Durations are given in whole seconds.
pub const ROUNDING: i64 = SECOND;

/// A report may come or go this long after its counterpart, so that it need not open and end with every restart.
pub const GRACE: i64 = 10 * SECOND;

/// A job that has never run is not down during a first start of up to this length.
pub const LONGEST_FIRST_START: i64 = 90 * SECOND;

/// After a crash, a task must run for at least this long before its outage is over.
pub const SHORTEST_RECOVERY: i64 = 15 * SECOND;

/// After a task has failed in most allocations of a group in turn, the job must work for at least this long.
pub const SHORTEST_GROUP_RECOVERY: i64 = 60 * SECOND;

/// A task that fails in the same way within this time resumes its problem.
pub const RESUMPTION: i64 = 600 * SECOND;

/// An allocation that runs this long after it was told to stop is a problem.
pub const SLOW_STOP: i64 = 60 * SECOND;

/// This many restarts or rollbacks are a problem. A run is too short for them to lie too far apart.
pub const FREQUENT: usize = 3;
