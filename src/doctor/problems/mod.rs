//! A problem as a result. `record.rs` has what is known of it, `problem.rs` has the form that outputs get, and
//! `stored.rs` has the form that ledgers keep.

pub mod check;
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
pub mod record;
mod rendering;
pub mod repair;
pub mod review;
pub mod running_counts;
#[cfg(test)]
pub mod samples;
mod stored;
pub mod wrong_count;
