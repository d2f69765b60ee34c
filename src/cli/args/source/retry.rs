//! Runs a command again when a running server compacts its log during the read.

use raftscope::error::Error;
use raftscope::evidence::EvidenceError;
use raftscope::rows::RowError;

use crate::cli::output::exit::Exit;
use crate::cli::output::pager;
use crate::cli::output::terminal::Reporter;

const ATTEMPTS: usize = 10;

/// Output cannot be taken back, so a command that has printed any is not repeated. A running server's log is copied
/// before that, which leaves only the copy itself exposed.
pub fn past_compactions(reporter: &Reporter, mut run: impl FnMut() -> Result<Exit, Error>) -> Result<Exit, Error> {
    for _ in 1..ATTEMPTS {
        match run() {
            Err(error) if is_overtaken(&error) && pager::take_back() => reporter.begin_again(),
            result => return result,
        }
    }
    run()
}

fn is_overtaken(error: &Error) -> bool {
    let Error::Room(error) = error else { return false };
    match error.downcast_ref() {
        Some(RowError::Evidence(error)) => error.is_overtaken(),
        Some(RowError::Missing(_)) => true,
        _ => error.downcast_ref().is_some_and(EvidenceError::is_overtaken),
    }
}
