//! Finds the acts that a reader asks for. A year of acts does not fit in memory, so they are read a page at a time.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use jiff::Timestamp;
use rusqlite::{Connection, Result};

use super::{ActRow, select};
use crate::cluster::acts::{Act, Scope, Subject};
use crate::cluster::words::kind;
use crate::ledger::store::sql::{self, CachedQueries, ReadColumns, json_list, values};
use crate::replay::clock::EntryTime;
use crate::types::{Index, JobKey};

/// These rows are most of a busy ledger, and the history of the cluster lists none of them.
const IS_ROUTINE: &str = "scope = 'job' AND sender_kind IN ('server', 'client')
    AND verb IN ('launched', 'launched_late', 'run_ended', 'collected', 'task_restart', 'task_trouble')";

/// Returns the index of the oldest act or specification.
pub(crate) fn first_index(conn: &Connection) -> Result<Option<Index>> {
    let sql = "SELECT min(idx) FROM (SELECT min(idx) AS idx FROM event UNION ALL SELECT min(idx) FROM spec)";
    conn.find_index(sql, [])
}

/// Returns the time of the first act, apart from the older versions of jobs that only a snapshot shows.
pub(crate) fn first_time(conn: &Connection) -> Result<Option<Timestamp>> {
    conn.find_time("SELECT time FROM event WHERE kind != ? AND time NOT NULL ORDER BY idx, id LIMIT 1", [kind::OLDER])
}

/// Returns the last act before the entry `at` that is older than `time`.
pub(crate) fn last_older_than(conn: &Connection, at: Index, time: Timestamp) -> Result<Option<Index>> {
    conn.find_index("SELECT idx FROM event WHERE idx < ? AND time < ? ORDER BY idx DESC LIMIT 1", values![at, time])
}

/// Returns the last index of a page that begins at `first`, has about this many rows, and ends by `end`.
pub(crate) fn end_of_page(conn: &Connection, first: Index, end: Index, rows: usize) -> Result<Index> {
    let sql = "SELECT idx FROM event WHERE idx >= ? AND idx < ? ORDER BY idx LIMIT 1 OFFSET ?";
    Ok(conn.find_index(sql, values![first, end, rows])?.unwrap_or(end))
}

/// Returns the acts from `first` to `last`. For the scope of the cluster, it skips most of those that are not listed.
pub(crate) fn in_range(conn: &Connection, first: Index, last: Index, scope: Scope) -> Result<Vec<ActRow>> {
    let skipped = if scope == Scope::Cluster { IS_ROUTINE } else { "FALSE" };
    select(conn, "event", &format!("idx BETWEEN ? AND ? AND ({skipped}) IS NOT TRUE"), values![first, last])
}

pub(crate) fn at_entries(conn: &Connection, entries: &[Index]) -> Result<Vec<ActRow>> {
    select(conn, "event", "idx IN (SELECT value FROM json_each(?))", [sql::index_list(entries.iter().copied())])
}

/// Returns the acts of the undone range with this ID.
pub(crate) fn undone(conn: &Connection, id: i64) -> Result<Vec<ActRow>> {
    select(conn, "undone_event", "undone = ?", [id])
}

/// Returns the entries from `first` to `last` with an act that can be about `subject`. Each query uses an index.
pub(crate) fn entries_about(
    conn: &Connection,
    subject: &Subject,
    first: Index,
    last: Index,
) -> Result<BTreeSet<Index>> {
    let mut entries = BTreeSet::new();
    for Lookup { rows, value } in lookups_for(subject) {
        let sql = format!("SELECT idx FROM {rows} AND idx BETWEEN ?2 AND ?3");
        entries.extend(conn.find_indexes(&sql, values![value, first, last])?);
    }
    Ok(entries)
}

struct Lookup {
    /// A table, and a condition in which `?1` stands for the value.
    rows: &'static str,
    value: String,
}

impl Lookup {
    fn new(rows: &'static str, value: &str) -> Self {
        Lookup { rows, value: value.to_owned() }
    }
}

fn lookups_for(subject: &Subject) -> Vec<Lookup> {
    let id = match subject {
        Subject::Job(job) => job.id.to_string(),
        Subject::Token(accessor, _) => accessor.clone(),
        Subject::Object(object) => object.key.id.to_string(),
        Subject::Alloc(id) | Subject::Eval(id) | Subject::Deployment(id) | Subject::Node(id, _) => id.to_string(),
    };
    let mut lookups = vec![
        Lookup::new("event WHERE object = ?1", &id),
        Lookup::new("event_link WHERE object = ?1", &id),
        // A gap is about everything. An older schema recorded only its kind.
        Lookup::new("event WHERE verb IN (?1, 'restore_unexplained')", kind::GAP),
    ];
    match subject {
        Subject::Job(_) => lookups.extend([
            Lookup::new("event WHERE job = ?1", &id),
            // These are the acts of the job's children. A zero is the character after a slash.
            Lookup::new("event WHERE job > ?1 || '/' AND job < ?1 || '0'", &id),
            // These are the launches of its dispatched schedules. A full stop is the character after a hyphen.
            Lookup::new("event WHERE object > ?1 || '-' AND object < ?1 || '.'", &format!("{id}/dispatch")),
        ]),
        Subject::Token(_, name) => lookups.extend([
            Lookup::new("event WHERE done_by = ?1", name),
            Lookup::new("event WHERE done_by = ?1", &id),
            Lookup::new(
                "event WHERE done_by IN (
                     SELECT name FROM name WHERE object_kind = 'token' AND namespace = '' AND object = ?1)",
                &id,
            ),
        ]),
        _ => {}
    }
    lookups
}

