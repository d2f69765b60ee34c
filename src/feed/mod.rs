//! What is new while a log is followed (`docs/recorder.md`).
//!
//! A follower's replay starts over from time to time, and its subscribers then repeat themselves. A feed outlasts them:
//! it passes each act, problem, finding or step on once. All feeds remember through `PrintedLines`.

mod acts;
mod findings;
mod ids;
mod printed;
mod problems;
mod resume;
mod steps;

pub use acts::{ActFeed, ActNews, FeedLine};
pub use findings::FindingFeed;
pub use ids::LineId;
pub use problems::ProblemFeed;
pub use steps::StepFeed;

use crate::types::Index;

pub fn overwritten(first: Index) -> String {
    format!("a new leader overwrote entry {first} and all later ones")
}
