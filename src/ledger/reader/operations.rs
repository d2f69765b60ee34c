//! Finds the operations among a ledger's acts. An operation is a series of like acts, such as draining many nodes.

use super::{LedgerFile, LedgerSpan};
use crate::cluster::acts::Subject;
use crate::cluster::acts::operations::LONGEST_OPERATION;
use crate::ledger::{LedgerError, store};
use crate::query::history::OperationList;
use crate::types::Index;

impl LedgerFile {
    /// Returns the operations that the history of `subject` can mention, or all of them, as they were at the end of
    /// `span`.
    #[doc(hidden)]
    pub fn operations(&self, subject: Option<&Subject>, span: &LedgerSpan) -> Result<OperationList, LedgerError> {
        let mut operations = OperationList::default();
        let Some((from, to)) = span.entries else { return Ok(operations) };
        // An operation can begin before the span.
        let first = self.last_unrelated_entry(from)?.unwrap_or_default();
        self.query(|conn| {
            store::event::search::each_operation_act(conn, subject, first..=to, &mut |act| operations.note(&act))
        })?;
        Ok(operations)
    }

    /// Returns the last act that is too old to be in one operation with the entry `from`.
    fn last_unrelated_entry(&self, from: Index) -> Result<Option<Index>, LedgerError> {
        let limit = self.mark(from)?.time.and_then(|time| time.checked_sub(LONGEST_OPERATION).ok());
        let Some(limit) = limit else { return Ok(None) };
        self.query(|conn| store::event::search::last_older_than(conn, from, limit))
    }
}
