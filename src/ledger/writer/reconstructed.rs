//! Saves the counts that were reconstructed for entries without a state.
//!
//! Such rows go into the same tables as all others. They belong to entries whose outcome is `unknown`, so a later run
//! that can replay those entries replaces them. A run that can only reconstruct them adds what the ledger lacks.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use rusqlite::{Connection, Result as Sqlite, Row};

use super::count_rows::{CountRow, CountRows, MovedChild};
use super::entries::shares_entry;
use super::rules::RulesFit;
use super::run::Run;
use super::states::insert_count;
use super::unreplayed;
use crate::fsm::id::Word;
use crate::fsm::outcome::CountMove;
use crate::fsm::row::Children;
use crate::ledger::reader::gaps::state_before;
use crate::ledger::sql::{CachedQueries, index, indexes, insert, int};
use crate::query::questions::timeline::JobView;
use crate::replay::Replay;
use crate::replay::reconstruct::{AnchoredJob, CountAnchor, CountedEntry, CountedRange};
use crate::types::{Index, JobKey};

/// Returns the ledger's last state before the replay's base, if the log continues from it.
pub(super) fn count_anchor(run: &Run<'_>, replay: &Replay) -> Sqlite<Option<CountAnchor>> {
    let conn = run.conn();
    let base = replay.base.index();
    let index = state_before(conn, base)?;
    if run.rules.fit == RulesFit::Other || index == base {
        return Ok(None);
    }
    if !shares_entry(conn, index, replay)? && !is_continued_by(conn, index, replay)? {
        return Ok(None);
    }
    let sql = "SELECT * FROM (
                   SELECT namespace, job, parent, status, pending, running, dead, max(id) FROM job_row
                    WHERE idx <= ?1 AND idx >= (SELECT max(idx) FROM snapshot WHERE idx <= ?1 AND role != 'agrees')
                    GROUP BY namespace, job)
                WHERE status NOT NULL";
    let jobs = conn.rows(sql, [int(index.0)], anchored_job)?;
    Ok(Some(CountAnchor { index, jobs: jobs.into_iter().collect() }))
}

/// Returns true if the leader that wrote the ledger's entry at `last` also wrote the next one in the log.
fn is_continued_by(conn: &Connection, last: Index, replay: &Replay) -> Sqlite<bool> {
    let first = replay.evidence.window.terms.first().filter(|span| span.first_index == last.next());
    let Some(first) = first else { return Ok(false) };
    conn.has("SELECT 1 FROM entry WHERE idx = ? AND term = ?", [int(last.0), int(first.term.0)])
}

/// Adds what the ranges show of the entries up to `last` that have no state. Returns the first index that has
/// gained rows.
pub(super) fn write(conn: &Connection, counted_ranges: &[&CountedRange], last: Index) -> Sqlite<Option<Index>> {
    let Some((first, end)) = counted_ranges.first().zip(counted_ranges.last()) else { return Ok(None) };
    let counts = CountRows::reconstructed(counted_ranges);
    let mut first_changed = None;
    let known = state_before(conn, first.start.index)?;
    for range in unreplayed::ranges(conn, known, end.end.index.next().min(last))? {
        let has_new_counts = add_counts(conn, &counts, &range)?;
        if add_jobs(conn, counted_ranges, &range)? || has_new_counts {
            first_changed.get_or_insert(*range.start());
        }
    }
    Ok(first_changed)
}

/// The reconstructed counts of a range into which a run is about to put states. They go on where those states end.
pub(super) struct DisplacedCounts {
    pub range: RangeInclusive<Index>,
    rows: CountRows,
}

impl DisplacedCounts {
    /// The ledger must have no state at `at`.
    pub fn around(run: &Run<'_>, at: Index) -> Sqlite<Self> {
        let conn = run.conn();
        let next_state = conn.find_index("SELECT min(idx) FROM snapshot WHERE idx > ?", indexes([at]))?;
        let range = state_before(conn, at)?.next()..=next_state.map_or(run.ranges.last_known().next(), Index::prev);
        Ok(DisplacedCounts { rows: read_counts(conn, &range)?, range })
    }

    /// Writes the counts again wherever the ledger still has no state. Returns true if it has added a row.
    pub fn put_back(self, conn: &Connection) -> Sqlite<bool> {
        let mut has_changed = false;
        for range in unreplayed::ranges(conn, self.range.start().prev(), *self.range.end())? {
            has_changed |= add_counts(conn, &self.rows, &range)?;
        }
        Ok(has_changed)
    }
}

/// Returns true if the ledger has gained a row. The range must follow a state.
fn add_counts(conn: &Connection, found: &CountRows, range: &RangeInclusive<Index>) -> Sqlite<bool> {
    let stored = read_counts(conn, range)?;
    let merged = stored.merged_with(found.within(range));
    if merged == stored {
        return Ok(false);
    }
    conn.run("DELETE FROM count_row WHERE idx BETWEEN ? AND ?", indexes([*range.start(), *range.end()]))?;
    let mut rows: Vec<_> =
        merged.0.iter().flat_map(|(parent, rows)| rows.iter().map(move |row| (parent, row))).collect();
    rows.sort_by_key(|(_, row)| row.index);
    for (parent, row) in rows {
        insert_count(conn, row.index, parent, row.moved.as_ref(), row.counts)?;
    }
    Ok(true)
}

