//! Writes to standard output and standard error, and notices when their reader is gone.
//!
//! A closed pipe must not change a verdict. So a command runs to its end and its output is discarded, unless it only
//! lists rows. The program has one pair of streams, so this state is global.

use std::io::{self, ErrorKind, Write};
use std::sync::atomic::{AtomicBool, Ordering};

static STOPS_AT_CLOSED_PIPE: AtomicBool = AtomicBool::new(false);
static HAS_LOST_OUTPUT: AtomicBool = AtomicBool::new(false);

/// Lets a closed pipe end the command at once, with the exit code 0.
pub fn stop_at_closed_pipe() {
    STOPS_AT_CLOSED_PIPE.store(true, Ordering::Relaxed);
}

/// Returns true if a write to either stream has failed.
pub fn has_lost_output() -> bool {
    HAS_LOST_OUTPUT.load(Ordering::Relaxed)
}

pub fn write_stdout(bytes: &[u8]) -> io::Result<()> {
    check(io::stdout().write_all(bytes))
}

pub fn flush_stdout() -> io::Result<()> {
    check(io::stdout().flush())
}

pub fn write_stderr_line(line: &str) {
    // There is no other stream on which this failure could be reported.
    let _ = check(writeln!(io::stderr(), "{line}"));
}

fn check(written: io::Result<()>) -> io::Result<()> {
    let Err(error) = written else { return Ok(()) };
    HAS_LOST_OUTPUT.store(true, Ordering::Relaxed);
    if error.kind() == ErrorKind::BrokenPipe && !STOPS_AT_CLOSED_PIPE.load(Ordering::Relaxed) {
        return Ok(());
    }
    Err(error)
}