/// Returns true if an act is about an object whose ID begins with this text.
pub(crate) fn has_object(conn: &Connection, beginning: &str) -> Result<bool> {
    conn.has("SELECT 1 FROM event WHERE object >= ?1 AND object < ?1 || char(0x10ffff)", [beginning])
}

/// Visits every act of the entries in order, including those of servers and clients.
pub(crate) fn each_act(conn: &Connection, entries: RangeInclusive<Index>, visit: &mut dyn FnMut(Act)) -> Result<()> {
    each_where(conn, entries, "TRUE", "", visit)
}

/// Visits the acts that can begin or end a deploy, in order.
pub(crate) fn each_deploy_act(
    conn: &Connection,
    entries: RangeInclusive<Index>,
    visit: &mut dyn FnMut(Act),
) -> Result<()> {
    let condition = "verb IN ('registered', 'registered_or_updated', 'changed', 'ended', 'marked_failed')
                     AND object_kind IN ('job', 'deployment') AND kind != 'scaled'";
    each_where(conn, entries, condition, "", visit)
}

/// Visits the acts that can be part of an operation, such as a drain of many nodes, or that can interrupt one. With a
/// job or a node as its `subject`, it skips the acts that cannot concern that subject.
pub(crate) fn each_operation_act(
    conn: &Connection,
    subject: Option<&Subject>,
    entries: RangeInclusive<Index>,
    visit: &mut dyn FnMut(Act),
) -> Result<()> {
    const GAPS: &str = "verb IN ('missing', 'restored', 'restore_unexplained')";
    const NODE_ACTS: &str =
        "verb IN ('joined', 'rejoined', 'rejoined_uncompared', 'registered', 'drain_started', 'eligibility', 'purged')";
    const JOB_ACTS: &str = "verb IN ('stopped', 'purged', 'scaled_to')
                            OR verb = 'changed' AND (kind != 'scaled' OR instr(facts, '\"to\":0'))";
    // These are the dispatches of the job `?3`, and of every job whose descendant it can be.
    const FAMILY_DISPATCHES: &str = "verb = 'dispatched' AND instr(?3 || '/', job || '/') = 1";
    let (acts, job) = match subject {
        Some(Subject::Node(..)) => (NODE_ACTS.to_owned(), ""),
        Some(Subject::Job(key)) => (format!("{JOB_ACTS} OR {FAMILY_DISPATCHES}"), &*key.id),
        _ => (format!("{NODE_ACTS} OR {JOB_ACTS} OR verb = 'dispatched'"), ""),
    };
    each_where(conn, entries, &format!("{GAPS} OR {acts}"), job, visit)
}

/// The `condition` can use `job` as the parameter `?3`. No lock is held while `visit` runs.
fn each_where(
    conn: &Connection,
    entries: RangeInclusive<Index>,
    condition: &str,
    job: &str,
    visit: &mut dyn FnMut(Act),
) -> Result<()> {
    // SQLite refuses a parameter that the statement does not mention.
    let condition = format!("idx BETWEEN ?1 AND ?2 AND ?3 NOT NULL AND ({condition})");
    sql::each_page(conn, "event", entries, 4096, &mut |first, last| {
        for row in select(conn, "event", &condition, values![first, last, job])? {
            visit(row.act);
        }
        Ok(())
    })
}

/// The index, the time and the kind of an act.
pub(crate) struct JobEvent {
    pub index: Index,
    pub time: Option<EntryTime>,
    pub kind: String,
}

/// Returns the last act at these indexes that gave the job itself another specification.
pub(crate) fn last_change_of_spec(
    conn: &Connection,
    job: &JobKey,
    indexes: RangeInclusive<Index>,
) -> Result<Option<JobEvent>> {
    let kinds = ["registered", "updated", "scaled", "started", "reverted", kind::OLDER];
    // An object with a slash in its ID is a child of the job.
    last_of_job(conn, job, indexes, &kinds, "instr(coalesce(object, ''), '/') = 0")
}

/// Returns the last act at these indexes that removed the job, or brought it back.
pub(crate) fn last_removal_or_return(
    conn: &Connection,
    job: &JobKey,
    indexes: RangeInclusive<Index>,
) -> Result<Option<JobEvent>> {
    last_of_job(conn, job, indexes, &[kind::PURGED, kind::COLLECTED, kind::UNDONE, kind::RESTORED], "object IS NULL")
}

fn last_of_job(
    conn: &Connection,
    job: &JobKey,
    indexes: RangeInclusive<Index>,
    kinds: &[&str],
    condition: &str,
) -> Result<Option<JobEvent>> {
    let sql = format!(
        "SELECT idx, time, kind FROM event
          WHERE idx BETWEEN ? AND ? AND namespace = ? AND job = ? AND kind IN (SELECT value FROM json_each(?))
            AND {condition}
          ORDER BY idx DESC, id DESC LIMIT 1"
    );
    let kinds = json_list(kinds.iter().copied());
    conn.first_row(&sql, values![indexes.start(), indexes.end(), job.namespace, job.id, kinds], |row| {
        let time = row.time_at(1)?.map(|time| EntryTime { time, time_from: None });
        Ok(JobEvent { index: row.index_at(0)?, time, kind: row.get(2)? })
    })
}
