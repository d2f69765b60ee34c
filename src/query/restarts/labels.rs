//! Decides the status of a run of `nomad-restart` from the labels of its writes, which come from a log or a ledger.
//! A label is the idempotency token of a write to the run's variable, and names the run and its status.

use super::RestartStatus;
use super::driven::SILENCE;

/// Returns the write whose label gives the run's status. That is the first one that ends the run for good, or else the
/// last one.
pub(crate) fn deciding_write<'w, W>(writes: &[&'w W], ends_for_good: impl Fn(&W) -> bool) -> Option<&'w W> {
    writes.iter().find(|write| ends_for_good(write)).or(writes.last()).copied()
}

/// Returns true if a status that was written `age` nanoseconds ago is still valid. A run that stops writing has died.
pub(crate) fn is_still_valid(status: &RestartStatus, age: i64) -> bool {
    *status != RestartStatus::Running || age < SILENCE
}
