//! Prints answers, messages and progress, and defines the exit codes.

pub mod changes;
pub mod exit;
pub mod format;
pub mod json_out;
pub mod pager;
pub mod progress;
pub mod streams;
pub mod terminal;
