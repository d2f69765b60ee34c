//! Chooses one cluster if a folder holds the logs or backups of several, as it does after a rebuild.
//!
//! Terms and indexes order only the copies of one cluster. Between clusters, the log in `server/raft` is preferred, and
//! then the copy with the latest time.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use memchr::memmem;

use super::configuration::Server;
use super::describe::first_paths;
use super::log::{Log, LogType, NoLog, Record, last_entry};
use super::msgpack::Reader;
use super::snapshot::Snapshot;
use crate::types::{Index, Term};

/// This many entries are read at each end of a log, and where two logs begin to overlap.
const SAMPLE: u64 = 64;

/// A follower's snapshot is assumed to lag behind its cluster by at most this long.
const MAX_LAG: SignedDuration = SignedDuration::from_mins(10);

/// The clock of the server that takes a backup may differ this much from the leader's.
const CLOCK_TOLERANCE: SignedDuration = SignedDuration::from_secs(2);

/// The first byte of the entry in which a cluster gives itself an ID (docs/nomad/storage.md 6.3).
const CLUSTER_METADATA: u8 = 32;

/// One copy of a cluster's history: a log with its snapshots, or a backup.
pub(super) struct ClusterCopy<'c> {
    pub log: &'c dyn Log,
    pub snapshots: &'c [Snapshot],
    /// True if the copy's place shows that the user means its cluster, as `server/raft` does.
    pub is_preferred: bool,
}

impl<'c> From<&'c Snapshot> for ClusterCopy<'c> {
    fn from(snapshot: &'c Snapshot) -> Self {
        ClusterCopy { log: &NoLog, snapshots: std::slice::from_ref(snapshot), is_preferred: false }
    }
}

/// Removes the candidates that do not belong to the preferred cluster, and returns them. A candidate stays if `as_copy`
/// returns `None` for it.
pub(super) fn remove_other_clusters<T>(
    candidates: &mut Vec<T>,
    as_copy: impl Fn(&T) -> Option<ClusterCopy<'_>>,
) -> Vec<T> {
    if candidates.len() < 2 {
        return Vec::new();
    }
    let written = candidates.iter().filter_map(&as_copy).filter(|copy| copy.end().is_some());
    let Some(preferred) = written.min_by_key(|copy| Reverse((copy.is_preferred, copy.latest_time()))) else {
        return Vec::new();
    };
    let is_other = |candidate: &T| as_copy(candidate).is_some_and(|copy| !copy.is_same_cluster_as(&preferred));
    // `preferred` borrows from `candidates`, so all of them are judged before any is removed.
    let mut is_foreign = candidates.iter().map(is_other).collect::<Vec<_>>().into_iter();
    candidates.extract_if(.., |_| is_foreign.next() == Some(true)).collect()
}

/// Keeps only the snapshots of the preferred cluster, and returns a warning if there were others. The snapshots must be
/// sorted by index.
pub(super) fn keep_one_cluster(snapshots: &mut Vec<Snapshot>) -> Option<String> {
    let foreign = remove_other_clusters(snapshots, |snapshot| Some(snapshot.into()));
    if foreign.is_empty() {
        return None;
    }
    let ignored = first_paths(foreign.iter().map(|snapshot| &snapshot.info().path));
    Some(warning(&snapshots.last()?.info().path, &ignored))
}

pub(super) fn warning(chosen: &str, ignored: &str) -> String {
    format!("reading {chosen}; another cluster seems to have written {ignored}; to read that cluster, give its path")
}

