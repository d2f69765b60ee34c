//! Chooses which server's log to replay, if there are several of one cluster.

use std::cmp::Reverse;
use std::path::PathBuf;

use super::checks::warn_of_search;
use crate::error::Error;
use crate::query::compare::{self, CommitProof, ComparisonVerdict, DifferenceKind, ServerLog};
use crate::replay::committed::by_snapshots;
use crate::replay::notes::Notes;
use crate::replay::{self, ReplaySource};
use crate::types::Index;

/// Opens the log of each server as it is.
pub(super) fn open(paths: &[PathBuf], mut notes: impl Notes) -> Result<Vec<ServerLog>, Error> {
    let mut servers = Vec::new();
    for path in paths {
        let evidence = replay::open(path)?;
        for note in &evidence.window.notes {
            notes.note(format!("{}: {note}", path.display()));
        }
        warn_of_search(&evidence, &mut notes);
        servers.push(ServerLog { name: path.display().to_string().into(), evidence });
    }
    Ok(servers)
}

/// Opens the most up-to-date log, with what the others add to it and prove of it. The order of the paths does not
/// matter.
pub(super) fn most_up_to_date(paths: &[PathBuf], mut notes: impl Notes) -> Result<ReplaySource, Error> {
    let mut given = open(paths, &mut notes)?;
    // The logs are ranked as in an election. Of equal logs, the one that reaches back furthest comes first.
    given.sort_by_cached_key(|server| {
        let first = server.evidence.window.first_index;
        (Reverse(server.position()), first.is_none(), first, server.name.clone())
    });
    let comparison = compare::compare(&given)?;
    if comparison.verdict == ComparisonVerdict::DifferentClusters {
        return Err(Error::Usage("these are servers of different clusters; audit one cluster at a time".into()));
    }
    let ServerLog { name, evidence } = given.remove(0);
    notes.note(format!(
        "auditing {name}, the most up-to-date log; the others add older entries, and show which were committed"
    ));
    let proven = comparison.proven_of(0);
    let by = match comparison.committed.by {
        Some(CommitProof::Majority) => "a majority",
        Some(CommitProof::Snapshot) => "a snapshot",
        None => "a later entry",
    };
    if proven > Index(0) {
        notes.note(format!("{name}: entries up to {proven} were committed, as {by} proves"));
    } else if let Some(why) = &comparison.committed.detail {
        notes.note(format!("{name}: the other logs do not prove that any entry was committed, since {why}"));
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
        notes.warn(format!("{}{advice}", difference.detail));
    }
    // The replay judges what the log's own entries prove, as it does for one path. It takes no proof across a gap.
    let by_others = if comparison.committed.by.is_some() { proven } else { Index(0) };
    let proven = by_snapshots(&evidence).max(by_others);
    let mut source = ReplaySource { evidence, proven, altered: Vec::new() };
    if !comparison.differences.iter().any(|difference| is_serious(difference.kind)) {
        source.add_older_evidence(given.into_iter().map(|server| server.evidence).collect(), notes)?;
    }
    Ok(source)
}
