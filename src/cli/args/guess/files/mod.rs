//! Turns a guessed command line about a log or a backup into one that works.
//!
//! `commands.rs`, `options.rs` and `operands.rs` each correct that part of a line, and `diff.rs` the operands of
//! `diff`. `suggestion.rs` checks that raftscope accepts the corrected line, and writes it for a shell.

mod commands;
mod diff;
mod operands;
mod options;
mod suggestion;

pub(super) use commands::{correct_command, correct_question};
pub(super) use diff::correct_range;
pub(super) use operands::correct_operand;
pub(super) use options::{correct_filter, suggest_ledger};
pub use options::{correct_moment_option, correct_options};
