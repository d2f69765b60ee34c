//! Restarts by `nomad-restart`, which keeps its record in the variable `nomad-restart/JOB`.
//!
//! The log has the record only encrypted. Its path, size and sender are readable, and so is the label that names the run
//! and its status (nomad-restart/README.md). Early versions wrote no label.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use super::batches::repeats;
use super::clock::SECOND;
use super::{Batch, Member, Moment, RestartStatus};
use crate::entry::body::cluster::VarApplyState;
use crate::entry::split;
use crate::evidence::msgpack::Reader;
use crate::fsm::id::Id;
use crate::replay::Replayed;
use crate::types::{Index, JobKey};

const FOLDER: &str = "nomad-restart/";

/// A driver writes every 15 seconds, and counts as dead after this.
pub(super) const SILENCE: i64 = 45 * SECOND;

/// Without labels, a restart that is resumed later than this is listed as another one.
const LONGEST_PAUSE: i64 = 3600 * SECOND;

/// The job whose record a variable is. `~` and two hex digits stand for a byte that a path may not have.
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
pub(super) struct WriteLabel {
    pub run: String,
    pub status: RestartStatus,
    job: String,
}

impl WriteLabel {
    fn read(data: &[u8]) -> Option<WriteLabel> {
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
        let ["nomad-restart", run, status, _, job] = parts[..] else { return None };
        Some(WriteLabel { run: run.into(), status: RestartStatus::of(status), job: job.into() })
    }
}

#[derive(Debug)]
pub(super) struct RecordWrite {
    pub at: Moment,
    /// Of the encrypted value, in bytes.
    pub size: i64,
    pub label: Option<WriteLabel>,
}

impl RecordWrite {
    pub(super) fn run(&self) -> Option<&str> {
        self.label.as_ref().map(|label| &*label.run)
    }

    pub(super) fn ends_for_good(&self) -> bool {
        self.label
            .as_ref()
            .is_some_and(|label| matches!(label.status, RestartStatus::Complete | RestartStatus::Cancelled))
    }

    fn is_idle(&self) -> bool {
        self.label.as_ref().is_some_and(|label| label.status != RestartStatus::Running)
    }

    /// Nanoseconds from this write to a later moment; 0 if the log has no times.
    pub(super) fn age(&self, later: Moment) -> i64 {
        later.time.zip(self.at.time).map_or(0, |(later, written)| later.saturating_sub(written))
    }
}

/// The variable of one job, and the events since its first write that can end a restart.
#[derive(Debug, Default)]
pub(super) struct DriverRecord {
    pub path: Arc<str>,
    /// In order of index.
    pub writes: Vec<RecordWrite>,
    /// The entry that first shows an allocation as failed or unhealthy.
    pub failures: HashMap<Id, Index>,
    /// The entries that stopped or purged the job.
    pub job_stops: Vec<Index>,
}

#[derive(Debug, Default)]
pub(super) struct DriverRecords(pub BTreeMap<JobKey, DriverRecord>);

impl DriverRecords {
    pub(super) fn write(&mut self, request: &VarApplyState<'_>, data: &[u8], at: Moment) {
        let Some(variable) = request.var.as_ref().filter(|variable| variable.path.starts_with(FOLDER)) else { return };
        if request.op.starts_with("delete") {
            return;
        }
        let label = WriteLabel::read(data);
        // The path has only the beginning of a long job ID.
        let Some(job) = label.as_ref().map(|label| label.job.clone()).or_else(|| job_of(&variable.path)) else {
            return;
        };
        let record = self.0.entry(JobKey::new(&*variable.namespace, &*job)).or_default();
        record.path = (&*variable.path).into();
        record.writes.push(RecordWrite { at, size: variable.data.0, label });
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
    /// The last write of a working driver before an entry, and all writes after that one.
    pub(super) fn split_at(&self, index: Index) -> Option<(&RecordWrite, &[RecordWrite])> {
        let before = self.writes.get(..self.writes.partition_point(|write| write.at.index <= index))?;
        self.writes.get(before.iter().rposition(|write| !write.is_idle())?..)?.split_first()
    }

    /// Whether a driver sent this: it wrote the record shortly before, and had not finished.
    pub(super) fn covers(&self, trace: &Member) -> bool {
        let Some((write, later)) = self.split_at(trace.asked.index) else { return false };
        let was_working = match later.first() {
            // The client's report can reach the log after a pause.
            Some(next) => next.at.index > trace.asked.index || next.age(trace.asked) <= 0,
            None => write.label.is_some(),
        };
        was_working && write.age(trace.asked) < SILENCE
    }

    /// The restarts that these batches make, which are in order of index.
    pub(super) fn runs(&self, batches: Vec<Batch>) -> Vec<Vec<Batch>> {
        let run_of = |batch: &Batch| self.split_at(batch.first)?.0.run();
        let mut runs: Vec<Vec<Batch>> = Vec::new();
        for batch in batches {
            let goes_on = |run: &&mut Vec<Batch>| {
                run.last().is_some_and(|last| match run_of(last).zip(run_of(&batch)) {
                    Some((earlier, later)) => earlier == later,
                    None => {
                        last.wait(&batch).unwrap_or(0) < LONGEST_PAUSE
                            && last.is_stop() == batch.is_stop()
                            && !self.job_stops.iter().any(|stop| (last.first..batch.first).contains(stop))
                            && !repeats(run, &batch)
                    }
                })
            };
            match runs.last_mut().filter(goes_on) {
                Some(run) => run.push(batch),
                None => runs.push(vec![batch]),
            }
        }
        runs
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
