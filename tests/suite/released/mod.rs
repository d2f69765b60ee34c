//! What earlier releases offered keeps working.

mod api;
mod commands;
mod library;
mod options;
mod plan;
