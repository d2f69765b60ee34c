//! The framework of all laws, including those of `doctor`.
//!
//! A law chooses its recordings with `selection`, runs the program with `answer`, and is tried and scored by `tally`.
//! The other modules serve the laws of the commands.

pub mod answer;
pub mod ledger;
pub mod listing;
pub mod recording;
pub mod selection;
pub mod tally;
pub mod trial;
