//! The terms in which a replay, a snapshot, a ledger and a reconstruction all describe the children of a parent.
//!
//! A [`Balance`] compares the counts that Nomad has stored with the children that exist, and a [`CountEvent`] changes
//! it. Every number has [`Bounds`], so the same arithmetic serves a whole log, where all numbers are exact, and a
//! compacted one, where some are not.

mod balance;
mod bounds;
mod event;
mod replayed;

pub use balance::Balance;
pub use bounds::{Bounds, ChildCounts};
pub use event::{ChildMove, CountEvent, KnownStatus, Miscount};
pub use replayed::count_events;
