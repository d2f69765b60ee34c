//! What earlier releases offered keeps working.

mod commands;
mod ledgers;
mod library;
mod options;
mod plan;
