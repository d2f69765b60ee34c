//! Commands and options of the first release. They work as they did, but stay out of the short help.

pub mod db;
pub mod export;
pub mod plan;
pub mod report;