impl ClusterCopy<'_> {
    /// Returns true unless something shows that another cluster than this copy's has written `backup`.
    pub(super) fn is_cluster_of(&self, backup: &Snapshot) -> bool {
        let other = ClusterCopy::from(backup);
        match self.compare_with_last_entry_of(backup) {
            Some(agrees) => agrees && self.has_identity_of(&other),
            None => self.is_same_cluster_as(&other),
        }
    }

    /// Returns whether the log agrees with the backup's description: its entry at the backup's index has the backup's
    /// term, and the backup was taken between that entry and the next command. Returns `None` without such an entry.
    fn compare_with_last_entry_of(&self, backup: &Snapshot) -> Option<bool> {
        let info = backup.info();
        let mut entry_term = None;
        let mut entry_time = None;
        let mut next_command_time = None;
        self.sample(info.index, &mut |record| {
            if record.index == info.index {
                entry_term = Some(record.term);
                entry_time = record.appended_at;
            } else if record.kind == LogType::Command && next_command_time.is_none() {
                next_command_time = record.appended_at;
            }
        });
        let entry_term = entry_term?;
        // A printed state and a JSON log may have no terms.
        if entry_term != info.term && entry_term != Term(0) && info.term != Term(0) {
            return Some(false);
        }
        let Some(taken) = info.taken_at() else { return Some(true) };
        let lag = if info.servers.len() == 1 { CLOCK_TOLERANCE } else { MAX_LAG };
        let is_too_early = entry_time.is_some_and(|time| time.duration_since(taken) > CLOCK_TOLERANCE);
        let is_too_late = next_command_time.is_some_and(|time| taken.duration_since(time) > lag);
        Some(!is_too_early && !is_too_late)
    }

    /// Two copies belong to one cluster unless something shows that they do not.
    fn is_same_cluster_as(&self, other: &ClusterCopy<'_>) -> bool {
        if let Some(are_equal) = self.compare_entries(other) {
            return are_equal;
        }
        // A cluster that was rebuilt from a backup has the old ID, but its terms begin again.
        if self.is_later_but_behind(other) || other.is_later_but_behind(self) {
            return false;
        }
        self.has_identity_of(other)
    }

    /// Compares the IDs of the clusters, or else their servers. Returns true if neither is known for both copies.
    fn has_identity_of(&self, other: &ClusterCopy<'_>) -> bool {
        if let (Some(id), Some(other_id)) = (self.cluster_id(), other.cluster_id()) {
            return id == other_id;
        }
        self.servers().is_empty() || other.servers().is_empty() || self.shares_server_with(other)
    }

    fn shares_server_with(&self, other: &ClusterCopy<'_>) -> bool {
        self.servers().iter().any(|server| other.servers().iter().any(|other_server| other_server.id == server.id))
    }

    /// Returns whether the sampled entries with the same index and term are equal in both logs, as they must be in one
    /// cluster. Returns `None` if the samples have no such pair of entries.
    fn compare_entries(&self, other: &ClusterCopy<'_>) -> Option<bool> {
        let (self_first, _) = self.log.bounds()?;
        let (other_first, _) = other.log.bounds()?;
        // Each server writes entry 1 by itself, so it can differ within a cluster.
        let first = self_first.max(other_first).max(Index(2));
        let mut sampled = BTreeMap::new();
        self.sample(first, &mut |record| {
            sampled.insert((record.index, record.term), (record.hash(), record.appended_at));
        });
        let mut are_equal = None;
        other.sample(first, &mut |record| {
            if let Some((hash, time)) = sampled.get(&(record.index, record.term)) {
                let has_same_time = time.zip(record.appended_at).is_none_or(|(time, other_time)| time == other_time);
                are_equal = Some(are_equal.unwrap_or(true) && *hash == record.hash() && has_same_time);
            }
        });
        are_equal
    }

    /// Returns true if this copy was written later than `other`, but ends at a lower term or index.
    fn is_later_but_behind(&self, other: &ClusterCopy<'_>) -> bool {
        let (Some((term, index)), Some((other_term, other_index))) = (self.end(), other.end()) else {
            return false;
        };
        // A snapshot has the time at which it was taken, and not that of its last entry.
        let can_lag = self.log.bounds().is_none() && self.servers().len() > 1 && self.shares_server_with(other);
        let lag = if can_lag { MAX_LAG } else { SignedDuration::ZERO };
        let times = self.latest_time().zip(other.latest_time());
        let is_later = times.is_some_and(|(time, other_time)| time.duration_since(other_time) > lag);
        is_later && (term < other_term || index < other_index)
    }

    /// Returns the term and the index of the last entry, or those of the last snapshot if the log is empty.
    fn end(&self) -> Option<(Term, Index)> {
        match last_entry(self.log) {
            Some((index, term)) => Some((term, index)),
            None => self.snapshots.last().map(|snapshot| (snapshot.info().term, snapshot.info().index)),
        }
    }

    fn latest_time(&self) -> Option<Timestamp> {
        let Some((_, last)) = self.log.bounds() else { return self.snapshots.last()?.info().taken_at() };
        let mut latest = None;
        self.sample(Index(last.0.saturating_sub(SAMPLE)), &mut |record| {
            if let Some(time) = record.appended_at.or_else(|| time_in_body(&record))
                && latest.is_none_or(|latest| time > latest)
            {
                latest = Some(time);
            }
        });
        latest
    }

    fn cluster_id(&self) -> Option<String> {
        let mut id = self.snapshots.last().and_then(Snapshot::cluster_id);
        self.sample(Index(1), &mut |record| {
            if id.is_none() && record.data.first() == Some(&CLUSTER_METADATA) {
                id = value_after(&record, b"\xa9ClusterID").and_then(|mut value| Some(value.text().ok()?.into_owned()));
            }
        });
        id
    }

    fn servers(&self) -> &[Server] {
        self.snapshots.last().map_or(&[], |snapshot| &snapshot.info().servers)
    }

    fn sample(&self, first: Index, visit: &mut dyn FnMut(Record<'_>)) {
        // If a log that cannot be read is chosen, its reader reports the error.
        let _ = self.log.entries(first..=Index(first.0.saturating_add(SAMPLE)), visit);
    }
}

/// Returns a time from the jobs, evaluations or allocations in an entry. Before Nomad 1.3, an entry has no other time.
fn time_in_body(record: &Record<'_>) -> Option<Timestamp> {
    let values = [b"\xaaModifyTime", b"\xaaSubmitTime"].into_iter().filter_map(|key| value_after(record, key));
    let nanos = values.filter_map(|mut value| value.int().ok()).filter(|nanos| *nanos > 0).max()?;
    Timestamp::from_nanosecond(nanos.into()).ok()
}

/// Finds the first occurrence of an encoded key in an entry, and returns a reader for the value that follows it.
fn value_after<'r>(record: &Record<'r>, key: &[u8]) -> Option<Reader<'r>> {
    Some(Reader::at(record.data, memmem::find(record.data, key)? + key.len()))
}
