//! What the tests of the laws use to choose recordings, alter copies of them, ask the program and keep score.

pub mod answer;
pub mod copy;
pub mod insertion;
pub mod ledger_tables;
pub mod outcomes;
pub mod packed;
pub mod print;
pub mod recording;
pub mod renaming;
pub mod same_names;
pub mod score;
