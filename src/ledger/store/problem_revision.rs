//! Reads and writes the table `problem_revision`. A *revision* is a problem as the doctor described it after one entry.
//!
//! The facts of a problem can change at every entry, so a row holds a compressed *block* of many revisions.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use rusqlite::{Connection, Result, Row};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::sql::{CachedQueries, insert, json_list, values};
use super::stored_json;
use crate::doctor::{ProblemRecord, ProblemRevision, RunningCounts};
use crate::types::Index;

/// A block has at most this many revisions, because a recorder rewrites the last block of a problem at each commit.
const PER_BLOCK: usize = 256;

/// Identifies one problem, as one run knew it.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct BlockKey<'p> {
    object: &'p str,
    /// This is `outage`, or the name of the check.
    check: &'p str,
    namespace: Option<&'p str>,
    since: Index,
}

impl<'p> BlockKey<'p> {
    fn of(problem @ ProblemRecord { object, namespace, since, .. }: &'p ProblemRecord) -> Self {
        BlockKey {
            object,
            check: if problem.links.facts.is_some() { problem.topic() } else { problem.check.name() },
            namespace: namespace.as_deref(),
            since: since.index,
        }
    }
}

/// A revision as a block has it.
#[derive(Serialize, Deserialize)]
struct StoredRevision<P> {
    at: Index,
    /// This is `None` if the revision before it in the block has the same description.
    #[serde(skip_serializing_if = "Option::is_none")]
    problem: Option<P>,
    #[serde(skip_serializing_if = "Option::is_none")]
    counts: Option<RunningCounts>,
}

/// Adds revisions, which are in order, at entries that have none. With `fills_blocks`, they first fill up each
/// problem's last block, which must be decoded and written again.
pub(crate) fn add(conn: &Connection, revisions: &[ProblemRevision], fills_blocks: bool) -> Result<()> {
    let mut by_problem: BTreeMap<BlockKey<'_>, Vec<ProblemRevision>> = BTreeMap::new();
    for revision in revisions {
        by_problem.entry(BlockKey::of(&revision.description)).or_default().push(revision.clone());
    }
    for (key, mut revisions) in by_problem {
        if fills_blocks && let Some(first) = revisions.first() {
            let earlier = take_unfilled_block(conn, &key, first.at)?;
            revisions.splice(0..0, earlier);
        }
        for block in revisions.chunks(PER_BLOCK) {
            insert_block(conn, block)?;
        }
    }
    Ok(())
}

/// Deletes a problem's last block up to the entry `at` if it has room left, and returns its revisions.
fn take_unfilled_block(conn: &Connection, key: &BlockKey<'_>, at: Index) -> Result<Vec<ProblemRevision>> {
    let sql = "DELETE FROM problem_revision WHERE revisions < ?5 AND since_idx = ?4 AND id = (
                   SELECT id FROM problem_revision
                    WHERE object = ?1 AND check_name = ?2 AND namespace IS ?3 AND idx <= ?6
                    ORDER BY idx DESC, id DESC LIMIT 1)
               RETURNING block";
    let blocks = conn.rows(sql, values![key.object, key.check, key.namespace, key.since, PER_BLOCK, at], read_block)?;
    Ok(blocks.into_iter().flatten().collect())
}

/// Removes the revisions of the entries from `first` to `last`.
pub(crate) fn remove(conn: &Connection, first: Index, last: Index) -> Result<()> {
    let sql = "DELETE FROM problem_revision WHERE last_idx >= ? AND +idx <= ? RETURNING block";
    for revisions in conn.rows(sql, values![first, last], read_block)? {
        let (earlier, rest) = revisions.split_at(revisions.partition_point(|revision| revision.at < first));
        let (_, later) = rest.split_at(rest.partition_point(|revision| revision.at <= last));
        insert_block(conn, earlier)?;
        insert_block(conn, later)?;
    }
    Ok(())
}

