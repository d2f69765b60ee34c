//! Keeps answers within what partial evidence shows.
//!
//! A printed state, a debug bundle or the answer of a running cluster lacks some tables, and may have only a part of
//! others. A row that it lacks can still exist in the cluster. `known` lets a caller read such a state and learn
//! whether its result rests on an unknown row. `topics` says which tables each kind of check needs, and `limits` tells
//! the user what was not checked.

mod known;
mod limits;
pub(crate) mod topics;

pub(crate) use known::{KnownState, TableSet, Traced};
pub(crate) use limits::of_unknown_name;
pub use limits::{CoverageLimits, QuestionScope, has_rows, main_lack_in_words, tables_in_words};
#[cfg(feature = "live")]
pub(crate) use limits::{namespaces_in_words, regions_in_words, stale_read_in_words};
