//! Applies `--filter`, `--since` and `--limit` to the rows of a state.

use raftscope::evidence::{LogType, Record};
use raftscope::fsm::table::TableName;
use raftscope::query::filter::rows::{field, job_fact};
use raftscope::query::filter::{EntryType, Facts};
use raftscope::query::questions::diff::TableRows;
use raftscope::replay::Replay;
use raftscope::rows::{self, KeyedRow, Row};
use raftscope::types::{Index, Term};

use crate::cli::args::selection::Selection;
use crate::cli::error::CommandError;

/// Chooses the rows of a state to print. For a filter, a row has the `index`, `term` and `type` of the entry that last
/// changed it. A row that names a job has that job's `parent` and `status`.
pub struct RowChoice<'c> {
    pub rows: &'c Selection,
    pub replay: &'c Replay,
    /// If this is set, only the rows that were changed at or after this entry are chosen.
    pub since: Option<Index>,
}

impl RowChoice<'_> {
    /// Returns the wanted rows of these tables, in the state that the replay has reached.
    pub fn choose(&self, tables: &[TableName]) -> Result<Vec<TableRows>, CommandError> {
        self.at_least(usize::MAX, tables)
    }

    /// Leaves the later tables empty once the earlier ones have `needed` wanted rows.
    pub fn at_least(&self, mut needed: usize, tables: &[TableName]) -> Result<Vec<TableRows>, CommandError> {
        let mut chosen = Vec::new();
        for &table in tables {
            let wanted = if needed > 0 { self.wanted_rows(table)? } else { Vec::new() };
            needed = needed.saturating_sub(wanted.len());
            chosen.push((table, wanted));
        }
        Ok(chosen)
    }

    fn wanted_rows(&self, table: TableName) -> Result<Vec<KeyedRow>, CommandError> {
        let mut rows = rows::all(table, self.replay.state());
        if self.since.is_some() || !self.rows.filter.is_empty() {
            let mut is_wanted = Vec::with_capacity(rows.len());
            rows::outline_all(&rows, &self.replay.evidence, |row| {
                row.map(|row| is_wanted.push(self.wants(table, &row)))
            })?;
            let mut is_wanted = is_wanted.into_iter();
            rows.retain(|_| is_wanted.next() == Some(true));
        }
        Ok(rows)
    }

    /// Returns true if `--since` and the filter select a row. It reads only fields that [`rows::outline_all`] provides.
    pub fn wants(&self, table: TableName, row: &Row) -> bool {
        // The first of these that a row has tells which entry changed it last.
        let indexes = ["ModifyIndex", "JobModifyIndex", "CreateIndex", "Value"].map(|key| row.int(key));
        let index = indexes.into_iter().find(|n| *n > 0).and_then(|n| u64::try_from(n).ok()).map_or(Index(0), Index);
        if self.since.is_some_and(|since| index < since) {
            return false;
        }
        let filter = &self.rows.filter;
        filter.is_empty() || filter.matches(&self.facts(table, row, index), self.replay.last())
    }

    fn facts<'r>(&self, table: TableName, row: &'r Row, index: Index) -> Facts<'r> {
        let filter = &self.rows.filter;
        let evidence = &self.replay.evidence;
        let mut terms = evidence.window.terms.iter();
        let term =
            terms.find(|span| (span.first_index..=span.last_index).contains(&index)).map_or(Term(0), |span| span.term);
        let needs_entry = filter.needs_type() || filter.needs_sender();
        let data = if needs_entry { evidence.log.data(index).ok().flatten() } else { None };
        // An entry that is not in the log belongs to the snapshot.
        let command = data.as_ref().and_then(|data| data.first()).map(|byte| EntryType::Command(byte & 0x7f));
        let mut facts = Facts::of(index, term, command.unwrap_or(EntryType::Snapshot));
        if let Some(data) = &data {
            facts.sender =
                filter.sender_of_entry(&Record { index, term, kind: LogType::Command, data, appended_at: None });
        }
        let ids = |name: &str| field(table, row, name).filter(|id| !id.is_empty()).into_iter().collect();
        facts.evals = ids("EvalID");
        facts.allocs = ids("AllocID");
        facts.deployments = ids("DeploymentID");
        facts.nodes = ids("NodeID");
        facts.jobs.extend(job_fact(table, row, self.replay.state()));
        facts
    }
}

/// Keeps the first `limit` rows, counted across all tables, and returns how many it has removed.
pub fn keep_first(mut limit: usize, tables: &mut [TableRows]) -> usize {
    let mut removed = 0;
    for (_, rows) in tables {
        removed += rows.len().saturating_sub(limit);
        rows.truncate(limit);
        limit -= rows.len();
    }
    removed
}
