//! Lists the jobs, namespaces, nodes and senders that a ledger has, so that a typo in a filter can be refused.

use rusqlite::{Connection, Result};

use super::sql::{CachedQueries, ReadColumns};
use crate::cluster::acts::senders::TokenOwner;
use crate::query::filter::{JobFact, StoredName};

/// The tables from which a list comes.
#[derive(Clone, Copy)]
pub(crate) enum NameList {
    Names,
    Counts,
    Problems,
    Events,
}

impl NameList {
    /// The first list is small, and has most names. Each of the others takes a scan of tables that can be large.
    pub const ALL: [Self; 4] = [Self::Names, Self::Counts, Self::Problems, Self::Events];

    /// The query selects the kind, the namespace, the ID, and a job's parent or the name of a node or sender.
    fn sql(self) -> &'static str {
        match self {
            // Every cluster has the namespace `default`, even if no entry mentions it.
            Self::Names => {
                "SELECT object_kind, namespace, object, nullif(name, '') FROM name
                  WHERE object_kind IN ('job', 'node', 'token')
                 UNION SELECT 'job', object, NULL, NULL FROM name WHERE object_kind = 'namespace'
                 UNION SELECT 'job', 'default', NULL, NULL
                 UNION SELECT 'token', NULL, accessor, name FROM token"
            }
            Self::Counts => {
                "SELECT 'job', namespace, job, parent FROM job_row
                 UNION SELECT 'job', namespace, parent, parent FROM count_row WHERE pending OR running OR dead"
            }
            // An open problem can outlast all other rows of its job.
            Self::Problems => {
                "SELECT 'job', namespace, iif(json ->> 'object_kind' = 'job', object, NULL), NULL FROM problem
                 UNION SELECT 'job', problem.namespace, child.value, problem.object
                         FROM problem, json_each(problem.json, '$.evidence.jobs') AS child
                 UNION SELECT 'node', NULL, node.value,
                              iif(problem.json ->> 'object_kind' = 'node', problem.object, NULL)
                         FROM problem, json_each(problem.json, '$.evidence.nodes') AS node
                 UNION SELECT 'token', NULL, json ->> '$.cause.accessor', cause_by FROM problem
                        WHERE cause_by NOT NULL"
            }
            Self::Events => {
                "WITH act AS NOT MATERIALIZED (
                     SELECT namespace, job, object_kind, object, accessor, done_by FROM event
                     UNION ALL SELECT namespace, job, object_kind, object, accessor, done_by FROM undone_event)
                 SELECT 'job', namespace, job, NULL FROM act
                 UNION SELECT object_kind, namespace, object, NULL FROM act WHERE object_kind IN ('job', 'node')
                 UNION SELECT 'token', NULL, accessor, done_by FROM act WHERE done_by NOT NULL"
            }
        }
    }

    pub fn read(self, conn: &Connection) -> Result<Vec<StoredName>> {
        conn.rows(self.sql(), [], |row| {
            let (namespace, id, name): (Option<String>, Option<String>, Option<String>) =
                (row.get(1)?, row.get(2)?, row.get(3)?);
            Ok(match row.text_at(0)? {
                "node" => StoredName::Node { id: id.unwrap_or_default(), name: name.unwrap_or_default() },
                "token" => {
                    StoredName::Sender(TokenOwner { accessor: id.unwrap_or_default(), name: name.unwrap_or_default() })
                }
                _ => StoredName::Job(JobFact {
                    namespace: namespace.map(Into::into),
                    job: id.map(Into::into),
                    parent: name.map(Into::into),
                    status: None,
                }),
            })
        })
    }
}
