//! Compares a replayed state with a snapshot's, in every table: which rows exist, their indexes, and the values that
//! the state keeps in memory. It reads no evidence, so it is cheap enough for every replay.

use std::fmt;
use std::hash::Hash;
use std::sync::Arc;

use super::{Map, State};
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

/// The indexes of those tables. They move or stay depending on rows that a replay from a snapshot lacks.
const UNSAVED_INDEXES: [&str; 3] = ["one_time_token", "restart", "task_volume"];

const SUBMISSION_RECORD: u8 = 29;

/// The tables in which a snapshot differs from the replay.
#[derive(Clone, Debug)]
pub struct StateMismatch {
    pub(crate) snapshot: Index,
    tables: Vec<TableMismatch>,
}

#[derive(Clone, Debug)]
struct TableMismatch {
    table: TableName,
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
    fn saves(&self, table: TableName) -> bool {
        !UNSAVED.contains(&table) && (table != TableName::JobSubmissions || self.knows_record(SUBMISSION_RECORD))
    }
}

impl State {
    /// How this replayed state differs from `saved`, which comes from the snapshot at `snapshot`.
    pub(crate) fn mismatch(&self, saved: &State, snapshot: Index, rules: &Rules) -> Option<StateMismatch> {
        let compare = |&table: &TableName| {
            let rows = self.differing_rows(saved, table);
            Some(TableMismatch { table, rows: rows.len(), first_row: rows.into_iter().min()? })
        };
        let tables: Vec<_> = TableName::ALL.iter().filter(|table| rules.saves(**table)).filter_map(compare).collect();
        (!tables.is_empty()).then_some(StateMismatch { snapshot, tables })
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

    /// Copies the tables that snapshots lack. A server that takes a snapshot keeps them.
    pub(crate) fn keep_unsaved_tables(&mut self, replayed: &State, rules: &Rules) {
        let unsaved = replayed.rows.iter().filter(|(table, _)| !rules.saves(**table));
        self.rows.extend(unsaved.map(|(table, rows)| (*table, rows.clone())));
        self.may_lack_claims = replayed.may_lack_claims;
    }

    fn differing_rows(&self, saved: &State, table: TableName) -> Vec<String> {
        match table {
            TableName::Allocs => differing(&self.allocs, &saved.allocs, |a, b| is_same_alloc(a, b)),
            TableName::Evals => differing(&self.evals, &saved.evals, |a, b| is_same_eval(a, b)),
            TableName::Nodes => differing(&self.nodes, &saved.nodes, |a, b| is_same_node(a, b)),
            // Reading a snapshot cancels the deployments of missing jobs.
            TableName::Deployments => differing(&self.deployments, &saved.deployments, |a, b| {
                is_same_deployment(a, b) || (a.is_active() && saved.job(&a.job).is_none())
            }),
            TableName::Jobs => self.differing_slots(saved, State::job, is_same_job),
            TableName::JobSummaries => self.differing_slots(saved, State::summary, is_same_summary),
            TableName::JobVersions => differing(&self.versions, &saved.versions, |a, b| {
                a.len() == b.len() && a.iter().zip(b).all(|(a, b)| is_same_job(a, b))
            }),
            TableName::Indexes => {
                let mut keys = differing(&self.table_indexes, &saved.table_indexes, |a, b| a == b);
                keys.retain(|key| !UNSAVED_INDEXES.contains(&key.as_str()));
                keys.retain(|key| key != "job_summary" || !self.summaries().any(|(_, row)| is_reconciled(row)));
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

    fn differing_slots<R>(
        &self,
        saved: &State,
        row: for<'s> fn(&'s State, &JobKey) -> Option<&'s Arc<R>>,
        is_same: fn(&R, &R) -> bool,
    ) -> Vec<String> {
        let is_same = |key: &JobKey| super::differences::same(row(self, key), row(saved, key), is_same);
        super::differences::differing(&self.jobs, &saved.jobs, is_same).iter().map(ToString::to_string).collect()
    }
}

fn differing<K, V>(ours: &Map<K, V>, saved: &Map<K, V>, is_same: impl Fn(&V, &V) -> bool) -> Vec<String>
where
    K: Clone + fmt::Display + Hash + Ord,
{
    let is_same = |key: &K| ours.get(key).zip(saved.get(key)).is_some_and(|(a, b)| is_same(a, b));
    super::differences::differing(ours, saved, is_same).iter().map(ToString::to_string).collect()
}

fn row_name(table: TableName, key: &RowKey) -> String {
    match (&*key.namespace, &*key.id) {
        // Their keys are secret.
        _ if matches!(table, TableName::SiTokenAccessors | TableName::VaultAccessors) => "an accessor".into(),
        (_, "") => "its only row".into(),
        ("", id) => id.into(),
        _ => key.to_string(),
    }
}

fn is_same_job(a: &Job, b: &Job) -> bool {
    (a.indexes, a.job_modify_index, a.version, a.stop, a.stable, &a.status)
        == (b.indexes, b.job_modify_index, b.version, b.stop, b.stable, &b.status)
}

/// A reconcile hides `Queued` from the replay, and with it whether a later evaluation changes the row.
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
        // These keep their indexes elsewhere, or have only some.
        (Detail::Cluster(a), Detail::Cluster(b)) => a == b,
        (Detail::ScalingPolicy(a), Detail::ScalingPolicy(b)) => a.indexes == b.indexes && a.says_the_same(b),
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
        (Detail::Launch(a), Detail::Launch(b)) => a.is_none_or(|a| Some(a.seconds) == b.map(|b| b.seconds)),
        // These hold positions in the evidence, which differ between a log and a snapshot.
        (Detail::Plugin(_), Detail::Plugin(_)) | (Detail::Volume(_), Detail::Volume(_)) => true,
        _ => a == b,
    }
}
