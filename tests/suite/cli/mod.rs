//! Tests what all commands share: operands, errors, help, and output to a terminal or a pipe.

#[cfg(target_os = "linux")]
mod at_80_columns;
mod backups;
mod bad_input;
mod dead_ends;
mod first_guesses;
mod folders;
#[cfg(target_os = "linux")]
mod guidance;
#[cfg(unix)]
mod help_examples;
mod hints;
#[cfg(unix)]
mod interrupted;
mod job_operand;
mod mistakes;
mod moments;
mod options;
mod output_safety;
mod outputs;
#[cfg(unix)]
mod record;
mod reference;
mod suggestions;
pub mod terminal;
mod usage;
mod whole_words;
