//! Joins the problems that a run has found to the ledger's, for one key. Nothing here reads or writes the ledger.

use crate::doctor::{Mark, Problem};
use crate::ledger::writer::problem_rows::ProblemRow;
use crate::types::Index;

/// The place where the range of a run meets the ledger's earlier or later problems.
#[derive(Clone, Copy)]
pub(super) struct MergeBoundary {
    /// Both sides say which problems were open right after this entry.
    pub idx: Index,
    /// The last known state before `idx`, if the states in between are unknown.
    pub gap_after: Option<Index>,
    /// The end of a problem that does not cross the boundary.
    pub end: Mark,
}

impl MergeBoundary {
    /// In a gap, a problem can have ended and come back for another reason.
    fn can_be_crossed_by(self, later: &Problem) -> bool {
        self.gap_after.is_none_or(|last_known| !later.has_cause_after(last_known))
    }
}

/// The problems with one key, such as the outages of one job. As a rule, each ends before the next begins.
#[derive(Default)]
pub(super) struct ProblemChain {
    /// The ledger's rows that this run replaces.
    pub stored: Vec<ProblemRow>,
    /// The rows that take their place, in order. Before the joins, these are the run's own problems.
    pub due: Vec<ProblemRow>,
}

/// What a run says of a stored problem that was open at the run's start. The numbers are positions among the due rows.
enum Sequel {
    /// The doctor has adopted the problem, so the run's description already has its ID and its past.
    Adopted(usize),
    /// The doctor could not adopt the problem, but has found it again.
    Rediscovered(usize),
    Ended,
}

/// What the join at a run's end has shown of the ledger's later rows.
#[derive(PartialEq)]
pub(super) enum LaterRows {
    Consistent,
    /// A later run assumed that a problem went on through a gap, and this run has seen it end there.
    Refuted,
}

impl ProblemChain {
    /// Continues or closes each stored problem that was open at the run's start.
    pub fn join_start(&mut self, start: MergeBoundary) {
        for earlier in self.stored.iter().filter(|row| row.holds_at(start.idx)) {
            match sequel(earlier, &self.due, start) {
                Sequel::Adopted(position) => {
                    self.due[position].id = earlier.id;
                    self.due[position].found = earlier.found;
                }
                Sequel::Rediscovered(position) => self.due[position] = earlier.continued(&self.due[position].problem),
                Sequel::Ended => {
                    let mut ended = earlier.clone();
                    ended.close(start.end);
                    self.due.insert(0, ended);
                }
            }
        }
    }

    /// Takes over the stored problems that are open at the run's end, and joins the first of them to the run's last.
    pub fn join_end(&mut self, start: MergeBoundary, end: MergeBoundary) -> LaterRows {
        let mut open = self.stored.iter().filter(|row| row.holds_at(end.idx)).cloned();
        let Some(later) = open.next() else { return LaterRows::Consistent };
        // An older release can have stored several problems for one outage.
        let others = Vec::from_iter(open.filter(|other| self.due.iter().all(|own| own.id != other.id)));
        self.due.splice(..0, others);

        if let Some(own) = self.due.last_mut()
            && own.holds_at(end.idx)
        {
            if end.can_be_crossed_by(&later.problem) {
                *own = own.continued(&later.problem);
                return LaterRows::Consistent;
            }
            own.close(end.end);
        }
        if later.found > start.idx {
            self.due.push(later);
            return LaterRows::Consistent;
        }
        self.due.extend(remainder(later.problem, end));
        LaterRows::Refuted
    }
}

fn sequel(earlier: &ProblemRow, due: &[ProblemRow], start: MergeBoundary) -> Sequel {
    let id = earlier.problem.clone().identified().id;
    // A due row has an ID once it continues a stored row.
    if let Some(position) = due.iter().position(|row| row.id.is_none() && row.problem.id == id) {
        return Sequel::Adopted(position);
    }
    match due.iter().position(|row| row.id.is_none() && row.holds_at(start.idx)) {
        Some(position) if start.can_be_crossed_by(&due[position].problem) => Sequel::Rediscovered(position),
        _ => Sequel::Ended,
    }
}

/// Makes a new problem of the part after the run's end, unless later runs only remembered the problem.
fn remainder(problem: Problem, end: MergeBoundary) -> Option<ProblemRow> {
    if !problem.has_symptom_after(end.idx) {
        return None;
    }
    let problem = Problem { id: String::new(), since: end.end, cause: None, ..problem };
    Some(ProblemRow { id: None, found: end.idx, problem })
}
