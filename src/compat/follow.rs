//! Re-exports the follower, which reads the log of a running server as it grows. The follower is implemented in the
//! engine, because it needs the internals of a replay to continue it.

pub use crate::replay::follow::{FollowPlan, FollowStep, FollowedBodies, Follower, NewEntries, StartCause};
