//! Tests `compare`, which checks the logs and states of several servers against each other.

pub mod separations;
mod servers;
mod voters;
