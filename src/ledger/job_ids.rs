//! Lets a query skip the rows of the jobs that a commit does not concern.

use std::collections::BTreeSet;
use std::sync::Arc;

use rusqlite::ToSql;
use rusqlite::types::{Null, ToSqlOutput};

/// The IDs of some jobs, in any namespace. As a parameter, this is a JSON array, or NULL for all rows.
pub(super) struct JobIds(Option<BTreeSet<Arc<str>>>);

impl JobIds {
    /// This also includes the rows that are about no job.
    pub const ALL: JobIds = JobIds(None);

    pub fn of(ids: impl Iterator<Item = Arc<str>>) -> Self {
        JobIds(Some(ids.collect()))
    }

    pub fn includes(&self, job: Option<&str>) -> bool {
        self.0.as_ref().is_none_or(|ids| job.is_some_and(|job| ids.contains(job)))
    }

    /// Returns the condition that the IDs in a parameter include the value of a column.
    pub fn condition(column: &str, parameter: &str) -> String {
        format!("({parameter} IS NULL OR {column} IN (SELECT value FROM json_each({parameter})))")
    }
}

impl ToSql for JobIds {
    fn to_sql(&self) -> rusqlite::Result<ToSqlOutput<'_>> {
        // Texts always become JSON.
        Ok(self.0.as_ref().map_or(Null.into(), |ids| serde_json::to_string(ids).unwrap_or_default().into()))
    }
}
