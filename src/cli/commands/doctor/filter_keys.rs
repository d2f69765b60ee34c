//! Warns of the keys of `--filter` that do not select problems as a reader would expect.

use raftscope::replay::Replay;

use crate::cli::args::source::SourceKind;
use crate::cli::args::source::options::CommandLine;
use crate::cli::output::terminal::Reporter;

pub fn warn_for_ledger(line: &CommandLine, reporter: &Reporter) {
    warn(line, &["type", "term", "status"], SourceKind::Ledger, reporter);
}

/// A problem has the type and the term of its first entry, which a state lacks.
pub fn warn_for_replay(line: &CommandLine, replay: &Replay, reporter: &Reporter) {
    if replay.evidence.log.bounds().is_none() {
        warn(line, &["type", "term"], SourceKind::State, reporter);
    }
}

/// The front page and the HTML report select the wrong counts of a log as `audit` does.
pub fn warn_for_counts(line: &CommandLine, reporter: &Reporter) {
    if line.has("filter status=") {
        reporter.warn(
            "--filter status= selects a wrong count by the status that its cause gave a child, and not by the job's \
             present status",
        );
    }
}

fn warn(line: &CommandLine, keys: &[&str], source: SourceKind, reporter: &Reporter) {
    for key in keys.iter().filter(|key| line.has(&format!("filter {key}="))) {
        reporter.warn(format!(
            "--filter {key}= cannot select the problems of {source}, because their {key} is unknown; give a log"
        ));
    }
}
