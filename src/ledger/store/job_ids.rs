//! Lets a query skip the rows of the jobs that a commit does not concern.

use std::collections::BTreeSet;
use std::sync::Arc;

use rusqlite::types::{Null, ToSqlOutput};

use super::sql::{SqlValue, json_list};

/// The IDs of some jobs, in any namespace. As a parameter, this is a JSON array, or NULL for all rows.
pub(crate) struct JobIds(Option<BTreeSet<Arc<str>>>);

impl JobIds {
    /// This set has every job, and also includes the rows that are about no job.
    pub const ALL: JobIds = JobIds(None);

    pub fn of(ids: impl Iterator<Item = Arc<str>>) -> Self {
        JobIds(Some(ids.collect()))
    }

    pub fn includes(&self, job: Option<&str>) -> bool {
        self.0.as_ref().is_none_or(|ids| job.is_some_and(|job| ids.contains(job)))
    }

    /// Returns the SQL condition that the IDs in a parameter include the value of a column.
    pub(super) fn condition(column: &str, parameter: &str) -> String {
        format!("({parameter} IS NULL OR {column} IN (SELECT value FROM json_each({parameter})))")
    }
}

impl SqlValue for JobIds {
    fn to_sql_value(&self) -> ToSqlOutput<'_> {
        self.0.as_ref().map_or(Null.into(), |ids| json_list(ids.iter().map(|id| &**id)).into())
    }
}
