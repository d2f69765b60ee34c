//! `state`: its options, and its rows compared with those of real servers.

mod command;
mod rows;
