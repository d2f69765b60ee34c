//! What people ask of a replay: one entry, two moments, two rule books, an expression, a job's counts over time.
//!
//! Knows the state and its changes. Does not know arguments, formats or exit codes.

pub mod busiest;
pub mod changes;
#[doc(hidden)]
pub mod claims;
pub mod contents;
pub mod diff;
pub mod find;
pub mod info;
pub mod parting;
pub mod spec;
pub mod timeline;
