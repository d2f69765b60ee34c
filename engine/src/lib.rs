//! The engine reads the raft logs and snapshots of Nomad servers, and replays them under the rules of any Nomad
//! version. These input files are called the evidence.
//!
//! Each module uses only the modules listed before it:
//!
//! - [`types`] and [`error`] are shared by all modules.
//! - [`evidence`] reads raft entries from files, and [`entry`] decodes Nomad's messages from their bytes.
//! - `filter_expression` is the language of Nomad's filters.
//! - [`fsm`] is the state machine of each Nomad version, and [`rows`] prints its rows as Nomad does.
//! - [`replay`] is the entry point: it opens the evidence, runs the state machine and passes each entry to subscribers.

// No input may cause a panic. `clippy.toml` exempts the tests.
#![warn(clippy::unwrap_used, clippy::expect_used, clippy::panic, clippy::unreachable)]
// Only the command line prints.
#![warn(clippy::print_stdout, clippy::print_stderr)]

pub mod entry;
pub mod error;
pub mod evidence;
#[doc(hidden)]
pub mod filter_expression;
pub mod fsm;
pub mod replay;
pub mod rows;
pub mod types;
