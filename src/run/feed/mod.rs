//! Decides what is new while raftscope follows a log (`docs/recorder.md`).
//!
//! A follower's replay starts over from time to time, and its subscribers then repeat their results. A feed outlives
//! these replays and passes on each result only once. There is one feed each for acts, problems, findings and the steps
//! of restarts. All of them use `PrintedLines` to remember what they have passed on.
//!
//! `ids.rs` assigns the IDs of lines, and `resume.rs` finds out what became of the last act that an earlier run
//! printed.

mod acts;
mod findings;
mod ids;
mod printed;
mod problems;
mod refusals;
mod resume;
mod steps;

pub use acts::{ActFeed, ActNews, FeedLine};
pub use findings::FindingFeed;
pub use ids::LineId;
pub use problems::ProblemFeed;
#[doc(hidden)]
pub use refusals::HarmlessRefusals;
pub use steps::StepFeed;

use crate::types::Index;

pub fn overwritten(first: Index) -> String {
    format!("a new leader overwrote entry {first} and all later ones")
}
