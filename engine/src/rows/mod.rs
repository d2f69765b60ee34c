//! This module builds the rows of the state as `nomad operator raft state` prints them.
//!
//! For each row, the state keeps only the fields that decide statuses and counts, and the row's position in the
//! evidence ([`Origin`](crate::fsm::row::Origin)). This module rebuilds the full row in four steps. `bodies` reads the
//! original value from the evidence, and `shape` converts it to the struct of the newest Nomad. `canonical` fills in
//! Nomad's defaults. Finally, the table's own file, such as `job` or `alloc`, adds what the state machine has changed
//! since.
//!
//! `print` writes whole tables as JSON, and `delta` compares two versions of a row. The module does not know how
//! commands present the rows.

mod acl;
mod alloc;
pub mod bodies;
pub mod canonical;
mod csi;
pub mod delta;
mod eval;
mod job;
mod node;
mod other;
mod outline;
mod parallel;
mod print;
mod registry;
mod row;
mod scaling;
mod secrets;
pub(crate) mod shape;
mod shared_entries;
mod unknown_fields;
pub(crate) mod variables;

use std::borrow::Cow;
use std::collections::HashSet;
use std::fmt;
use std::sync::Arc;

use rayon::prelude::*;
use serde::{Serialize, Serializer};

pub use bodies::{Bodies, LogBodies, RowError};
pub use print::TablePrinter;
pub use row::Row;
pub(crate) use row::json;

use crate::evidence::Evidence;
use crate::fsm::outcome::{FsmStep, RowChange};
use crate::fsm::row::{Alloc, Deployment, Eval, Indexes, Job, Node, Summary};
use crate::fsm::state::State;
use crate::fsm::table::{RowKey, Submission, TableName, TableRow, global};
use crate::types::{Index, JobKey};

/// Identifies a row. IDs sort in the order in which Nomad prints rows (docs/nomad/state-rows.md 2).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RowId {
    pub table: TableName,
    /// The row's CreateIndex if its table is sorted by that index, and otherwise 0.
    pub create: Index,
    /// The row's namespace and its ID or name. The namespace is empty if the table has no namespaces. A job version has
    /// the job's ID in lower case.
    pub key: RowKey,
    /// The version of a job version or of a submission. It is 0 for all other rows.
    pub version: u64,
}

impl Serialize for RowId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map([("table", self.table.name()), ("row", &self.to_string())])
    }
}

impl fmt::Display for RowId {
    /// Writes the ID in a form such as `default/web`, `default/web version 3` or `1a2b…`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &*self.key.namespace {
            "" => f.write_str(&self.key.id)?,
            _ => self.key.fmt(f)?,
        }
        match self.table {
            TableName::JobVersions | TableName::JobSubmissions => write!(f, " version {}", self.version),
            _ => Ok(()),
        }
    }
}

/// A row as the state holds it. It is cheap to clone and to keep, because it lacks most of the fields.
#[derive(Clone, Debug, PartialEq)]
pub enum StateRow {
    Job(Arc<Job>),
    /// One version of a job, with the job's name in lower case.
    JobVersion(JobKey, Arc<Job>),
    Summary(JobKey, Arc<Summary>),
    Eval(Arc<Eval>),
    Alloc(Arc<Alloc>),
    Deployment(Arc<Deployment>),
    Node(Arc<Node>),
    Submission(JobKey, Submission),
    /// The index of the last write to one of Nomad's tables.
    TableIndex(Cow<'static, str>, Index),
    /// A row of any other table.
    Other(TableName, RowKey, Arc<TableRow>),
}

pub type KeyedRow = (RowId, StateRow);

impl StateRow {
    fn keyed(self) -> KeyedRow {
        let row_id = |table, key: RowKey| RowId { table, create: Index(0), key, version: 0 };
        let sorted_by_age = |table, create, id| RowId { create, ..row_id(table, global(id)) };
        let id = match &self {
            StateRow::Job(row) => row_id(TableName::Jobs, row.key.clone()),
            StateRow::JobVersion(key, row) => {
                RowId { version: row.version, ..row_id(TableName::JobVersions, key.clone()) }
            }
            StateRow::Summary(key, _) => row_id(TableName::JobSummaries, key.clone()),
            StateRow::Eval(row) => sorted_by_age(TableName::Evals, row.indexes.create, &row.id.to_string()),
            StateRow::Alloc(row) => sorted_by_age(TableName::Allocs, row.indexes.create, &row.id.to_string()),
            StateRow::Deployment(row) => sorted_by_age(TableName::Deployments, row.indexes.create, &row.id.to_string()),
            StateRow::Node(row) => row_id(TableName::Nodes, global(&row.id.to_string())),
            StateRow::Submission(key, row) => {
                RowId { version: row.version, ..row_id(TableName::JobSubmissions, key.clone()) }
            }
            StateRow::TableIndex(table, _) => row_id(TableName::Indexes, global(table)),
            StateRow::Other(table, key, row) => {
                let is_sorted_by_age = matches!(table, TableName::AclTokens | TableName::Allocs);
                let create = if is_sorted_by_age { row.indexes.create } else { Index(0) };
                RowId { create, ..row_id(*table, key.clone()) }
            }
        };
        (id, self)
    }

