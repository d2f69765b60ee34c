//! Decides whether a backup is a state of the history that a log records.
//!
//! Index and term do not settle that. Young clusters all have the same terms, and a cluster that was rebuilt from a
//! backup keeps its ID and uses the same indexes and terms again (`docs/nomad/storage.md` 7, 2 and 4). So the backup's
//! rows must also agree with the entries that wrote them. None of these checks needs a replay, or knows a version's
//! rules.

use std::fmt;
use std::ops::{ControlFlow, RangeInclusive};

use jiff::{SignedDuration, Timestamp};

use crate::entry::message::Message;
use crate::entry::message_type::numbers::CLUSTER_METADATA;
use crate::entry::split;
use crate::evidence::msgpack::Reader;
use crate::evidence::snapshot::Snapshot;
use crate::evidence::{Evidence, EvidenceError, LogType, Record};
use crate::replay::clock::{taken_at, time_words};
use crate::types::{Index, Position};

/// The types of a snapshot's records (`docs/nomad/fsm.md` 5).
const INDEX_RECORD: u8 = 2;
const EVAL_RECORD: u8 = 3;
const CLUSTER_RECORD: u8 = 14;

/// The clock of the server that takes a backup may be this far behind the leader's.
const CLOCK_TOLERANCE: SignedDuration = SignedDuration::from_secs(2);

pub(super) enum BackupFit {
    Fits,
    /// The backup may be of this history, but the log neither leads to it nor continues from it.
    Unconnected(BackupDistance),
    Foreign(BackupConflict),
}

/// What separates a backup at index `backup` from the log.
pub(super) enum BackupDistance {
    NoLog,
    AfterLog { backup: Index, last: Index },
    BeforeEntries { backup: Index, next: Index },
}

impl fmt::Display for BackupDistance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BackupDistance::NoLog => f.write_str("there are no entries to replay from it"),
            BackupDistance::AfterLog { backup, last } => {
                write!(f, "it is at entry {backup}, and the log ends at entry {last}; copy the log again")
            }
            BackupDistance::BeforeEntries { backup, next } => {
                write!(
                    f,
                    "it is at entry {backup}, and the log's next entry is {next}, so the entries between are lost"
                )
            }
        }
    }
}

/// Why a backup cannot be a state of the log's history.
pub(super) enum BackupConflict {
    Cluster { of_backup: String, of_log: String },
    Restore { backup: Index, restore: Index },
    Term { backup: Position, entry: Position },
    Row { entry: Index },
    Time { taken: Timestamp, entry: Index, appended: Timestamp },
}

impl fmt::Display for BackupConflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const HISTORY: &str = "this backup is of another history than the log";
        match self {
            BackupConflict::Cluster { of_backup, of_log } => {
                write!(f, "this backup is of another cluster: its cluster ID is {of_backup}, and the log's is {of_log}")
            }
            BackupConflict::Restore { backup, restore } => write!(
                f,
                "this backup is at entry {backup}, before the restore at index {restore}, and the log does not \
                 continue from it; give a backup that was taken after the restore"
            ),
            BackupConflict::Term { backup: (index, term), entry: (entry, entry_term) } => write!(
                f,
                "{HISTORY}: it ends with entry {index} of term {term}, but the log's entry {entry} has term {entry_term}"
            ),
            BackupConflict::Row { entry } => {
                write!(f, "{HISTORY}: it holds a change by entry {entry} that the log's entry {entry} did not make")
            }
            BackupConflict::Time { taken, entry, appended } => {
                let [taken, appended] = [taken, appended].map(|time| time_words(*time));
                write!(f, "{HISTORY}: it was taken at {taken}, but the log's entry {entry} was written at {appended}")
            }
        }
    }
}

/// The cluster's ID as an entry or a snapshot at one index has it.
struct KnownId {
    index: Index,
    id: String,
}

/// What the backups are compared with, from one pass over the log.
pub(super) struct LogOutline<'e> {
    evidence: &'e Evidence,
    /// The unbroken runs of entries, in order.
    runs: Vec<RangeInclusive<Index>>,
    restores: Vec<Index>,
    ids: Vec<KnownId>,
}

