//! Decides for which entries the doctor of this run knows best, and saves its problems and observations there.
//!
//! `problems/merge.rs` has an overview of how they are joined to the ledger's.

mod chain;
mod merge;
mod signs;
mod unseen;
mod weighing;

use std::collections::{HashMap, HashSet};

use rusqlite::Result as Sqlite;

use super::health;
use super::problem_rows::outlasts;
use super::run::Run;
use crate::doctor::{ProblemRecord, ProblemRevision, RecordedProblems, StatusChange};
use crate::ledger::reader::gaps::state_before;
use crate::ledger::reader::problems::problem_at;
use crate::ledger::revisions;
use crate::ledger::sql::{CachedQueries, indexes};
use crate::ledger::unrecorded::Unrecorded;
use crate::types::Index;
use merge::MergedObjects;
pub(super) use unseen::ProblemForecast;
use weighing::EndedProblems;

#[derive(Default)]
pub(super) struct ProblemWriter {
    /// The entry of a checkpoint whose doctor knew more than this run's does, even if this log has more entries.
    pub kept_through: Option<Index>,
    saved: Option<SavedProblems>,
    ended: EndedProblems,
    revisions: PendingRows<ProblemRevision>,
    health: PendingRows<StatusChange>,
}

/// What the last commit saved.
struct SavedProblems {
    end: Index,
    problems: Vec<ProblemRecord>,
}

/// Rows that wait until it is known whether they replace the ledger's.
struct PendingRows<T> {
    rows: Vec<T>,
    /// Since the last commit, the ledger's rows up to this entry have been replaced.
    replaced_through: Option<Index>,
}

impl<T> Default for PendingRows<T> {
    fn default() -> Self {
        PendingRows { rows: Vec::new(), replaced_through: None }
    }
}

/// Rows that replace the ledger's from `first` to the run's end.
struct DueRows<T> {
    first: Index,
    rows: Vec<T>,
}

impl<T> PendingRows<T> {
    /// `first` is the first entry whose rows the next commit replaces, as far as that is known.
    fn take_due(
        &mut self,
        run: &Run<'_>,
        kind: Unrecorded,
        first: Option<Index>,
        index: fn(&T) -> Index,
    ) -> Option<DueRows<T>> {
        // If the ledger lacks such rows, any later change makes this run save all of its own.
        if !run.ranges.has_base || (first.is_none() && run.ledger_lacks(kind)) {
            return None;
        }
        let mut rows: Vec<_> = self.rows.extract_if(.., |row| index(row) <= run.ranges.end).collect();
        let first = first?;
        rows.retain(|row| index(row) >= first);
        Some(DueRows { first: self.replaced_through.replace(run.ranges.end).map_or(first, Index::next), rows })
    }
}

impl ProblemWriter {
    pub fn saved_through(&self) -> Option<Index> {
        self.saved.as_ref().map(|saved| saved.end)
    }

    /// Returns the entry after which the next commit replaces the ledger's problems, or `None` if this run knows no
    /// better so far.
    pub fn replaced_after(&self, run: &Run<'_>) -> Option<Index> {
        match &self.saved {
            Some(saved) => Some(saved.end),
            None if is_base_new(run) => Some(run.ranges.base),
            None => {
                let first = run.ranges.supplied.first_after(self.kept_through.unwrap_or(run.ranges.base))?;
                (first <= run.ranges.end).then(|| first.prev())
            }
        }
    }

    /// Returns the first entry whose revisions or health the next commit replaces.
    fn first_replaced(&self, run: &Run<'_>, kind: Unrecorded) -> Option<Index> {
        if let Some(saved) = &self.saved {
            return Some(saved.end.next());
        }
        if is_base_new(run) || (run.ledger_lacks(kind) && run.has_changes()) {
            return Some(run.ranges.base);
        }
        let kept = self.replaced_after(run)?;
        // The first new entry can follow a new state, such as a restore, which has rows of its own.
        let is_new_state = run.ranges.first_state == Some(kept) && run.ranges.is_past_ledger(kept);
        Some(if is_new_state { kept } else { kept.next() })
    }

