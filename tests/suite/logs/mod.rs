//! Tests which entries `logs` prints, and how it shows their bodies.

mod bodies;
mod command;
mod job_filters;
