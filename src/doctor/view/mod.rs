//! How the answer is said: the report, the view of an incident, and the status summary of one job.

pub mod attribution;
mod brevity;
pub mod clock;
pub mod command_source;
pub mod ending;
mod filtering;
pub mod gate_verdict;
pub mod incident;
pub mod lookup;
pub mod next;
mod plain_facts;
#[cfg(feature = "live")]
mod quotes;
mod reason;
pub mod repeats;
pub mod report;
pub mod summary;
pub mod totals;
