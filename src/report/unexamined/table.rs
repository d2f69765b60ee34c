//! Lists the failures and the stops of jobs in the time that could not be examined for problems, because the evidence
//! has no state for it.

use std::cmp::Reverse;
use std::collections::HashSet;

use crate::cluster::words::counted;
use crate::doctor::Mark;
use crate::report::fit::Allowance;
use crate::report::outline::ReportClock;
use crate::report::postmortem::{ActRole, PersonAct, PostMortem};
use crate::report::stops::ReportStop;

pub(in crate::report) const TITLE: &str = "In the time that was not examined";
const ROWS: usize = 60;

/// The table as plain text, which the caller must escape.
pub(in crate::report) struct UnexaminedTable {
    pub headings: [&'static str; 4],
    pub rows: Vec<[String; 4]>,
    /// The sentences that follow the table, with commands in backticks.
    pub notes: String,
}

struct UnexaminedRow {
    first: Mark,
    last: Mark,
    text: String,
    /// The row stands for the stops of many jobs, so it is the last to be left out.
    is_operation: bool,
}

impl UnexaminedTable {
    /// Returns `None` if the entries show no failure, and no stop that the summary lacks.
    pub fn of(mortem: &PostMortem, clock: ReportClock, divisor: usize) -> Option<Self> {
        let mut rows = stop_rows(mortem, clock);
        rows.extend(mortem.unexamined.failures.iter().map(|series| UnexaminedRow {
            first: series.first,
            last: series.last,
            text: format!("{}: {}", series.object.as_deref().unwrap_or("an unknown job"), series.text),
            is_operation: false,
        }));
        if rows.is_empty() {
            return None;
        }
        rows.sort_by_key(|row| (!row.is_operation, Reverse(row.last.index)));
        let left_out = Allowance::new(ROWS, divisor).truncate(&mut rows);
        rows.sort_by_key(|row| row.first.index);
        let mut notes = "The entries do not show how many allocations worked, or how long a failure lasted.".to_owned();
        if left_out > 0 {
            notes += &format!(" There is no room for {}.", counted(left_out, "earlier row"));
        }
        notes += " `raftscope history NAME` has the details of one job.";
        let rows = rows.into_iter().map(|row| row.cells(clock)).collect();
        Some(UnexaminedTable { headings: ["Time", "Entry", "What", "Last of its kind"], rows, notes })
    }
}

impl UnexaminedRow {
    fn cells(self, clock: ReportClock) -> [String; 4] {
        let time = if self.first.time.is_some() { clock.time(self.first) } else { String::new() };
        let last = if self.last.index > self.first.index { clock.at(self.last) } else { String::new() };
        [time, self.first.index.to_string(), self.text, last]
    }
}

/// Returns a row for each stop. The stops that are steps of one operation share a row.
fn stop_rows(mortem: &PostMortem, clock: ReportClock) -> Vec<UnexaminedRow> {
    let mut rows = Vec::new();
    let mut operations = HashSet::new();
    for stop in &mortem.unexamined.stops {
        let (at, text, is_operation) = match operation_of(stop, mortem) {
            Some(operation) if operations.insert(operation.at.index) => {
                (operation.at, operation.text.to_string(), true)
            }
            Some(_) => continue,
            None => (stop.at, stop.headline(clock), false),
        };
        rows.push(UnexaminedRow { first: at, last: at, text, is_operation });
    }
    rows
}

fn operation_of<'p>(stop: &ReportStop, mortem: &'p PostMortem) -> Option<&'p PersonAct> {
    let ActRole::Step(first) = mortem.act_of_entry(stop.at.index)?.role else { return None };
    mortem.listed_act_at(first)
}
