//! Tests which acts `history` lists, and which senders it reports for them.

mod changes;
pub mod command;
mod facts;
mod id_prefixes;
mod loose_ends;
mod memory;
mod operations;
mod production;
mod repeats;
mod restores;
mod storage;
mod tasks;
