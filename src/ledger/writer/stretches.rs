//! Saves job restarts and shortfalls. Each sums up several entries, so later entries and other copies can revise it.
//!
//! A run replaces a stored stretch only if it has seen all of it. The other stored stretches are parts, to which it
//! joins what it finds. Each commit works out the rows of a job anew, and writes those that differ.

use std::collections::BTreeMap;

use rusqlite::{Result as Sqlite, params};

use super::events::insert_act;
use super::restart_writes;
use super::run::Run;
use crate::acts::{Act, RestartSummary};
use crate::history::SummedUp;
use crate::history::revisions::{SummaryRevision, SummaryRevisions};
use crate::ledger::act_row::{self, ActRow, ActTable};
use crate::ledger::sql::{CachedQueries, stored};
use crate::restarts::RestartStatus;
use crate::types::{Index, JobKey};

#[derive(Default)]
pub(super) struct StretchWriter {
    /// This is `None` until the first commit has read the ledger's stretches.
    jobs: Option<StretchesByJob>,
    /// The stretches that have become final since the last commit.
    settled: Vec<Stretch>,
    /// The last write of `nomad-restart` at the last commit.
    last_write: Option<Index>,
}

type StretchesByJob = BTreeMap<JobKey, JobStretches>;

#[derive(Default)]
struct JobStretches {
    /// What other runs have found, as long as this run can still add to it.
    parts: Vec<Stretch>,
    /// What this run has found, for the next commit.
    found: Vec<Stretch>,
    /// The rows that the next commit can change.
    rows: Vec<StretchRow>,
    /// True if the rows change only when this run finds a stretch, or `nomad-restart` writes.
    is_idle: bool,
}

#[derive(Clone, PartialEq)]
struct Stretch {
    summary: SummedUp,
    /// The entry since which it has had these facts.
    known: Option<Index>,
    /// True if later entries can revise it.
    lasts: bool,
}

struct StretchRow {
    id: i64,
    stretch: Stretch,
}

/// A row that the ledger is to have after the commit.
struct DueRow {
    /// The row that has the same act, if there is one.
    existing: Option<StretchRow>,
    stretch: Stretch,
    can_change: bool,
}

impl StretchWriter {
    /// Takes the stretches that have become final, each once, and saves and removes the superseded `revisions`.
    pub fn settle(&mut self, run: &Run<'_>, settled: Vec<SummedUp>, revisions: &mut SummaryRevisions) -> Sqlite<()> {
        for summary in settled {
            let known = revisions.known_since(&summary.act);
            revisions.forget(&summary.act);
            self.settled.push(Stretch { summary, known, lasts: false });
        }
        let mut superseded = std::mem::take(&mut revisions.superseded);
        superseded.retain(|revision| run.ranges.supplied.contains(revision.superseded));
        if superseded.is_empty() {
            return Ok(());
        }
        // The rest of this run can still remove rows, so they are not kept in memory before the first commit.
        let jobs = match &self.jobs {
            Some(jobs) => jobs,
            None => &read_stored(run, Some(run.ranges.base))?,
        };
        for revision in superseded {
            let mut parts = jobs.get(&job_key(&revision.act)).into_iter().flat_map(|job| &job.parts);
            let own = || SummedUp { act: revision.act.clone(), last: revision.superseded };
            if !parts.any(|part| part.first() <= run.ranges.base && part.summary.overlaps(&own())) {
                insert_revision(run, &revision)?;
            }
        }
        Ok(())
    }

