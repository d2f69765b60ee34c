//! `audit`: the wrong counts that it finds, their causes, and its options and formats.

mod command;
mod compacted;
mod count_story;
mod count_tables;
mod entry_table;
mod findings;
#[cfg(unix)]
mod following;
mod holes;
mod investigation;
mod kinds;
#[cfg(target_os = "linux")]
mod lost_output;
#[cfg(unix)]
mod min_running;
mod mutations;
mod negative;
mod nightly;
mod production;
mod prove;
mod recorded_children;
mod removal;
mod same_facts;
mod selection;
mod summary;
mod survivors;
mod uncounted;
mod verdict;
mod wording;
