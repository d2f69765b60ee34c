//! Brings the stored rows of one span up to date with what a run has found there.
//!
//! Each found row is matched with a stored one of the same subject, which keeps its ID:
//!
//! | the stored row | if the run has found it too | otherwise |
//! | --- | --- | --- |
//! | began before the span, and reaches it | it keeps its beginning, and gets the run's end | it ends at the span |
//! | began in the span | it gets all values of the run | it is deleted |
//!
//! A found row without a match is inserted. If the ledger knows later states than the run, the rows that hold there are
//! set aside first, and are joined to the run's rows afterwards.

use std::collections::{HashMap, VecDeque};

use rusqlite::{Connection, Result, ToSql, params, params_from_iter};

use super::AuditedSpan;
use super::table::{FoundRow, LastingTable, RowSubject};
use crate::ledger::job_ids::JobIds;
use crate::ledger::sql::{CachedQueries, index, indexes, stored};
use crate::types::Index;

/// A row that has not ended at `?1`, in the form that the index on these columns serves.
const GOES_ON: &str = "(lasts = 1 OR (lasts = 0 AND until_idx > ?1))";

/// A row that ends at `?1` only because nothing later was known.
const IS_CUT: &str = "(lasts = 0 AND until_idx = ?1 AND until_entry = 'snapshot')";

pub(super) struct RowReplacement<'r> {
    pub conn: &'r Connection,
    pub span: AuditedSpan,
    /// The rows about other subjects stay as they are.
    pub includes: &'r dyn Fn(&RowSubject) -> bool,
    /// The jobs of all included rows.
    pub jobs: JobIds,
    /// If this is false, the same run has written the stored rows, and only those that have changed are written again.
    pub rewrites_all: bool,
}

struct StoredRow {
    id: i64,
    key: RowStart,
}

#[derive(PartialEq, Eq, Hash)]
struct RowStart {
    subject: RowSubject,
    /// The first index of the row, but no earlier than the start of the span.
    start: Index,
}

/// The IDs of the stored rows that no found row has matched yet.
struct UnmatchedRows(HashMap<RowStart, VecDeque<i64>>);

impl UnmatchedRows {
    fn new(rows: Vec<StoredRow>) -> Self {
        let mut ids: HashMap<_, VecDeque<_>> = HashMap::new();
        for row in rows {
            ids.entry(row.key).or_default().push_back(row.id);
        }
        UnmatchedRows(ids)
    }

    fn take(&mut self, key: &RowStart) -> Option<i64> {
        self.0.get_mut(key)?.pop_front()
    }

    fn into_ids(self) -> impl Iterator<Item = i64> {
        self.0.into_values().flatten()
    }
}

