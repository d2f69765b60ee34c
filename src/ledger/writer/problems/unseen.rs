//! Finds out how a problem went on that is open at a run's end, and that the ledger's later runs could not see.
//!
//! A snapshot does not show that a voter has left, or why a collected job failed. So a run that began at one says
//! nothing against such a problem. It lasts until the ledger has evidence of its end, or until its time is up.

use std::collections::HashMap;
use std::time::Duration;

use rusqlite::Result as Sqlite;

use super::chain::{MergeBoundary, ProblemChain};
use crate::cluster::health::thresholds::COLLECTED_JOB_MEMORY;
use crate::doctor::{EndingSign, Mark, ProblemRecord};
use crate::ledger::store::problem::ProblemRow;
use crate::ledger::store::{self, NEVER, ending_signs};
use crate::ledger::writer::run::Run;
use crate::types::Index;

/// Returns the run's problems as they would be if this much time passed without an entry.
pub(crate) type ProblemForecast<'f> = &'f dyn Fn(Duration) -> Vec<ProblemRecord>;

pub(super) struct UnseenProblems<'r> {
    run: &'r Run<'r>,
    forecast: ProblemForecast<'r>,
    /// The forecast for the time of each entry that was asked about.
    forecasts: HashMap<Index, Vec<ProblemRecord>>,
}

impl<'r> UnseenProblems<'r> {
    pub fn new(run: &'r Run<'r>, forecast: ProblemForecast<'r>) -> Self {
        UnseenProblems { run, forecast, forecasts: HashMap::new() }
    }

    /// Decides how the run's last problem went on, if it is open. A later run may have noticed it before it ended.
    pub fn follow(&mut self, chain: &mut ProblemChain, end: MergeBoundary) -> Sqlite<()> {
        let Some(last) = chain.due.last_mut().filter(|row| row.problem.open) else { return Ok(()) };
        let ended = self.follow_to_end(&mut last.problem)?.map(|ended| ended.max(end.end.index));
        if let Some(later) = self.noticed_later(&last.problem, end.idx, ended.unwrap_or(NEVER))? {
            let mut rest = later.problem.clone();
            // A later run that saw the problem begin anew has not counted the earlier failures.
            if rest.since.index > end.idx {
                let gap = store::states::next_discontinuity(self.run.conn(), self.run.ranges.end)?;
                rest.add_failed_runs_of(&last.problem, gap.is_some_and(|gap| gap <= later.found));
            }
            *last = last.continued(&rest);
            chain.stored.push(later);
        } else if let Some(ended) = ended {
            last.close(store::times::mark(self.run.conn(), ended)?.as_upper_bound());
        }
        Ok(())
    }

    /// Returns the first stored problem with the same key that was found after `after`, and began before `ended`.
    fn noticed_later(&self, problem: &ProblemRecord, after: Index, ended: Index) -> Sqlite<Option<ProblemRow>> {
        let rows = store::problem::found_after(self.run.conn(), &problem.object, after, ended)?;
        Ok(rows.into_iter().find(|row| row.problem.key() == problem.key()))
    }

    /// Returns the entry by which the problem had ended, or `None` if it is open at the ledger's end. If it is open
    /// although its job was collected, this records the collection in `problem`.
    fn follow_to_end(&mut self, problem: &mut ProblemRecord) -> Sqlite<Option<Index>> {
        let conn = self.run.conn();
        let run_end = self.run.ranges.end;
        let ended = self.end_after(problem, run_end)?;
        if !problem.is_about_allocations_of_job() || problem.job_collected().is_some() {
            return Ok(ended);
        }
        // A stop or a purge ends the problem, so only garbage collection can have removed the job earlier.
        let Some(gone) = ending_signs::job_gone(conn, problem, run_end, ended.unwrap_or(NEVER))? else {
            return Ok(ended);
        };
        let collection = store::times::mark(conn, gone)?.as_upper_bound();
        if !problem.outlasts_collection(collection) {
            return Ok(Some(gone));
        }
        let mut collected = problem.clone();
        collected.note_job_collected(collection);
        let ended = self.end_after(&collected, gone)?;
        if ended.is_none() {
            *problem = collected;
        }
        Ok(ended)
    }

    /// Returns the first entry after `after` at which some evidence, or time alone, has ended the problem.
    fn end_after(&mut self, problem: &ProblemRecord, after: Index) -> Sqlite<Option<Index>> {
        let mut entries = Vec::new();
        for sign in problem.ending_signs() {
            if sign == EndingSign::AnyState {
                return Ok(Some(after.next()));
            }
            if let Some(entry) = ending_signs::find(self.run.conn(), sign, problem, after)? {
                entries.push(entry);
            }
        }
        let first_sign = entries.into_iter().min();
        let expired = self.expired_by(problem, first_sign.unwrap_or(self.run.ranges.last_known()))?;
        Ok(expired.or(first_sign))
    }

    /// Bisects the entries up to `last` for the first one whose time alone ends the problem.
    fn expired_by(&mut self, problem: &ProblemRecord, last: Index) -> Sqlite<Option<Index>> {
        let run_end = store::times::mark(self.run.conn(), self.run.ranges.end)?;
        if self.is_open_at(problem, last, run_end)? {
            return Ok(None);
        }
        let mut open = run_end.index;
        let mut ended = last;
        while open.next() < ended {
            let middle = Index(open.0.midpoint(ended.0));
            if self.is_open_at(problem, middle, run_end)? { open = middle } else { ended = middle }
        }
        Ok(Some(ended))
    }

    /// Returns true if the problem would still be open at the time of `entry`, had nothing happened since the run's
    /// end.
    fn is_open_at(&mut self, problem: &ProblemRecord, entry: Index, run_end: Mark) -> Sqlite<bool> {
        // The bisection needs a time that never goes back, even in a gap.
        let then = store::times::last_mark_up_to(self.run.conn(), entry)?;
        // The forecast knows only of a collection that this run has seen.
        if problem.job_collected().and_then(|at| then.elapsed(at)).is_some_and(|age| age >= COLLECTED_JOB_MEMORY) {
            return Ok(false);
        }
        let quiet = then.elapsed(run_end).and_then(|quiet| quiet.try_into().ok()).unwrap_or_default();
        let problems = self.forecasts.entry(then.index).or_insert_with(|| (self.forecast)(quiet));
        Ok(problems.iter().any(|later| later.open && later.object == problem.object && later.key() == problem.key()))
    }
}
