//! Tests how raftscope writes the SQLite ledger, merges copies into it, answers from it, migrates it and exports it.

mod command;
mod count_gaps;
mod counts;
mod damage;
mod disagreement;
mod export;
pub mod file;
mod filters;
mod growth;
#[cfg(unix)]
mod killed;
mod large;
mod migration;
mod negatives;
#[cfg(feature = "parquet")]
mod parquet;
mod production;
pub mod queries;
mod recording;
mod released;
mod rows;
mod times;
mod unreplayed;
