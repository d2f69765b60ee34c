//! Warns if the evidence may be that of another cluster or server than the user meant. The warnings change no exit code.

use std::path::Path;

use raftscope::evidence::Evidence;
use raftscope::query::questions::identity::{ClusterChange, UnlistedServer};
use raftscope::replay;

use crate::cli::args::invocation::Invocation;
use crate::cli::output::terminal::Reporter;

/// A quiet success would hide that the wrong log may have been read.
pub(super) fn warn_of_search(evidence: &Evidence, reporter: &Reporter) {
    for warning in evidence.log.facts().search_warnings {
        reporter.warn_always(warning);
    }
}

/// An error is ignored here, because the command reports a log that it cannot read.
pub(super) fn warn(evidence: &Evidence, invocation: &Invocation, reporter: &Reporter) {
    warn_of_search(evidence, reporter);
    if !invocation.command.warns_of_cluster_change {
        return;
    }
    for change in ClusterChange::find_all(evidence).unwrap_or_default() {
        reporter.warn(change.to_string());
    }
    if invocation.command.warns_of_unlisted_server
        && let Ok(Some(server)) = UnlistedServer::find(evidence)
    {
        reporter.warn(server.to_string());
    }
}

/// Checks a server's directory once, because `--follow` opens the log by itself, and does so many times.
pub(super) fn warn_before_following(path: &Path, invocation: &Invocation, reporter: &Reporter) {
    if path.is_dir()
        && let Ok(evidence) = replay::open(path)
    {
        warn(&evidence, invocation, reporter);
    }
}
