//! This module builds the rows of the state as `nomad operator raft state` prints them.
//!
//! For each row, the state keeps only the fields that decide statuses and counts, and the row's place in the evidence
//! ([`Origin`](crate::fsm::row::Origin)). This module rebuilds the full row in four steps. `bodies` reads the original
//! value from the evidence, and `shape` converts it to the struct of the newest Nomad. `canonical` fills in Nomad's
//! defaults. Finally, the table's own file, such as `job` or `alloc`, adds what the state machine has changed since.
//!
//! `print` writes whole tables as JSON, and `delta` compares two forms of a row. The module does not know how commands
//! present the rows.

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

/// Identifies a row. Ordered as Nomad prints rows: by table, then as docs/nomad/state-rows.md 2 says.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RowId {
    pub table: TableName,
    /// Its CreateIndex, in the tables that are sorted by it; else 0.
    pub create: Index,
    /// Its namespace, empty where the table has none, and its ID or name. A job version has the ID in lower case.
    pub key: RowKey,
    /// The version of a job version or a submission; else 0.
    pub version: u64,
}

impl Serialize for RowId {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map([("table", self.table.name()), ("row", &self.to_string())])
    }
}

impl fmt::Display for RowId {
    /// `default/web`, `default/web version 3`, `1a2b…`.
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

/// A row as the state holds it; cheap to keep.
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
    /// The last index of one of the server's own tables.
    TableIndex(Cow<'static, str>, Index),
    /// A row of any other table.
    Other(TableName, RowKey, Arc<TableRow>),
}

pub type KeyedRow = (RowId, StateRow);

impl StateRow {
    fn keyed(self) -> KeyedRow {
        let id = |table, key: RowKey| RowId { table, create: Index(0), key, version: 0 };
        let created = |table, create, key| RowId { create, ..id(table, global(key)) };
        let id = match &self {
            StateRow::Job(row) => id(TableName::Jobs, row.key.clone()),
            StateRow::JobVersion(key, row) => RowId { version: row.version, ..id(TableName::JobVersions, key.clone()) },
            StateRow::Summary(key, _) => id(TableName::JobSummaries, key.clone()),
            StateRow::Eval(row) => created(TableName::Evals, row.indexes.create, &row.id.to_string()),
            StateRow::Alloc(row) => created(TableName::Allocs, row.indexes.create, &row.id.to_string()),
            StateRow::Deployment(row) => created(TableName::Deployments, row.indexes.create, &row.id.to_string()),
            StateRow::Node(row) => id(TableName::Nodes, global(&row.id.to_string())),
            StateRow::Submission(key, row) => {
                RowId { version: row.version, ..id(TableName::JobSubmissions, key.clone()) }
            }
            StateRow::TableIndex(table, _) => id(TableName::Indexes, global(table)),
            StateRow::Other(table, key, row) => {
                let is_sorted_by_age = matches!(table, TableName::AclTokens | TableName::Allocs);
                let create = if is_sorted_by_age { row.indexes.create } else { Index(0) };
                RowId { create, ..id(*table, key.clone()) }
            }
        };
        (id, self)
    }

    /// Returns a row that prints only the fields which the evidence has. Zeros in the others would pass for facts.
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

