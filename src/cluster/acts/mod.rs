//! Extracts acts from the log. An act records what happened, to which object, and who sent the request. Acts are plain
//! data; `words/` turns them into sentences as the last step.
//!
//! `act/` defines the types. [`ActReader`] subscribes to a replay and reads the acts of each entry. It uses
//! `senders.rs` to identify who sent an entry, and `tasks.rs` to read the task events that clients report. Other files
//! describe the details of an act, such as what changed in a job or why a placement failed. `operations/` groups the
//! acts that come from one decision.
//!
//! An act must be readable from its entry alone, because a server keeps thousands of entries that are older than its
//! snapshots. Subscribers receive those entries through `unreplayed`, without a state. For them, `read/inferred.rs`
//! supplies what earlier requests and the next snapshot show.

mod act;
pub(crate) mod cache;
pub mod carried;
mod facts;
pub(crate) mod hidden_values;
pub(crate) mod issue;
pub(crate) mod job_changes;
pub(crate) mod job_secrets;
pub(crate) mod job_settings;
mod job_texts;
pub(crate) mod mark;
mod message;
mod names;
pub(crate) mod node_changes;
pub(crate) mod node_events;
pub(crate) mod node_facts;
pub(crate) mod object;
pub(crate) mod object_changes;
pub(crate) mod operations;
pub(crate) mod pairs;
pub(crate) mod placement;
mod read;
pub(crate) mod released;
pub(crate) mod revealed_values;
pub(crate) mod secrets;
pub(crate) mod senders;
pub(crate) mod servers;
pub(crate) mod stops;
pub(crate) mod storage;
mod subject;
mod summary;
mod target;
pub(crate) mod tasks;
pub(crate) mod versions;

pub(crate) use act::*;
pub use act::{Act, ActValidity, Scope};
pub use facts::{EntryType, Facts, JobFact};
pub(crate) use mark::Mark;
pub(crate) use message::message;
pub(crate) use names::{job_name, parent_by_name, short};
pub(crate) use read::{ActReader, carried_evals, decode, is_launch, is_placement};
pub use subject::Subject;
pub(crate) use summary::*;
pub(crate) use target::{ObjectRef, Target, TargetKind};
