//! Outputs agree. `history`, `doctor --all`, `report` and a ledger's tables have the same outages, counts and durations.
//!
//! `history` rounds its durations, so its lines are matched with the ledger's rows, whose exact numbers are then compared
//! with the doctor's. A line that says "down to" only bounds the time at its count, and so does one that reaches beyond
//! a problem. All other lines must add up to the second.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use super::support::answer::{Problem, Shortfall, Subject, ask, command};
use super::support::ledger_tables::{LedgerTables, ProblemRow, ShortfallRow};
use super::support::recording::{Effort, Recording, all_recordings};
use super::support::score::{Rule, Score};
use crate::report::markdown::{rows, section};

const STORED_LINE: Rule = Rule { text: "the history has each shortfall of the ledger", minimum: 300 };
const STORED_PROBLEMS: Rule = Rule { text: "the ledger has the doctor's problems", minimum: 80 };
const LISTED: Rule = Rule { text: "the doctor lists each outage of the history", minimum: 40 };
const COUNT: Rule = Rule { text: "a problem has the lowest count of the history", minimum: 100 };
const DURATION: Rule = Rule { text: "a problem has the history's time at that count", minimum: 100 };
const IMPACT: Rule = Rule { text: "the report has the count and the summed time of a job's problems", minimum: 100 };

const SHORTEST_OUTAGE_SECONDS: f64 = 10.0;
/// A history has no line for a job that lost nothing, and that waited for new allocations for at most this long.
const UNLISTED_START_SECONDS: f64 = 60.0;

#[derive(PartialEq, Eq, PartialOrd, Ord, Deserialize)]
struct HistoryLine {
    index: u64,
    job: String,
    text: String,
}

fn violation(recording: &Recording, what: &str) -> String {
    format!("{}: {what}\n{}", recording.name, command(recording.path, None))
}

/// `history --all` also has the shortfalls within a job restart, which a ledger sums up in the restart's row.
fn check_history(recording: &Recording, shortfalls: &[ShortfallRow], score: &mut Score) {
    if shortfalls.is_empty() {
        return;
    }
    let history = ask(&["history", "--all", "--format=ndjson"], recording.path);
    let lines: BTreeSet<HistoryLine> = history.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    for row in shortfalls {
        let line = HistoryLine { index: row.first, job: row.job.object.clone(), text: row.text.clone() };
        score.check(STORED_LINE, lines.contains(&line), || violation(recording, &format!("{row:?}")));
    }
}

fn check_stored_problems(recording: &Recording, stored: Vec<ProblemRow>, score: &mut Score) {
    let stored = BTreeSet::from_iter(stored);
    let diagnosed = BTreeSet::from_iter(recording.answer.problems.iter().map(ProblemRow::of));
    let different = Vec::from_iter(stored.symmetric_difference(&diagnosed));
    score.check(STORED_PROBLEMS, different.is_empty(), || violation(recording, &format!("{different:?}")));
}

fn check_listing(recording: &Recording, row: &ShortfallRow, score: &mut Score) {
    let facts = &row.facts;
    let mean_seconds = row.seconds(recording.answer.at.time).unwrap_or(0.0) / f64::from(facts.times);
    let was_down = facts.least.running == 0 && facts.cause.is_some() && row.has_one_count();
    if !was_down || mean_seconds < SHORTEST_OUTAGE_SECONDS {
        return;
    }
    let problems = recording.answer.problems.iter().filter(|problem| row.overlaps(problem));
    // A problem counts the allocations of all groups together.
    let is_listed =
        problems.filter_map(|problem| problem.shortfall).any(|own| own.working == 0 || facts.group.is_some());
    score.check(LISTED, is_listed, || violation(recording, &format!("{}, entry {}: {}", row.job, row.first, row.text)));
}

fn check_problem(recording: &Recording, problem: &Problem, shortfalls: &[ShortfallRow], score: &mut Score) {
    let Some(own) = problem.shortfall.filter(|own| !own.partial) else { return };
    let lines = Vec::from_iter(shortfalls.iter().filter(|row| row.overlaps(problem)));
    // A history has no lines for a system job, or for the first minute of a start.
    if lines.is_empty() || lines.iter().any(|row| row.facts.group.is_some()) {
        return;
    }
    let describe = || {
        let lines = String::from_iter(lines.iter().map(|row| format!("\n{} to {}: {}", row.first, row.last, row.text)));
        violation(recording, &format!("{} since {} has {own:?}{lines}", problem.subject, problem.lead.since))
    };
    let as_low = Vec::from_iter(lines.iter().filter(|row| row.facts.least.running <= own.working));
    let is_lowest = as_low.iter().all(|row| row.facts.least.running == own.working || !row.is_within(problem));
    score.check(COUNT, !as_low.is_empty() && is_lowest, describe);

    let Some(seconds) = own.seconds else { return };
    let end = recording.answer.at.time;
    let certain = as_low.iter().filter(|row| row.is_within(problem) && row.has_one_count());
    let least: f64 = certain.filter_map(|row| row.seconds(end)).sum();
    let mut most: f64 = as_low.iter().map(|row| row.seconds(end).unwrap_or(f64::INFINITY)).sum();
    if !lines.iter().any(|row| row.was_short_at(problem.lead.since.index)) {
        most += UNLISTED_START_SECONDS;
    }
    score.check(DURATION, (least.floor()..=most).contains(&f64::from(seconds)), describe);
}

