//! Decides for which entries the doctor of this run knows best, and saves its problems and *observations* there. The
//! observations are the changes in the health of jobs and nodes, and in the descriptions of problems.
//!
//! `problems/merge.rs` has an overview of how they are joined to the ledger's.

mod chain;
mod merge;
mod unseen;
mod weighing;

use std::collections::{HashMap, HashSet};

use rusqlite::Result as Sqlite;

use self::merge::MergedObjects;
use self::unseen::ProblemForecast;
use self::weighing::EndedProblems;
use super::commit::Observations;
use super::run::Run;
use crate::doctor::{ProblemRecord, ProblemRevision, RecordedProblems, StatusChange};
use crate::ledger::store;
use crate::ledger::store::problem::outlasts;
use crate::ledger::unrecorded::Unrecorded;
use crate::types::Index;

#[derive(Default)]
pub(super) struct ProblemWriter {
    /// The entry of a checkpoint whose doctor knew more than this run's does, even if this log has more entries.
    pub kept_through: Option<Index>,
    /// This is `None` until a commit of this run has saved problems.
    saved: Option<SavedProblems>,
    ended: EndedProblems,
    revisions: PendingRows<ProblemRevision>,
    health: PendingRows<StatusChange>,
}

/// What the last commit saved.
struct SavedProblems {
    /// The entry after which these were the problems.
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
    /// Takes the rows up to the run's end, or returns `None` if they must wait or replace nothing. `first` is the first
    /// entry whose rows the next commit replaces, as far as that is known. `index` returns the entry of a row.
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
        // A second call before the same commit goes on where the first has ended.
        let first_due = self.replaced_through.replace(run.ranges.end).map_or(first, Index::next);
        Some(DueRows { first: first_due, rows })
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

    /// Returns the ledger's open problems at the entry from which the run's doctor takes over, or `None` before then.
    pub fn to_adopt(&self, run: &Run<'_>) -> Sqlite<Option<RecordedProblems>> {
        let ranges = &run.ranges;
        let handed_over = match self.replaced_after(run) {
            _ if !ranges.has_base => return Ok(None),
            Some(kept) => kept,
            None if ranges.reaches_ledger_end(ranges.end) => ranges.end,
            None => return Ok(None),
        };
        let problems =
            store::problem::open_at(run.conn(), handed_over)?.into_iter().map(ProblemRecord::identified).collect();
        Ok(Some(RecordedProblems {
            problems,
            known_through: store::states::before(run.conn(), handed_over)?,
            handed_over,
        }))
    }

    /// Saves the observations that are known to replace the ledger's, and keeps the others waiting.
    pub fn write_observations(&mut self, run: &Run<'_>, observations: Observations) -> Sqlite<()> {
        self.revisions.rows.extend(observations.revisions);
        self.health.rows.extend(observations.health);
        // The first call after a commit fills up the last blocks of revisions, because frequent commits would leave
        // many tiny ones. Later calls are thousands of entries apart.
        let fills_blocks = self.revisions.replaced_through.is_none();
        let first = self.first_replaced(run, Unrecorded::Revisions);
        if let Some(due) = self.revisions.take_due(run, Unrecorded::Revisions, first, |revision| revision.at) {
            store::problem_revision::remove(run.conn(), due.first, run.ranges.end)?;
            store::problem_revision::add(run.conn(), &due.rows, fills_blocks)?;
        }
        let first = self.first_replaced(run, Unrecorded::Health);
        if let Some(due) = self.health.take_due(run, Unrecorded::Health, first, |change| change.at.index) {
            if !run.ranges.is_past_ledger(due.first) {
                store::health::delete(run.conn(), due.first..=run.ranges.end)?;
            }
            for change in &due.rows {
                store::health::insert(run.conn(), change)?;
            }
        }
        Ok(())
    }

    /// Saves the last observations before a commit, and drops those that replace nothing.
    fn finish_observations(&mut self, run: &Run<'_>) -> Sqlite<()> {
        self.write_observations(run, Observations::default())?;
        for kind in [Unrecorded::Health, Unrecorded::Revisions] {
            if self.first_replaced(run, kind) == Some(run.ranges.base) {
                kind.mark_recorded(run.conn(), run.ranges.base, run.ranges.end)?;
            }
        }
        self.revisions = PendingRows::default();
        self.health = PendingRows::default();
        Ok(())
    }

    /// Saves the problems before a commit. They are the open ones, and at least those that ended since the last call.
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
    let before = by_object(before);
    let now = by_object(now);
    let objects = before.keys().chain(now.keys());
    objects.filter(|object| before.get(*object) != now.get(*object)).map(|object| (*object).to_owned()).collect()
}

fn by_object(problems: &[ProblemRecord]) -> HashMap<&str, Vec<&ProblemRecord>> {
    let mut by_object: HashMap<&str, Vec<&ProblemRecord>> = HashMap::new();
    for problem in problems {
        by_object.entry(&problem.object).or_default().push(problem);
    }
    by_object
}
