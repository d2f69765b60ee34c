//! Reads a state, and records which results depend on rows that the evidence may lack.
//!
//! A row that was found is a fact. The lack of a row, and a list of all rows, are facts only if the evidence covers
//! the table. Otherwise the table is a gap of whatever the caller computes, and [`KnownState::trace`] returns it.

use std::cell::Cell;
use std::ops::BitOr;
use std::sync::Arc;

use crate::evidence::coverage::{CoveredRows, TableCoverage};
use crate::fsm::id::Id;
use crate::fsm::row::{Alloc, Deployment, Eval, Job, Node, Summary};
use crate::fsm::state::State;
use crate::fsm::table::{RowKey, TableName, TableRow};
use crate::types::JobKey;

/// A set of tables, with one bit for each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TableSet(u64);

const _: () = assert!(TableName::ALL.len() <= u64::BITS as usize);

impl TableSet {
    pub fn of(tables: &[TableName]) -> Self {
        TableSet(tables.iter().fold(0, |bits, table| bits | 1 << *table as u32))
    }

    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub fn has_any(self, tables: &[TableName]) -> bool {
        self.0 & TableSet::of(tables).0 != 0
    }

    pub fn without(self, table: TableName) -> Self {
        TableSet(self.0 & !TableSet::of(&[table]).0)
    }

    pub fn iter(self) -> impl Iterator<Item = TableName> {
        TableName::ALL.iter().copied().filter(move |table| self.has_any(&[*table]))
    }
}

impl BitOr for TableSet {
    type Output = TableSet;

    fn bitor(self, other: TableSet) -> TableSet {
        TableSet(self.0 | other.0)
    }
}

/// A result, and the tables whose unknown rows could change it.
pub(crate) struct Traced<T> {
    pub value: T,
    pub gaps: TableSet,
}

/// A view of a state whose lookups record the tables in which the evidence may lack rows.
pub(crate) struct KnownState<'s> {
    state: &'s State,
    gaps: Cell<TableSet>,
}

impl<'s> KnownState<'s> {
    pub fn new(state: &'s State) -> Self {
        KnownState { state, gaps: Cell::default() }
    }

