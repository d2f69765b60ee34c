//! Compares a replayed state with a snapshot's, in every table: which rows exist, their indexes, and the values that
//! the state keeps in memory. It reads no evidence, so it is cheap enough for every replay.

use std::fmt;
use std::hash::Hash;
use std::sync::Arc;

use super::differences::{differing_keys, rows_agree};
use super::{Map, State};
use crate::entry::record_type;
use crate::fsm::row::{Alloc, Deployment, Eval, Job, Node, Summary};
use crate::fsm::rules::Rules;
use crate::fsm::table::{Detail, RowKey, TableName, TableRow};
use crate::types::{Index, JobKey};

/// The tables that no snapshot holds (docs/nomad/fsm.md 5).
const UNSAVED: [TableName; 4] = [
    TableName::AutopilotConfig,
    TableName::JobRestarts,
    TableName::OneTimeTokens,
    TableName::TaskGroupHostVolumeClaims,
];

/// The table indexes of the tables in [`UNSAVED`]. Whether they move depends on rows that a replay from a snapshot
/// lacks.
const UNSAVED_INDEXES: [&str; 3] = ["one_time_token", "restart", "task_volume"];

/// The tables in which a snapshot differs from the replay.
#[derive(Clone, Debug)]
pub struct StateMismatch {
    pub(crate) snapshot: Index,
    tables: Vec<TableMismatch>,
}

#[derive(Clone, Debug)]
struct TableMismatch {
    table: TableName,
    /// The number of rows that differ.
    rows: usize,
    first_row: String,
}

impl fmt::Display for StateMismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let table = |TableMismatch { table, rows, first_row }: &TableMismatch| match rows {
            1 => format!("{} ({first_row})", table.name()),
            _ => format!("{} ({first_row} and {} more)", table.name(), rows - 1),
        };
        let tables = self.tables.iter().map(table).collect::<Vec<_>>().join(", ");
        let index = self.snapshot;
        write!(f, "the snapshot at entry {index} disagrees with the replay in {tables}; ")?;
        write!(f, "answers about these rows may be wrong up to that entry")
    }
}

impl Rules {
    /// Returns true if a server with these rules writes the table into its snapshots.
    fn saves(&self, table: TableName) -> bool {
        if table == TableName::JobSubmissions {
            return self.knows_record(record_type::JOB_SUBMISSION);
        }
        !UNSAVED.contains(&table)
    }
}

impl State {
    /// Returns how this replayed state differs from `saved`, which comes from the snapshot at the index `snapshot`.
    pub(crate) fn mismatch(&self, saved: &State, snapshot: Index, rules: &Rules) -> Option<StateMismatch> {
        let mut tables = Vec::new();
        for &table in TableName::ALL.iter().filter(|table| rules.saves(**table)) {
            let names = self.differing_rows(saved, table);
            let rows = names.len();
            if let Some(first_row) = names.into_iter().min() {
                tables.push(TableMismatch { table, rows, first_row });
            }
        }
        if tables.is_empty() { None } else { Some(StateMismatch { snapshot, tables }) }
    }

    /// Returns true if two replays from the same base agree in every field of every row, and in their doubts.
    pub(crate) fn has_equal_rows(&self, other: &State) -> bool {
        self.table_indexes == other.table_indexes
            && self.differing_slots(other, State::job, Job::eq).is_empty()
            && self.differing_slots(other, State::summary, Summary::eq).is_empty()
            && self.versions == other.versions
            && self.evals == other.evals
            && self.allocs == other.allocs
            && self.deployments == other.deployments
            && self.nodes == other.nodes
            && self.rows == other.rows
            && self.doubts == other.doubts
    }

    /// Copies the tables that snapshots lack from the replayed state. A server keeps them when it takes a snapshot.
    pub(crate) fn keep_unsaved_tables(&mut self, replayed: &State, rules: &Rules) {
        let unsaved = replayed.rows.iter().filter(|(table, _)| !rules.saves(**table));
        self.rows.extend(unsaved.map(|(table, rows)| (*table, rows.clone())));
        self.may_lack_claims = replayed.may_lack_claims;
    }

    /// Returns the names of the rows of a table that differ between the two states.
    fn differing_rows(&self, saved: &State, table: TableName) -> Vec<String> {
        match table {
            TableName::Allocs => differing_names(&self.allocs, &saved.allocs, |a, b| is_same_alloc(a, b)),
            TableName::Evals => differing_names(&self.evals, &saved.evals, |a, b| is_same_eval(a, b)),
            TableName::Nodes => differing_names(&self.nodes, &saved.nodes, |a, b| is_same_node(a, b)),
            // Reading a snapshot cancels the deployments of missing jobs.
            TableName::Deployments => differing_names(&self.deployments, &saved.deployments, |a, b| {
                is_same_deployment(a, b) || (a.is_active() && saved.job(&a.job).is_none())
            }),
            TableName::Jobs => self.differing_slots(saved, State::job, is_same_job),
            TableName::JobSummaries => self.differing_slots(saved, State::summary, is_same_summary),
            TableName::JobVersions => differing_names(&self.versions, &saved.versions, |a, b| {
                a.len() == b.len() && a.iter().zip(b).all(|(a, b)| is_same_job(a, b))
            }),
            TableName::Indexes => {
                let mut keys = differing_names(&self.table_indexes, &saved.table_indexes, |a, b| a == b);
                keys.retain(|key| !UNSAVED_INDEXES.contains(&key.as_str()));
                if self.summaries().any(|(_, row)| is_reconciled(row)) {
                    keys.retain(|key| key != "job_summary");
                }
                keys
            }
            _ => {
                let is_kept = |key, row| saved.row(table, key).is_some_and(|saved| is_same_row(row, saved));
                let changed = self.rows(table).filter(|(key, row)| !is_kept(key, row));
                let missing = saved.rows(table).filter(|(key, _)| self.row(table, key).is_none());
                changed.chain(missing).map(|(key, _)| row_name(table, key)).collect()
            }
        }
    }

