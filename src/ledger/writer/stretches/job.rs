//! Works out the *stretches*, which are job restarts and shortfalls, that the ledger is to have for one job.
//!
//! A stored stretch that the run has not seen whole is a *part*. The run joins what it finds to the parts that belong
//! to the same restart or shortfall. The result is the rows that are *due*.

use rusqlite::Result as Sqlite;

use super::lowest;
use super::rows::{self, DueRow, StretchRow};
use super::stretch::KnownStretch;
use crate::ledger::writer::restart_writes;
use crate::ledger::writer::run::{Run, RunRanges};
use crate::query::history::StretchAct;
use crate::query::history::revisions::SummaryRevision;
use crate::types::Index;

#[derive(Default)]
pub(super) struct JobStretches {
    /// What other runs have found, as long as this run can still add to it.
    parts: Vec<KnownStretch>,
    /// What this run has found, for the next commit.
    pub found: Vec<KnownStretch>,
    /// The rows that the next commit can change.
    pub rows: Vec<StretchRow>,
    /// True if the rows change only when this run finds a stretch, or `nomad-restart` writes.
    is_idle: bool,
}

impl JobStretches {
    pub fn add_stored(&mut self, row: StretchRow) {
        self.parts.push(row.stretch.clone());
        self.rows.push(row);
    }

    pub fn may_have_changed(&self) -> bool {
        !self.is_idle || !self.found.is_empty()
    }

    /// Returns true if a revision describes only the rest of a stored stretch that had begun by the entry `base`.
    pub fn has_start_of(&self, revision: &SummaryRevision, base: Index) -> bool {
        let rest = StretchAct { act: revision.act.clone(), last: revision.superseded };
        self.parts.iter().any(|part| part.first() <= base && part.summary.overlaps(&rest))
    }

    /// Returns the rows that the job is to have, and deletes its other rows.
    pub fn take_due_rows(&mut self, run: &Run<'_>) -> Sqlite<Vec<DueRow>> {
        let ranges = &run.ranges;
        let mut found = std::mem::take(&mut self.found);
        self.parts.retain(|part| !part.is_replaced(ranges, &found));
        let parts_can_change = self.parts.iter().any(|part| can_change(part, ranges, &found));
        // What the ledger has whole, and knows as well, is not added again.
        found.retain(|stretch| !is_stored_whole(stretch, ranges, &self.parts));

        self.correct_restarts(run, &mut found)?;
        self.is_idle = found.is_empty()
            && ranges.is_past_ledger(ranges.end)
            && !self.parts.iter().any(KnownStretch::is_running_restart);

        let mut due = self.join(run, found, parts_can_change)?;
        if !self.parts.is_empty() {
            remove_covered_shortfalls(&mut due);
        }
        rows::reuse_or_remove(run, std::mem::take(&mut self.rows), &mut due, &self.parts)?;
        if !parts_can_change {
            self.parts.clear();
        }
        Ok(due)
    }

    /// Corrects the stored restarts by what this run has added, and the found ones by what the ledger had.
    fn correct_restarts(&mut self, run: &Run<'_>, found: &mut [KnownStretch]) -> Sqlite<()> {
        let ranges = &run.ranges;
        for part in self.parts.iter_mut().filter(|part| !part.is_within(ranges)) {
            if let Some(ledger_last) = ranges.ledger_last
                && ledger_last < ranges.end
            {
                cut_off(run, part, ledger_last)?;
            }
            apply_stored_writes(run, part)?;
        }
        for stretch in found {
            if !ranges.reaches_ledger_end(ranges.end) {
                cut_off(run, stretch, ranges.end)?;
            }
            apply_stored_writes(run, stretch)?;
        }
        Ok(())
    }

