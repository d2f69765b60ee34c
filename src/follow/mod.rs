//! Follows the log of a running server. The follower is part of the engine, because it continues a replay from within.

pub use crate::replay::follow::{FollowPlan, FollowStep, FollowedBodies, Follower, NewEntries, StartCause};
