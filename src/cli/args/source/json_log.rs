//! `--ignore-gaps`, and what commands say of a log in JSON.

use std::path::Path;

use clap::Args;
use raftscope::cluster::words::json_log;
use raftscope::evidence::Evidence;
use raftscope::evidence::excerpt::Excerpt;
use raftscope::replay::Replay;
use raftscope::support::shell::quote;

use crate::cli::args::invocation::Invocation;
use crate::cli::args::invocation::OptionId;
use crate::cli::error::CommandError;
use crate::cli::output::terminal::Reporter;

/// The source reads this option from the command line, so the command has nothing to pass on.
#[derive(Args, Debug, Default)]
pub struct ExcerptFlag {
    /// Replay a filtered or hand-written log in JSON as if its missing entries changed nothing.
    #[arg(id = "ignore_gaps", long = "ignore-gaps")]
    _is_set: bool,
}

/// Refuses the options that cannot go with `--ignore-gaps`.
pub(super) fn check_conflicts(invocation: &Invocation) -> Result<(), CommandError> {
    const CONFLICTS: [(OptionId, &str); 4] = [
        (OptionId::Backup, "an excerpt is replayed without a snapshot or a backup"),
        (OptionId::Follow, "only a server's own log can be followed"),
        (OptionId::Salvage, "only a server's own log can be salvaged"),
        (OptionId::CommittedOnly, "an excerpt cannot show which entries were committed"),
    ];
    for (other, reason) in CONFLICTS {
        if invocation.has(OptionId::IgnoreGaps) && invocation.has(other) {
            return Err(CommandError::usage(format!("--ignore-gaps and {other} exclude each other: {reason}")));
        }
    }
    Ok(())
}

/// Says what was assumed, even with `--quiet`. The answer of `audit` has those sentences itself.
pub(super) fn state_assumptions(excerpt: &Excerpt, invocation: &Invocation, reporter: &Reporter) {
    if !invocation.command.states_assumptions {
        for clause in json_log::assumptions(excerpt) {
            reporter.warn_always(&clause);
        }
    }
}

pub(super) fn note_losses(evidence: &Evidence, reporter: &Reporter) {
    if let Some(json) = evidence.log.facts().json
        && reporter.is_verbose()
    {
        for loss in json.losses() {
            reporter.note(loss);
        }
    }
}

/// Returns advice for a log in JSON that lacks entries, unless a snapshot takes the replay past the last of them.
pub(super) fn advice_on_gaps(evidence: &Evidence, path: &Path, invocation: &Invocation) -> Option<String> {
    let last_missing = evidence.log.facts().json?.last_missing()?;
    let is_bridged = evidence.snapshots.iter().any(|snapshot| snapshot.info().index >= last_missing);
    if invocation.has(OptionId::IgnoreGaps) || is_bridged {
        return None;
    }
    let mut advice = String::new();
    let beside = path.with_file_name("snapshots");
    if path.is_file() && beside.is_dir() && !invocation.has(OptionId::Backup) {
        advice = format!("to use the snapshots beside the log, add `--backup {}`; ", quote(&beside.to_string_lossy()));
    }
    let remedy = if invocation.command.reads_excerpt { "add" } else { "give it to `raftscope audit` with" };
    Some(format!("{advice}if you filtered this log or wrote it by hand, {remedy} --ignore-gaps"))
}

/// An ignored key can turn a fault into a pass, so even a quiet run warns of it.
pub fn warn_of_miscased_keys(replay: &Replay, reporter: &Reporter) {
    for clause in json_log::miscased_keys(replay.unused_entries()) {
        reporter.warn_always(&clause);
    }
}

/// Names the entries that a replay could not use, for a command whose answer does not show them.
pub fn note_unused(replay: &Replay, reporter: &Reporter) {
    warn_of_miscased_keys(replay, reporter);
    let unused = replay.unused_entries();
    for clause in json_log::without_effect(replay).into_iter().chain(json_log::undecodable(unused)) {
        reporter.note(clause);
    }
}