    /// Saves the stretches before a commit. `open` replace those of the last call.
    pub fn write(&mut self, run: &Run<'_>, open: Vec<SummedUp>, revisions: &SummaryRevisions) -> Sqlite<()> {
        let mut found = std::mem::take(&mut self.settled);
        if !run.has_changes() {
            return Ok(());
        }
        for summary in open {
            found.push(Stretch { known: revisions.known_since(&summary.act), summary, lasts: true });
        }
        found.retain(|found| found.summary.last <= run.ranges.end && !run.ranges.is_undone(found.summary.last));
        let mut jobs = self.jobs.take().map_or_else(|| read_stored(run, None), Ok)?;
        for stretch in found {
            jobs.entry(job_key(&stretch.summary.act)).or_default().found.push(stretch);
        }
        let mut due = Vec::new();
        let last_write = restart_writes::last_write(run.conn())?;
        let has_new_write = std::mem::replace(&mut self.last_write, last_write) != last_write;
        for job in jobs.values_mut().filter(|job| !job.is_idle || !job.found.is_empty() || has_new_write) {
            due.extend(job.take_due_rows(run)?);
        }
        // The IDs of the rows must not depend on when each stretch was settled.
        due.sort_by_key(|row| (row.stretch.first(), row.stretch.summary.last));
        for row in due {
            let id = row.save(run)?;
            if row.can_change {
                let job = jobs.entry(job_key(&row.stretch.summary.act)).or_default();
                job.rows.push(StretchRow { id, stretch: row.stretch });
            }
        }
        jobs.retain(|_, job| !job.rows.is_empty());
        self.jobs = Some(jobs);
        Ok(())
    }
}

impl JobStretches {
    /// Returns the rows that the job is to have, and deletes its other rows.
    fn take_due_rows(&mut self, run: &Run<'_>) -> Sqlite<Vec<DueRow>> {
        let mut found = std::mem::take(&mut self.found);
        self.parts.retain(|part| !part.is_replaced(run, &found));
        let is_touched = |part: &Stretch| found.iter().any(|found| part.summary.is_same_stretch(&found.summary));
        let parts_can_change = self.parts.iter().any(|part| part.can_grow(run) || is_touched(part));
        found.retain(|own| !self.parts.iter().any(|part| part.is_within(run) && part.summary.repeats(&own.summary)));
        let ranges = &run.ranges;
        for part in self.parts.iter_mut().filter(|part| !part.is_within(run)) {
            part.apply_stored_writes(run, ranges.is_past_ledger(ranges.end))?;
        }
        for own in &mut found {
            own.apply_stored_writes(run, !ranges.reaches_ledger_end(ranges.end))?;
        }
        let mut restarts = self.parts.iter().filter_map(|part| part.summary.restart());
        self.is_idle = found.is_empty()
            && ranges.is_past_ledger(ranges.end)
            && !restarts.any(|restart| restart.has_status(RestartStatus::Running));
        // A settled stretch comes only once, so its part keeps it. An open one comes again with every commit.
        join_to_parts(run, &mut self.parts, &mut found, |found| !found.lasts)?;
        let mut joined = self.parts.clone();
        join_to_parts(run, &mut joined, &mut found, |found| found.lasts)?;

        let due_row = |stretch, can_change| DueRow { existing: None, stretch, can_change };
        let mut due = Vec::from_iter(joined.into_iter().map(|stretch| due_row(stretch, parts_can_change)));
        due.extend(found.into_iter().map(|stretch| DueRow { can_change: stretch.lasts, existing: None, stretch }));
        if !self.parts.is_empty() {
            remove_covered_shortfalls(&mut due);
        }
        for old in assign_existing(&mut due, std::mem::take(&mut self.rows)) {
            let is_part = self.parts.iter().any(|part| part.first() == old.stretch.first());
            let successor = due.iter().find(|row| is_part && row.stretch.first() == old.stretch.first());
            old.remove(run, successor.and_then(|row| row.stretch.known))?;
        }
        if !parts_can_change {
            self.parts.clear();
        }
        Ok(due)
    }
}

/// Removes the shortfalls that began during a restart.
fn remove_covered_shortfalls(due: &mut Vec<DueRow>) {
    let summaries = due.iter().map(|row| &row.stretch.summary);
    let mut restarts = Vec::from_iter(summaries.filter(|summary| summary.restart().is_some()).cloned());
    restarts.sort_by_key(|restart| restart.act.index());
    // Once no restart lies within an earlier one, the last to begin before a shortfall is also the last to end.
    restarts.dedup_by(|later, earlier| later.last <= earlier.last);
    due.retain(|row| {
        let begun = restarts.partition_point(|restart| restart.act.index() <= row.stretch.first());
        !restarts[..begun].last().is_some_and(|restart| restart.covers_shortfall(&row.stretch.summary))
    });
}