impl<'e> LogOutline<'e> {
    pub fn read(evidence: &'e Evidence) -> Result<Self, EvidenceError> {
        let mut runs: Vec<RangeInclusive<Index>> = Vec::new();
        let mut ids = Vec::new();
        evidence.log.entries(Index(0)..=Index(u64::MAX), &mut |record| {
            match runs.last_mut() {
                Some(run) if run.end().next() == record.index => *run = *run.start()..=record.index,
                _ => runs.push(record.index..=record.index),
            }
            if let Some(id) = cluster_id_in(&record) {
                ids.push(KnownId { index: record.index, id });
            }
        })?;
        for snapshot in evidence.snapshots.iter().filter(|snapshot| snapshot.is_usable()) {
            if let Some(id) = SnapshotMarks::read(snapshot)?.cluster_id {
                ids.push(KnownId { index: snapshot.info().index, id });
            }
        }
        let restores = runs.iter().map(|run| run.start().prev()).filter(|index| evidence.restored_at(*index)).collect();
        Ok(LogOutline { evidence, runs, restores, ids })
    }

    /// The number of entries between the log and a backup at `index`. It is 0 if the log has that entry or the next
    /// one.
    pub fn distance(&self, index: Index) -> u64 {
        let before = |run: &RangeInclusive<Index>| run.start().prev().0.saturating_sub(index.0);
        let after = |run: &RangeInclusive<Index>| index.0.saturating_sub(run.end().0);
        self.runs.iter().map(|run| before(run).max(after(run))).min().unwrap_or(u64::MAX)
    }

    pub fn judge(&self, backup: &Snapshot) -> Result<BackupFit, EvidenceError> {
        let index = backup.info().index;
        let marks = SnapshotMarks::read(backup)?;
        let run = self.runs.iter().find(|run| (run.start().prev()..=*run.end()).contains(&index));
        if let Some(conflict) = self.cluster_conflict(&marks, index, run.is_some()) {
            return Ok(BackupFit::Foreign(conflict));
        }
        if let Some(run) = run {
            return Ok(self.history_conflict(backup, &marks, run)?.map_or(BackupFit::Fits, BackupFit::Foreign));
        }
        let mut before_runs = self.runs.iter().map(|run| run.start().prev());
        if let Some(restore) = before_runs.find(|skipped| *skipped > index && self.is_restore(*skipped, backup)) {
            return Ok(BackupFit::Foreign(BackupConflict::Restore { backup: index, restore }));
        }
        let next = self.runs.iter().find(|run| *run.start() > index);
        Ok(BackupFit::Unconnected(match (next, self.runs.last()) {
            (Some(next), _) => BackupDistance::BeforeEntries { backup: index, next: *next.start() },
            (None, Some(last)) => BackupDistance::AfterLog { backup: index, last: *last.end() },
            (None, None) => BackupDistance::NoLog,
        }))
    }

    /// Returns true if a restore skipped `index`. The backup must be a state at or before that index.
    fn is_restore(&self, index: Index, backup: &Snapshot) -> bool {
        self.restores.contains(&index) || self.evidence.begins_after_restore(index, backup.info().term)
    }

    fn cluster_conflict(&self, marks: &SnapshotMarks, index: Index, is_in_log: bool) -> Option<BackupConflict> {
        let of_backup = marks.cluster_id.as_ref()?;
        // A restore replaces the cluster's ID, so an ID says nothing about the entries on the other side of one.
        let restores_up_to = |index: Index| self.restores.partition_point(|restore| *restore <= index);
        let applies = |known: &&KnownId| !is_in_log || restores_up_to(known.index) == restores_up_to(index);
        let ids_in_log: Vec<&KnownId> = self.ids.iter().filter(applies).collect();
        if ids_in_log.iter().any(|known| known.id == *of_backup) {
            return None;
        }
        let newest = ids_in_log.last()?;
        Some(BackupConflict::Cluster { of_backup: of_backup.clone(), of_log: newest.id.clone() })
    }

