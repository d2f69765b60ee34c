//! The error that ends a run without an answer.

use std::io;

/// The reason why a run has no answer. Each message is one line that says where the problem is and what to do next.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The arguments do not say what to do; the text says what to type instead.
    #[error("{0}")]
    Usage(String),
    /// The evidence can be read, but does not cover what was asked for.
    #[error("{0}")]
    OutOfEvidence(String),
    /// A module failed with its own error type, for example because the evidence cannot be read at all.
    #[error(transparent)]
    Room(Box<dyn std::error::Error + Send + Sync>),
    #[error("cannot write the output: {0}")]
    Output(#[source] io::Error),
    /// The `--jq` expression failed on the data. The output up to that point is still valid.
    #[error("--jq: {0}")]
    Jq(String),
    /// The `--jq` expression asked to stop with this exit code, which is not a failure.
    #[error("--jq: halt({0})")]
    Halt(i32),
    /// raftscope itself has a bug.
    #[error("internal error: {0}; please report it")]
    Internal(String),
}

/// Marks the error type of a module, so that it converts to [`Error::Room`]. Its message must be one line that says
/// where the problem is and what to do next.
pub trait RoomError: std::error::Error + Send + Sync + 'static {}

impl<E: RoomError> From<E> for Error {
    fn from(error: E) -> Self {
        Error::Room(Box::new(error))
    }
}