    /// Returns the names of the jobs whose rows differ. `row` selects the job's row or its summary.
    fn differing_slots<R>(
        &self,
        saved: &State,
        row: for<'s> fn(&'s State, &JobKey) -> Option<&'s Arc<R>>,
        is_same: fn(&R, &R) -> bool,
    ) -> Vec<String> {
        let is_same = |key: &JobKey| rows_agree(row(self, key), row(saved, key), is_same);
        differing_keys(&self.jobs, &saved.jobs, is_same).iter().map(ToString::to_string).collect()
    }
}

fn differing_names<K, V>(ours: &Map<K, V>, saved: &Map<K, V>, is_same: impl Fn(&V, &V) -> bool) -> Vec<String>
where
    K: Clone + fmt::Display + Hash + Ord,
{
    let is_same = |key: &K| match (ours.get(key), saved.get(key)) {
        (Some(a), Some(b)) => is_same(a, b),
        _ => false,
    };
    differing_keys(ours, saved, is_same).iter().map(ToString::to_string).collect()
}

fn row_name(table: TableName, key: &RowKey) -> String {
    // The keys of accessors are secret.
    if matches!(table, TableName::SiTokenAccessors | TableName::VaultAccessors) {
        return "an accessor".into();
    }
    match (&*key.namespace, &*key.id) {
        (_, "") => "its only row".into(),
        ("", id) => id.into(),
        _ => key.to_string(),
    }
}

fn is_same_job(a: &Job, b: &Job) -> bool {
    (a.indexes, a.job_modify_index, a.version, a.stop, a.stable, &a.status)
        == (b.indexes, b.job_modify_index, b.version, b.stop, b.stable, &b.status)
}

/// Returns true if a reconcile has written the summary. The replay then knows neither `Queued`, nor whether a later
/// evaluation changes the row.
fn is_reconciled(summary: &Summary) -> bool {
    summary.children.is_none()
}

fn is_same_summary(a: &Summary, b: &Summary) -> bool {
    a.indexes.create == b.indexes.create
        && (a.indexes.modify == b.indexes.modify || is_reconciled(a))
        && super::differences::is_same_summary(a, b)
}

fn is_same_eval(a: &Eval, b: &Eval) -> bool {
    (a.indexes, &a.status) == (b.indexes, &b.status)
}

fn is_same_alloc(a: &Alloc, b: &Alloc) -> bool {
    (a.indexes, a.alloc_modify_index, &a.desired_status, &a.client_status)
        == (b.indexes, b.alloc_modify_index, &b.desired_status, &b.client_status)
}

fn is_same_deployment(a: &Deployment, b: &Deployment) -> bool {
    (a.indexes, &a.status) == (b.indexes, &b.status)
}

fn is_same_node(a: &Node, b: &Node) -> bool {
    (a.indexes, &a.status, &a.eligibility, &a.node_pool, a.drain.is_some())
        == (b.indexes, &b.status, &b.eligibility, &b.node_pool, b.drain.is_some())
}

fn is_same_row(a: &TableRow, b: &TableRow) -> bool {
    match (&a.detail, &b.detail) {
        // These rows keep their indexes elsewhere, or have only one of the two.
        (Detail::Cluster(a), Detail::Cluster(b)) => a == b,
        (Detail::ScalingPolicy(a), Detail::ScalingPolicy(b)) => a.indexes == b.indexes && a.has_same_settings(b),
        (Detail::ScalingEvents(_), Detail::ScalingEvents(_)) => a.indexes.modify == b.indexes.modify,
        (Detail::Submissions(a), Detail::Submissions(b)) => {
            a.iter().map(|a| (a.version, a.job_modify_index)).eq(b.iter().map(|b| (b.version, b.job_modify_index)))
        }
        (ours, saved) => a.indexes == b.indexes && a.content == b.content && is_same_detail(ours, saved),
    }
}

fn is_same_detail(a: &Detail, b: &Detail) -> bool {
    match (a, b) {
        (Detail::Variable(a), Detail::Variable(b)) => (a.size, &a.lock_id) == (b.size, &b.lock_id),
        // The replay does not know a launch time that the server took from its own clock.
        (Detail::Launch(None), Detail::Launch(_)) => true,
        (Detail::Launch(Some(a)), Detail::Launch(b)) => b.is_some_and(|b| a.seconds == b.seconds),
        // These details hold positions in the evidence, which differ between a log and a snapshot.
        (Detail::Plugin(_), Detail::Plugin(_)) | (Detail::Volume(_), Detail::Volume(_)) => true,
        _ => a == b,
    }
}
