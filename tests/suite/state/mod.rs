//! Tests the options of `state`, and compares its rows with those of real servers.

mod command;
mod newer_nomad;
mod rows;
