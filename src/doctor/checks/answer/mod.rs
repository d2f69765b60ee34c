//! What a check returns, and the part of it that an episode keeps.

pub mod diagnosis;
pub mod finding;
