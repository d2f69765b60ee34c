//! Finds the operations among a ledger's acts.

use rusqlite::Connection;

use super::{LedgerFile, LedgerSpan};
use crate::cluster::acts::Subject;
use crate::cluster::acts::operations::LONGEST_OPERATION;
use crate::ledger::LedgerError;
use crate::ledger::sql::{CachedQueries, index, int, time_text};
use crate::query::history::OperationList;
use crate::types::Index;

/// The acts of so many entries are read at a time.
const PAGE: u64 = 8192;

// These conditions save the time of reading rows that cannot be part of an operation.
const GAPS: &str = "verb IN ('missing', 'restored', 'restore_unexplained')";
const NODE_ACTS: &str =
    "verb IN ('joined', 'rejoined', 'rejoined_uncompared', 'registered', 'drain_started', 'eligibility', 'purged')";
const JOB_ACTS: &str = "verb IN ('stopped', 'purged', 'scaled_to') \
                        OR verb = 'changed' AND (kind != 'scaled' OR instr(facts, '\"to\":0'))";
/// The dispatches of the job `?3`, and of every job whose descendant it can be.
const FAMILY_DISPATCHES: &str = "verb = 'dispatched' AND instr(?3 || '/', job || '/') = 1";

impl LedgerFile {
    /// The operations that the history of `subject` can mention, or all of them, as they were at the end of `span`.
    #[doc(hidden)]
    pub fn operations(&self, subject: Option<&Subject>, span: &LedgerSpan) -> Result<OperationList, LedgerError> {
        let mut operations = OperationList::default();
        let (acts, job) = match subject {
            Some(Subject::Node(..)) => (NODE_ACTS.to_owned(), ""),
            Some(Subject::Job(key)) => (format!("{JOB_ACTS} OR {FAMILY_DISPATCHES}"), &*key.id),
            _ => (format!("{NODE_ACTS} OR {JOB_ACTS} OR verb = 'dispatched'"), ""),
        };
        let Some((from, to)) = span.entries else { return Ok(operations) };
        let condition = format!("idx BETWEEN ?1 AND ?2 AND ?3 NOT NULL AND ({GAPS} OR {acts})");
        let mut next = self.query(|conn| first_act_from(conn, Index(0)))?.max(self.last_unrelated_entry(from)?);
        while let Some(first) = next.filter(|first| *first <= to) {
            let last = Index(first.0.saturating_add(PAGE)).min(to);
            let rows = self.query(|_| self.act_rows("event", &condition, (int(first.0), int(last.0), job)))?;
            for row in &rows {
                operations.note(&row.act);
            }
            next = self.query(|conn| first_act_from(conn, last.next()))?.filter(|_| last < to);
        }
        Ok(operations)
    }

    /// The last act that is too old to be in one operation with the entry `from`.
    fn last_unrelated_entry(&self, from: Index) -> Result<Option<Index>, LedgerError> {
        let limit = self.mark(from)?.time.and_then(|time| time.checked_sub(LONGEST_OPERATION).ok());
        let Some(limit) = limit else { return Ok(None) };
        let sql = "SELECT (SELECT idx FROM event WHERE idx < ? AND time < ? ORDER BY idx DESC LIMIT 1)";
        self.query(|conn| Ok(conn.value(sql, (int(from.0), time_text(limit)))?.map(index)))
    }
}

fn first_act_from(conn: &Connection, from: Index) -> rusqlite::Result<Option<Index>> {
    Ok(conn.value("SELECT min(idx) FROM event WHERE idx >= ?", [int(from.0)])?.map(index))
}
