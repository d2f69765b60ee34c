//! What earlier releases offered keeps working.

mod api;
mod commands;
mod ledgers;
mod library;
mod options;
mod plan;
