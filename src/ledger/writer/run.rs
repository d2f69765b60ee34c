//! A *run* merges one copy of the log into the ledger. This file has what all writers know of it, which is that copy
//! and the ranges that it has written so far.

use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;

use rusqlite::{Connection, Result as Sqlite};

use super::details::EntryDetails;
use super::removal::RemovedEntries;
use super::rules::{RulesFit, RunRules};
use crate::entry::message_type::MessageTypes;
use crate::evidence::Evidence;
use crate::ledger::unrecorded::Unrecorded;
use crate::ledger::{Durability, Ledger, LedgerProblem, store};
use crate::replay::reconstruct::Reconstruction;
use crate::rows::Bodies;
use crate::types::{Index, Term};

pub(super) struct Run<'b> {
    pub ledger: Ledger,
    pub copy: LogCopy<'b>,
    pub rules: RunRules,
    pub ranges: RunRanges,
    pub removed: RemovedEntries,
    /// The times and senders that the next commit copies to other rows.
    pub details: EntryDetails,
    pub has_committed: bool,
    /// SQLite's count of changed rows at the last commit.
    committed_changes: u64,
}

/// The copy of the log that a run replays. A writer that [`Ledger::writer`] has made knows only the types.
#[derive(Default)]
pub(super) struct LogCopy<'b> {
    pub types: MessageTypes,
    /// The entries' bodies, which are needed to read tokens, names and specifications.
    pub bodies: Option<&'b dyn Bodies>,
    pub evidence: Option<Arc<Evidence>>,
    /// The counts that were worked out for the entries without a state.
    pub reconstruction: Arc<Reconstruction>,
    /// The term of the log's last entry.
    pub last_term: Term,
    /// True if the log has lost an entry that the ledger has.
    pub is_damaged: bool,
    /// True if the log was printed as JSON, and so has other bytes than its server wrote.
    pub is_json: bool,
    /// The absolute path under which the copy can be added again. A pipe or a file descriptor has none.
    pub path: Option<String>,
}

impl LogCopy<'_> {
    pub fn set_evidence(&mut self, evidence: &Arc<Evidence>) {
        self.is_json = evidence.log.facts().json.is_some();
        self.path = path_on_disk(Path::new(&evidence.window.path));
        self.evidence = Some(evidence.clone());
    }
}

/// The path of a log in an archive goes on inside that archive, so this returns the archive's own.
fn path_on_disk(log: &Path) -> Option<String> {
    let path = if log.is_dir() { log } else { log.ancestors().find(|path| path.is_file())? };
    let path = std::path::absolute(path).ok()?;
    if is_descriptor(&path) { None } else { Some(path.display().to_string()) }
}

/// Returns true if the path names a file descriptor, which leads to another file in the next process.
fn is_descriptor(path: &Path) -> bool {
    let is_in_proc = path.starts_with("/proc") && path.iter().any(|part| part == "fd");
    is_in_proc || path.starts_with("/dev/fd") || path.starts_with("/dev/stdin")
}

#[derive(Default)]
pub(super) struct RunRanges {
    /// The last entry or snapshot that the ledger had before this run. It is `None` for a new ledger.
    pub ledger_last_at_start: Option<Index>,
    /// This is the same index, until the run removes the ledger's last entries. It is then the last one that is left.
    pub ledger_last: Option<Index>,
    /// True once the replay has come to a state of the current history.
    pub has_base: bool,
    /// The index of the replay's first state.
    pub base: Index,
    /// The index of the replay's latest state. The run knows nothing of the time after it.
    pub end: Index,
    /// The log has every entry between this one and the base.
    pub before_log: Index,
    /// The indexes before `end` for which the replay has no state.
    pub gaps: IndexRanges,
    /// The first index whose state this run has written.
    pub first_state: Option<Index>,
    /// The entries whose acts this run has added or replaced.
    pub supplied: IndexRanges,
    /// The entries that an earlier run had replayed, and whose outcomes, statuses and counts this run has replaced.
    pub replaced: IndexRanges,
    /// The entries of this log that a later leader has overwritten.
    pub stale: IndexRanges,
    /// The entries of this log that a rebuild has taken out of the current history.
    pub undone: Option<RangeInclusive<Index>>,
}

impl RunRanges {
    /// Returns true if the ledger had no row at this index or a later one.
    pub fn is_past_ledger(&self, index: Index) -> bool {
        self.ledger_last.is_none_or(|last| index > last)
    }