impl RowReplacement<'_> {
    /// The `found` rows must reach the span.
    pub fn apply<'f>(&self, table: &LastingTable, found: impl Iterator<Item = FoundRow<'f>>) -> Result<()> {
        let Some(resumes) = self.span.resumes else { return self.update_span(table, found) };
        self.set_aside(table, resumes)?;
        self.update_span(table, found.filter(|row| row.start() <= resumes))?;
        self.put_back(table, resumes)
    }

    fn update_span<'f>(&self, table: &LastingTable, found: impl Iterator<Item = FoundRow<'f>>) -> Result<()> {
        let AuditedSpan { from, keeps_first, resumes } = self.span;
        let begins_in_span = "(+idx > ?1 OR (+idx = ?1 AND (entry IS 'snapshot' OR NOT ?2)))";
        let earlier = format!("({GOES_ON} OR {IS_CUT}) AND NOT {begins_in_span}");
        let mut earlier = UnmatchedRows::new(self.read(table, &earlier, params![stored(from), keeps_first])?);
        let within = format!("idx BETWEEN ?1 AND ?3 AND {begins_in_span}");
        let last = resumes.map_or(i64::MAX, stored);
        let mut within = UnmatchedRows::new(self.read(table, &within, params![stored(from), keeps_first, last])?);

        let statements = RowStatements::new(table);
        let mut new = Vec::new();
        for row in found {
            let key = RowStart { subject: row.subject(), start: row.start().max(from) };
            if !(self.includes)(&key.subject) {
                continue;
            }
            if row.outlasts(from)
                && let Some(id) = earlier.take(&key)
            {
                self.conn.run(&statements.extend, params![row.json(), stored(from), id, self.rewrites_all])?;
            } else if let Some(id) = within.take(&key) {
                self.conn.run(&statements.rewrite, params![row.json(), stored(from), id, self.rewrites_all])?;
            } else {
                new.push(row);
            }
        }
        for id in earlier.into_ids() {
            self.cut(table, id, from)?;
        }
        for id in within.into_ids() {
            self.delete(table, id)?;
        }
        for row in new {
            self.conn.run(&statements.insert, params![row.json(), stored(from)])?;
        }
        Ok(())
    }

    /// Copies what the ledger knows from the entry `resumes` on, as rows that begin there.
    fn set_aside(&self, table: &LastingTable, resumes: Index) -> Result<()> {
        let name = table.table;
        self.conn.execute_batch(&format!("CREATE TEMP TABLE rest AS SELECT * FROM {name} WHERE 0"))?;
        for row in self.holding_at(table, resumes)? {
            self.conn.execute(&format!("INSERT INTO temp.rest SELECT * FROM {name} WHERE id = ?"), [row.id])?;
        }
        let begin = format!("UPDATE temp.rest SET idx = ?1, {} WHERE idx < ?1", table.without_entry);
        self.conn.execute(&begin, indexes([resumes]))?;
        self.conn.execute_batch("UPDATE temp.rest SET id = NULL")
    }

    /// Ends the run's rows at the entry `resumes`, and continues each with the row of its subject that was set aside.
    fn put_back(&self, table: &LastingTable, resumes: Index) -> Result<()> {
        let LastingTable { table: name, later_columns, later_values, .. } = table;
        for row in self.holding_at(table, resumes)? {
            self.cut(table, row.id, resumes)?;
        }
        self.conn.execute_batch(&format!("INSERT INTO {name} SELECT * FROM temp.rest; DROP TABLE temp.rest"))?;
        let mut ended = UnmatchedRows::new(self.read(table, IS_CUT, params![stored(resumes)])?);
        let extend = format!(
            "UPDATE {name} AS old SET ({later_columns}) = ({later_values}) FROM {name} AS new
              WHERE old.id = ? AND new.id = ?"
        );
        for later in self.holding_at(table, resumes)? {
            if let Some(id) = ended.take(&later.key) {
                self.conn.run(&extend, [id, later.id])?;
                self.delete(table, later.id)?;
            }
        }
        Ok(())
    }

    fn holding_at(&self, table: &LastingTable, at: Index) -> Result<Vec<StoredRow>> {
        self.read(table, &format!("+idx <= ?1 AND {GOES_ON}"), params![stored(at)])
    }

    /// Reads the included rows that meet a condition. A row that began before the index `?1` counts as beginning there.
    fn read(&self, table: &LastingTable, condition: &str, values: &[&dyn ToSql]) -> Result<Vec<StoredRow>> {
        let LastingTable { table, subject, job, .. } = table;
        let of_jobs = JobIds::condition(job, ":jobs");
        let sql = format!(
            "SELECT {subject}, id, max(idx, ?1) AS start FROM {table} WHERE {condition} AND {of_jobs} ORDER BY +id"
        );
        let values = params_from_iter(values.iter().copied().chain([&self.jobs as &dyn ToSql]));
        let mut rows = self.conn.rows(&sql, values, |row| {
            let key = RowStart { subject: RowSubject::read(row)?, start: index(row.get("start")?) };
            Ok(StoredRow { id: row.get("id")?, key })
        })?;
        rows.retain(|row| (self.includes)(&row.key.subject));
        Ok(rows)
    }

    fn cut(&self, table: &LastingTable, id: i64, at: Index) -> Result<usize> {
        let end = "lasts = 0, until_idx = ?1, until_entry = 'snapshot'";
        self.conn.run(&format!("UPDATE {} SET {end} WHERE id = ?2 AND {GOES_ON}", table.table), [stored(at), id])
    }

    fn delete(&self, table: &LastingTable, id: i64) -> Result<usize> {
        self.conn.run(&format!("DELETE FROM {} WHERE id = ?", table.table), [id])
    }
}

/// Each statement takes a found row as JSON, and the start of the span. An update also takes the ID of the stored row,
/// and whether to write it even if it has not changed.
struct RowStatements {
    insert: String,
    rewrite: String,
    extend: String,
}

impl RowStatements {
    fn new(table: &LastingTable) -> Self {
        let LastingTable { table, columns, row, changing, later_columns, later_values, .. } = table;
        let values = format!("SELECT {row} FROM (SELECT ?1 AS f)");
        let update = format!("WITH new ({columns}) AS ({values}) UPDATE {table} AS old");
        RowStatements {
            insert: format!("INSERT INTO {table} ({columns}) {values}"),
            rewrite: format!(
                "{update} SET ({columns}) = (SELECT {columns} FROM new)
                  WHERE id = ?3 AND (?4 OR ({changing}) IS NOT (SELECT {changing} FROM new))"
            ),
            extend: format!(
                "{update} SET ({later_columns}) = (SELECT {later_values} FROM new)
                  WHERE id = ?3 AND (?4 OR ({later_columns}) IS NOT (SELECT {later_values} FROM new))"
            ),
        }
    }
}
