//! What several checks share: the facts and words of common symptoms.

pub mod collected;
pub mod failures;
pub mod obstacles;
mod reactions;
pub mod schedule;
pub mod unsound_check;
pub mod waits;
