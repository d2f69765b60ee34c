//! The starts, the new symptoms and the ends of problems on a timeline.
//!
//! A problem is known by its most informative symptom, which can come long after its start. So each moment is described
//! by the stage that began then.

use super::{FEW_PROBLEMS, PostMortemRow, RowKind};
use crate::cluster::words::counted;
use crate::doctor::{Mark, Problem, ProblemStage, check_words};
use crate::report::outline::{IncidentRank, NumberedIncident};

/// A moment in the history of one problem.
pub(in crate::report) struct ProblemTurn {
    pub at: Mark,
    pub kind: RowKind,
    pub words: String,
}

/// Returns the start, the later symptoms and the end of a problem, in that order.
pub(in crate::report) fn turns(problem: &Problem) -> Vec<ProblemTurn> {
    let (first, later): (Vec<&ProblemStage>, _) =
        problem.informative_stages().partition(|stage| !stage.since.is_after(problem.since));
    let words = match first.first() {
        Some(stage) => check_words(&stage.check),
        None if problem.is_outage() && !later.is_empty() => "too few allocations working".to_owned(),
        None => check_words(&problem.check),
    };
    let mut turns = vec![ProblemTurn { at: problem.since, kind: RowKind::Began, words }];
    if problem.is_outage() {
        turns.extend(later.iter().map(|stage| ProblemTurn {
            at: stage.since,
            kind: RowKind::Changed,
            words: check_words(&stage.check),
        }));
    }
    let has_recovered = problem.ending.as_ref().is_some_and(|ending| ending.recovered);
    let words = if has_recovered { "recovered".to_owned() } else { check_words(&problem.check) };
    turns.extend(problem.until.map(|at| ProblemTurn { at, kind: RowKind::Ended, words }));
    turns
}

fn rows_of_problem(problem: &Problem, incident: usize) -> impl Iterator<Item = PostMortemRow> {
    turns(problem).into_iter().map(move |ProblemTurn { at, kind, words }| PostMortemRow {
        at,
        kind,
        text: format!("{}: {words}", problem.object_name()),
        incidents: vec![incident],
    })
}

/// Returns the rows of an incident. They include its first event, unless that is its cause, which has a row anyway.
pub(super) fn rows(one: &NumberedIncident<'_>) -> Vec<PostMortemRow> {
    let mut rows = if one.rank == IncidentRank::Rest { Vec::new() } else { notable_rows(one) };
    if let Some(first) = one.incident.problems.iter().min_by_key(|problem| (problem.since.time, problem.since.index))
        && rows.iter().all(|row| row.at.is_after(first.since))
        && one.incident.cause.is_none_or(|cause| cause.index != first.since.index)
    {
        rows.extend(rows_of_problem(first, one.number).next());
    }
    rows
}

/// Returns true if a problem ended with nothing mended, while a later one of the same object went on.
fn gives_way_to(problem: &Problem, next: &Problem) -> bool {
    let Some(until) = problem.until else { return false };
    problem.has_ended_unmended()
        && problem.object_key() == next.object_key()
        && (problem.since.index.next()..=until.index).contains(&next.since.index)
        && next.until.is_none_or(|end| end.index > until.index)
}

fn notable_rows(NumberedIncident { number, incident, .. }: &NumberedIncident<'_>) -> Vec<PostMortemRow> {
    let problems = incident.notable_problems();
    let mut rows = Vec::new();
    for problem in &problems {
        if problems.len() <= FEW_PROBLEMS && problems.iter().any(|other| problem.is_covered_by(other)) {
            continue;
        }
        let omits_end = problems.len() <= FEW_PROBLEMS && problems.iter().any(|other| gives_way_to(problem, other));
        rows.extend(rows_of_problem(problem, *number).filter(|row| !omits_end || row.kind != RowKind::Ended));
    }
    if problems.len() <= FEW_PROBLEMS {
        return rows;
    }
    let all = counted(problems.len(), "problem");
    let (ends, others): (Vec<_>, _) = rows.into_iter().partition(|row| row.kind == RowKind::Ended);
    let first = others.into_iter().min_by_key(|row| (row.kind, row.at.time, row.at.index));
    let last = if ends.len() == problems.len() { ends.into_iter().max_by_key(|row| row.at.index) } else { None };
    let noted =
        |row: PostMortemRow, which| PostMortemRow { text: format!("{} (the {which} of {all})", row.text), ..row };
    first.map(|row| noted(row, "first")).into_iter().chain(last.map(|row| noted(row, "last"))).collect()
}
