//! Chooses which server's log to replay, if there are several of one cluster.

use std::cmp::Reverse;
use std::path::PathBuf;

use raftscope::query::compare::{self, CommitProof, ComparisonVerdict, DifferenceKind, ServerLog};
use raftscope::replay::committed::by_snapshots;
use raftscope::replay::{self, ReplaySource};
use raftscope::types::Index;

use crate::cli::error::CommandError;
use crate::cli::output::terminal::Reporter;

pub fn open(paths: &[PathBuf], reporter: &Reporter) -> Result<Vec<ServerLog>, CommandError> {
    let open = |path: &PathBuf| {
        let evidence = replay::open(path)?;
        for n in &evidence.window.notes {
            reporter.note(format!("{}: {n}", path.display()));
        }
        super::identity::warn_of_search(&evidence, reporter);
        Ok(ServerLog { name: path.display().to_string().into(), evidence })
    };
    paths.iter().map(open).collect()
}

/// The most up-to-date log, with what the others add to it and prove of it. The order of the paths does not matter.
pub fn most_up_to_date(paths: &[PathBuf], reporter: &Reporter) -> Result<ReplaySource, CommandError> {
    let mut given = open(paths, reporter)?;
    // As in an election; of equal logs the one that reaches back furthest.
    given.sort_by_cached_key(|server| {
        let first = server.evidence.window.first_index;
        (Reverse(server.position()), first.is_none(), first, server.name.clone())
    });
    let comparison = compare::compare(&given)?;
    if comparison.verdict == ComparisonVerdict::DifferentClusters {
        return Err(CommandError::usage("these are servers of different clusters; audit one cluster at a time"));
    }
    let ServerLog { name, evidence } = given.remove(0);
    reporter.note(format!(
        "auditing {name}, the most up-to-date log; the others add older entries, and show which were committed"
    ));
    let proven = comparison.proven_of(0);
    let by = match comparison.committed.by {
        Some(CommitProof::Majority) => "a majority",
        Some(CommitProof::Snapshot) => "a snapshot",
        None => "a later entry",
    };
    if proven > Index(0) {
        reporter.note(format!("{name}: entries up to {proven} were committed, as {by} proves"));
    } else if let Some(why) = &comparison.committed.detail {
        reporter.note(format!("{name}: the other logs do not prove that any entry was committed, since {why}"));
    }
    let is_serious = |kind| {
        matches!(kind, DifferenceKind::Corruption | DifferenceKind::LogMatching | DifferenceKind::DifferentClusters)
    };
    for difference in comparison.differences.iter().filter(|difference| is_serious(difference.kind)) {
        let advice = match difference.kind {
            DifferenceKind::DifferentClusters => format!(
                ". Their states can differ, and this audit covers only {name}; `raftscope compare` lists the jobs \
                 that differ"
            ),
            _ => String::new(),
        };
        reporter.warn(format!("{}{advice}", difference.detail));
    }
    // The replay judges what the log's own entries prove, as it does for one path. It takes no proof across a gap.
    let by_others = if comparison.committed.by.is_some() { proven } else { Index(0) };
    let proven = by_snapshots(&evidence).max(by_others);
    let mut source = ReplaySource { evidence, proven, altered: Vec::new() };
    if !comparison.differences.iter().any(|difference| is_serious(difference.kind)) {
        source.add_older_evidence(given.into_iter().map(|server| server.evidence).collect(), reporter)?;
    }
    Ok(source)
}
