//! Answers questions about a log: who did what, what an entry changed, and how two moments or servers differ.

pub mod compare;
pub mod filter;
pub mod history;
pub mod questions;
pub mod restarts;
