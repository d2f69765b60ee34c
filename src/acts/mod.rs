//! Acts: what happened, to which object, by which sender. They are facts; `words/` turns them into sentences last.
//!
//! [`ActReader`] subscribes to a replay and reads the acts of each entry. `senders.rs` is the registry of who sent
//! what, and `tasks.rs` reads the task events that clients report.
//!
//! An act comes from its entry alone, because a server keeps thousands of entries that are older than its snapshots.
//! Subscribers receive them as `unreplayed`, without a state. `read/recall.rs` supplies what other evidence shows.

mod act;
pub mod carried;
mod facts;
pub(crate) mod job_changes;
mod message;
mod names;
pub(crate) mod node_changes;
pub(crate) mod object;
pub(crate) mod object_changes;
pub(crate) mod placement;
mod read;
pub(crate) mod released;
pub(crate) mod schedule;
pub(crate) mod senders;
pub(crate) mod storage;
mod subject;
mod summary;
mod target;
pub(crate) mod tasks;
pub(crate) mod trouble;
pub(crate) mod versions;

pub(crate) use act::*;
pub use act::{Act, ActStanding, Scope};
pub use facts::{EntryType, Facts, JobFact};
pub(crate) use message::message;
pub(crate) use names::{job_key, job_name, short};
pub(crate) use read::{ActReader, carried_evals, decode, is_placement};
pub use subject::Subject;
pub(crate) use summary::*;
pub(crate) use target::{ObjectRef, Target, TargetKind};
