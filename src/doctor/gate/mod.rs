//! Decides whether a deploy works, for `doctor --live --wait`.
//! `docs/ci.md` has the common cases.
//!
//! - `moment.rs` has the facts about a job that the rules need, and `reading.rs` takes them from the record of health.
//! - `submission.rs` finds the deploy among the versions of the job.
//! - `rules.rs` judges one such moment, given what it remembers of the earlier ones. It reads no clock and no cluster.
//! - `symptoms.rs` keeps what was wrong with the allocations, `state.rs` has the states, and `words.rs` words them.

pub mod moment;
mod reading;
pub mod rules;
mod state;
pub mod submission;
mod symptoms;
mod words;
