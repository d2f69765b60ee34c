//! Reads the raft log of a HashiCorp Nomad server, and says what is wrong, since when, and who did what.
//!
//! This example finds the entry that first took a job's count of children below zero, and the child that caused it:
//!
//! ```
//! let answer = raftscope::auditor::audit_path("fixtures/horizontal_hey")?;
//! assert!(answer.is_complete(), "a fault could hide in what is missing");
//! # let mut found = Vec::new();
//! for fault in answer.faults() {
//!     println!("{} was counted wrong", fault.job().id);
//!     let Some(negative) = fault.first_negative() else { continue };
//!     println!("entry {} in term {} took a count below zero", negative.index(), negative.term());
//!     for child in negative.children() {
//!         println!("it subtracted {} as {}", child.job(), child.counted_as());
//! #       found.push((negative.index().0, negative.term().0, child.counted_as()));
//!     }
//! }
//! # assert_eq!(found, [(1609, 3, "running")]);
//! # Ok::<(), raftscope::error::Error>(())
//! ```
//!
//! This example lists the open problems of a cluster. The doctor finds them as a subscriber to a replay:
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
//! - [`doctor`] finds problems and their causes, and [`audit`] finds wrong counts. [`auditor`] runs a whole audit.
//! - [`history`], [`restarts`], [`questions`] and [`compare`] say who did what, and what the state was.
//! - [`ledger`] keeps these answers in SQLite, and [`render`] and [`report`] write them.
//!
//! The library returns errors and never prints. It opens evidence read-only.

// No input may cause a panic. `clippy.toml` exempts the tests.
#![warn(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::unreachable)]
// Only the command line prints.
#![warn(clippy::print_stdout, clippy::print_stderr)]

// The folders are listed by layer, and none imports from a later layer. The engine is below them all. A hidden folder
// is public only for the command line.

#[doc(hidden)]
pub mod support;

#[doc(hidden)]
pub mod cluster;

#[doc(hidden)]
pub mod query;

pub mod audit;

pub mod doctor;

#[cfg(feature = "live")]
#[doc(hidden)]
pub mod live;

pub mod ledger;

pub mod render;

#[doc(hidden)]
pub mod run;

#[cfg(unix)]
pub mod api;

pub mod report;

mod compat;

#[doc(hidden)]
pub use cluster::model::schedule::launches_after;
pub use compat::engine::{entry, evidence, fsm};
pub use compat::root::*;
#[doc(inline)]
pub use compat::{follow, record};
#[doc(inline)]
pub use query::{compare, filter, history, questions, restarts};
pub use raftscope_engine::{error, replay, rows, types};
#[doc(inline)]
pub use run::auditor;
#[doc(inline)]
pub use support::{jq, shell};
