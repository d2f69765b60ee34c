//! Every integration test, in one folder for each part of the product. `support/` has what the tests share.
//!
//! They form one binary. Separate binaries would each link the whole program and SQLite again, and cargo would run them
//! one after another, waiting for the slowest test of each.

#[cfg(unix)]
mod api;
mod audit;
mod cli;
mod compare;
mod doctor;
mod evidence;
#[cfg(unix)]
mod follow;
#[path = "../../fuzz/src/lib.rs"]
mod fuzz_targets;
mod history;
#[cfg(unix)]
mod laws;
mod ledger;
#[cfg(feature = "live")]
mod live_cluster;
mod logs;
mod metrics;
mod project;
mod questions;
mod released;
mod replay;
mod report;
mod restarts;
mod secrets;
mod state;
mod support;
