//! raftscope: replay and forensics for the raft data of HashiCorp Nomad servers.
//!
//! The engine in `engine/` reads the evidence and replays it. The rooms here answer from what they hear of it. Each
//! uses only those above it; `tests/suite/house.rs` has the order.
//!
//! - [`shell`] quotes suggested commands, [`jq`] runs jq expressions, and [`filter`] chooses rows.
//! - [`questions`], [`compare`], [`restarts`], [`history`] and [`audit`] answer.
//! - [`ledger`] keeps answers, and [`render`] and [`report`] show them.
//!
//! The command line, `src/cli/`, belongs to the program, so a change there does not rebuild the library.

pub use moved::engine::{entry, evidence, fsm};
pub use moved::root::*;
pub use raftscope_engine::{error, replay, rows, types};

mod acts;
#[cfg(unix)]
pub mod api;
pub mod audit;
pub mod compare;
pub mod doctor;
#[doc(hidden)]
pub mod feed;
pub mod filter;
pub mod follow;
pub mod history;
pub mod jq;
pub mod ledger;
#[doc(hidden)]
pub mod metrics;
mod moved;
pub mod questions;
pub mod record;
pub mod render;
pub mod report;
pub mod restarts;
pub mod shell;
#[doc(hidden)]
pub mod words;
