//! Tests `restarts`, which reconstructs job restarts from the log.

mod command;
mod runs;
mod traces;
