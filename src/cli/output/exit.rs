//! The exit codes of the `raftscope` program.
//!
//! Scripts and pipelines decide by them, so a code never changes its meaning, and it does not depend on `--format`.

use std::io::ErrorKind;
use std::process::ExitCode;

use raftscope::error::Error;

use crate::cli::error::CommandError;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    /// The command worked, and found nothing wrong.
    Success = 0,
    /// Something is wrong, what was compared differs, or nothing was found.
    Findings = 1,
    /// No answer could be given.
    Failure = 2,
    /// Part of the evidence is missing: the answer is not sure, or `logs` and `info` printed the rest of a damaged log.
    Incomplete = 3,
    Interrupted = 130,
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        ExitCode::from(exit as u8)
    }
}

impl From<&CommandError> for Exit {
    /// Only a listing ends at a closed pipe. That is not a failure, because its reader has had enough.
    fn from(error: &CommandError) -> Self {
        match &error.cause {
            Error::OutOfEvidence(_) => Exit::Incomplete,
            Error::Output(e) if e.kind() == ErrorKind::BrokenPipe => Exit::Success,
            Error::Halt(0) => Exit::Success,
            _ => Exit::Failure,
        }
    }
}
