//! The SQLite ledger: writing it, merging copies into it, answering from it, migrating it and exporting it.

mod command;
mod damage;
mod export;
mod file;
mod growth;
#[cfg(unix)]
mod killed;
mod large;
#[cfg(feature = "parquet")]
mod parquet;
mod production;
pub mod queries;
mod recording;
mod released;
mod rows;