    /// Converts a row of which the evidence has only a stub, as in the lists of Nomad's API. The result prints only the
    /// fields of that stub, because zero values in the other fields would look like facts.
    fn into_stub(self) -> Self {
        let (indexes, origin) = match &self {
            StateRow::Job(row) => (row.indexes, Some(row.origin)),
            StateRow::Alloc(row) => (row.indexes, Some(row.origin)),
            StateRow::Node(row) => (row.indexes, Some(row.origin)),
            StateRow::Other(_, _, row) => (row.indexes, row.origin),
            _ => return self,
        };
        let (id, _) = self.keyed();
        StateRow::Other(id.table, id.key, Arc::new(TableRow { indexes, origin, first: origin, ..TableRow::default() }))
    }

    /// Builds the row with all its fields. Fails if the evidence cannot be read again.
    pub fn build(&self, bodies: &dyn Bodies) -> Result<Row, RowError> {
        match self {
            StateRow::Job(row) | StateRow::JobVersion(_, row) => job::job(row, bodies),
            StateRow::Summary(key, row) => Ok(job::summary(key, row)),
            StateRow::Eval(row) => eval::eval(row, bodies),
            StateRow::Alloc(row) => alloc::alloc(row, bodies),
            StateRow::Deployment(row) => eval::deployment(row, bodies),
            StateRow::Node(row) => node::node(row, bodies),
            StateRow::Submission(key, row) => {
                let mut submission = other::as_written(Some(row.origin), bodies)?;
                submission.set("Namespace", &*key.namespace);
                submission.set("JobID", &*key.id);
                submission.set("Version", row.version);
                submission.set("JobModifyIndex", row.job_modify_index.0);
                Ok(submission)
            }
            StateRow::TableIndex(table, index) => Ok(json!({"Key": table, "Value": index})),
            StateRow::Other(table, key, row) => other::row(*table, key, row, bodies),
        }
    }
}

fn set_indexes(row: &mut Row, indexes: Indexes) {
    row.set("CreateIndex", indexes.create.0);
    row.set("ModifyIndex", indexes.modify.0);
}

/// Returns the printed rows for one stored row. There is exactly one, except for the submissions of a job: the state
/// keeps all their versions in one row.
fn printed_rows(table: TableName, key: &RowKey, row: &Arc<TableRow>) -> Vec<StateRow> {
    match row.submissions() {
        Some(rows) => rows.iter().map(|row| StateRow::Submission(key.clone(), *row)).collect(),
        None => vec![StateRow::Other(table, key.clone(), row.clone())],
    }
}

/// Returns every row of a table, in the order in which Nomad prints them.
pub fn all(table: TableName, state: &State) -> Vec<KeyedRow> {
    const MIN_ROWS_PER_THREAD: usize = 2000;
    let are_stubs = state.coverage().is_some_and(|coverage| coverage.of(table).stubs);
    let mut rows: Vec<StateRow> = match table {
        TableName::Allocs => state.allocs().cloned().map(StateRow::Alloc).collect(),
        TableName::Deployments => state.deployments().cloned().map(StateRow::Deployment).collect(),
        TableName::Evals => state.evals().cloned().map(StateRow::Eval).collect(),
        TableName::Indexes => {
            state.table_indexes().iter().map(|(table, index)| StateRow::TableIndex(table.clone(), *index)).collect()
        }
        TableName::JobSummaries => {
            state.summaries().map(|(key, row)| StateRow::Summary(key.clone(), row.clone())).collect()
        }
        TableName::JobVersions => {
            state.all_versions().map(|(key, row)| StateRow::JobVersion(key.clone(), row.clone())).collect()
        }
        TableName::Jobs => state.jobs().cloned().map(StateRow::Job).collect(),
        TableName::Nodes => state.nodes().cloned().map(StateRow::Node).collect(),
        _ => state.rows(table).flat_map(|(key, row)| printed_rows(table, key, row)).collect(),
    };
    if are_stubs {
        rows = rows.into_iter().map(StateRow::into_stub).collect();
    }
    let mut rows: Vec<KeyedRow> = rows.into_par_iter().with_min_len(MIN_ROWS_PER_THREAD).map(StateRow::keyed).collect();
    rows.par_sort_by(|(a, _), (b, _)| a.cmp(b));
    rows
}

/// Builds each row and passes it to `take`, in order. All cores do the building, because a large state has a hundred
/// thousand rows.
pub fn build_all<E>(
    rows: &[KeyedRow],
    evidence: &Evidence,
    take: impl FnMut(Result<Row, RowError>) -> Result<(), E>,
) -> Result<(), E> {
    parallel::in_order(rows, evidence, StateRow::build, take)
}

/// Works like [`build_all`], but a row may have only the fields that filters select by. These are its indexes, its
/// status, its ID and the IDs of the objects that it belongs to. Most rows can then be built without the evidence.
pub fn outline_all<E>(
    rows: &[KeyedRow],
    evidence: &Evidence,
    take: impl FnMut(Result<Row, RowError>) -> Result<(), E>,
) -> Result<(), E> {
    parallel::in_order(rows, evidence, StateRow::outline, take)
}

/// A row before and after an entry, or a range of entries. At least one of the two sides is `Some`.
#[derive(Clone, Debug)]
pub struct ChangedRow {
    pub before: Option<KeyedRow>,
    /// If the row was deleted and created again, this has a different [`RowId`] from `before`.
    pub after: Option<KeyedRow>,
}

impl ChangedRow {
    fn new(before: Option<StateRow>, after: Option<StateRow>) -> Self {
        ChangedRow { before: before.map(StateRow::keyed), after: after.map(StateRow::keyed) }
    }