    pub fn to_adopt(&self, run: &Run<'_>) -> Sqlite<Option<RecordedProblems>> {
        let ranges = &run.ranges;
        let handed_over = match self.replaced_after(run) {
            _ if !ranges.has_base => return Ok(None),
            Some(kept) => kept,
            None if ranges.reaches_ledger_end(ranges.end) => ranges.end,
            None => return Ok(None),
        };
        let sql = "SELECT json FROM problem WHERE (closed_idx IS NULL OR closed_idx > ?1) AND found_idx <= ?1";
        let problems =
            run.conn().rows(sql, indexes([handed_over]), |row| problem_at(row, 0).map(ProblemRecord::identified))?;
        Ok(Some(RecordedProblems { problems, known_through: state_before(run.conn(), handed_over)?, handed_over }))
    }

    pub fn write_observations(
        &mut self,
        run: &Run<'_>,
        revisions: Vec<ProblemRevision>,
        health: Vec<StatusChange>,
    ) -> Sqlite<()> {
        self.revisions.rows.extend(revisions);
        self.health.rows.extend(health);
        // Frequent commits would leave many tiny blocks, but the handovers between two commits are far apart.
        let fills_blocks = self.revisions.replaced_through.is_none();
        let first = self.first_replaced(run, Unrecorded::Revisions);
        if let Some(due) = self.revisions.take_due(run, Unrecorded::Revisions, first, |revision| revision.at) {
            revisions::remove(run.conn(), due.first, run.ranges.end)?;
            revisions::add(run.conn(), due.rows, fills_blocks)?;
        }
        let first = self.first_replaced(run, Unrecorded::Health);
        if let Some(due) = self.health.take_due(run, Unrecorded::Health, first, |change| change.at.index) {
            health::replace(run, due.first, &due.rows)?;
        }
        Ok(())
    }

    fn finish_observations(&mut self, run: &Run<'_>) -> Sqlite<()> {
        self.write_observations(run, Vec::new(), Vec::new())?;
        for kind in [Unrecorded::Health, Unrecorded::Revisions] {
            if self.first_replaced(run, kind) == Some(run.ranges.base) {
                kind.filled(run.conn(), run.ranges.base, run.ranges.end)?;
            }
        }
        self.revisions = PendingRows::default();
        self.health = PendingRows::default();
        Ok(())
    }

    pub fn write(
        &mut self,
        run: &Run<'_>,
        mut problems: Vec<ProblemRecord>,
        forecast: ProblemForecast<'_>,
    ) -> Sqlite<()> {
        if !run.ranges.has_base {
            return Ok(());
        }
        self.finish_observations(run)?;
        let Some(from) = self.replaced_after(run) else { return Ok(()) };
        self.ended.weigh_with(run.conn(), &mut problems, from)?;
        problems.retain(|problem| problem.since.index <= run.ranges.end);
        problems.sort_by_key(|problem| (problem.open, problem.until.map(|until| until.index)));

        // `wrong_counts.rs` writes the wrong counts, from the stored faults.
        problems.retain(|problem| !problem.is_wrong_count() && outlasts(problem, from));
        let objects = match &self.saved {
            // Beyond the ledger's earlier end, its open problems are exactly those of the last commit.
            Some(saved) if run.ranges.is_past_ledger(from) => {
                MergedObjects::Only(changed_objects(&saved.problems, &problems))
            }
            _ => MergedObjects::All,
        };
        merge::merge(run, &problems, from, &objects, forecast)?;
        self.saved = Some(SavedProblems { end: run.ranges.end, problems });
        Ok(())
    }
}

/// Returns true if the ledger has no account of the problems in this run's first state.
fn is_base_new(run: &Run<'_>) -> bool {
    run.ranges.first_state == Some(run.ranges.base)
        || (run.ledger.is_migrating && run.ledger_lacks(Unrecorded::Problems))
}

/// Returns the names of the objects whose problems differ between two commits.
fn changed_objects(before: &[ProblemRecord], now: &[ProblemRecord]) -> HashSet<String> {
    let [before, now] = [before, now].map(|problems| {
        let mut by_object: HashMap<&str, Vec<&ProblemRecord>> = HashMap::new();
        for problem in problems {
            by_object.entry(&problem.object).or_default().push(problem);
        }
        by_object
    });
    let objects = before.keys().chain(now.keys());
    objects.filter(|object| before.get(*object) != now.get(*object)).map(|object| (*object).to_owned()).collect()
}
