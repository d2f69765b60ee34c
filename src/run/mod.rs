//! Combines the lower layers into the whole tasks that a command calls.

pub mod auditor;
pub mod diagnosis;
pub mod feed;
pub mod input;
pub mod replaying;