    /// Returns a row for each joined part, and for each found stretch that belongs to no part.
    fn join(&mut self, run: &Run<'_>, found: Vec<KnownStretch>, parts_can_change: bool) -> Sqlite<Vec<DueRow>> {
        // A settled stretch comes only once, so its part keeps it. An open one comes again with every commit.
        let (open, settled) = found.into_iter().partition(|stretch| stretch.lasts);
        let settled = join_to_parts(run, &mut self.parts, settled)?;
        let mut joined = self.parts.clone();
        let open = join_to_parts(run, &mut joined, open)?;

        let mut due: Vec<_> = joined.into_iter().map(|part| DueRow::new(part, parts_can_change)).collect();
        due.extend(settled.into_iter().map(|stretch| DueRow::new(stretch, false)));
        due.extend(open.into_iter().map(|stretch| DueRow::new(stretch, true)));
        Ok(due)
    }
}

/// Returns true if a later commit of this run can add to a part.
fn can_change(part: &KnownStretch, ranges: &RunRanges, found: &[KnownStretch]) -> bool {
    part.can_grow(ranges) || found.iter().any(|stretch| part.summary.is_same_stretch(&stretch.summary))
}

/// Returns true if the run has only found again what the ledger knows as well.
fn is_stored_whole(found: &KnownStretch, ranges: &RunRanges, parts: &[KnownStretch]) -> bool {
    parts.iter().any(|part| part.is_within(ranges) && part.summary.repeats(&found.summary))
}

/// Notes that entries follow `last_seen`, where the stretch's own replay ended. If a restart was running then, that
/// replay knows neither how it ended nor how few allocations ran.
fn cut_off(run: &Run<'_>, stretch: &mut KnownStretch, last_seen: Index) -> Sqlite<()> {
    if !stretch.is_running_restart() {
        return Ok(());
    }
    if let Some(restart) = stretch.summary.restart_mut() {
        restart.status = None;
        restart.mark_partial();
    }
    let last = lowest::end_of_shortfall(run.conn(), &stretch.job(), last_seen)?;
    lowest::add_recorded(run.conn(), stretch, last)
}

/// Gives a restart the history that the writes of `nomad-restart` show, also those from other copies.
fn apply_stored_writes(run: &Run<'_>, stretch: &mut KnownStretch) -> Sqlite<()> {
    if run.ranges.ledger_last.is_none() {
        return Ok(());
    }
    let Some(restart) = stretch.summary.restart_mut() else { return Ok(()) };
    let mut completed = restart.clone();
    let Some(last_write) = restart_writes::complete(run, &mut completed)? else { return Ok(()) };
    if completed.record == restart.record && completed.status == restart.status {
        return Ok(());
    }
    *restart = completed;
    stretch.known = stretch.known.max(Some(last_write));
    lowest::add_recorded(run.conn(), stretch, last_write)
}

/// Makes one part of each found stretch and all the parts that belong to it. Returns the stretches that have none.
fn join_to_parts(run: &Run<'_>, parts: &mut Vec<KnownStretch>, found: Vec<KnownStretch>) -> Sqlite<Vec<KnownStretch>> {
    let mut separate = Vec::new();
    for stretch in found {
        let same: Vec<_> = parts
            .extract_if(.., |part| !part.is_within(&run.ranges) && part.summary.is_same_stretch(&stretch.summary))
            .collect();
        if same.is_empty() {
            separate.push(stretch);
            continue;
        }
        let mut whole = same.iter().fold(stretch, |whole, part| part.joined(&whole));
        apply_stored_writes(run, &mut whole)?;
        let last = whole.last();
        lowest::add_recorded(run.conn(), &mut whole, last)?;
        parts.push(whole);
    }
    Ok(separate)
}

/// Removes the shortfalls that a restart stands for. A replay that missed the start of the restart lists them.
fn remove_covered_shortfalls(due: &mut Vec<DueRow>) {
    let summaries = due.iter().map(|row| &row.stretch.summary);
    let mut restarts: Vec<_> = summaries.filter(|summary| summary.restart().is_some()).cloned().collect();
    restarts.sort_by_key(|restart| restart.act.index());
    // Once no restart lies within an earlier one, the last to begin before a shortfall is also the last to end.
    restarts.dedup_by(|later, earlier| later.last <= earlier.last);
    due.retain(|row| {
        let begun = restarts.partition_point(|restart| restart.act.index() <= row.stretch.first());
        !restarts[..begun].last().is_some_and(|restart| restart.covers_shortfall(&row.stretch.summary))
    });
}
