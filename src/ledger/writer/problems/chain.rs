//! Joins the problems that a run has found to the ledger's, for one key, such as the outages of one job. Nothing here
//! reads or writes the ledger.
//!
//! The run replaces the ledger's problems between two boundaries, its start and its end. A problem that is open at a
//! boundary on both sides of it is one problem.

use crate::doctor::{Mark, ProblemRecord};
use crate::ledger::store::problem::ProblemRow;
use crate::types::Index;

/// The point at which the range of a run meets the ledger's earlier or later problems.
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
    fn can_be_crossed_by(self, later: &ProblemRecord) -> bool {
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
    /// The run does not have the problem, so it ended at the run's start at the latest.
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
        let others: Vec<_> = open.filter(|other| self.due.iter().all(|due| due.id != other.id)).collect();
        self.due.splice(..0, others);

        if let Some(last) = self.due.last_mut()
            && last.holds_at(end.idx)
        {
            if end.can_be_crossed_by(&later.problem) {
                *last = last.continued(&later.problem);
                return LaterRows::Consistent;
            }
            last.close(end.end);
        }
        // The run has no problem that goes on in the later one. That one stays if it was found after the run's start.
        if later.found > start.idx {
            self.due.push(later);
            return LaterRows::Consistent;
        }
        // Otherwise it is the problem that was open at the start, which this run has seen end.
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
fn remainder(problem: ProblemRecord, end: MergeBoundary) -> Option<ProblemRow> {
    if !problem.has_symptom_after(end.idx) {
        return None;
    }
    let problem = ProblemRecord { id: String::new(), since: end.end, cause: None, ..problem };
    Some(ProblemRow { id: None, found: end.idx, problem })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns an open problem. It is a stored one if it has an `id`.
    fn row(id: Option<i64>, since: u64, cause: Option<u64>) -> ProblemRow {
        let cause = cause.map(|index| json!({"index": index, "time": null, "by": "ci", "accessor": null, "text": ""}));
        let problem = json!({
            "check": "unplaceable", "severity": "error", "open": true, "namespace": "default", "object": "web",
            "object_kind": "job", "since": {"index": since, "time": null}, "until": null, "seconds": null,
            "outage": true, "cause": cause, "next": "", "evidence": {}, "links": {},
        });
        ProblemRow { id, found: Index(since), problem: serde_json::from_value(problem).unwrap() }
    }

    fn boundary(idx: u64, gap_after: Option<u64>) -> MergeBoundary {
        MergeBoundary { idx: Index(idx), gap_after: gap_after.map(Index), end: Mark::at(Index(idx), 0) }
    }

    fn periods(chain: &ProblemChain) -> Vec<String> {
        let period = |row: &ProblemRow| match row.problem.until {
            Some(until) => format!("{}..{}", row.problem.since.index, until.index),
            None => format!("{}..", row.problem.since.index),
        };
        chain.due.iter().map(period).collect()
    }

    #[test]
    fn a_problem_crosses_a_gap_unless_its_cause_lies_there() {
        let gap = boundary(30, Some(10));
        for (cause, expected) in [(None, &["5.."][..]), (Some(4), &["5.."]), (Some(20), &["5..30", "30.."])] {
            let mut in_order = ProblemChain { stored: vec![row(Some(1), 5, None)], due: vec![row(None, 30, cause)] };
            in_order.join_start(gap);
            assert_eq!(periods(&in_order), expected);

            let mut reversed = ProblemChain { stored: vec![row(Some(1), 30, cause)], due: vec![row(None, 5, None)] };
            assert!(reversed.join_end(boundary(0, None), gap) == LaterRows::Consistent);
            assert_eq!(periods(&reversed), expected);
        }
    }

    #[test]
    fn an_adopted_problem_replaces_its_row_even_with_a_cause_in_the_gap() {
        let stored = row(Some(1), 5, None);
        let mut adopted = ProblemRow { found: Index(30), ..row(None, 5, Some(20)) };
        adopted.problem.id = stored.problem.own_id();
        let expected = ProblemRow { problem: adopted.problem.clone(), ..stored };
        let mut chain = ProblemChain { stored: vec![stored], due: vec![adopted] };
        chain.join_start(boundary(30, Some(10)));
        assert!(chain.due == [expected]);
    }

    /// No snapshot shows a bulk stop, so the later run can only have remembered it.
    #[test]
    fn a_problem_that_ended_in_a_gap_begins_again_only_if_a_later_run_saw_it() {
        for (check, expected) in [("unplaceable", &["5..15", "30.."][..]), ("stopped_in_bulk", &["5..15"])] {
            let mut chain = ProblemChain { stored: vec![row(Some(1), 5, Some(4))], due: Vec::new() };
            let mut problem = serde_json::to_value(&chain.stored[0].problem).unwrap();
            problem["check"] = check.into();
            chain.stored[0].problem = serde_json::from_value(problem).unwrap();
            let start = boundary(15, Some(10));
            chain.join_start(start);
            assert!(chain.join_end(start, boundary(30, Some(20))) == LaterRows::Refuted);
            assert_eq!(periods(&chain), expected);
            assert!(chain.due[1..].iter().all(|row| row.id.is_none() && row.problem.cause.is_none()));
        }
    }
}
