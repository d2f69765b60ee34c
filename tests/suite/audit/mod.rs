//! `audit`: the wrong counts that it finds, their causes, and its options and formats.

mod command;
mod compacted;
mod findings;
#[cfg(unix)]
mod following;
mod investigation;
mod mutations;
mod negative;
mod production;
mod prove;
mod recorded_children;
mod removal;
mod selection;
mod summary;
mod survivors;
