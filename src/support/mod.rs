//! General tools for text: encodings, jq expressions, shell quoting, and excerpts from the output of tasks.

pub mod encoding;
pub mod jq;
pub mod shell;
pub mod task_output;
