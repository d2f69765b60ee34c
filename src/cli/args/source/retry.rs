//! Runs a command again when a running server compacts its log during the read.

use crate::cli::error::CommandError;
use crate::cli::output::exit::Exit;
use crate::cli::output::pager;
use crate::cli::output::terminal::Reporter;

const ATTEMPTS: usize = 10;

/// Repeats `run` until no compaction interrupts it. Output cannot be taken back, so a command that has printed any is
/// not repeated. A running server's log is copied before a command prints, so only that copy can be interrupted.
pub fn past_compactions(
    reporter: &Reporter,
    mut run: impl FnMut() -> Result<Exit, CommandError>,
) -> Result<Exit, CommandError> {
    for _ in 1..ATTEMPTS {
        match run() {
            Err(error) if error.is_overtaken() && pager::take_back() => reporter.begin_again(),
            result => return result,
        }
    }
    run()
}
