//! Collects the writes of `nomad-restart`, the *driver* of a restart, which keeps its record in the variable
//! `nomad-restart/JOB`.
//!
//! The record is encrypted in the log. Its path, size and sender are readable, and so is the label that names the run
//! and its status (nomad-restart/REFERENCE.md). Early versions wrote no label.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use super::clock::SECOND;
use super::{Moment, RestartStatus};
use crate::entry::body::cluster::VarApplyState;
use crate::entry::split;
use crate::evidence::msgpack::Reader;
use crate::fsm::id::Id;
use crate::fsm::outcome::Outcome;
use crate::fsm::table::{RowKey, TableName};
use crate::replay::Replayed;
use crate::types::{Index, JobKey};

const FOLDER: &str = "nomad-restart/";

/// A driver writes every 15 seconds, and counts as dead after this long without a write.
pub(crate) const SILENCE: i64 = 45 * SECOND;

/// Returns the job whose record has this path. `~` and two hex digits escape a byte that a path may not have.
fn job_of(path: &str) -> Option<String> {
    let mut parts = path.strip_prefix(FOLDER)?.split('~');
    let mut job = parts.next()?.as_bytes().to_vec();
    for part in parts {
        let (digits, rest) = part.split_at_checked(2)?;
        job.push(u8::from_str_radix(digits, 16).ok()?);
        job.extend(rest.as_bytes());
    }
    String::from_utf8(job).ok()
}

/// The idempotency token of a write: `nomad-restart:RUN:STATUS:INDEX:JOB`.
#[derive(Debug)]
pub(crate) struct WriteLabel {
    pub run: String,
    pub status: RestartStatus,
    /// The entry that wrote the version which this write is to replace.
    pub expected: Index,
    pub job: String,
}

impl WriteLabel {
    pub fn read(data: &[u8]) -> Option<WriteLabel> {
        let mut reader = Reader::new(split(data)?.body);
        for _ in 0..reader.map().ok()?? {
            match reader.key().ok()? {
                Some(b"IdempotencyToken") => return WriteLabel::parse(&reader.text().ok()?),
                _ => reader.skip().ok()?,
            };
        }
        None
    }

    fn parse(token: &str) -> Option<WriteLabel> {
        let parts: Vec<&str> = token.splitn(5, ':').collect();
        let ["nomad-restart", run, status, expected, job] = parts[..] else { return None };
        let expected = Index(expected.parse().unwrap_or_default());
        Some(WriteLabel { expected, run: run.into(), status: RestartStatus::of(status), job: job.into() })
    }
}

/// The job and the run that a write of a record belongs to.
pub(super) struct RecordOwner {
    pub job: JobKey,
    pub label: Option<WriteLabel>,
}

impl RecordOwner {
    /// Returns `None` unless the request writes a record. `data` is its entry.
    pub fn of(request: &VarApplyState<'_>, data: &[u8]) -> Option<Self> {
        let variable = request.var.as_ref().filter(|variable| variable.path.starts_with(FOLDER))?;
        if request.op.starts_with("delete") {
            return None;
        }
        let label = WriteLabel::read(data);
        // The path has only the beginning of a long job ID.
        let job = label.as_ref().map(|label| label.job.clone()).or_else(|| job_of(&variable.path))?;
        Some(RecordOwner { job: JobKey::new(&*variable.namespace, &*job), label })
    }
}

#[derive(Debug)]
pub(super) struct RecordWrite {
    pub at: Moment,
    /// The size of the encrypted value in bytes.
    pub size: i64,
    pub label: Option<WriteLabel>,
    /// True if this write created the record, or replaced the record of another run.
    pub is_first: bool,
}

impl RecordWrite {
    pub(super) fn run(&self) -> Option<&str> {
        self.label.as_ref().map(|label| &*label.run)
    }

    pub(super) fn status(&self) -> Option<&RestartStatus> {
        self.label.as_ref().map(|label| &label.status)
    }

    pub(super) fn ends_for_good(&self) -> bool {
        self.status().is_some_and(RestartStatus::is_final)
    }

    pub(super) fn is_idle(&self) -> bool {
        self.status().is_some_and(|status| *status != RestartStatus::Running)
    }

    /// Returns the nanoseconds from this write to a later moment, or 0 if the log has no times.
    pub(super) fn age(&self, later: Moment) -> i64 {
        later.time.zip(self.at.time).map_or(0, |(later, written)| later.saturating_sub(written))
    }
}

/// The variable of one job, and the events since its first write that can end a restart.
#[derive(Debug, Default)]
pub(super) struct DriverRecord {
    pub path: Arc<str>,
    /// The successful writes, in order of index.
    pub writes: Vec<RecordWrite>,
    /// The writes that lost their check-and-set.
    pub lost_writes: Vec<RecordWrite>,
    /// The entry that first shows an allocation as failed or unhealthy.
    pub failures: HashMap<Id, Index>,
    /// The entries that stopped or purged the job.
    pub job_stops: Vec<Index>,
}

#[derive(Debug, Default)]
pub(super) struct DriverRecords(pub BTreeMap<JobKey, DriverRecord>);

impl DriverRecords {
    pub(super) fn write(&mut self, request: &VarApplyState<'_>, entry: &Replayed<'_>, at: Moment) {
        let Some(RecordOwner { job, label }) = RecordOwner::of(request, entry.record.data) else { return };
        let Some(variable) = &request.var else { return };
        let record = self.0.entry(job).or_default();
        record.path = (&*variable.path).into();
        let mut write = RecordWrite { at, size: variable.data.0, label, is_first: true };
        if entry.step.outcome != Outcome::Applied {
            record.lost_writes.push(write);
            return;
        }
        let stored = entry.state.row(TableName::Variables, &RowKey::new(&*variable.namespace, &*variable.path));
        write.is_first = match record.writes.last() {
            Some(last) => last.run() != write.run(),
            None => stored.is_some_and(|row| row.indexes.create == at.index),
        };
        record.writes.push(write);
    }

    pub(super) fn follow(&mut self, entry: &Replayed<'_>) {
        for alloc in entry.net.allocs.iter().filter_map(|row| row.after) {
            if let Some(record) = self.0.get_mut(&alloc.job_key)
                && !alloc.is_server_terminal()
                && (alloc.client_status == "failed" || alloc.health.is_some_and(|health| health.healthy == Some(false)))
            {
                record.failures.entry(alloc.id.clone()).or_insert(entry.record.index);
            }
        }
        for row in &entry.net.jobs {
            if let Some(record) = self.0.get_mut(row.key)
                && row.before.is_some_and(|job| !job.stop)
                && row.after.is_none_or(|job| job.stop)
            {
                record.job_stops.push(entry.record.index);
            }
        }
    }
}

impl DriverRecord {
    /// Returns the last write of a working driver up to an entry, and all writes after that one.
    pub(super) fn split_at(&self, index: Index) -> Option<(&RecordWrite, &[RecordWrite])> {
        let before = self.writes.get(..self.writes.partition_point(|write| write.at.index <= index))?;
        let last_working = before.iter().rposition(|write| !write.is_idle())?;
        self.writes.get(last_working..)?.split_first()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_gives_its_job() {
        assert_eq!(job_of("nomad-restart/web").as_deref(), Some("web"));
        assert_eq!(job_of("nomad-restart/a~20b~7ec/x~c3~bc").as_deref(), Some("a b~c/xü"));
        for other in ["nomad/jobs/web", "nomad-restart", "nomad-restart/a~2", "nomad-restart/~zz", "nomad-restart/~ü"]
        {
            assert_eq!(job_of(other), None, "{other}");
        }
    }
}
