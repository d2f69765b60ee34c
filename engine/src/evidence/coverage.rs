//! Says how much of each table a printed state, a debug bundle or a live answer holds.
//!
//! A log or a backup has every table whole, and needs no coverage. In other evidence, a row that is not there can still
//! exist in the cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use super::listed::RecordFormat;
use crate::types::JobKey;
use crate::types::table::TableName;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum PartialSource {
    /// The output of `nomad operator snapshot state`, `nomad operator raft state` or `raftscope state`.
    Print,
    /// The output of `nomad operator debug`.
    Bundle,
    /// The answers of a running cluster.
    Live,
}

impl PartialSource {
    pub const ALL: [PartialSource; 3] = [PartialSource::Print, PartialSource::Bundle, PartialSource::Live];

    /// Returns the name that JSON output uses.
    pub fn name(self) -> &'static str {
        match self {
            PartialSource::Print => "print",
            PartialSource::Bundle => "bundle",
            PartialSource::Live => "live",
        }
    }
}

impl fmt::Display for PartialSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            PartialSource::Print => "printed state",
            PartialSource::Bundle => "debug bundle",
            PartialSource::Live => "answer",
        })
    }
}

/// Which rows of a table the evidence holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "rows", content = "namespaces", rename_all = "snake_case")]
pub enum CoveredRows {
    All,
    /// The evidence has every row of these namespaces.
    Namespaces(BTreeSet<String>),
    /// The evidence has some rows, and any other row may exist.
    Filtered,
    Missing,
}

/// How much of one table the evidence holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableCoverage {
    #[serde(flatten)]
    pub rows: CoveredRows,
    /// The rows have only some of their fields, as in the lists of Nomad's API.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stubs: bool,
    /// The rows of these jobs may be from another moment than the other tables.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub changed_jobs: BTreeSet<JobKey>,
    /// The evidence has every row of these jobs, although the table is filtered.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub whole_jobs: BTreeSet<JobKey>,
    /// Not all rows of these jobs were read, whatever the other fields say.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unread_jobs: BTreeSet<JobKey>,
    /// The right that the token would have needed to read more of the table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub missing_right: Option<String>,
}

impl TableCoverage {
    pub const fn of(rows: CoveredRows) -> Self {
        TableCoverage {
            rows,
            stubs: false,
            changed_jobs: BTreeSet::new(),
            whole_jobs: BTreeSet::new(),
            unread_jobs: BTreeSet::new(),
            missing_right: None,
        }
    }

    /// Returns true if the evidence has every row of the table, even if only as a stub.
    pub fn has_all_rows(&self) -> bool {
        self.rows == CoveredRows::All
    }

    /// Returns true if the evidence has the table as a backup would.
    pub fn is_whole(&self) -> bool {
        self.has_all_rows() && !self.stubs && self.changed_jobs.is_empty() && self.unread_jobs.is_empty()
    }

    pub fn is_missing(&self) -> bool {
        self.rows == CoveredRows::Missing
    }

    /// Returns true if the table is missing or filtered, unless the evidence has every row of the `job` in question.
    pub fn lacks_rows(&self, job: Option<&JobKey>) -> bool {
        matches!(self.rows, CoveredRows::Missing | CoveredRows::Filtered)
            && !job.is_some_and(|job| self.covers_job(job))
    }

    /// Returns true if the evidence has every row of this job, even if only as a stub.
    pub fn covers_job(&self, job: &JobKey) -> bool {
        (self.covers(&job.namespace) || self.whole_jobs.contains(job)) && !self.unread_jobs.contains(job)
    }

    /// Returns true if the evidence has every row of this namespace, even if only as a stub.
    pub fn covers(&self, namespace: &str) -> bool {
        match &self.rows {
            CoveredRows::All => true,
            CoveredRows::Namespaces(covered) => covered.contains(namespace),
            CoveredRows::Filtered | CoveredRows::Missing => false,
        }
    }
}

/// A row of the list `Coverage`, with which `raftscope state` says that a table is not whole.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CoverageRow {
    pub table: String,
    #[serde(flatten)]
    pub coverage: TableCoverage,
}

impl CoverageRow {
    /// The key of the list in a printed state.
    pub const LIST: &str = "Coverage";
}

/// How much of each table the evidence holds, and where the evidence came from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateCoverage {
    pub source: PartialSource,
    /// Set if the cluster had no leader, so that a server answered from its own state.
    pub stale: Option<StaleRead>,
    /// Set if a running cluster is one of several regions.
    pub regions: Option<FederatedRegions>,
    /// Says in words which servers are alive, if the cluster had no leader.
    pub servers: Option<String>,
    tables: BTreeMap<TableName, TableCoverage>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FederatedRegions {
    pub all: Vec<String>,
    /// The region that was read, or `None` if the token may not find out which region has answered.
    pub read: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct StaleRead {
    /// How long ago the server last heard from a leader. It is `None` if the server does not say.
    pub age_seconds: Option<u32>,
}

impl TableName {
    /// Returns false for a table that only a replay of the log can fill.
    #[doc(hidden)]
    pub fn is_in_snapshots(self) -> bool {
        RecordFormat::of(self).is_some()
    }
}

impl StateCoverage {
    /// Returns a coverage in which every table of a snapshot is missing. The other tables count as whole, as they do in
    /// a backup.
    pub(crate) fn new(source: PartialSource) -> Self {
        let replay_only = TableName::ALL.iter().filter(|table| !table.is_in_snapshots());
        StateCoverage {
            source,
            stale: None,
            regions: None,
            servers: None,
            tables: replay_only.map(|table| (*table, TableCoverage::of(CoveredRows::All))).collect(),
        }
    }

    pub fn of(&self, table: TableName) -> &TableCoverage {
        static MISSING: TableCoverage = TableCoverage::of(CoveredRows::Missing);
        self.tables.get(&table).unwrap_or(&MISSING)
    }

    pub fn set(&mut self, table: TableName, coverage: TableCoverage) {
        self.tables.insert(table, coverage);
    }

    /// Records that some rows of the table are missing. A table that is missing entirely stays so.
    pub(crate) fn mark_filtered(&mut self, table: TableName) {
        if let Some(coverage) = self.tables.get_mut(&table).filter(|coverage| !coverage.is_missing()) {
            coverage.rows = CoveredRows::Filtered;
        }
    }

    /// Records that the evidence may have been filtered to these namespaces. Such a filter also removes all rows of the
    /// tables that have no namespace.
    pub(crate) fn limit_to_namespaces(&mut self, namespaces: BTreeSet<String>) {
        for (table, coverage) in &mut self.tables {
            if table.is_in_snapshots() && coverage.has_all_rows() {
                let has_namespaces = table.columns().contains("Namespace");
                coverage.rows =
                    if has_namespaces { CoveredRows::Namespaces(namespaces.clone()) } else { CoveredRows::Missing };
            }
        }
    }

    pub fn row(&self, table: TableName) -> CoverageRow {
        CoverageRow { table: table.name().to_owned(), coverage: self.of(table).clone() }
    }
}
