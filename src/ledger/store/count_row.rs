//! Reads and writes the table `count_row`, which has each change in a parent's counts of children.

use std::collections::BTreeSet;
use std::ops::{ControlFlow, RangeInclusive};
use std::sync::Arc;

use rusqlite::{Connection, Result, Row};

use super::sql::{CachedQueries, ReadColumns, insert, json_list, non_empty, values};
use crate::fsm::id::Word;
use crate::fsm::outcome::CountMove;
use crate::fsm::row::Children;
use crate::types::{Index, JobKey};

/// A row without its parent. It holds until that parent's next row.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct CountRow {
    pub index: Index,
    /// This is `None` if no single child explains the row, as at a snapshot or a reconcile.
    pub moved: Option<MovedChild>,
    /// This is `None` if the counts are unknown, or if the parent has none.
    pub counts: Option<Children>,
}

/// A child that has moved from one counter to another.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct MovedChild {
    pub id: Arc<str>,
    /// The status whose counter lost one. It is empty if none did.
    pub old: Word,
    /// The status whose counter gained one.
    pub new: Word,
}

impl From<&CountMove> for MovedChild {
    fn from(moved: &CountMove) -> Self {
        MovedChild { id: moved.child.id.clone(), old: moved.old.clone(), new: moved.new.clone() }
    }
}

pub(crate) fn insert(conn: &Connection, parent: &JobKey, row: &CountRow) -> Result<()> {
    let moved = row.moved.as_ref();
    insert!(conn, "INSERT INTO count_row", {
        idx: row.index,
        namespace: parent.namespace,
        parent: parent.id,
        child: moved.map(|moved| &moved.id),
        old_status: moved.and_then(|moved| non_empty(moved.old.as_str())),
        new_status: moved.map(|moved| moved.new.as_str()),
        pending: row.counts.map(|counts| counts.pending),
        running: row.counts.map(|counts| counts.running),
        dead: row.counts.map(|counts| counts.dead),
    })
}

/// Returns the rows at these indexes in order, each with its parent.
pub(crate) fn in_range(conn: &Connection, indexes: &RangeInclusive<Index>) -> Result<Vec<(JobKey, CountRow)>> {
    let sql = "SELECT idx, namespace, parent, child, old_status, new_status, pending, running, dead FROM count_row
                WHERE idx BETWEEN ? AND ? ORDER BY idx, id";
    conn.rows(sql, values![indexes.start(), indexes.end()], read)
}

/// Visits the rows up to the index `last` in order. It skips the parents whose IDs are not among these.
pub(crate) fn each_of_parents(
    conn: &Connection,
    parents: &[JobKey],
    last: Index,
    mut visit: impl FnMut(JobKey, CountRow) -> Result<()>,
) -> Result<()> {
    let sql = "SELECT idx, namespace, parent, child, old_status, new_status, pending, running, dead FROM count_row
                WHERE idx <= ? AND parent IN (SELECT value FROM json_each(?)) ORDER BY idx, id";
    let ids = json_list(parents.iter().map(|parent| &*parent.id));
    conn.each_row(sql, values![last, ids], |row| {
        let (parent, row) = read(row)?;
        visit(parent, row).map(ControlFlow::Continue)
    })
}

fn read(row: &Row<'_>) -> Result<(JobKey, CountRow)> {
    let moved = match row.get(3)? {
        Some(id) => Some(MovedChild { id, old: Word::new(row.text_at(4)?), new: Word::new(row.text_at(5)?) }),
        None => None,
    };
    Ok((row.job_at(1)?, CountRow { index: row.index_at(0)?, moved, counts: row.children_at(6)? }))
}

pub(crate) fn has_any(conn: &Connection, indexes: RangeInclusive<Index>) -> Result<bool> {
    conn.has("SELECT 1 FROM count_row WHERE idx BETWEEN ? AND ?", values![indexes.start(), indexes.end()])
}

/// Returns the jobs that count children at the index `at`.
pub(crate) fn parents_at(conn: &Connection, at: Index) -> Result<BTreeSet<JobKey>> {
    let sql = "SELECT namespace, parent FROM (SELECT namespace, parent, pending, max(id) FROM count_row
                                               WHERE idx <= ? GROUP BY namespace, parent)
                WHERE pending NOT NULL";
    Ok(conn.rows(sql, values![at], |row| row.job_at(0))?.into_iter().collect())
}

pub(crate) fn delete(conn: &Connection, indexes: RangeInclusive<Index>) -> Result<()> {
    conn.run("DELETE FROM count_row WHERE idx BETWEEN ? AND ?", values![indexes.start(), indexes.end()])
}

/// Moves the rows after the index `last` back to the index `to`.
pub(crate) fn move_back(conn: &Connection, last: Index, to: Index) -> Result<()> {
    conn.run("UPDATE count_row SET idx = ? WHERE idx > ?", values![to, last])
}
