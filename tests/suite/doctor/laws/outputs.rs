//! Outputs agree. `history`, `doctor --all`, `report`, the review, the metrics and a ledger's tables have the same
//! outages, counts and durations.
//!
//! `history` rounds its durations, so its lines are matched with the ledger's rows, whose exact numbers are then compared
//! with the others. A line that says "down to" only bounds the time at its count, and so does one that reaches beyond a
//! problem. All other lines must add up to the second.

mod metrics;
mod review;
mod times;

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use super::support::diagnosis::command;
use super::support::ledger_tables::{LedgerTables, ProblemRow, ShortfallRow};
use super::support::recording::{Recording, all_recordings};
use crate::laws::support::answer::stdout_of;
use crate::laws::support::selection::Effort;
use crate::laws::support::tally::{Rule, Tally, try_law};
use crate::report::markdown::{rows, section};
use crate::support::doctor_json::{Problem, Shortfall, Subject};
use times::{UNLISTED_START_SECONDS, time_in_lines};

const STORED_LINE: Rule = Rule { text: "the history has each shortfall of the ledger", minimum: 300 };
const STORED_PROBLEMS: Rule = Rule { text: "the ledger has the doctor's problems", minimum: 80 };
const LISTED: Rule = Rule { text: "the doctor lists each outage of the history", minimum: 40 };
const COUNT: Rule = Rule { text: "a problem has the lowest count of the history", minimum: 100 };
const DURATION: Rule = Rule { text: "a problem has the history's time at that count", minimum: 100 };
const STATES: Rule = Rule { text: "a problem has the history's time down and time unknown", minimum: 200 };
const IMPACT: Rule = Rule { text: "the report has the count and the summed time of a job's problems", minimum: 100 };

const SHORTEST_OUTAGE_SECONDS: f64 = 10.0;
/// A problem counts the wait for a first attempt that fails its checks, and a history has no line for that wait.
const FIRST_ATTEMPT_SECONDS: f64 = 5.0;

#[derive(PartialEq, Eq, PartialOrd, Ord, Deserialize)]
struct HistoryLine {
    index: u64,
    job: String,
    text: String,
}

fn violation(recording: &Recording, what: &str) -> String {
    format!("{}: {what}\n{}", recording.name, command(&recording.path, None))
}

/// `history --all` also has the shortfalls within a job restart, which a ledger sums up in the restart's row.
fn check_history(recording: &Recording, shortfalls: &[ShortfallRow], tally: &mut Tally) {
    if shortfalls.is_empty() {
        return;
    }
    let history = stdout_of(&["history", "--all", "--format=ndjson"], &recording.path);
    let lines: BTreeSet<HistoryLine> = history.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    for row in shortfalls {
        let line = HistoryLine { index: row.first, job: row.job.object.clone(), text: row.text.clone() };
        tally.check(STORED_LINE, lines.contains(&line), || violation(recording, &format!("{row:?}")));
    }
}

fn check_stored_problems(recording: &Recording, stored: Vec<ProblemRow>, tally: &mut Tally) {
    let stored: BTreeSet<_> = stored.into_iter().collect();
    let diagnosed: BTreeSet<_> = recording.answer.problems.iter().map(ProblemRow::of).collect();
    let different: Vec<_> = stored.symmetric_difference(&diagnosed).collect();
    tally.check(STORED_PROBLEMS, different.is_empty(), || violation(recording, &format!("{different:?}")));
}

