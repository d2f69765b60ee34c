//! Compares the review of a ledger with the problems and with the history.

use std::collections::BTreeSet;

use super::times::{UNLISTED_START_SECONDS, time_in_lines};
use super::{name_in_report, violation};
use crate::doctor::laws::support::ledger_tables::{LedgerTables, ShortfallRow};
use crate::doctor::laws::support::recording::Recording;
use crate::laws::support::tally::{Rule, Tally};
use crate::report::markdown::{rows, section};
use crate::support::doctor_json::Subject;
use crate::support::sampled_shares::seconds_in;

const PROBLEM: Rule = Rule { text: "the review has at least the time down of each problem", minimum: 100 };
const HISTORY: Rule = Rule { text: "the review has the history's time down and time unknown", minimum: 200 };
pub const RULES: [Rule; 2] = [PROBLEM, HISTORY];

/// From this length on, the review rounds to minutes.
const HOUR: f64 = 3600.0;

/// Counts how often the job began to want allocations, or another number of them.
fn starts(job: &Subject, ledger: &LedgerTables) -> usize {
    let own = ledger.health.iter().filter(|row| row.job == *job);
    let mut wanted: Vec<_> = own.map(|row| row.counts.map(|counts| counts.wanted)).collect();
    wanted.dedup();
    wanted.into_iter().flatten().count()
}

pub fn check(recording: &Recording, ledger: &LedgerTables, tally: &mut Tally) {
    if !ledger.report.contains("\n## Review of the period\n") {
        return;
    }
    let table = rows(section(&ledger.report, "Review of the period"));
    for job in ledger.health.iter().filter(|row| row.counts.is_some()).map(|row| &row.job).collect::<BTreeSet<_>>() {
        let Some(row) = table.iter().find(|row| row[0] == name_in_report(job) && row[2] != "unknown") else { continue };
        let unknown = row[1].split_once("unknown for ").map_or(0.0, |(_, length)| seconds_in(length));
        let down = seconds_in(&row[2]);
        let precision = if seconds_in(&row[2]) < HOUR { 1.0 } else { 60.0 };
        let problems: Vec<_> = recording.answer.problems_of(job).collect();
        let lines: Vec<_> = ledger.shortfalls.iter().filter(|line| line.job == *job).collect();
        let describe = || {
            let times: Vec<_> = problems.iter().filter_map(|problem| problem.availability).collect();
            let lines: String = lines.iter().map(|line| format!("\n{}: {}", line.first, line.text)).collect();
            violation(recording, &format!("{row:?}, but the problems have {times:?}{lines}"))
        };
        // The review covers only the time since the first snapshot, and a problem can have begun before it.
        let is_partial = problems.iter().filter_map(|problem| problem.shortfall).any(|own| own.partial);
        if is_partial {
            continue;
        }
        for times in problems.iter().filter_map(|problem| problem.availability) {
            tally.check(PROBLEM, (times.down_seconds as f64) < down + precision, describe);
        }
        // A history has no lines for a system job.
        if lines.is_empty() {
            continue;
        }
        // The counts of a line with several shortfalls can differ if the job has wanted different numbers.
        let starts = starts(job, ledger);
        let is_certain = |line: &ShortfallRow| starts == 1 || line.facts.times == 1;
        let time = |is_wanted: fn(&ShortfallRow) -> bool| {
            let mut seconds = time_in_lines(&lines, is_wanted, is_certain, recording.answer.at.time);
            seconds.least -= precision;
            seconds.with_more(precision)
        };
        let in_restarts = problems.iter().filter(|problem| ledger.meets_restart(problem));
        let in_restarts: f64 =
            in_restarts.filter_map(|problem| Some(problem.availability?.down_seconds as f64 + 1.0)).sum();
        let unlisted = UNLISTED_START_SECONDS * starts as f64 + in_restarts;
        let hidden = time(|line| line.is_down() && !line.has_one_count()).most;
        tally.check(HISTORY, time(ShortfallRow::is_down).with_more(unlisted).contains(down), describe);
        tally.check(HISTORY, time(ShortfallRow::is_unknown).with_more(hidden).contains(unknown), describe);
    }
}
