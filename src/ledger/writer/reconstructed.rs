//! Saves the counts that were *reconstructed*, which means worked out from entries for which the run had no state.
//!
//! Such rows go into the same tables as all others. They belong to entries whose outcome is `unknown`, so a later run
//! that can replay those entries replaces them. A run that can only reconstruct them adds what the ledger lacks.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use rusqlite::{Connection, Result as Sqlite};

use super::count_rows::CountRows;
use super::entries::shares_entry;
use super::rules::RulesFit;
use super::run::Run;
use crate::fsm::outcome::CountMove;
use crate::ledger::store;
use crate::ledger::store::job_row::{JobRow, JobValues};
use crate::query::questions::timeline::JobView;
use crate::replay::Replay;
use crate::replay::reconstruct::{AnchoredJob, CountAnchor, CountedEntry, CountedRange};
use crate::types::{Index, JobKey};

/// Returns the jobs in the ledger's last state before the replay's base, if the log continues from that state. The
/// reconstruction can then begin with known counts.
pub(super) fn count_anchor(run: &Run<'_>, replay: &Replay) -> Sqlite<Option<CountAnchor>> {
    let conn = run.conn();
    let base = replay.base.index();
    let index = store::states::before(conn, base)?;
    if run.rules.fit == RulesFit::Other || index == base {
        return Ok(None);
    }
    if !shares_entry(conn, index, replay)? && !is_continued_by(conn, index, replay)? {
        return Ok(None);
    }
    let jobs = store::job_row::in_known_state(conn, index)?.into_iter().filter_map(anchored_job);
    Ok(Some(CountAnchor { index, jobs: jobs.collect() }))
}

fn anchored_job(row: JobRow) -> Option<(JobKey, AnchoredJob)> {
    let JobValues { parent, view, .. } = row.values?;
    let parent = parent.map(|id| JobKey::new(row.job.namespace.clone(), id));
    Some((row.job, AnchoredJob { parent, status: view.status, children: view.children }))
}

/// Returns true if the leader that wrote the ledger's entry at `last` also wrote the next one in the log.
fn is_continued_by(conn: &Connection, last: Index, replay: &Replay) -> Sqlite<bool> {
    let first = replay.evidence.window.terms.first().filter(|span| span.first_index == last.next());
    let Some(first) = first else { return Ok(false) };
    Ok(store::entry::get(conn, last)?.is_some_and(|entry| entry.term == first.term))
}

/// Adds what the ranges show of the entries up to `last` that have no state. Returns the first index that has
/// gained rows.
pub(super) fn write(conn: &Connection, counted_ranges: &[&CountedRange], last: Index) -> Sqlite<Option<Index>> {
    let Some((first, end)) = counted_ranges.first().zip(counted_ranges.last()) else { return Ok(None) };
    let counts = CountRows::reconstructed(counted_ranges);
    let mut first_changed = None;
    let last_state = store::states::before(conn, first.start.index)?;
    for range in store::states::unknown_ranges(conn, last_state, end.end.index.next().min(last))? {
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
    /// Reads the counts of the whole range without a state that includes the index `at`.
    pub fn around(run: &Run<'_>, at: Index) -> Sqlite<Self> {
        let conn = run.conn();
        let next_state = store::states::first_snapshot_from(conn, at.next())?;
        let range =
            store::states::before(conn, at)?.next()..=next_state.map_or(run.ranges.last_known().next(), Index::prev);
        Ok(DisplacedCounts { rows: read_counts(conn, &range)?, range })
    }

    /// Writes the counts again wherever the ledger still has no state. Returns true if it has added a row.
    pub fn put_back(self, conn: &Connection) -> Sqlite<bool> {
        let mut has_changed = false;
        for range in store::states::unknown_ranges(conn, self.range.start().prev(), *self.range.end())? {
            has_changed |= add_counts(conn, &self.rows, &range)?;
        }
        Ok(has_changed)
    }
}

/// Merges counts into the ledger's for a range that follows a state. Returns true if that has changed them.
fn add_counts(conn: &Connection, found: &CountRows, range: &RangeInclusive<Index>) -> Sqlite<bool> {
    let stored = read_counts(conn, range)?;
    let merged = stored.merged_with(found.within(range));
    if merged == stored {
        return Ok(false);
    }
    store::count_row::delete(conn, range.clone())?;
    let mut rows: Vec<_> =
        merged.0.iter().flat_map(|(parent, rows)| rows.iter().map(move |row| (parent, row))).collect();
    rows.sort_by_key(|(_, row)| row.index);
    for (parent, row) in rows {
        store::count_row::insert(conn, parent, row)?;
    }
    Ok(true)
}

fn read_counts(conn: &Connection, range: &RangeInclusive<Index>) -> Sqlite<CountRows> {
    let mut rows = CountRows::default();
    for (parent, row) in store::count_row::in_range(conn, range)? {
        rows.push(&parent, row);
    }
    Ok(rows)
}

/// Adds the changes of jobs that the ledger lacks in a range, and returns true if there are any.
fn add_jobs(conn: &Connection, ranges: &[&CountedRange], range: &RangeInclusive<Index>) -> Sqlite<bool> {
    let stored: BTreeSet<_> =
        store::job_row::in_range(conn, range)?.into_iter().map(|row| (row.index, row.job)).collect();
    let mut has_changed = false;
    let earlier = ranges.partition_point(|counted| counted.end.index < *range.start());
    for counted in ranges.iter().skip(earlier).take_while(|counted| counted.start.index < *range.end()) {
        for row in job_rows(counted, range) {
            if !stored.contains(&(row.index, row.job.clone())) {
                store::job_row::insert(conn, &row)?;
                has_changed = true;
            }
        }
    }
    Ok(has_changed)
}

/// Returns a row for each change of a job that was reconstructed within `range`.
fn job_rows(counted: &CountedRange, range: &RangeInclusive<Index>) -> Vec<JobRow> {
    let follows_gap = *range.start() <= counted.start.index;
    let mut listed_jobs = BTreeSet::new();
    let mut rows = Vec::new();
    for (&index, entry) in counted.entries.range(range.clone()) {
        for (key, job) in entry.changed_jobs() {
            let is_first_row = listed_jobs.insert(key);
            // The view v_negative takes a child without an earlier row for a new one, so its earlier status gets a row.
            if is_first_row
                && follows_gap
                && takes_count_below_zero(key, entry)
                && let Some(status) = job.status_before.word()
            {
                let view = JobView { status: status.clone(), children: None, groups: None };
                rows.push(JobRow {
                    is_from_snapshot: true,
                    ..reconstructed_row(index.prev(), key, job.parent, Some(view))
                });
            }
            rows.push(reconstructed_row(index, key, job.parent, job.view));
        }
    }
    rows
}

/// The row has no type, version or task groups, because those are unknown. Without a `view`, the job is gone.
fn reconstructed_row(index: Index, job: &JobKey, parent: Option<&JobKey>, view: Option<JobView>) -> JobRow {
    let values = view.map(|view| JobValues {
        parent: parent.map(|parent| parent.id.clone()),
        kind: None,
        version: None,
        stop: None,
        view: JobView { groups: Some(Vec::new()), ..view },
    });
    JobRow { index, job: job.clone(), is_from_snapshot: false, version_index: None, values }
}

fn takes_count_below_zero(child: &JobKey, entry: &CountedEntry) -> bool {
    let mut negative = entry.parents.values().filter(|step| step.moves.iter().any(CountMove::is_below_zero));
    negative.any(|step| step.moves.iter().any(|moved| moved.child == *child))
}