/// Gives each stored row to a due row with the same act, and returns the stored rows that are left.
fn assign_existing(due: &mut [DueRow], rows: Vec<StretchRow>) -> Vec<StretchRow> {
    let mut by_first: BTreeMap<Index, Vec<&mut DueRow>> = BTreeMap::new();
    for row in due {
        by_first.entry(row.stretch.first()).or_default().push(row);
    }
    let mut left = Vec::new();
    for old in rows {
        let mut candidates = by_first.get_mut(&old.stretch.first()).into_iter().flatten();
        match candidates.find(|row| row.existing.is_none() && row.stretch.summary.act == old.stretch.summary.act) {
            Some(row) => row.existing = Some(old),
            None => left.push(old),
        }
    }
    left
}

/// Moves each `chosen` stretch out of `found` if it belongs to some of the parts, which then become one.
fn join_to_parts(
    run: &Run<'_>,
    parts: &mut Vec<Stretch>,
    found: &mut Vec<Stretch>,
    chosen: fn(&Stretch) -> bool,
) -> Sqlite<()> {
    for own in std::mem::take(found) {
        let is_same =
            |part: &mut Stretch| chosen(&own) && !part.is_within(run) && part.summary.is_same_stretch(&own.summary);
        let same = Vec::from_iter(parts.extract_if(.., is_same));
        if same.is_empty() {
            found.push(own);
            continue;
        }
        let mut whole = same.iter().fold(own, |whole, part| part.joined(&whole));
        whole.apply_stored_writes(run, false)?;
        parts.push(whole);
    }
    Ok(())
}

impl Stretch {
    fn first(&self) -> Index {
        self.summary.act.index()
    }

    fn joined(&self, other: &Stretch) -> Stretch {
        let summary = self.summary.joined(&other.summary);
        match [self, other].into_iter().find(|part| part.summary.act == summary.act) {
            Some(part) => Stretch { summary, ..*part },
            None => {
                let lasts = if self.summary.last > other.summary.last { self.lasts } else { other.lasts };
                Stretch { summary, known: self.known.max(other.known), lasts }
            }
        }
    }

    /// Returns true if this run has seen all of a stored stretch, and knows it better.
    fn is_replaced(&self, run: &Run<'_>, found: &[Stretch]) -> bool {
        let ranges = &run.ranges;
        let first_supplied = ranges.supplied.first_after(self.first());
        let overlapping =
            || found.iter().filter(|own| self.summary.overlaps(&own.summary) && !ranges.is_past_ledger(own.first()));
        let is_unchanged =
            |own: &Stretch| own.lasts && own.summary.last == self.summary.last && own.summary.repeats(&self.summary);
        let is_outdated = || self.lasts && overlapping().next().is_some() && !overlapping().any(is_unchanged);
        let has_new_entries = || first_supplied.is_some() && overlapping().any(|own| first_supplied <= own.known);
        self.is_within(run) && (ranges.supplied.contains(self.first()) || is_outdated() || has_new_entries())
    }

    /// Returns true if the run has replayed all entries of a stored stretch.
    fn is_within(&self, run: &Run<'_>) -> bool {
        let first_write = self.summary.restart().and_then(RestartSummary::first_write);
        first_write.unwrap_or(self.first()) > run.ranges.base && self.summary.last <= run.ranges.end
    }

    fn can_grow(&self, run: &Run<'_>) -> bool {
        self.known.max(Some(self.summary.last)) >= Some(run.ranges.end)
            || self.summary.restart().is_some_and(RestartSummary::may_go_on)
    }

    /// Corrects a restart by what other runs have seen. `is_cut_off` is true if entries are known after the last one
    /// that the restart's own replay saw.
    fn apply_stored_writes(&mut self, run: &Run<'_>, is_cut_off: bool) -> Sqlite<()> {
        let (Some(restart), Some(_)) = (self.summary.restart_mut(), run.ranges.ledger_last) else { return Ok(()) };
        let mut completed = restart.clone();
        match restart_writes::complete(run, &mut completed)? {
            Some(last_write) if completed.record != restart.record || completed.status != restart.status => {
                *restart = completed;
                self.known = self.known.max(Some(last_write));
            }
            // Without labels, nothing shows how a restart went on once no replay follows it.
            None if is_cut_off && restart.has_status(RestartStatus::Running) => {
                restart.status = None;
            }
            _ => {}
        }
        Ok(())
    }
}