fn read_counts(conn: &Connection, range: &RangeInclusive<Index>) -> Sqlite<CountRows> {
    let mut rows = CountRows::default();
    let sql = "SELECT * FROM count_row WHERE idx BETWEEN ? AND ? ORDER BY idx, id";
    conn.rows(sql, indexes([*range.start(), *range.end()]), |row| {
        let status = |column| row.get::<_, Option<String>>(column).map(|status| Word::new(&status.unwrap_or_default()));
        let moved = match row.get("child")? {
            Some(id) => Some(MovedChild { id, old: status("old_status")?, new: status("new_status")? }),
            None => None,
        };
        let parent = JobKey::new(row.get_ref("namespace")?.as_str()?, row.get_ref("parent")?.as_str()?);
        rows.push(&parent, CountRow { index: index(row.get("idx")?), moved, counts: children_in(row)? });
        Ok(())
    })?;
    Ok(rows)
}

/// Adds the changes of jobs that the ledger lacks in a range, and returns true if there are any.
fn add_jobs(conn: &Connection, ranges: &[&CountedRange], range: &RangeInclusive<Index>) -> Sqlite<bool> {
    let sql = "SELECT idx, namespace, job FROM job_row WHERE idx BETWEEN ? AND ?";
    let stored: BTreeSet<_> = conn
        .rows(sql, indexes([*range.start(), *range.end()]), |row| {
            Ok((index(row.get(0)?), JobKey::new(row.get_ref(1)?.as_str()?, row.get_ref(2)?.as_str()?)))
        })?
        .into_iter()
        .collect();
    let mut has_changed = false;
    let earlier = ranges.partition_point(|counted| counted.end.index < *range.start());
    for counted in ranges.iter().skip(earlier).take_while(|counted| counted.start.index < *range.end()) {
        for row in job_rows(counted, range) {
            if !stored.contains(&(row.index, row.key.clone())) {
                row.insert(conn)?;
                has_changed = true;
            }
        }
    }
    Ok(has_changed)
}

fn job_rows<'s>(counted: &'s CountedRange, range: &RangeInclusive<Index>) -> Vec<ReconstructedRow<'s>> {
    let follows_gap = *range.start() <= counted.start.index;
    let mut listed_jobs = BTreeSet::new();
    let mut rows = Vec::new();
    for (&index, entry) in counted.entries.range(range.clone()) {
        for (key, job) in entry.changed_jobs() {
            let row = ReconstructedRow { index, key, parent: job.parent, view: job.view, is_from_entry: true };
            // The view v_negative takes a child without an earlier row for a new one.
            if listed_jobs.insert(key)
                && follows_gap
                && takes_count_below_zero(key, entry)
                && let Some(status) = job.status_before.word()
            {
                let view = Some(JobView { status: status.clone(), children: None, groups: Some(Vec::new()) });
                rows.push(ReconstructedRow { index: index.prev(), view, is_from_entry: false, ..row });
            }
            rows.push(row);
        }
    }
    rows
}

fn children_in(row: &Row<'_>) -> Sqlite<Option<Children>> {
    let Some(pending) = row.get("pending")? else { return Ok(None) };
    Ok(Some(Children { pending, running: row.get("running")?, dead: row.get("dead")? }))
}

fn anchored_job(row: &Row<'_>) -> Sqlite<(JobKey, AnchoredJob)> {
    let namespace = row.get_ref("namespace")?.as_str()?;
    let parent = row.get_ref("parent")?.as_str_or_null()?.map(|parent| JobKey::new(namespace, parent));
    let children = children_in(row)?;
    let job = AnchoredJob { parent, status: Word::new(row.get_ref("status")?.as_str()?), children };
    Ok((JobKey::new(namespace, row.get_ref("job")?.as_str()?), job))
}

fn takes_count_below_zero(child: &JobKey, entry: &CountedEntry) -> bool {
    let mut negative = entry.parents.values().filter(|step| step.moves.iter().any(CountMove::is_below_zero));
    negative.any(|step| step.moves.iter().any(|moved| moved.child == *child))
}

/// A row of `job_row` without the type, the version and the groups, which are unknown.
struct ReconstructedRow<'r> {
    index: Index,
    key: &'r JobKey,
    parent: Option<&'r JobKey>,
    view: Option<JobView>,
    is_from_entry: bool,
}

impl ReconstructedRow<'_> {
    fn insert(&self, conn: &Connection) -> Sqlite<usize> {
        let view = self.view.as_ref();
        let children = view.and_then(|view| view.children);
        insert!(conn, "INSERT INTO job_row", {
            idx: int(self.index.0),
            namespace: self.key.namespace,
            job: self.key.id,
            parent: view.and(self.parent).map(|parent| &parent.id),
            status: view.map(|view| view.status.as_str()),
            pending: children.map(|children| children.pending),
            running: children.map(|children| children.running),
            dead: children.map(|children| children.dead),
            groups: view.and(Some("{}")),
            from_snapshot: !self.is_from_entry,
        })
    }
}
