//! `logs`: which entries it prints, and their bodies.

mod bodies;
mod command;
