//! Tests `restarts`, which reconstructs job restarts from the log.

mod command;
mod recent;
mod runs;
mod traces;
