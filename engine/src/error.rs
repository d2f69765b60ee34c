//! What can end a run without an answer.

use std::io;

/// Why there is no answer. Each message is one line that names the place and the next step.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The arguments do not say what to do; the text says what to type instead.
    #[error("{0}")]
    Usage(String),
    /// The evidence is there but does not reach to what was asked for.
    #[error("{0}")]
    OutOfEvidence(String),
    /// A module failed with its own error type, for example because the evidence cannot be read at all.
    #[error(transparent)]
    Room(Box<dyn std::error::Error + Send + Sync>),
    #[error("cannot write the output: {0}")]
    Output(#[source] io::Error),
    /// The `--jq` expression failed on the data; what was printed before stands.
    #[error("--jq: {0}")]
    Jq(String),
    /// The `--jq` expression asked to stop, which it may.
    #[error("--jq: halt({0})")]
    Halt(i32),
    /// A fault of raftscope itself.
    #[error("internal error: {0}; please report it")]
    Internal(String),
}

/// Marks a module's own error type, so that it converts to `Error`. Its message must also be one line that names the
/// place and the next step.
pub trait RoomError: std::error::Error + Send + Sync + 'static {}

impl<E: RoomError> From<E> for Error {
    fn from(error: E) -> Self {
        Error::Room(Box::new(error))
    }
}
