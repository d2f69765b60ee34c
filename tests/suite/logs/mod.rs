//! Tests which entries `logs` prints, and how it shows their bodies.

mod bodies;
mod command;
mod counts;
mod following;
mod incomplete;
mod job_filters;
