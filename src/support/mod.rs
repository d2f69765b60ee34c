//! Tools that know nothing about jobs or nodes.

pub mod encoding;
pub mod jq;
pub mod shell;
pub mod task_output;