/// Returns the shortfalls at a job's lowest count, without those of problems that lie within another.
fn lowest_shortfalls(problems: &[&Problem]) -> Vec<Shortfall> {
    let working = |problem: &Problem| problem.shortfall.map(|own| own.working);
    let fewest = problems.iter().filter_map(|problem| working(problem)).min();
    let lowest = Vec::from_iter(problems.iter().filter(|problem| working(problem) == fewest));
    let contains = |outer: &Problem, inner: &Problem| {
        outer.lead.since.index < inner.lead.since.index && inner.lead.end() <= outer.lead.end()
    };
    let outermost = lowest.iter().filter(|inner| !lowest.iter().any(|outer| contains(outer, inner)));
    outermost.filter_map(|problem| problem.shortfall).collect()
}

fn is_length(cell: &str, seconds: u32) -> bool {
    let cell = cell.trim_start_matches("at least ");
    if seconds == 0 {
        return cell == "unknown" || cell == "less than a second";
    }
    [(1, "s"), (60, "min"), (3600, "h"), (86_400, "days")]
        .iter()
        .any(|(size, unit)| cell == format!("{} {unit}", seconds / size))
}

fn is_row_of(row: &[String], problems: &[&Problem]) -> bool {
    let lowest = lowest_shortfalls(problems);
    let is_partial = problems.iter().filter_map(|problem| problem.shortfall).any(|own| own.partial);
    let bound = if is_partial && lowest[0].working > 0 { "at most " } else { "" };
    // Each problem leaves out a fraction of a second.
    let mut sums = (lowest.iter().filter_map(|own| own.seconds).sum::<u32>()..).take(lowest.len());
    lowest.iter().any(|own| row[1] == format!("{bound}{} of {}", own.working, own.wanted))
        && sums.any(|seconds| is_length(&row[2], seconds))
}

fn name_in_report(job: &Subject) -> String {
    let mut name = match job.namespace.as_deref() {
        None | Some("default") => String::new(),
        Some(namespace) => format!("{namespace}/"),
    };
    for letter in job.object.chars() {
        if letter.is_control() {
            name.extend(letter.escape_default());
        } else {
            name.push(letter);
        }
    }
    name
}

fn check_report(recording: &Recording, score: &mut Score) {
    let mut jobs: BTreeMap<&Subject, Vec<&Problem>> = BTreeMap::new();
    for problem in recording.answer.problems.iter().filter(|problem| problem.shortfall.is_some()) {
        jobs.entry(&problem.subject).or_default().push(problem);
    }
    if jobs.is_empty() {
        return;
    }
    let report = ask(&["report", "--format=markdown"], recording.path);
    let impact = section(&report, "Impact by job");
    let is_shortened = impact.contains("`raftscope report NAME`");
    let table = rows(impact);
    for (job, problems) in jobs {
        let name = name_in_report(job);
        let row = table.iter().find(|row| row[0] == name);
        if row.is_some() || !is_shortened {
            score.check(IMPACT, row.is_some_and(|row| is_row_of(row, &problems)), || {
                violation(recording, &format!("{job} has {:?}, and the row {row:?}", lowest_shortfalls(&problems)))
            });
        }
    }
}

#[test]
#[ignore = "slow"]
fn outputs_agree() {
    let mut score = Score::new(&[STORED_LINE, STORED_PROBLEMS, LISTED, COUNT, DURATION, IMPACT]);
    for recording in all_recordings(Effort::of_run()) {
        let LedgerTables { shortfalls, problems } = LedgerTables::record(recording.path);
        check_history(&recording, &shortfalls, &mut score);
        check_stored_problems(&recording, problems, &mut score);
        for row in &shortfalls {
            check_listing(&recording, row, &mut score);
        }
        for problem in &recording.answer.problems {
            check_problem(&recording, problem, &shortfalls, &mut score);
        }
        check_report(&recording, &mut score);
    }
    score.finish();
}