    /// The whole row. Fails when the evidence cannot be read again.
    pub fn build(&self, bodies: &dyn Bodies) -> Result<Row, RowError> {
        match self {
            StateRow::Job(row) | StateRow::JobVersion(_, row) => job::job(row, bodies),
            StateRow::Summary(key, row) => Ok(job::summary(key, row)),
            StateRow::Eval(row) => eval::eval(row, bodies),
            StateRow::Alloc(row) => alloc::alloc(row, bodies),
            StateRow::Deployment(row) => eval::deployment(row, bodies),
            StateRow::Node(row) => node::node(row, bodies),
            StateRow::Submission(key, row) => {
                let mut submission = other::carried(Some(row.origin), bodies)?;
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

/// One printed row, or one for each version of a job's submissions, which the state keeps together.
fn others(table: TableName, key: &RowKey, row: &Arc<TableRow>) -> Vec<StateRow> {
    match row.submissions() {
        Some(rows) => rows.iter().map(|row| StateRow::Submission(key.clone(), *row)).collect(),
        None => vec![StateRow::Other(table, key.clone(), row.clone())],
    }
}

/// Every row of a table, in Nomad's order.
pub fn all(table: TableName, state: &State) -> Vec<KeyedRow> {
    const WORTH_A_THREAD: usize = 2000;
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
        other => state.rows(other).flat_map(|(key, row)| others(other, key, row)).collect(),
    };
    if are_stubs {
        rows = rows.into_iter().map(StateRow::into_stub).collect();
    }
    let mut rows: Vec<KeyedRow> = rows.into_par_iter().with_min_len(WORTH_A_THREAD).map(StateRow::keyed).collect();
    rows.par_sort_by(|a, b| a.0.cmp(&b.0));
    rows
}

/// Hands each row, built, to `take`, in order. All cores build them: a large state has a hundred thousand.
pub fn build_all<E>(
    rows: &[KeyedRow],
    evidence: &Evidence,
    take: impl FnMut(Result<Row, RowError>) -> Result<(), E>,
) -> Result<(), E> {
    parallel::in_order(rows, evidence, StateRow::build, take)
}

/// Like [`build_all`], but a row may have only the fields that filters choose by: its indexes, its status, and the IDs of
/// itself and what it belongs to. Most rows then need no evidence.
pub fn outline_all<E>(
    rows: &[KeyedRow],
    evidence: &Evidence,
    take: impl FnMut(Result<Row, RowError>) -> Result<(), E>,
) -> Result<(), E> {
    parallel::in_order(rows, evidence, StateRow::outline, take)
}

/// A row before and after an entry, or a run of entries. At least one of the two is there.
#[derive(Clone, Debug)]
pub struct ChangedRow {
    pub before: Option<KeyedRow>,
    /// Has another place among the rows than before if the row was deleted and made again.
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

    pub fn build(&self, bodies: &dyn Bodies) -> Result<(Option<Row>, Option<Row>), RowError> {
        let built = |row: &Option<KeyedRow>| row.as_ref().map(|(_, row)| row.build(bodies)).transpose();
        Ok((built(&self.before)?, built(&self.after)?))
    }

    fn of(change: &RowChange, state: &State) -> Vec<Self> {
        match change {
            RowChange::Job { key, before } => Self::one(before, state.job(key), StateRow::Job),
            RowChange::Version { key, version, before } => {
                Self::one(before, state.version(key, *version), |row| StateRow::JobVersion(key.clone(), row))
            }
            RowChange::Summary { key, before } => {
                Self::one(before, state.summary(key), |row| StateRow::Summary(key.clone(), row))
            }
            RowChange::Eval { id, before } => Self::one(before, state.eval(id), StateRow::Eval),
            RowChange::Alloc { id, before } => Self::one(before, state.alloc(id), StateRow::Alloc),
            RowChange::Deployment { id, before } => Self::one(before, state.deployment(id), StateRow::Deployment),
            RowChange::Node { id, before } => Self::one(before, state.node(id), StateRow::Node),
            RowChange::TableIndex { table, before } => {
                let index = state.table_indexes().get(table);
                Self::one(before, index, |index| StateRow::TableIndex(table.clone(), index))
            }
            RowChange::Row { table, key, before } => {
                let rows = |row: Option<&Arc<TableRow>>| row.map(|row| others(*table, key, row)).unwrap_or_default();
                pairs(rows(before.as_ref()), rows(state.row(*table, key)))
            }
        }
    }

    fn one<T: Clone>(before: &Option<T>, after: Option<&T>, row: impl Fn(T) -> StateRow) -> Vec<Self> {
        vec![ChangedRow::new(before.clone().map(&row), after.cloned().map(&row))]
    }
}

/// The rows of one key before and after. There are several only of submissions, which have their version to tell them
/// apart.
fn pairs(before: Vec<StateRow>, mut after: Vec<StateRow>) -> Vec<ChangedRow> {
    let version = |row: &StateRow| if let StateRow::Submission(_, row) = row { row.version } else { 0 };
    let mut changes = Vec::new();
    for row in before {
        let same = after.iter().position(|a| version(a) == version(&row)).map(|at| after.remove(at));
        changes.push(ChangedRow::new(Some(row), same));
    }
    changes.extend(after.into_iter().map(|row| ChangedRow::new(None, Some(row))));
    changes
}

/// The rows of these tables that an entry touched, each once and in order, as they were before it and as they are in
/// `state`, the one right after it. A touched row can be the same after as before.
pub fn touched(tables: &[TableName], step: &FsmStep, state: &State) -> Vec<ChangedRow> {
    let mut seen = HashSet::new();
    let mut rows: Vec<ChangedRow> = step.changes.iter().flat_map(|change| ChangedRow::of(change, state)).collect();
    // The first change of a row knows how the row was before the entry.
    rows.retain(|row| {
        row.id().is_some_and(|id| tables.contains(&id.table) && seen.insert((id.table, id.key.clone(), id.version)))
    });
    rows.sort_by(|a, b| a.id().cmp(&b.id()));
    rows
}
