//! Keeps the commands and options of the first release working. They behave as they did then, but the short help does
//! not list them.
//!
//! Each file covers one old command or a few related options. `keys.rs` supplies the first release's JSON keys.

pub mod append;
pub mod audit;
pub mod baseline;
pub mod blame;
pub mod db;
pub mod diff;
pub mod export;
pub mod keys;
pub mod plan;
pub mod preview;
pub mod range;
pub mod report;

/// Long options that work with one dash although they look like a group of short ones.
pub const ONE_DASH: &[&str] = &["all", "by", "db", "hcl", "id", "job", "jq", "output", "tz"];
