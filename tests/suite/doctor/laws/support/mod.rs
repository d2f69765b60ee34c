//! What the laws of `doctor` need beyond the framework in `laws/support/`: its answers, and altered copies of logs.

pub mod copy;
pub mod diagnosis;
pub mod insertion;
pub mod ledger_tables;
pub mod outcomes;
pub mod packed;
pub mod print;
pub mod proofs;
pub mod recording;
pub mod renaming;
pub mod same_names;
