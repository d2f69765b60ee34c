//! Reads the raft log of a HashiCorp Nomad server, and says what is wrong, since when, and who did what.
//!
//! ```no_run
//! use std::path::Path;
//!
//! use raftscope::doctor::Doctor;
//! use raftscope::replay::{ReplayPlan, ReplaySource};
//! use raftscope::rows::LogBodies;
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! // The `()` discards notes and warnings.
//! let source = ReplaySource::open(Path::new("/opt/nomad/data"), ())?;
//! let mut replay = source.replay(&ReplayPlan::default(), ())?.ok_or("the log is empty")?;
//! let evidence = replay.evidence.clone();
//! let bodies = LogBodies::of(&evidence);
//! let mut doctor = Doctor::new(&replay, &bodies);
//! replay.run(&mut [&mut doctor])?;
//! for problem in doctor.problems(replay.state()).iter().filter(|problem| problem.open) {
//!     println!("{} (since entry {})", problem.text, problem.since.index);
//! }
//! # Ok(())
//! # }
//! ```
//!
//! A [`replay`] runs the log through our own implementation of Nomad's state machine. Everything else subscribes to it:
//!
//! - [`doctor`] finds problems and their causes, and [`audit`] finds wrong counts.
//! - [`history`], [`restarts`], [`questions`] and [`compare`] say who did what, and what the state was.
//! - [`ledger`] keeps these answers in SQLite, and [`render`] and [`report`] write them.
//!
//! The library returns errors and never prints. It opens evidence read-only.

// No input may cause a panic. `clippy.toml` exempts the tests.
#![warn(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::unreachable)]
// Only the command line prints.
#![warn(clippy::print_stdout, clippy::print_stderr)]

#[doc(hidden)]
pub use model::schedule::launches_after;
pub use moved::engine::{entry, evidence, fsm};
pub use moved::root::*;
pub use raftscope_engine::{error, replay, rows, types};

mod acts;
#[cfg(unix)]
pub mod api;
pub mod audit;
pub mod compare;
#[doc(hidden)]
pub mod coverage;
#[doc(hidden)]
pub mod diagnosis;
pub mod doctor;
#[doc(hidden)]
pub mod feed;
pub mod filter;
pub mod follow;
mod health;
pub mod history;
pub mod jq;
pub mod ledger;
#[cfg(feature = "live")]
#[doc(hidden)]
pub mod live;
#[doc(hidden)]
pub mod metrics;
mod model;
mod moved;
pub mod questions;
#[doc(hidden)]
pub mod quoting;
pub mod record;
pub mod render;
pub mod report;
pub mod restarts;
pub mod shell;
#[doc(hidden)]
pub mod words;
