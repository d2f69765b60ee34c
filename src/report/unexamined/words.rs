//! Words what the title and the summary say of the time that could not be examined for problems, because the evidence
//! has no state for it.

use std::collections::{BTreeSet, HashSet};

use super::failures::FailureSeries;
use super::{UnexaminedRange, UnexaminedTime};
use crate::cluster::acts::job_name;
use crate::cluster::words::first_of;
use crate::report::outline::ReportClock;
use crate::report::stops::participle_of;

/// The summary gives the times of at most this many ranges.
const RANGES: usize = 5;

/// The sentences of a summary, in the order in which they are printed.
pub(in crate::report) struct UnexaminedNotice {
    pub claim: String,
    pub consequence: &'static str,
    /// This sentence has names from the log, and is not escaped.
    pub findings: Option<String>,
    /// This sentence has commands in backticks.
    pub remedy: &'static str,
}

impl UnexaminedTime {
    /// Returns true if the entries of this time show something that the rest of the report lacks.
    pub fn has_findings(&self) -> bool {
        !self.failures.is_empty() || !self.stops.is_empty()
    }

    /// Returns the last clause of the title, or `None` if the whole period was examined.
    pub fn title_clause(&self, clock: ReportClock) -> Option<String> {
        let (time, verb) = match &self.ranges[..] {
            [] => return None,
            [only] if only.is_leading => (format!("the time before {}", clock.time(only.last)), "was"),
            [only] => (format!("the time from {} to {}", clock.time(only.first), clock.time(only.last)), "was"),
            all => (format!("{} periods", all.len()), "were"),
        };
        Some(match self.findings(2).first() {
            Some(finding) => format!("{finding} in {time}, which {verb} not examined"),
            None => format!("{time} {verb} not examined"),
        })
    }

    pub fn notice(&self, clock: ReportClock) -> Option<UnexaminedNotice> {
        let spans: Vec<_> = self.ranges.iter().map(|range| range.words(clock)).collect();
        let claim = match &spans[..] {
            [] => return None,
            [only] => format!("The time {only} was not examined."),
            all => format!("{} periods were not examined: {}.", all.len(), first_of(all, RANGES)),
        };
        let findings = self.findings(5);
        let findings =
            (!findings.is_empty()).then(|| format!("Its entries show that {}.", findings.join(", and that ")));
        let consequence = "The evidence has no state of the cluster for that time, so its problems are unknown unless \
                           the next state still shows them.";
        let remedy = if self.is_of_ledger {
            "To examine it, give `raftscope audit --db` a log of that time, with `--backup` if its snapshots are newer."
        } else if self.ranges.iter().all(|range| range.is_leading) {
            "If you have a backup from that time, give it with `--backup` to examine the entries after it."
        } else {
            "Another server's log may cover that time. If you have a backup from it, give that with `--backup`."
        };
        Some(UnexaminedNotice { claim, consequence, findings, remedy })
    }

    /// Returns clauses about the failures, the stops and the waits, each with at most `most` names.
    fn findings(&self, most: usize) -> Vec<String> {
        let (waits, failures): (Vec<_>, Vec<_>) = self.failures.iter().partition(|series| series.is_wait);
        let stops: Vec<_> = self.stops.iter().filter(|stop| stop.is_certain).collect();
        let stopped = distinct(stops.iter().map(|stop| job_name(&stop.job)));
        let mut clauses = Vec::new();
        if !failures.is_empty() {
            clauses.push(match known_objects(&failures, most) {
                Some(names) => format!("{names} had failures"),
                None => "failures occurred".to_owned(),
            });
        }
        if !stopped.is_empty() {
            let verb = if stopped.len() == 1 { "was" } else { "were" };
            let methods: BTreeSet<_> = stops.iter().map(|stop| stop.method).collect();
            let participles = methods.into_iter().map(participle_of).collect::<Vec<_>>().join(" or ");
            clauses.push(format!("{} {verb} {participles}", enumeration(&stopped, most)));
        }
        if !waits.is_empty() {
            clauses
                .push(format!("{} waited for a template", known_objects(&waits, most).as_deref().unwrap_or("a task")));
        }
        clauses
    }
}

impl UnexaminedRange {
    /// Returns words such as `from 18:18:32 to 18:20:47 (entries 28 to 77)`.
    fn words(&self, clock: ReportClock) -> String {
        let first = self.first.index;
        let last = self.last.index;
        let entries = if first == last { format!("entry {first}") } else { format!("entries {first} to {last}") };
        if self.first.time.is_none() || self.last.time.is_none() {
            return format!("of {entries}");
        }
        format!("from {} to {} ({entries})", clock.time(self.first), clock.time(self.last))
    }
}

/// Names the objects of the series. A series without a name is left out, because it can belong to one of the named jobs
/// or to several others.
fn known_objects(series: &[&FailureSeries], most: usize) -> Option<String> {
    let names = distinct(series.iter().filter_map(|series| series.object.clone()));
    (!names.is_empty()).then(|| enumeration(&names, most))
}

fn distinct(names: impl Iterator<Item = String>) -> Vec<String> {
    let mut seen = HashSet::new();
    names.filter(|name| seen.insert(name.clone())).collect()
}

/// Joins names as in `a`, `a and b`, or `a, b and 3 more`.
fn enumeration(names: &[String], most: usize) -> String {
    match names {
        [others @ .., last] if (2..=most).contains(&names.len()) => format!("{} and {last}", others.join(", ")),
        _ => first_of(names, most),
    }
}
