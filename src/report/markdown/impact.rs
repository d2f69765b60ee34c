//! Impact by job: how few allocations worked, and for how long.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::text::{ReportClock, cell, table};
use super::{NumberedIncident, check_words};
use crate::doctor::{LowestCapacity, Mark, Problem, ProblemObject};
use crate::report::fit::Allowance;
use crate::words::{counted, first_of, time_span};

const JOBS: usize = 80;
const HEADINGS: [&str; 7] = ["Job", "Fewest working", "That few for", "Problems lasted", "From", "To", "Incident"];

#[derive(Default)]
struct AffectedJob<'p> {
    /// In the order of their starts.
    problems: Vec<&'p Problem>,
    incidents: BTreeSet<usize>,
}

/// A length of time. If the evidence has only a part of it, the whole can be longer.
#[derive(Clone, Copy, Default)]
struct Length {
    nanos: i64,
    is_partial: bool,
}

impl Length {
    fn words(self) -> String {
        // Like every other length of a problem, this counts whole seconds only.
        const SECOND: i64 = 1_000_000_000;
        let length = time_span(self.nanos / SECOND * SECOND);
        match self {
            Length { nanos: ..SECOND, is_partial: true } => "unknown".to_owned(),
            Length { is_partial: true, .. } => format!("at least {length}"),
            Length { is_partial: false, .. } => length,
        }
    }
}

pub(super) fn section(incidents: &[NumberedIncident<'_>], clock: ReportClock, parts: usize) -> String {
    let mut by_name = BTreeMap::<String, AffectedJob<'_>>::new();
    for NumberedIncident { number, incident } in incidents {
        for problem in incident.problems.iter().filter(|problem| problem.object_kind == ProblemObject::Job) {
            let job = by_name.entry(problem.object_name()).or_default();
            job.problems.push(problem);
            job.incidents.insert(*number);
        }
    }
    if by_name.is_empty() {
        return String::new();
    }
    let now = clock.today;
    by_name.values_mut().for_each(|job| job.problems.sort_by_key(|problem| (problem.since.time, problem.since.index)));
    let mut jobs = Vec::from_iter(by_name);
    jobs.sort_by_cached_key(|(_, job)| {
        let lowest = job.lowest();
        let is_down = lowest.is_some_and(|lowest| lowest.capacity.working == 0);
        let nanos = lowest.map_or_else(|| job.length(now), |lowest| job.length_at(lowest, now)).nanos;
        (!is_down, lowest.is_none(), Reverse(nanos))
    });
    let (shown, rest) = Allowance::new(JOBS, parts).take(&jobs);
    let rows = Vec::from_iter(shown.iter().map(|(name, job)| job.row(name, clock)));
    let mut text = format!("## Impact by job\n\n{}", table(HEADINGS, &rows));
    if !rest.is_empty() {
        let more = counted(rest.len(), "more job");
        text += &format!("\nThere is no room for {more}. `raftscope report NAME` has one job.\n");
    }
    text + "\nAn allocation works while it runs and all its tasks have started. Where no number is given, the column \
            names the problem.\n"
}

impl AffectedJob<'_> {
    fn lowest(&self) -> Option<LowestCapacity> {
        self.problems.iter().filter_map(|problem| problem.links.lowest).min_by_key(|lowest| lowest.capacity.working)
    }

    /// Runs of problems that overlap, each with the end of the last one.
    fn periods(&self, now: Mark) -> Vec<(Vec<&Problem>, Mark)> {
        let mut periods: Vec<(Vec<&Problem>, Mark)> = Vec::new();
        for problem in &self.problems {
            let until = problem.until.unwrap_or(now);
            match periods.last_mut().filter(|(_, end)| problem.since.index < end.index || end.index == now.index) {
                Some((problems, end)) => {
                    problems.push(problem);
                    *end = if until.index > end.index { until } else { *end };
                }
                None => periods.push((vec![problem], until)),
            }
        }
        periods
    }

    fn length(&self, now: Mark) -> Length {
        self.periods(now).iter().fold(Length::default(), |sum, (problems, end)| {
            let since = problems.first().map_or(*end, |problem| problem.since);
            let nanos = end.since(since);
            let is_partial = sum.is_partial || since.or_earlier || nanos.is_none();
            Length { nanos: sum.nanos.saturating_add(nanos.unwrap_or_default().max(0)), is_partial }
        })
    }

    /// Problems that overlap have seen the same allocations, so only the longest of them counts.
    fn length_at(&self, lowest: LowestCapacity, now: Mark) -> Length {
        let of_problem = |problem: &&Problem| {
            let own = problem.links.lowest.filter(|own| own.capacity.working == lowest.capacity.working)?;
            let is_partial = own.is_partial || problem.since.time.is_none();
            Some(Length { nanos: own.nanos_by(problem.until.unwrap_or(now)), is_partial })
        };
        let longest =
            |(problems, _): &(Vec<&Problem>, Mark)| problems.iter().filter_map(of_problem).max_by_key(|one| one.nanos);
        self.periods(now).iter().filter_map(longest).fold(Length::default(), |sum, one| Length {
            nanos: sum.nanos.saturating_add(one.nanos),
            is_partial: sum.is_partial || one.is_partial,
        })
    }

    fn row(&self, name: &str, clock: ReportClock) -> [String; 7] {
        let now = clock.today;
        let [fewest, length] = match self.lowest() {
            Some(lowest) => {
                let count = format!("{} of {}", lowest.capacity.working, lowest.capacity.wanted);
                [count, self.length_at(lowest, now).words()]
            }
            None => {
                let checks = BTreeSet::from_iter(self.problems.iter().map(|problem| check_words(&problem.check)));
                [cell(&Vec::from_iter(checks).join(", ")), String::new()]
            }
        };
        let from = self.problems.first().map(|problem| clock.time(problem.since)).unwrap_or_default();
        let ends = self.problems.iter().map(|problem| problem.until).collect::<Option<Vec<_>>>();
        let to = ends.and_then(|ends| ends.into_iter().max_by_key(|until| until.index));
        let to = to.map_or_else(|| "still open".to_owned(), |until| clock.time(until));
        let incidents = first_of(&Vec::from_iter(self.incidents.iter().map(usize::to_string)), 4);
        [cell(name), fewest, length, self.length(now).words(), from, to, incidents]
    }
}
