//! A problem as a result: its facts, its ID and its sentences, as outputs and ledgers have them.

pub mod count_times;
pub mod dependencies;
pub mod ending;
pub mod facts;
pub mod harm;
pub mod headline;
pub mod hint;
pub mod identity;
pub mod joining;
pub mod links;
pub mod node_table;
pub mod older;
pub mod operations;
pub mod output;
pub mod problem;
pub mod reasoning;
pub mod repair;
pub mod review;
pub mod running_counts;
#[cfg(test)]
pub mod samples;
pub mod wrong_count;
