//! Reads the tables that `raftscope export` writes as text.

use std::ops::ControlFlow;

use rusqlite::{Connection, Result};

use super::sql::{CachedQueries, ReadColumns};

#[derive(Clone, Copy)]
pub(crate) struct ExportedTable {
    pub name: &'static str,
    /// Scripts read CSV by position, so the columns keep their places.
    columns: &'static str,
    order: &'static str,
}

pub(crate) const EXPORTED_TABLES: [ExportedTable; 9] = [
    ExportedTable { name: "meta", columns: "*", order: "key" },
    ExportedTable { name: "entry", columns: "*", order: "idx" },
    ExportedTable { name: "count_change", columns: "*", order: "id" },
    ExportedTable {
        name: "job_change",
        columns:
            "id, idx, until_idx, namespace, job, parent, type, version, stop, old_status, status, pending, running,
                  dead, groups, in_timeline, regrouped, from_snapshot",
        order: "id",
    },
    ExportedTable { name: "group_change", columns: "*", order: "idx, namespace, job, task_group" },
    ExportedTable { name: "finding", columns: "*", order: "id" },
    ExportedTable { name: "term_span", columns: "*", order: "first_idx" },
    ExportedTable { name: "snapshot", columns: "id, idx, term, role, differences", order: "id" },
    ExportedTable { name: "health", columns: "*", order: "id" },
];

impl ExportedTable {
    pub fn column_names(&self, conn: &Connection) -> Result<Vec<String>> {
        let query = conn.prepare(&format!("SELECT {} FROM {}", self.columns, self.name))?;
        Ok(query.column_names().into_iter().map(str::to_owned).collect())
    }

    /// Visits each row as a JSON object of these columns, without keys for NULL.
    pub fn each_json_row(
        &self,
        conn: &Connection,
        columns: &[String],
        visit: &mut dyn FnMut(&str) -> ControlFlow<()>,
    ) -> Result<()> {
        let ExportedTable { name, order, .. } = self;
        let members = columns.iter().map(|column| format!("'{column}', \"{column}\"")).collect::<Vec<_>>().join(", ");
        let sql = format!("SELECT json_patch('{{}}', json_object({members})) FROM {name} ORDER BY {order}");
        conn.each_row(&sql, [], |row| Ok(visit(row.text_at(0)?)))
    }
}