    /// The row's ID after the change, or before it if the row was deleted.
    pub fn id(&self) -> Option<&RowId> {
        self.after.as_ref().or(self.before.as_ref()).map(|(id, _)| id)
    }

    /// Builds the full row before the change and the full row after it.
    pub fn build(&self, bodies: &dyn Bodies) -> Result<(Option<Row>, Option<Row>), RowError> {
        let built = |row: &Option<KeyedRow>| row.as_ref().map(|(_, row)| row.build(bodies)).transpose();
        Ok((built(&self.before)?, built(&self.after)?))
    }

    /// Returns the rows that a change touched. `state` is the state after the change.
    fn of(change: &RowChange, state: &State) -> Vec<Self> {
        match change {
            RowChange::Job { key, before } => Self::single(before, state.job(key), StateRow::Job),
            RowChange::Version { key, version, before } => {
                Self::single(before, state.version(key, *version), |row| StateRow::JobVersion(key.clone(), row))
            }
            RowChange::Summary { key, before } => {
                Self::single(before, state.summary(key), |row| StateRow::Summary(key.clone(), row))
            }
            RowChange::Eval { id, before } => Self::single(before, state.eval(id), StateRow::Eval),
            RowChange::Alloc { id, before } => Self::single(before, state.alloc(id), StateRow::Alloc),
            RowChange::Deployment { id, before } => Self::single(before, state.deployment(id), StateRow::Deployment),
            RowChange::Node { id, before } => Self::single(before, state.node(id), StateRow::Node),
            RowChange::TableIndex { table, before } => {
                let index = state.table_indexes().get(table);
                Self::single(before, index, |index| StateRow::TableIndex(table.clone(), index))
            }
            RowChange::Row { table, key, before } => {
                let rows =
                    |row: Option<&Arc<TableRow>>| row.map(|row| printed_rows(*table, key, row)).unwrap_or_default();
                pair_by_version(rows(before.as_ref()), rows(state.row(*table, key)))
            }
        }
    }

    fn single<T: Clone>(before: &Option<T>, after: Option<&T>, row: impl Fn(T) -> StateRow) -> Vec<Self> {
        vec![ChangedRow::new(before.clone().map(&row), after.cloned().map(&row))]
    }
}

/// Pairs the old and the new rows of one key. Only submissions have several rows for a key, and their versions tell
/// them apart.
fn pair_by_version(before: Vec<StateRow>, mut after: Vec<StateRow>) -> Vec<ChangedRow> {
    let version = |row: &StateRow| if let StateRow::Submission(_, row) = row { row.version } else { 0 };
    let mut changes = Vec::new();
    for old in before {
        match after.iter().position(|new| version(new) == version(&old)) {
            Some(position) => changes.push(ChangedRow::new(Some(old), Some(after.remove(position)))),
            None => changes.push(ChangedRow::new(Some(old), None)),
        }
    }
    changes.extend(after.into_iter().map(|row| ChangedRow::new(None, Some(row))));
    changes
}

/// Returns the rows of these tables that an entry touched, each once and in the order of their IDs. `state` must be the
/// state right after the entry. A touched row can be the same before and after.
pub fn touched(tables: &[TableName], step: &FsmStep, state: &State) -> Vec<ChangedRow> {
    let mut seen = HashSet::new();
    let mut rows = Vec::new();
    for row in step.changes.iter().flat_map(|change| ChangedRow::of(change, state)) {
        // Keep only the first change of each row, because it has the row as it was before the entry.
        if let Some(id) = row.id()
            && tables.contains(&id.table)
            && seen.insert((id.table, id.key.clone(), id.version))
        {
            rows.push(row);
        }
    }
    rows.sort_by(|a, b| a.id().cmp(&b.id()));
    rows
}
