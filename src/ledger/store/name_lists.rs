//! Lists the jobs, namespaces, nodes and senders that a ledger has, so that a typo in a filter can be refused.

use rusqlite::{Connection, Result};

use super::sql::{CachedQueries, ReadColumns};
use crate::cluster::acts::senders::TokenOwner;
use crate::query::filter::{JobFact, StoredName};

/// Returns the names in the small tables `name` and `token`. Every cluster also has the namespace `default`.
pub(crate) fn listed(conn: &Connection) -> Result<Vec<StoredName>> {
    let sql = "SELECT object_kind, namespace, object, nullif(name, '') FROM name
                WHERE object_kind IN ('job', 'node', 'token')
               UNION SELECT 'job', object, NULL, NULL FROM name WHERE object_kind = 'namespace'
               UNION SELECT 'job', 'default', NULL, NULL
               UNION SELECT 'token', NULL, accessor, name FROM token";
    select(conn, sql)
}

/// Returns every job that has a status or a count. This reads all rows of both tables.
pub(crate) fn counted(conn: &Connection) -> Result<Vec<StoredName>> {
    let sql = "SELECT 'job', namespace, job, parent FROM job_row
               UNION SELECT 'job', namespace, parent, parent FROM count_row WHERE pending OR running OR dead";
    select(conn, sql)
}

/// Returns the names in all events, including the undone ones. This reads all their rows.
pub(crate) fn in_events(conn: &Connection) -> Result<Vec<StoredName>> {
    let sql = "WITH act AS NOT MATERIALIZED (
                   SELECT namespace, job, object_kind, object, accessor, done_by FROM event
                   UNION ALL SELECT namespace, job, object_kind, object, accessor, done_by FROM undone_event)
               SELECT 'job', namespace, job, NULL FROM act
               UNION SELECT object_kind, namespace, object, NULL FROM act WHERE object_kind IN ('job', 'node')
               UNION SELECT 'token', NULL, accessor, done_by FROM act WHERE done_by NOT NULL";
    select(conn, sql)
}

/// Each query selects the kind, the namespace, the ID, and a job's parent or the name of a node or sender.
fn select(conn: &Connection, sql: &str) -> Result<Vec<StoredName>> {
    conn.rows(sql, [], |row| {
        let text = |column: usize| row.get::<_, Option<String>>(column);
        let [namespace, id, name] = [text(1)?, text(2)?, text(3)?];
        Ok(match row.text_at(0)? {
            "node" => StoredName::Node { id: id.unwrap_or_default(), name: name.unwrap_or_default() },
            "token" => {
                StoredName::Sender(TokenOwner { accessor: id.unwrap_or_default(), name: name.unwrap_or_default() })
            }
            _ => {
                let [namespace, job, parent] = [namespace, id, name].map(|text| text.map(Into::into));
                StoredName::Job(JobFact { namespace, job, parent, status: None })
            }
        })
    })
}
