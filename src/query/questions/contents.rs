//! Finds out what fills a snapshot: its tables and its largest jobs.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::ControlFlow;

use serde::Serialize;

use crate::entry::body::snapshot::RecordBody;
use crate::entry::wire::Wire;
use crate::evidence::EvidenceError;
use crate::evidence::msgpack::Reader;
use crate::evidence::snapshot::Snapshot;
use crate::types::{ChildId, Index, JobKey};

const MAX_JOBS: usize = 10;

/// The names of the record types from 0 up (docs/nomad/fsm.md 5), as `nomad operator snapshot inspect` prints them.
const TABLES: [&str; 32] = [
    "Node",
    "Job",
    "Index",
    "Eval",
    "Alloc",
    "TimeTable",
    "PeriodicLaunch",
    "JobSummary",
    "VaultAccessor",
    "JobVersion",
    "Deployment",
    "ACLPolicy",
    "ACLToken",
    "SchedulerConfig",
    "ClusterMetadata",
    "SITokenAccessor",
    "ScalingPolicy",
    "CSIPlugin",
    "CSIVolume",
    "ScalingEvents",
    "EventSink",
    "ServiceRegistration",
    "Variables",
    "VariablesQuota",
    "RootKeyMeta",
    "ACLRole",
    "ACLAuthMethod",
    "ACLBindingRule",
    "NodePool",
    "JobSubmission",
    "WrappedRootKeys",
    "HostVolume",
];
const JOB: u8 = 1;
const EVAL: u8 = 3;
pub(super) const ALLOC: u8 = 4;
const PERIODIC_LAUNCH: u8 = 6;
const JOB_VERSION: u8 = 9;
/// Nomad Enterprise uses the record types after this one.
const NAMESPACE: u8 = 64;

/// The tables and largest jobs of a snapshot. All sizes are those of the uncompressed state.
#[derive(Debug, Serialize)]
pub struct SnapshotContents {
    pub index: Index,
    /// False if damage ended the count early.
    pub complete: bool,
    pub records: u64,
    pub bytes: u64,
    /// The tables, largest first.
    pub tables: Vec<TableSize>,
    /// The largest jobs, largest first.
    pub jobs: Vec<JobSize>,
    /// How many smaller jobs are not listed.
    pub more_jobs: usize,
}

#[derive(Debug, Default, Serialize)]
pub struct TableSize {
    pub table: String,
    pub number: u8,
    pub records: u64,
    pub bytes: u64,
    pub largest: u64,
}

/// The records of a job and of its periodic or dispatched children.
#[derive(Debug, Default, Serialize)]
pub struct JobSize {
    pub namespace: String,
    pub job: String,
    pub children: u64,
    pub versions: u64,
    pub allocations: u64,
    pub evaluations: u64,
    pub bytes: u64,
}

impl SnapshotContents {
    pub fn of(snapshot: &Snapshot) -> Result<Self, EvidenceError> {
        let mut tables: BTreeMap<u8, TableSize> = BTreeMap::new();
        let mut jobs: BTreeMap<JobKey, JobSize> = BTreeMap::new();
        let damage = snapshot.records(&mut |record| {
            let number = record.kind;
            // Nomad counts the type byte too.
            let bytes = record.value.len() as u64 + 1;
            let table = tables.entry(number).or_default();
            table.records += 1;
            table.bytes += bytes;
            table.largest = table.largest.max(bytes);
            if let Some(owner) = owner(number, record.value) {
                let parent = ChildId::root(&owner.id);
                let job = jobs.entry(JobKey::new(owner.namespace.clone(), parent)).or_default();
                job.bytes += bytes;
                match number {
                    JOB if *parent != *owner.id => job.children += 1,
                    JOB_VERSION => job.versions += 1,
                    ALLOC => job.allocations += 1,
                    EVAL => job.evaluations += 1,
                    _ => {}
                }
            }
            ControlFlow::Continue(())
        })?;
        let mut tables: Vec<_> =
            tables.into_iter().map(|(number, size)| TableSize { table: table_name(number), number, ..size }).collect();
        tables.sort_by_key(|table| Reverse(table.bytes));
        let mut jobs: Vec<_> = jobs
            .into_iter()
            .map(|(key, size)| JobSize { namespace: key.namespace.to_string(), job: key.id.to_string(), ..size })
            .collect();
        jobs.sort_by_key(|job| Reverse(job.bytes));
        let more_jobs = jobs.len().saturating_sub(MAX_JOBS);
        jobs.truncate(MAX_JOBS);
        Ok(SnapshotContents {
            index: snapshot.info().index,
            complete: damage.is_none(),
            records: tables.iter().map(|table| table.records).sum(),
            bytes: tables.iter().map(|table| table.bytes).sum(),
            tables,
            jobs,
            more_jobs,
        })
    }
}

fn table_name(number: u8) -> String {
    match TABLES.get(usize::from(number)) {
        Some(name) => (*name).to_owned(),
        None if number == NAMESPACE => "Namespace".to_owned(),
        None if number > NAMESPACE => format!("{number} (Enterprise)"),
        None => number.to_string(),
    }
}

/// The job that a record belongs to.
fn owner(number: u8, value: &[u8]) -> Option<JobKey> {
    let body = RecordBody::read(&mut Reader::new(value)).ok()?;
    let id = if matches!(number, JOB | JOB_VERSION | PERIODIC_LAUNCH) { body.id } else { body.job_id };
    (!id.is_empty()).then(|| JobKey::new(&*body.namespace, &*id))
}
