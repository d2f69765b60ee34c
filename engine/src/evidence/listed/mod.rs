//! This module reads evidence that lists the rows of a state as JSON: printed states, debug bundles and the answers
//! of Nomad's API.
//!
//! Each row becomes a record of a snapshot, so restoring the state and hiding its secrets work as they do for a backup.
//! The snapshot carries a coverage, which says what it lacks. `print` and `bundle` know the two formats of files,
//! `cursor` reads their JSON row by row, `answers` takes rows from a caller, and `records` writes the snapshot.

pub mod answers;
pub(super) mod bundle;
mod cursor;
pub(super) mod print;
mod records;

pub(super) use records::RecordFormat;
