//! The code that the laws share.

pub mod answer;
pub mod ledger;
pub mod listing;
pub mod recording;
pub mod tally;
pub mod trial;