    /// Returns true if the ledger had no row after this index.
    pub fn reaches_ledger_end(&self, index: Index) -> bool {
        self.is_past_ledger(index.next())
    }

    /// Returns the last index that this run or the ledger knows.
    pub fn last_known(&self) -> Index {
        self.ledger_last.unwrap_or_default().max(self.end)
    }

    /// Returns false if this entry of the log is not part of the ledger's history.
    pub fn is_current(&self, index: Index) -> bool {
        !self.is_undone(index) && !self.stale.contains(index)
    }

    pub fn is_undone(&self, index: Index) -> bool {
        self.undone.as_ref().is_some_and(|entries| entries.contains(&index))
    }
}

impl Run<'_> {
    pub fn new(ledger: Ledger, rules: RunRules, types: MessageTypes, last: Option<Index>) -> Self {
        Run {
            committed_changes: ledger.conn.total_changes(),
            ledger,
            copy: LogCopy { types, ..LogCopy::default() },
            rules,
            ranges: RunRanges { ledger_last_at_start: last, ledger_last: last, ..RunRanges::default() },
            removed: RemovedEntries::default(),
            details: EntryDetails::default(),
            has_committed: false,
        }
    }

    pub fn conn(&self) -> &Connection {
        &self.ledger.conn
    }

    /// Returns true if anything was written since the last commit.
    pub fn has_changes(&self) -> bool {
        self.ledger.is_migrating || self.conn().total_changes() != self.committed_changes
    }

    /// Returns true if this run replays an undamaged log under the same rules as the ledger's earlier runs.
    pub fn replays_alike(&self) -> bool {
        self.rules.fit == RulesFit::Same && !self.copy.is_damaged
    }

    /// Returns false if the log is damaged or is replayed under other rules, so that the ledger's replay may be better.
    pub fn is_trusted(&self) -> bool {
        self.rules.fit != RulesFit::Other && !self.copy.is_damaged
    }

    /// Returns true if an older schema left this out for entries after the base.
    pub fn ledger_lacks(&self, kind: Unrecorded) -> bool {
        kind.reaches(self.conn(), self.ranges.base.next()).unwrap_or(false)
    }

    /// Returns the index from which the ledger knows later states than this run, or `None` if it knows none.
    pub fn ledger_resumes(&self) -> Sqlite<Option<Index>> {
        store::states::resumption_after(self.conn(), self.ranges.end)
    }

    pub fn commit(&mut self, durability: Durability) -> Result<(), LedgerProblem> {
        // The first commit creates or migrates the file.
        self.ledger.commit(if self.has_committed { durability } else { Durability::Flushed })?;
        self.committed_changes = self.conn().total_changes();
        self.has_committed = true;
        Ok(())
    }
}

/// A set of indexes that are added in ascending order.
#[derive(Default)]
pub(super) struct IndexRanges(Vec<RangeInclusive<Index>>);

impl IndexRanges {
    pub fn add(&mut self, range: RangeInclusive<Index>) {
        let continued = self.0.pop_if(|last| last.end().next() == *range.start());
        self.0.push(*continued.as_ref().unwrap_or(&range).start()..=*range.end());
    }

    pub fn ranges(&self) -> &[RangeInclusive<Index>] {
        &self.0
    }

    pub fn contains(&self, index: Index) -> bool {
        self.0.iter().rev().any(|range| range.contains(&index))
    }

    /// Returns the lowest index of the set that is greater than `index`.
    pub fn first_after(&self, index: Index) -> Option<Index> {
        self.0.iter().find(|range| *range.end() > index).map(|range| index.next().max(*range.start()))
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::os::fd::AsRawFd;

    use super::*;

    #[test]
    fn a_file_that_is_read_through_a_descriptor_has_no_path() {
        let file = tempfile::NamedTempFile::new().unwrap();
        assert_eq!(path_on_disk(&file.path().join("raft/raft.db")).as_deref(), file.path().to_str());
        for folder in ["/dev/fd", "/proc/self/fd"] {
            assert_eq!(path_on_disk(&Path::new(folder).join(file.as_raw_fd().to_string())), None);
        }
        assert!(is_descriptor(Path::new("/dev/stdin")));
        assert!(!is_descriptor(Path::new("/dev/shm/fd/raft.db")));
    }
}