impl DueRow {
    /// Returns the ID of the row.
    fn save(&self, run: &Run<'_>) -> Sqlite<i64> {
        let Stretch { summary, known, lasts } = &self.stretch;
        let id = match &self.existing {
            Some(row) if row.stretch == self.stretch => return Ok(row.id),
            Some(row) => row.id,
            None => insert_act(run, &summary.act)?,
        };
        let sql = "UPDATE event SET until_idx = ? + 1, lasts = ?, known_idx = ? WHERE id = ? AND idx = ?";
        let values = params![stored(summary.last), lasts, known.map(stored), id, stored(self.stretch.first())];
        run.conn().run(sql, values)?;
        Ok(id)
    }
}

impl StretchRow {
    /// Deletes the row. With `superseded`, its facts stay as a revision up to that entry, or up to the next revision.
    fn remove(self, run: &Run<'_>, superseded: Option<Index>) -> Sqlite<()> {
        // Retention may have removed the row, and SQLite reuses IDs.
        let sql = "DELETE FROM event WHERE id = ? AND idx = ? AND until_idx NOT NULL";
        run.conn().run(sql, [self.id, stored(self.stretch.first())])?;
        let Some((known, superseded)) = self.stretch.known.zip(superseded) else { return Ok(()) };
        let act = self.stretch.summary.act;
        let sql = "SELECT min(known_idx) FROM event_revision WHERE until_idx > ? AND +namespace = ? AND +job = ?";
        let job = job_key(&act);
        let next = run.conn().find_index(sql, params![stored(known), &*job.namespace, &*job.id])?;
        let superseded = next.map_or(superseded, |next| next.min(superseded));
        if known < superseded {
            insert_revision(run, &SummaryRevision { act, known, superseded })?;
        }
        Ok(())
    }
}

fn job_key(act: &Act) -> JobKey {
    let target = act.target();
    JobKey::new(&*target.namespace, &*target.job)
}

fn insert_revision(run: &Run<'_>, revision: &SummaryRevision) -> Sqlite<()> {
    let id = act_row::insert(run.conn(), ActTable::Revisions, &revision.act)?;
    let sql = "UPDATE event_revision SET known_idx = ?, until_idx = ? WHERE rowid = ?";
    run.conn().run(sql, [stored(revision.known), stored(revision.superseded), id]).map(drop)
}

/// Reads the stretches that reach past the run's base, and the earlier restarts that had not ended for good by then.
/// With `begun_by`, it skips those that begin after that entry.
fn read_stored(run: &Run<'_>, begun_by: Option<Index>) -> Sqlite<StretchesByJob> {
    let mut jobs = StretchesByJob::new();
    if run.ranges.ledger_last.is_none() {
        return Ok(jobs);
    }
    let columns = act_row::COLUMNS;
    let sql = format!(
        "SELECT {columns}, lasts FROM event WHERE until_idx > ?1 AND (?2 IS NULL OR idx <= ?2)
          UNION ALL
         SELECT {columns}, lasts FROM event WHERE verb = 'restarted' AND +until_idx <= ?1
            AND (known_idx > ?1 OR coalesce(facts ->> '$.details.status', '') NOT IN ('complete', 'cancelled'))"
    );
    let rows = run.conn().rows(&sql, params![stored(run.ranges.base), begun_by.map(stored)], |row| {
        Ok((act_row::read(row)?, row.get::<_, Option<bool>>("lasts")?))
    })?;
    for (ActRow { id, act, until, known }, lasts) in rows {
        let Some((id, until)) = id.zip(until) else { continue };
        let job = jobs.entry(job_key(&act)).or_default();
        let stretch = Stretch { summary: SummedUp { act, last: until.prev() }, known, lasts: lasts == Some(true) };
        job.parts.push(stretch.clone());
        job.rows.push(StretchRow { id, stretch });
    }
    Ok(jobs)
}
