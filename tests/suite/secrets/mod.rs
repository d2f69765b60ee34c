//! Tests that every field has a secrecy class, and that no output shows a secret unless the user asks for it.

mod classified;
#[cfg(unix)]
mod docker;
mod hidden;
mod planted;
mod task_errors;