    /// Compares a backup with the run of entries that includes its last entry, or begins right after it.
    fn history_conflict(
        &self,
        backup: &Snapshot,
        marks: &SnapshotMarks,
        run: &RangeInclusive<Index>,
    ) -> Result<Option<BackupConflict>, EvidenceError> {
        let index = backup.info().index;
        let term = backup.info().term;
        let Some(entry) = self.entry(index.max(*run.start()))? else { return Ok(None) };
        let is_election = entry.index > index && entry.term > term && entry.kind == LogType::Noop;
        if entry.term != term && !is_election {
            return Ok(Some(BackupConflict::Term { backup: (index, term), entry: (entry.index, entry.term) }));
        }
        // The rows that every server starts with claim index 1.
        let is_comparable = |written: Index| written > Index(1) && written <= index && run.contains(&written);
        for &written in marks.table_indexes.iter().filter(|written| is_comparable(**written)) {
            if self.entry(written)?.is_some_and(|entry| entry.kind != LogType::Command) {
                return Ok(Some(BackupConflict::Row { entry: written }));
            }
        }
        // An evaluation's ID is random, so only the entry that created it can have it too.
        if let Some(eval) = marks.newest_eval.as_ref().filter(|eval| is_comparable(eval.created))
            && let Some(payload) = self.evidence.log.data(eval.created)?
            && matches!(Message::read(&payload), Some(Ok(_)))
        {
            if payload.windows(eval.id.len()).any(|bytes| bytes == eval.id.as_bytes()) {
                return Ok(None);
            }
            return Ok(Some(BackupConflict::Row { entry: eval.created }));
        }
        // Clocks can be wrong, so they decide only where no evaluation does. A backup is taken after its last entry, or
        // after the restore at its index.
        let precedes_backup = entry.index == index || self.is_restore(index, backup);
        if precedes_backup
            && let Some(taken) = taken_at(backup.info())
            && let Some(appended) = entry.appended_at
            && appended.duration_since(taken.time) > CLOCK_TOLERANCE
        {
            return Ok(Some(BackupConflict::Time { taken: taken.time, entry: entry.index, appended }));
        }
        Ok(None)
    }

    /// The entry at `index`, without its payload.
    fn entry(&self, index: Index) -> Result<Option<Record<'static>>, EvidenceError> {
        let mut entry = None;
        self.evidence.log.entries(index..=index, &mut |Record { index, term, kind, appended_at, .. }| {
            entry = Some(Record { index, term, kind, data: &[], appended_at });
        })?;
        Ok(entry)
    }
}

fn cluster_id_in(record: &Record<'_>) -> Option<String> {
    if record.kind != LogType::Command || split(record.data)?.kind != CLUSTER_METADATA {
        return None;
    }
    match Message::read(record.data)? {
        Ok(Message::ClusterMetadata(body)) => Some(body.cluster_id.to_string()),
        _ => None,
    }
}

struct CreatedEval {
    id: String,
    created: Index,
}

/// The values in a snapshot that tie it to one cluster and to the entries of one history.
#[derive(Default)]
struct SnapshotMarks {
    cluster_id: Option<String>,
    /// For each table, the last entry that changed it.
    table_indexes: Vec<Index>,
    newest_eval: Option<CreatedEval>,
}

impl SnapshotMarks {
    fn read(snapshot: &Snapshot) -> Result<Self, EvidenceError> {
        let mut marks = SnapshotMarks::default();
        snapshot.records(&mut |record| {
            if matches!(record.kind, INDEX_RECORD | EVAL_RECORD | CLUSTER_RECORD) {
                marks.add(record.kind, record.value);
            }
            ControlFlow::Continue(())
        })?;
        Ok(marks)
    }

    fn add(&mut self, kind: u8, value: &[u8]) {
        let mut id = None;
        let mut index = Index(0);
        let read = Reader::new(value).fields(|key, reader| match key {
            b"ID" | b"ClusterID" => reader.text().map(|text| id = Some(text).filter(|text| !text.is_empty())),
            b"Value" | b"CreateIndex" => reader.uint().map(|number| index = Index(number)),
            _ => reader.skip(),
        });
        // The replay reports a record that cannot be decoded.
        if read.is_err() {
            return;
        }
        match (kind, id) {
            (INDEX_RECORD, _) => self.table_indexes.push(index),
            (CLUSTER_RECORD, Some(id)) => self.cluster_id = Some(id.into_owned()),
            (EVAL_RECORD, Some(id)) if self.newest_eval.as_ref().is_none_or(|newest| newest.created < index) => {
                self.newest_eval = Some(CreatedEval { id: id.into_owned(), created: index });
            }
            _ => {}
        }
    }
}
