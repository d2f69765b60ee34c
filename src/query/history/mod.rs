//! Finds out who did what in a cluster, and when.
//!
//! [`History`] subscribes to a replay and has one [`Event`] for each thing that people, tools, servers or clients did.
//! [`subject`] finds what a person means by `web` or `34b015a4`, and [`Wanted`] chooses the events for a question.
//! Nothing here knows an output format.

pub mod chain;
mod collect;
#[doc(hidden)]
pub mod entry_words;
mod error_text;
mod error_words;
mod event_id;
#[doc(hidden)]
pub mod focus;
mod fold;
mod live;
mod operations;
mod order;
#[doc(hidden)]
pub mod panic;
mod parts;
mod patterns;
mod rendered;
pub(crate) mod revisions;
mod routines;
pub(crate) mod search;
mod shortfalls;
mod stretches;
pub mod subject;
mod wanted;
pub mod why;

/// Finds who sent an entry: the owner of the ACL token or the workload identity that it carries.
pub mod senders {
    pub use crate::cluster::acts::senders::{Namesakes, Senders, TokenOwner, token};
}

pub use crate::cluster::acts::Scope;
pub use crate::cluster::acts::object::ClusterObject;
#[doc(hidden)]
pub use crate::cluster::acts::revealed_values::SecretValues;
#[doc(hidden)]
pub use crate::cluster::acts::{Act, ActValidity};
pub use crate::cluster::words::Event;
#[doc(hidden)]
pub use collect::ActHistory;
pub(crate) use error_text::{ErrorText, best_fitting};
pub use event_id::EventId;
#[doc(hidden)]
pub use fold::{Folded, fold};
#[doc(hidden)]
pub use operations::OperationList;
pub use rendered::{Drained, History, Stretch};
pub(crate) use stretches::{Folding, StretchAct, Summaries};
pub use wanted::{EventTest, Wanted};