/// Of the restarts of a task that exits with 0 by design, the doctor lists only the first.
fn is_known_restart(recording: &Recording, row: &ShortfallRow) -> bool {
    let restarted = row.facts.cause.as_ref().and_then(|cause| cause.get("restart")?.as_str());
    restarted.is_some_and(|alloc| {
        let exit_codes = format!(r#".Allocs[] | select(.ID == "{alloc}") | .TaskStates[].Events[] | select(.Type == "Terminated") | .ExitCode"#);
        let codes = stdout_of(&["state", &format!("--last-index={}", row.last), "--jq", &exit_codes], &recording.path);
        codes.lines().count() > 1 && codes.lines().all(|code| code == "0")
    })
}

fn check_listing(recording: &Recording, row: &ShortfallRow, tally: &mut Tally) {
    let facts = &row.facts;
    let mean_seconds = row.seconds(recording.answer.at.time).unwrap_or(0.0) / f64::from(facts.times);
    let was_down = row.is_down() && facts.cause.is_some() && row.has_one_count();
    if !was_down || mean_seconds < SHORTEST_OUTAGE_SECONDS {
        return;
    }
    let is_listed = recording
        .answer
        .problems
        .iter()
        .any(|problem| row.overlaps(problem) && problem.availability.is_some_and(|times| times.down_seconds > 0))
        || is_known_restart(recording, row);
    tally.check(LISTED, is_listed, || violation(recording, &format!("{}, entry {}: {}", row.job, row.first, row.text)));
}

fn check_problem(recording: &Recording, problem: &Problem, ledger: &LedgerTables, tally: &mut Tally) {
    let Some(own) = problem.shortfall.filter(|own| !own.partial) else { return };
    let lines: Vec<_> = ledger.shortfalls.iter().filter(|row| row.overlaps(problem)).collect();
    // A history has no lines for a system job, or for the first minute of a start.
    if lines.is_empty() {
        return;
    }
    let describe = || {
        let lines: String = lines.iter().map(|row| format!("\n{} to {}: {}", row.first, row.last, row.text)).collect();
        let since = problem.lead.since;
        let times = problem.availability;
        violation(recording, &format!("{} since {since} has {own:?} and {times:?}{lines}", problem.subject))
    };
    let end = recording.answer.at.time;
    let unlisted = match lines.iter().find(|row| row.was_short_at(problem.lead.since.index)) {
        _ if ledger.meets_restart(problem) => f64::INFINITY,
        Some(row) if row.facts.cause.as_ref().is_some_and(|cause| cause.get("failed_checks").is_some()) => {
            FIRST_ATTEMPT_SECONDS
        }
        Some(_) => 0.0,
        None => UNLISTED_START_SECONDS,
    };
    let is_within = |row: &ShortfallRow| row.is_within(problem);
    if let Some(times) = problem.availability {
        let down = time_in_lines(&lines, ShortfallRow::is_down, is_within, end);
        tally.check(STATES, down.with_more(unlisted).contains(times.down_seconds as f64), describe);
        // An open problem also counts a run as unknown that a check may yet stop.
        let on_trial = if problem.lead.until.is_none() { f64::INFINITY } else { 0.0 };
        let unknown = time_in_lines(&lines, ShortfallRow::is_unknown, is_within, end);
        let hidden = time_in_lines(&lines, |row| row.is_down() && !row.has_one_count(), is_within, end);
        tally.check(STATES, unknown.with_more(hidden.most + on_trial).contains(times.unknown_seconds as f64), describe);
    }

    // The count of a problem is the sum of all groups, and that of a line can be of the worst group alone.
    if lines.iter().any(|row| row.facts.group.is_some()) {
        let lacking = |row: &&ShortfallRow| row.facts.least.wanted - row.facts.least.running - row.facts.unknown;
        let most_lacking = lines.iter().copied().filter(|row| is_within(row)).map(|row| lacking(&row)).max();
        return tally.check(COUNT, most_lacking <= Some(own.wanted - own.working - own.unknown), describe);
    }
    let level = |row: &ShortfallRow| (row.facts.least.running + row.facts.unknown, row.facts.least.running);
    let is_as_low = |row: &ShortfallRow| level(row) <= level_of(own);
    let as_low: Vec<_> = lines.iter().filter(|row| is_as_low(row)).collect();
    let is_lowest = as_low.iter().all(|row| level(row) == level_of(own) || !is_within(row));
    tally.check(COUNT, (!as_low.is_empty() || unlisted >= UNLISTED_START_SECONDS) && is_lowest, describe);
    if let Some(seconds) = own.seconds {
        let at_lowest = time_in_lines(&lines, is_as_low, is_within, end);
        tally.check(DURATION, at_lowest.with_more(unlisted).contains(seconds.into()), describe);
    }
}

/// Sorts the lowest count first: by the allocations that may work, and then by those that are known to.
fn level_of(count: Shortfall) -> (i64, i64) {
    (count.working + count.unknown, count.working)
}

/// Returns the shortfalls at a job's lowest count, without those of problems that lie within another.
fn lowest_shortfalls(problems: &[&Problem]) -> Vec<Shortfall> {
    let working = |problem: &Problem| problem.shortfall.map(level_of);
    let fewest = problems.iter().filter_map(|problem| working(problem)).min();
    let lowest: Vec<_> = problems.iter().filter(|problem| working(problem) == fewest).collect();
    let contains = |outer: &Problem, inner: &Problem| {
        outer.lead.since.index < inner.lead.since.index && inner.lead.end() <= outer.lead.end()
    };
    let outermost = lowest.iter().filter(|inner| !lowest.iter().any(|outer| contains(outer, inner)));
    outermost.filter_map(|problem| problem.shortfall).collect()
}

fn is_length(cell: &str, seconds: u32) -> bool {
    let cell = cell.trim_start_matches("at least ");
    let expected = match seconds {
        0 => return cell == "unknown" || cell == "under 1 s",
        1..3600 => seconds,
        3600..86_400 => seconds / 60 * 60,
        _ => seconds / 3600 * 3600,
    };
    let days_as_hours = jiff::SpanRelativeTo::days_are_24_hours();
    let length = cell.parse::<jiff::Span>().and_then(|span| span.to_duration(days_as_hours));
    length.is_ok_and(|length| length.as_secs() == i64::from(expected))
}

fn is_row_of(row: &[String], problems: &[&Problem]) -> bool {
    let lowest = lowest_shortfalls(problems);
    let is_bound = problems
        .iter()
        .filter_map(|problem| problem.shortfall)
        .any(|own| own.partial || (own.working == 0 && own.unknown > 0));
    let was_down = problems.iter().any(|problem| problem.availability.is_some_and(|times| times.down_seconds > 0));
    // The job's count comes first. `ended_problems/counts.rs` compares those of groups with the state.
    let [count, length] = [&row[1], &row[2]].map(|cell| cell.split("; ").next().unwrap());
    let least_length = length.split(" to ").next().unwrap();
    if count.contains(" in group ") {
        let times = problems.iter().filter_map(|problem| problem.availability);
        let most = times.map(|times| (times.down_seconds + times.unknown_seconds) as u32 + 1).sum();
        return lowest[0].working > 0
            && count.starts_with("0 of ")
            && (0..most).any(|seconds| is_length(least_length, seconds));
    }
    let is_count = |own: &Shortfall| match (own.working, own.unknown) {
        (working, 0) if is_bound && working > 0 => count == format!("at most {working} of {}", own.wanted),
        (working, 0) => count == format!("{working} of {}", own.wanted),
        (working, unknown) => count == format!("{working} of {}, and {unknown} unknown", own.wanted),
    };
    let shows_downtime = !was_down || lowest[0].working + lowest[0].unknown == 0 || row[1].contains("; 0 of ");
    let at_count: Vec<_> = lowest.iter().filter(|own| own.working == 0 || is_count(own)).collect();
    // Each problem leaves out a fraction of a second.
    let mut sums = (at_count.iter().filter_map(|own| own.seconds).sum::<u32>()..).take(at_count.len());
    lowest.iter().any(is_count) && shows_downtime && sums.any(|seconds| is_length(least_length, seconds))
}

fn name_in_report(job: &Subject) -> String {
    match job.namespace.as_deref() {
        None | Some("default") => escaped(&job.object),
        Some(namespace) => format!("{namespace}/{}", escaped(&job.object)),
    }
}

fn escaped(id: &str) -> String {
    let mut name = String::new();
    for letter in id.chars() {
        if letter.is_control() || ('\u{202a}'..='\u{202e}').contains(&letter) {
            name.extend(letter.escape_default());
        } else {
            name.push(letter);
        }
    }
    name
}

fn check_report(recording: &Recording, tally: &mut Tally) {
    let mut jobs: BTreeMap<&Subject, Vec<&Problem>> = BTreeMap::new();
    for problem in recording.answer.problems.iter().filter(|problem| problem.shortfall.is_some()) {
        jobs.entry(&problem.subject).or_default().push(problem);
    }
    if jobs.is_empty() {
        return;
    }
    let report = stdout_of(&["report", "--format=markdown"], &recording.path);
    let impact = section(&report, "Impact by job");
    let is_shortened = impact.contains("`raftscope report NAME`");
    let table = rows(impact);
    for (job, problems) in jobs {
        let name = name_in_report(job);
        let row = table.iter().find(|row| row[0] == name);
        if row.is_some() || !is_shortened {
            tally.check(IMPACT, row.is_some_and(|row| is_row_of(row, &problems)), || {
                violation(recording, &format!("{job} has {:?}, and the row {row:?}", lowest_shortfalls(&problems)))
            });
        }
    }
}

fn check(recording: &Recording, tally: &mut Tally) {
    let ledger = LedgerTables::record(&recording.path);
    check_history(recording, &ledger.shortfalls, tally);
    for row in &ledger.shortfalls {
        check_listing(recording, row, tally);
    }
    for problem in &recording.answer.problems {
        check_problem(recording, problem, &ledger, tally);
    }
    review::check(recording, &ledger, tally);
    metrics::check(recording, &ledger, tally);
    check_stored_problems(recording, ledger.problems, tally);
    check_report(recording, tally);
}

#[test]
#[ignore = "slow"]
fn outputs_agree() {
    let rules = [STORED_LINE, STORED_PROBLEMS, LISTED, COUNT, DURATION, STATES, IMPACT];
    try_law(&[&rules[..], &review::RULES, &metrics::RULES].concat(), &all_recordings(Effort::of_run()), check);
}
