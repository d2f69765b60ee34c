//! The revisions of problems. The facts of a problem can change at every entry, so they are stored in compressed blocks.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use rusqlite::{Connection, Result, Row, params};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::sql::{CachedQueries, indexes, int};
use super::stored_json;
use crate::doctor::{ProblemRecord, ProblemRevision, RunningCounts};
use crate::types::Index;

/// A recorder rewrites the last block of a problem at each commit.
const PER_BLOCK: usize = 256;

/// One problem, as one run knew it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct BlockKey<'p> {
    object: &'p str,
    /// `outage`, or the name of the check.
    check: &'p str,
    namespace: Option<&'p str>,
    since: i64,
}

impl<'p> BlockKey<'p> {
    fn of(problem @ ProblemRecord { object, namespace, since, .. }: &'p ProblemRecord) -> Self {
        BlockKey {
            object,
            check: if problem.links.facts.is_some() { problem.topic() } else { problem.check.name() },
            namespace: namespace.as_deref(),
            since: int(since.index.0),
        }
    }
}

/// A revision as a block has it.
#[derive(Serialize, Deserialize)]
struct StoredRevision<P> {
    at: Index,
    /// `None` if the revision before it in the block has the same description.
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<P>,
    #[serde(skip_serializing_if = "Option::is_none")]
    counts: Option<RunningCounts>,
}

/// Adds revisions, which are in order, at entries that have none. With `fills_blocks`, they first fill up each
/// problem's last block, which must be decoded and written again.
pub(super) fn add(
    conn: &Connection,
    revisions: impl IntoIterator<Item = ProblemRevision>,
    fills_blocks: bool,
) -> Result<()> {
    let revisions: Vec<_> = revisions.into_iter().collect();
    let mut by_problem: BTreeMap<BlockKey<'_>, Vec<ProblemRevision>> = BTreeMap::new();
    for one in &revisions {
        by_problem.entry(BlockKey::of(&one.description)).or_default().push(one.clone());
    }
    for (key, mut list) in by_problem {
        let take_last = "DELETE FROM problem_revision WHERE revisions < ?5 AND since_idx = ?4 AND id = (
                             SELECT id FROM problem_revision
                              WHERE object = ?1 AND check_name = ?2 AND namespace IS ?3 AND idx <= ?6
                              ORDER BY idx DESC, id DESC LIMIT 1)
                         RETURNING block";
        let first = list.first().map(|first| int(first.at.0));
        let values = params![key.object, key.check, key.namespace, key.since, int(PER_BLOCK as u64), first];
        if fills_blocks {
            list.splice(0..0, conn.rows(take_last, values, block)?.into_iter().flatten());
        }
        list.chunks(PER_BLOCK).try_for_each(|revisions| insert(conn, revisions))?;
    }
    Ok(())
}

/// Removes those of the entries from `first` to `last`.
pub(super) fn remove(conn: &Connection, first: Index, last: Index) -> Result<()> {
    let sql = "DELETE FROM problem_revision WHERE last_idx >= ? AND +idx <= ? RETURNING block";
    for revisions in conn.rows(sql, indexes([first, last]), block)? {
        let (earlier, rest) = revisions.split_at(revisions.partition_point(|revision| revision.at < first));
        insert(conn, earlier)?;
        insert(conn, rest.split_at(rest.partition_point(|revision| revision.at <= last)).1)?;
    }
    Ok(())
}

