//! Reads the problems in a ledger, as they were at any entry.

use std::sync::Arc;

use super::LedgerFile;
use super::gaps::{OpenTimes, StateGaps};
use crate::doctor::{Mark, Problem, ProblemRecord};
use crate::ledger::unrecorded::Unrecorded;
use crate::ledger::{LedgerError, LedgerSummary, RangeCoverage, store, summary};
use crate::types::Index;

impl LedgerFile {
    /// Returns the problems that were known by the entry `until`, as they were then. One that an older schema recorded
    /// has its latest wording.
    pub fn problems(&self, until: Index) -> Result<Vec<Problem>, LedgerError> {
        let now = self.mark(until)?;
        Ok(self.problem_records(until)?.into_iter().map(|record| record.render(now)).collect())
    }

    /// Works like [`LedgerFile::problems`], without rendering them.
    pub(crate) fn problem_records(&self, until: Index) -> Result<Vec<ProblemRecord>, LedgerError> {
        self.read(|conn| {
            let has_revisions = !Unrecorded::Revisions.reaches(conn, until)? && until < self.last;
            let gaps = StateGaps::read(conn)?;
            let mut problems = Vec::new();
            let stored = store::problem::begun_by(conn, until)?;
            let mut open_times = OpenTimes::default();
            for problem in &stored {
                open_times.add(problem);
            }
            for mut problem in stored {
                if problem.closed().is_none_or(|closed| closed > until) {
                    reopen(&mut problem, until);
                    if has_revisions {
                        let Some(earlier) = store::problem_revision::described_at(conn, &problem, until)? else {
                            continue;
                        };
                        problem = earlier;
                    }
                }
                gaps.bound(conn, &mut problem, &open_times, until)?;
                problems.push(problem);
            }
            Ok(problems)
        })
    }

    /// Returns a warning if the problems at this entry have a later wording.
    #[doc(hidden)]
    pub fn unrecorded_revisions(&self, until: Index) -> Result<Option<String>, LedgerError> {
        self.read(|conn| {
            if until < self.last && Unrecorded::Revisions.reaches(conn, until)? {
                Ok(Unrecorded::Revisions.warning(conn)?)
            } else {
                Ok(None)
            }
        })
    }

    /// Returns the entry after which every problem was recorded, apart from those in gaps.
    #[doc(hidden)]
    pub fn first_examined(&self) -> Result<Mark, LedgerError> {
        self.query(|conn| store::times::mark(conn, summary::first_examined(conn)?))
    }

    pub(crate) fn summary(&self) -> Result<LedgerSummary, LedgerError> {
        self.read(|conn| Ok(LedgerSummary::read(conn, &self.gaps)?))
    }

    /// Returns an entry with its time, if the ledger has that.
    pub fn mark(&self, index: Index) -> Result<Mark, LedgerError> {
        self.query(|conn| store::times::mark(conn, index))
    }

    /// Returns a warning if no run has looked for problems at some of the entries from `first` to `last`. The entries
    /// that the ledger lacks do not count.
    pub fn unexamined(&self, first: Index, last: Index) -> Result<Option<String>, LedgerError> {
        self.read(|conn| {
            // A log has no problems from before its first state either.
            let base = store::states::oldest_snapshot(conn)?.unwrap_or(first);
            let first = first.max(base.next()).min(last);
            if Unrecorded::Problems.reaches(conn, first)? {
                return Ok(Unrecorded::Problems.warning(conn)?);
            }
            for gap in store::states::count_gaps(conn)?.iter().filter(|gap| gap.coverage == RangeCoverage::EntriesOnly)
            {
                let entry = gap.first_index.max(first);
                if gap.entries().touches(first, last) && !store::states::is_known(conn, entry)? {
                    return Ok(Some(format!(
                        "no copy had the state at entry {entry}, so problems of that time can be missing"
                    )));
                }
            }
            Ok(None)
        })
    }
}

/// Takes back the end of a problem, and the end of each stage that lasted beyond the entry `until`.
fn reopen(problem: &mut ProblemRecord, until: Index) {
    problem.open = true;
    problem.until = None;
    problem.links.closed = None;
    if let Some(facts) = &mut problem.links.facts {
        for stage in &mut Arc::make_mut(facts).stages {
            stage.until.take_if(|end| end.index > until);
        }
    }
}
