//! Lists the jobs, nodes and other objects that a user can name, from all the tables that know of them.

use std::collections::BTreeSet;

use rusqlite::{Connection, Params, Result};

use super::name;
use super::sql::{CachedQueries, ReadColumns, values};
use crate::cluster::acts::{Target, TargetKind};
use crate::types::{ChildId, LaunchKind};

/// A search stops after this many IDs with the same beginning, which are enough to show that it is ambiguous.
const MOST_IDS: i64 = 1000;

/// Each query selects the kind, the namespace, the job, the object's ID and its name.
fn select(conn: &Connection, sql: &str, values: impl Params) -> Result<Vec<Target>> {
    conn.rows(sql, values, |row| {
        let kind = name::kind_of(row.text_at(0)?).unwrap_or(TargetKind::Job);
        Ok(Target { kind, namespace: row.get(1)?, job: row.get(2)?, object: row.get(3)?, name: row.get(4)? })
    })
}

/// Returns all that has a name, and the jobs that a specification, a fault or a snapshot shows.
pub(crate) fn named(conn: &Connection) -> Result<Vec<Target>> {
    let sql = "SELECT object_kind, namespace, iif(object_kind = 'job', object, ''),
                      iif(object_kind = 'job', '', object), name
                 FROM name
               UNION SELECT 'job', namespace, job, '', '' FROM spec
               UNION SELECT 'job', namespace, job, '', '' FROM fault
               UNION SELECT 'job', namespace, job, '', '' FROM job_row
                      WHERE idx IN (SELECT idx FROM snapshot) AND parent IS NULL AND status NOT NULL";
    select(conn, sql, [])
}

/// Returns the jobs that have a name of their own, and so no periodic or dispatched run.
pub(crate) fn named_jobs(conn: &Connection) -> Result<Vec<Target>> {
    select(conn, "SELECT object_kind, namespace, object, '', name FROM name WHERE object_kind = 'job'", [])
}

/// Returns each node under each of its names.
pub(crate) fn named_nodes(conn: &Connection) -> Result<Vec<Target>> {
    select(conn, "SELECT object_kind, '', '', object, name FROM name WHERE object_kind = 'node'", [])
}

/// Returns the nodes that have had a problem, even if no act is about them.
pub(crate) fn nodes_with_problems(conn: &Connection) -> Result<Vec<Target>> {
    let sql = "SELECT DISTINCT 'node', '', '', json ->> '$.evidence.nodes[0]' AS id, object FROM problem
                WHERE namespace IS NULL AND json ->> 'object_kind' = 'node' AND json -> '$.evidence.nodes[0]' NOT NULL";
    select(conn, sql, [])
}

/// Returns every job that has a status or a count. This reads all rows of both tables.
pub(crate) fn counted_jobs(conn: &Connection) -> Result<Vec<Target>> {
    let sql = "SELECT 'job', namespace, job, '', '' FROM job_row
               UNION SELECT 'job', namespace, parent, '', '' FROM count_row";
    select(conn, sql, [])
}

/// Returns the children, allocations, evaluations and deployments that `text` can mean. The table `name` lacks those.
pub(crate) fn unnamed(conn: &Connection, text: &str) -> Result<Vec<Target>> {
    let columns = "object_kind, coalesce(namespace, ''), coalesce(job, ''), object, coalesce(object_name, '')";
    let name = text.strip_prefix("job:").unwrap_or(text);
    // The namespace can come before the ID or after it.
    let after_namespace = name.split_once('/').map_or(name, |(_, id)| id);
    let before_namespace = name.rsplit_once('@').map_or(name, |(id, _)| id);
    let beginnings = BTreeSet::from([name, &name.to_lowercase(), after_namespace, before_namespace].map(str::to_owned));
    // Another program can have added events without filling `name`.
    let jobs =
        "SELECT DISTINCT 'job', coalesce(namespace, ''), job, '', '' FROM event WHERE verb IS NULL AND job NOT NULL";
    let mut targets = select(conn, jobs, [])?;
    for beginning in &beginnings {
        let sql = "SELECT DISTINCT 'job', coalesce(namespace, ''), job, '', '' FROM event
                    WHERE job >= ?1 AND job < ?1 || char(0x10ffff) LIMIT ?2";
        targets.extend(select(conn, sql, values![beginning, MOST_IDS])?);
    }
    // A child that only a snapshot shows has no event.
    if ChildId::can_begin_with(name) {
        let sql = "SELECT DISTINCT 'job', namespace, job, '', '' FROM job_row
                    WHERE from_snapshot AND (substr(job, 1, length(?1)) = ?1 OR substr(job, 1, length(?2)) = ?2)
                    LIMIT ?3";
        targets.extend(select(conn, sql, values![before_namespace, after_namespace, MOST_IDS])?);
    }
    for table in ["event", "undone_event"] {
        let sql =
            format!("SELECT DISTINCT {columns} FROM {table} WHERE object >= ?1 AND object < ?1 || char(0x10ffff)");
        for beginning in &beginnings {
            targets.extend(select(conn, &format!("{sql} LIMIT {MOST_IDS}"), [beginning])?);
        }
        // The name of a launch, such as `periodic-1610940900`, is the end of its child's ID.
        if LaunchKind::of_name(name).is_some() {
            let sql = format!("SELECT DISTINCT {columns} FROM {table} WHERE substr(object, -length(?1)) = ?1");
            targets.extend(select(conn, &sql, [name])?);
        }
    }
    Ok(targets)
}