/// Returns a problem as the doctor described it after the entry `at`, or `None` if the doctor had not found it yet.
pub(crate) fn described_at(conn: &Connection, problem: &ProblemRecord, at: Index) -> Result<Option<ProblemRecord>> {
    let Some(earlier) = last_revision(conn, problem, at)? else { return Ok(None) };
    let earlier = earlier.problem();
    if earlier.since != problem.since {
        // Another copy has since shown an earlier start, and the cause and the ID that go with it.
        return Ok(Some(ProblemRecord {
            since: problem.since,
            cause: problem.cause.clone(),
            id: problem.id.clone(),
            ..earlier
        }));
    }
    if earlier.links.facts.is_some() {
        return Ok(Some(ProblemRecord { id: problem.id.clone(), ..earlier }));
    }
    Ok(Some(earlier))
}

/// A run that began later saw a later start of the problem, so a block with a later start counts too, unless another
/// problem begins there. An older schema filed the revisions of an outage under its check of that time, so the blocks
/// of the topic's other checks count last.
fn last_revision(conn: &Connection, problem: &ProblemRecord, at: Index) -> Result<Option<ProblemRevision>> {
    let sql = "WITH same(name) AS (SELECT value FROM json_each(?7) UNION SELECT ?6)
               SELECT block FROM problem_revision r
                WHERE object = ?1 AND check_name IN same AND namespace IS ?3 AND idx BETWEEN ?5 AND ?4
                  AND (since_idx = ?5 OR (since_idx >= ?5 AND check_name IN (?2, ?6) AND NOT EXISTS (
                          SELECT 1 FROM problem
                           WHERE object = ?1 AND check_name IN same AND namespace IS ?3 AND idx = r.since_idx)))
                  AND (check_name IN (?2, ?6) OR ?8)
                ORDER BY check_name IN (?2, ?6) DESC, idx DESC, id DESC LIMIT 1";
    let ProblemRecord { check, namespace, object, since, links, .. } = problem;
    let checks = json_list(problem.checks_of_topic());
    let has_facts = links.facts.is_some();
    let values = values![object, check.name(), namespace, at, since.index, problem.topic(), checks, has_facts];
    let revisions = conn.first_row(sql, values, read_block)?.unwrap_or_default();
    Ok(revisions.into_iter().rfind(|revision| revision.at <= at))
}

/// Does nothing if there are no revisions.
fn insert_block(conn: &Connection, revisions: &[ProblemRevision]) -> Result<()> {
    let stored = without_repeats(revisions).map_err(stored_json::failed)?;
    let Some((first, last)) = revisions.first().zip(stored.last()) else { return Ok(()) };
    let json = stored_json::to_string(&stored).map_err(stored_json::failed)?;
    let key = BlockKey::of(&first.description);
    insert!(conn, "INSERT INTO problem_revision", {
        check_name: key.check,
        namespace: key.namespace,
        object: key.object,
        since_idx: key.since,
        idx: first.at,
        last_idx: last.at,
        revisions: stored.len(),
        block: zstd::bulk::compress(json.as_bytes(), 1).map_err(stored_json::failed)?,
    })
}

fn read_block(row: &Row<'_>) -> Result<Vec<ProblemRevision>> {
    let bytes: Vec<u8> = row.get(0)?;
    decode(&bytes)
        .map_err(|error| rusqlite::Error::FromSqlConversionFailure(0, rusqlite::types::Type::Blob, error.into()))
}

/// Leaves out each description that equals the one before it, and each revision that then says nothing new.
///
/// This compares descriptions as they are stored. A run that continues from a checkpoint lacks their other fields, and
/// so can take an unchanged problem for a revised one.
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
    // The JSON is parsed from text, as in the table `problem`, so that only one parser of problems is compiled.
    let stored: Vec<StoredRevision<Arc<ProblemRecord>>> =
        serde_json::from_str(&io::read_to_string(zstd::Decoder::new(block)?)?)?;
    let mut revisions: Vec<ProblemRevision> = Vec::with_capacity(stored.len());
    for StoredRevision { at, problem, counts } in stored {
        let description = match (problem, revisions.last()) {
            (Some(description), _) => description,
            (None, Some(previous)) => previous.description.clone(),
            (None, None) => return Err(io::Error::other("a block of revisions begins without a problem")),
        };
        revisions.push(ProblemRevision { at, description, counts });
    }
    Ok(revisions)
}
