//! Declares `--ignore-gaps`, and gives advice on a log in JSON that lacks entries.

use std::path::Path;

use clap::Args;
use raftscope::support::shell::quote;

use crate::cli::args::invocation::Invocation;
use crate::cli::args::invocation::OptionId;
use crate::cli::error::CommandError;

/// The source reads this option from the command line, so the command has nothing to pass on.
#[derive(Args, Debug, Default)]
pub struct ExcerptFlag {
    /// Replay a filtered or hand-written log in JSON as if its missing entries changed nothing.
    #[arg(id = "ignore_gaps", long = "ignore-gaps")]
    _is_set: bool,
}

/// The options that cannot go with `--ignore-gaps`, each with the reason.
const CONFLICTS: [(OptionId, &str); 4] = [
    (OptionId::Backup, "an excerpt is replayed without a snapshot or a backup"),
    (OptionId::Follow, "only a server's own log can be followed"),
    (OptionId::Salvage, "only a server's own log can be salvaged"),
    (OptionId::CommittedOnly, "an excerpt cannot show which entries were committed"),
];

/// Refuses the options that cannot go with `--ignore-gaps`.
pub(super) fn check_conflicts(invocation: &Invocation) -> Result<(), CommandError> {
    for (other, reason) in CONFLICTS {
        if invocation.has(OptionId::IgnoreGaps) && invocation.has(other) {
            return Err(CommandError::usage(format!("--ignore-gaps and {other} exclude each other: {reason}")));
        }
    }
    Ok(())
}

/// Returns advice for a log in JSON that lacks entries, unless `--ignore-gaps` is given already.
pub(super) fn advice_on_gaps(path: &Path, invocation: &Invocation) -> Option<String> {
    if invocation.has(OptionId::IgnoreGaps) {
        return None;
    }
    let conflicts = CONFLICTS.iter().filter(|(option, _)| invocation.has(*option));
    let conflicts: Vec<_> = conflicts.map(|(option, _)| option.to_string()).collect();
    let remedy = if !invocation.command.reads_excerpt {
        format!("run `raftscope audit --ignore-gaps {}`", quote(&path.to_string_lossy()))
    } else if conflicts.is_empty() {
        "add --ignore-gaps".to_owned()
    } else {
        format!("use --ignore-gaps in place of {}", conflicts.join(" and "))
    };
    let mut advice = format!("if you filtered this log or wrote it by hand, {remedy}");
    let snapshots = path.with_file_name("snapshots");
    if path.is_file() && snapshots.is_dir() && !invocation.has(OptionId::Backup) {
        advice +=
            &format!("; to use the snapshots beside the log, add `--backup {}`", quote(&snapshots.to_string_lossy()));
    }
    Some(advice)
}
