//! Evidence that arrives on standard input or through a pipe.

use std::path::{Path, PathBuf};

use crate::cli::args::invocation::Invocation;
use crate::cli::output::terminal::Reporter;

pub fn is_pipe(path: &Path) -> bool {
    path.as_os_str() == "-" || path.metadata().is_ok_and(|metadata| !metadata.is_file() && !metadata.is_dir())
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

/// Says how to read standard input, if it is a pipe and no PATH was given.
pub(super) fn note_if_ignored(paths: &[PathBuf], invocation: &Invocation, reporter: &Reporter) {
    if paths == [Path::new(".")] && !invocation.names_current_dir && is_stdin_piped() {
        reporter.note("reading the current directory; to read standard input, give `-` as PATH");
    }
}

#[cfg(unix)]
fn is_stdin_piped() -> bool {
    use std::os::unix::fs::FileTypeExt;
    std::fs::metadata("/dev/stdin").is_ok_and(|metadata| metadata.file_type().is_fifo())
}

#[cfg(not(unix))]
fn is_stdin_piped() -> bool {
    false
}
