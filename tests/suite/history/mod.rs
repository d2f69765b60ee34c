//! `history`: which acts it lists, and who sent them.

pub mod command;
mod facts;
mod production;
mod storage;
