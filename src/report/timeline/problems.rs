//! The starts, the new symptoms and the ends of problems on a timeline.
//!
//! A problem is named after its most informative symptom, which can come long after its start. So each row names the
//! symptom, or *stage*, that began at that moment.

use super::{FEW_PROBLEMS, PostMortemRow, RowKind};
use crate::cluster::words::counted;
use crate::doctor::{Mark, Problem, ProblemStage};
use crate::report::outline::{IncidentRank, NumberedIncident};

/// A moment in the history of one problem.
pub(in crate::report) struct ProblemEvent {
    pub at: Mark,
    pub kind: RowKind,
    pub words: String,
}

/// Returns the start, the later symptoms and the end of a problem, in that order.
pub(in crate::report) fn problem_events(problem: &Problem) -> Vec<ProblemEvent> {
    let (first, later): (Vec<&ProblemStage>, _) =
        problem.informative_stages().partition(|stage| !stage.since.is_after(problem.since));
    let words = match first.first() {
        Some(stage) => stage.check_id.noun(),
        None if problem.record.is_outage() && !later.is_empty() => "too few allocations working".to_owned(),
        None => problem.record.check.noun(),
    };
    let mut events = vec![ProblemEvent { at: problem.since, kind: RowKind::Began, words }];
    if problem.record.is_outage() {
        events.extend(later.iter().map(|stage| ProblemEvent {
            at: stage.since,
            kind: RowKind::Changed,
            words: stage.check_id.noun(),
        }));
    }
    let has_recovered = problem.ending.as_ref().is_some_and(|ending| ending.recovered);
    let words = if has_recovered { "recovered".to_owned() } else { problem.record.check.noun() };
    if let Some(at) = problem.until {
        events.push(ProblemEvent { at, kind: RowKind::Ended, words });
    }
    events
}

fn rows_of_problem(problem: &Problem, incident: usize) -> impl Iterator<Item = PostMortemRow> {
    problem_events(problem).into_iter().map(move |ProblemEvent { at, kind, words }| PostMortemRow {
        at,
        kind,
        text: format!("{}: {words}", problem.object_name()),
        incidents: vec![incident],
    })
}

/// Returns the rows of an incident. They include its first event, unless that is its cause, which has a row anyway.
pub(super) fn rows(numbered: &NumberedIncident<'_>) -> Vec<PostMortemRow> {
    let mut rows = if numbered.rank == IncidentRank::Rest { Vec::new() } else { notable_rows(numbered) };
    if let Some(first) =
        numbered.incident.problems.iter().min_by_key(|problem| (problem.since.time, problem.since.index))
        && rows.iter().all(|row| row.at.is_after(first.since))
        && numbered.incident.cause.is_none_or(|cause| cause.index != first.since.index)
    {
        rows.extend(rows_of_problem(first, numbered.number).next());
    }
    rows
}

/// Returns true if `problem` ended without being fixed, while `next`, a later problem of the same object, went on.
fn is_superseded_by(problem: &Problem, next: &Problem) -> bool {
    let Some(until) = problem.until else { return false };
    problem.record.has_ended_unmended()
        && problem.record.object_key() == next.record.object_key()
        && (problem.since.index.next()..=until.index).contains(&next.since.index)
        && next.until.is_none_or(|end| end.index > until.index)
}

fn notable_rows(NumberedIncident { number, incident, .. }: &NumberedIncident<'_>) -> Vec<PostMortemRow> {
    let problems = incident.notable_problems();
    let mut rows = Vec::new();
    for problem in &problems {
        if problems.len() <= FEW_PROBLEMS && problems.iter().any(|other| problem.record.is_covered_by(&other.record)) {
            continue;
        }
        let omits_end = problems.len() <= FEW_PROBLEMS && problems.iter().any(|other| is_superseded_by(problem, other));
        rows.extend(rows_of_problem(problem, *number).filter(|row| !omits_end || row.kind != RowKind::Ended));
    }
    if problems.len() <= FEW_PROBLEMS {
        return rows;
    }
    // A large incident gets one row for its first start, and one for its last end if all its problems have ended.
    let all = counted(problems.len(), "problem");
    let (ends, others): (Vec<_>, _) = rows.into_iter().partition(|row| row.kind == RowKind::Ended);
    let first = others.into_iter().min_by_key(|row| (row.kind, row.at.time, row.at.index));
    let last = if ends.len() == problems.len() { ends.into_iter().max_by_key(|row| row.at.index) } else { None };
    let mut rows = Vec::new();
    for (row, which) in [(first, "first"), (last, "last")] {
        if let Some(row) = row {
            rows.push(PostMortemRow { text: format!("{} (the {which} of {all})", row.text), ..row });
        }
    }
    rows
}