    /// Returns the state itself, for code that draws no conclusion from a missing row.
    pub fn untraced(&self) -> &'s State {
        self.state
    }

    /// Runs `read`. Its gaps are returned, and do not become those of the caller.
    pub fn trace<T>(&self, read: impl FnOnce() -> T) -> Traced<T> {
        let outer = self.gaps.take();
        let value = read();
        Traced { value, gaps: self.gaps.replace(outer) }
    }

    /// Returns the result of `read`, or `None` if an unknown row could change it.
    pub fn known<T>(&self, read: impl FnOnce() -> T) -> Option<T> {
        let Traced { value, gaps } = self.trace(read);
        gaps.is_empty().then_some(value)
    }

    /// Runs `read`, whose result names rows that exist, and does not claim that there are no others.
    pub fn as_far_as_known<T>(&self, read: impl FnOnce() -> T) -> T {
        self.trace(read).value
    }

    pub fn is_partial(&self) -> bool {
        self.state.coverage().is_some()
    }

    /// Returns true if the state is whole, or if the table's rows have all their fields and `has_rows` accepts it.
    fn has(&self, table: TableName, has_rows: impl FnOnce(&TableCoverage) -> bool) -> bool {
        let Some(coverage) = self.state.coverage() else { return true };
        let table_coverage = coverage.of(table);
        !table_coverage.stubs && has_rows(table_coverage)
    }

    /// Returns true if the evidence has every row of the table, with all its fields.
    pub fn has_all(&self, table: TableName) -> bool {
        self.has(table, TableCoverage::has_all_rows)
    }

    /// Returns true if the evidence has every row of the table in this namespace, with all its fields.
    pub fn has_all_in(&self, table: TableName, namespace: &str) -> bool {
        self.has(table, |coverage| coverage.covers(namespace))
    }

    /// Returns true if the evidence has every row of the table that belongs to this job, with all its fields.
    pub fn has_all_of(&self, table: TableName, job: &JobKey) -> bool {
        self.has(table, |coverage| coverage.covers_job(job))
    }

    fn note_gap_unless(&self, is_known: bool, table: TableName) {
        if !is_known {
            self.gaps.set(self.gaps.get() | TableSet::of(&[table]));
        }
    }

    /// Records that the caller's result depends on every row of the table.
    pub fn depend_on(&self, table: TableName) {
        self.note_gap_unless(self.has_all(table), table);
    }

    /// Records that the caller's result depends on every row of the table that belongs to this job.
    pub fn depend_on_job(&self, table: TableName, key: &JobKey) {
        self.note_gap_unless(self.has_all_of(table, key), table);
    }

    /// Records a gap if the details of a job were not read, and `matters` accepts that job.
    pub fn depend_on_unread(&self, matters: impl Fn(&Job) -> bool) {
        let Some(coverage) = self.state.coverage() else { return };
        let mut unread = coverage.of(TableName::Allocs).unread_jobs.iter().filter_map(|key| self.state.job(key));
        self.note_gap_unless(!unread.any(|job| matters(job)), TableName::Jobs);
    }

    /// Returns the result of a lookup by key, and records a gap if the evidence may merely lack the row.
    fn by_key<T>(&self, table: TableName, key: &JobKey, row: Option<T>) -> Option<T> {
        self.note_gap_unless(row.is_some() || self.has_all_of(table, key), table);
        row
    }

    /// Returns the result of a lookup by ID, and records a gap if the evidence may merely lack the row. An ID comes
    /// from another row of the same job, so it is enough that whole namespaces or jobs are covered.
    fn by_id<T>(&self, table: TableName, id: &Id, row: Option<T>) -> Option<T> {
        let covers_whole_jobs = |coverage: &TableCoverage| {
            matches!(coverage.rows, CoveredRows::All | CoveredRows::Namespaces(_)) || !coverage.whole_jobs.is_empty()
        };
        self.note_gap_unless(row.is_some() || id.is_empty() || self.has(table, covers_whole_jobs), table);
        row
    }

    pub fn job(&self, key: &JobKey) -> Option<&'s Arc<Job>> {
        self.by_key(TableName::Jobs, key, self.state.job(key))
    }

    pub fn children(&self, parent: &JobKey) -> impl Iterator<Item = &'s Arc<Job>> + use<'s> {
        self.depend_on_job(TableName::Jobs, parent);
        self.state.rows_of_job(parent).children()
    }

    pub fn versions(&self, folded: &JobKey) -> &'s [Arc<Job>] {
        self.depend_on_job(TableName::JobVersions, folded);
        self.state.versions(folded)
    }

    pub fn summary(&self, key: &JobKey) -> Option<&'s Arc<Summary>> {
        self.by_key(TableName::JobSummaries, key, self.state.summary(key))
    }

    pub fn alloc(&self, id: &Id) -> Option<&'s Arc<Alloc>> {
        self.by_id(TableName::Allocs, id, self.state.alloc(id))
    }

    pub fn allocs_of(&self, job: &JobKey) -> impl Iterator<Item = &'s Arc<Alloc>> + use<'s> {
        self.depend_on_job(TableName::Allocs, job);
        self.state.rows_of_job(job).allocs_of()
    }

    pub fn eval(&self, id: &Id) -> Option<&'s Arc<Eval>> {
        self.by_id(TableName::Evals, id, self.state.eval(id))
    }

    pub fn evals_of(&self, job: &JobKey) -> impl Iterator<Item = &'s Arc<Eval>> + use<'s> {
        self.depend_on_job(TableName::Evals, job);
        self.state.rows_of_job(job).evals_of()
    }

    pub fn unfinished_evals(&self, job: &JobKey) -> impl Iterator<Item = &'s Arc<Eval>> + use<'s> {
        self.depend_on_job(TableName::Evals, job);
        self.state.rows_of_job(job).unfinished_evals()
    }

    pub fn deployment(&self, id: &Id) -> Option<&'s Arc<Deployment>> {
        self.by_id(TableName::Deployments, id, self.state.deployment(id))
    }

    pub fn deployments_of(&self, job: &JobKey) -> impl Iterator<Item = &'s Arc<Deployment>> + use<'s> {
        self.depend_on_job(TableName::Deployments, job);
        self.state.rows_of_job(job).deployments_of()
    }

    /// The stub of a node counts as unknown, because it would seem to lack every attribute.
    pub fn node(&self, id: &Id) -> Option<&'s Arc<Node>> {
        let row = if self.has(TableName::Nodes, |_| true) { self.state.node(id) } else { None };
        self.by_id(TableName::Nodes, id, row)
    }

    pub fn nodes(&self) -> impl Iterator<Item = &'s Arc<Node>> + use<'s> {
        self.depend_on(TableName::Nodes);
        self.state.nodes()
    }

    pub fn row(&self, table: TableName, key: &RowKey) -> Option<&'s Arc<TableRow>> {
        self.by_key(table, key, self.state.row(table, key))
    }

    pub fn rows(&self, table: TableName) -> impl Iterator<Item = (&'s RowKey, &'s Arc<TableRow>)> + use<'s> {
        self.depend_on(table);
        self.state.rows(table)
    }

    /// Returns the keys of the table's rows in the namespace of a job.
    pub fn keys_beside(&self, table: TableName, job: &JobKey) -> Vec<&'s RowKey> {
        self.depend_on_job(table, job);
        self.state.rows(table).map(|(key, _)| key).filter(|key| key.namespace == job.namespace).collect()
    }
}