/// A problem as the doctor described it after an entry; `None` if the doctor had not found it yet.
pub(super) fn of(conn: &Connection, problem: &ProblemRecord, at: Index) -> Result<Option<ProblemRecord>> {
    // A run that began later saw a later start. Another problem's revisions have that problem's start.
    // An older schema filed the revisions of an outage under the check of that time.
    let sql = "WITH same(name) AS (SELECT value FROM json_each(?7) UNION SELECT ?6)
               SELECT block FROM problem_revision r
                WHERE object = ?1 AND check_name IN same AND namespace IS ?3 AND idx BETWEEN ?5 AND ?4
                  AND (since_idx = ?5 OR (since_idx >= ?5 AND check_name IN (?2, ?6) AND NOT EXISTS (
                          SELECT 1 FROM problem
                           WHERE object = ?1 AND check_name IN same AND namespace IS ?3 AND idx = r.since_idx)))
                  AND (check_name IN (?2, ?6) OR ?8)
                ORDER BY check_name IN (?2, ?6) DESC, idx DESC, id DESC LIMIT 1";
    let ProblemRecord { check, namespace, object, since, links, .. } = problem;
    let checks = serde_json::Value::from(problem.checks_of_topic()).to_string();
    let at_idx = int(at.0);
    let since_idx = int(since.index.0);
    let values =
        params![object, check.name(), namespace, at_idx, since_idx, problem.topic(), checks, links.facts.is_some()];
    let blocks = conn.rows(sql, values, block)?;
    let then = blocks.into_iter().flatten().rfind(|revision| revision.at <= at).map(|revision| revision.problem());
    let Some(then) = then else { return Ok(None) };
    Ok(Some(if then.since != *since {
        ProblemRecord { since: *since, cause: problem.cause.clone(), id: problem.id.clone(), ..then }
    } else if then.links.facts.is_some() {
        ProblemRecord { id: problem.id.clone(), ..then }
    } else {
        then
    }))
}

fn insert(conn: &Connection, revisions: &[ProblemRevision]) -> Result<()> {
    let failed = |error: io::Error| rusqlite::Error::ToSqlConversionFailure(error.into());
    let stored = without_repeats(revisions).map_err(failed)?;
    let Some((first, last)) = revisions.first().zip(stored.last()) else { return Ok(()) };
    let block =
        stored_json::to_string(&stored).and_then(|json| zstd::bulk::compress(json.as_bytes(), 1)).map_err(failed)?;
    let BlockKey { object, check, namespace, since } = BlockKey::of(&first.description);
    let count = stored.len() as u64;
    let values = params![check, namespace, object, since, int(first.at.0), int(last.at.0), int(count), block];
    conn.run("INSERT INTO problem_revision VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?)", values).map(drop)
}

fn block(row: &Row<'_>) -> Result<Vec<ProblemRevision>> {
    let bytes: Vec<u8> = row.get(0)?;
    decode(&bytes)
        .map_err(|error| rusqlite::Error::FromSqlConversionFailure(0, rusqlite::types::Type::Blob, error.into()))
}

/// Compares descriptions as they are stored. A run that continues from a checkpoint lacks their other fields, and so
/// can take an unchanged problem for a revised one.
fn without_repeats(revisions: &[ProblemRevision]) -> io::Result<Vec<StoredRevision<Box<RawValue>>>> {
    let mut stored = Vec::with_capacity(revisions.len());
    let mut previous: Option<&ProblemRevision> = None;
    let mut previous_json = String::new();
    for revision @ ProblemRevision { at, description, counts } in revisions {
        let mut problem = None;
        if previous.is_none_or(|previous| !Arc::ptr_eq(&previous.description, description)) {
            let json = stored_json::to_string(description)?;
            if json != previous_json {
                previous_json.clone_from(&json);
                problem = Some(RawValue::from_string(json)?);
            }
        }
        if problem.is_some() || previous.is_some_and(|previous| previous.counts != *counts) {
            stored.push(StoredRevision { at: *at, problem, counts: *counts });
        }
        previous = Some(revision);
    }
    Ok(stored)
}

fn decode(block: &[u8]) -> io::Result<Vec<ProblemRevision>> {
    // From text, as in the table `problem`, so that one parser of problems is compiled.
    let stored: Vec<StoredRevision<Arc<ProblemRecord>>> =
        serde_json::from_str(&io::read_to_string(zstd::Decoder::new(block)?)?)?;
    let mut revisions: Vec<ProblemRevision> = Vec::with_capacity(stored.len());
    for StoredRevision { at, problem, counts } in stored {
        let description = match (problem, revisions.last()) {
            (Some(own), _) => own,
            (None, Some(previous)) => previous.description.clone(),
            (None, None) => return Err(io::Error::other("a block of revisions begins without a problem")),
        };
        revisions.push(ProblemRevision { at, description, counts });
    }
    Ok(revisions)
}
