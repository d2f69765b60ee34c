//! Evidence that arrives on standard input or through a pipe.

use std::path::Path;

use crate::cli::output::terminal::Reporter;

pub fn is_pipe(path: &Path) -> bool {
    path.as_os_str() == "-" || path.metadata().is_ok_and(|about| !about.is_file() && !about.is_dir())
}

/// The path as a heading shows it.
pub fn heading(path: &Path) -> String {
    if path.as_os_str() == "-" { "standard input".to_owned() } else { path.display().to_string() }
}

/// Suggested commands repeat the path, but a pipe can be read only once.
pub fn explain_suggestions(path: &Path, reporter: &Reporter) {
    if is_pipe(path) {
        reporter.note("to run a suggested command, pipe the same input into it, or save it to a file");
    }
}
