//! The shortfalls, the problems and the health in the tables of a ledger, and its review.

use std::path::Path;

use jiff::Timestamp;
use rusqlite::{Connection, Row};
use serde::Deserialize;

use crate::laws::support::answer::stdout_of;
use crate::support::doctor_json::{Problem, Severity, Subject};

pub struct LedgerTables {
    pub shortfalls: Vec<ShortfallRow>,
    pub problems: Vec<ProblemRow>,
    /// A job restart stands for the shortfalls within it, which have no rows.
    restarts: Vec<RestartRow>,
    /// The rows of services and system jobs, oldest first. A row without counts is that of a stop or a purge.
    pub health: Vec<HealthRow>,
    /// The ledger's report in Markdown.
    pub report: String,
}

struct RestartRow {
    job: Subject,
    first: u64,
    end: u64,
}

#[derive(Debug)]
pub struct HealthRow {
    pub job: Subject,
    pub counts: Option<JobCounts>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct JobCounts {
    pub wanted: i64,
    pub working: i64,
    pub unknown: i64,
    pub is_down: bool,
}

/// A line of `history`, with the exact numbers from which its sentence is made.
#[derive(Debug)]
pub struct ShortfallRow {
    pub job: Subject,
    pub first: u64,
    pub last: u64,
    pub time: Option<Timestamp>,
    pub text: String,
    pub facts: ShortfallFacts,
}

#[derive(Debug, Deserialize)]
pub struct ShortfallFacts {
    pub group: Option<String>,
    pub least: Count,
    #[serde(default)]
    pub unknown: i64,
    #[serde(default)]
    has_varied: bool,
    pub times: u32,
    course: Course,
    /// A job that only waits for its first allocations has lost none, so its line has no cause.
    pub cause: Option<serde_json::Value>,
}

#[derive(Debug, Deserialize)]
pub struct Count {
    pub running: i64,
    pub wanted: i64,
}

#[derive(Debug, Deserialize)]
struct Course {
    lasted: Option<Length>,
}

#[derive(Debug, Deserialize)]
struct Length {
    nanos: Option<f64>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProblemRow {
    object: String,
    check: String,
    severity: Severity,
    since: u64,
    until: Option<u64>,
    cause: Option<u64>,
}

fn index(row: &Row<'_>, column: &str) -> Option<u64> {
    row.get_unwrap::<_, Option<i64>>(column).map(i64::unsigned_abs)
}

fn select<T>(ledger: &Connection, query: &str, read: fn(&Row<'_>) -> T) -> Vec<T> {
    ledger.prepare(query).unwrap().query_map([], |row| Ok(read(row))).unwrap().map(Result::unwrap).collect()
}

impl LedgerTables {
    pub fn record(log: &Path) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("ledger.db");
        stdout_of(&["audit", "--db", path.to_str().unwrap()], log);
        let report = stdout_of(&["report", "--format=markdown"], &path);
        let ledger = Connection::open(path).unwrap();
        let restarts = "SELECT * FROM event WHERE until_idx NOT NULL AND kind != 'shortfall'";
        let health = "SELECT * FROM health WHERE object_kind = 'job' ORDER BY idx, rowid";
        let shortfalls = "SELECT *, facts -> 'details' AS details FROM event WHERE kind = 'shortfall'";
        LedgerTables {
            shortfalls: select(&ledger, shortfalls, ShortfallRow::read),
            problems: select(&ledger, "SELECT * FROM problem", ProblemRow::read),
            health: select(&ledger, health, HealthRow::read),
            restarts: select(&ledger, restarts, RestartRow::read),
            report,
        }
    }

    /// Returns true if a part of the problem can lie in a job restart.
    pub fn meets_restart(&self, problem: &Problem) -> bool {
        let mut own = self.restarts.iter().filter(|row| row.job == problem.subject);
        own.any(|row| row.first < problem.lead.end() && problem.lead.since.index < row.end)
    }
}

impl RestartRow {
    fn read(row: &Row<'_>) -> Self {
        let text = |column: &str| row.get_unwrap::<_, String>(column);
        let job = Subject::job(&text("namespace"), &text("job"));
        RestartRow { job, first: index(row, "idx").unwrap(), end: index(row, "until_idx").unwrap() }
    }
}

impl HealthRow {
    fn read(row: &Row<'_>) -> Self {
        let counts = row.get_unwrap::<_, Option<String>>("state").map(|state| JobCounts {
            wanted: row.get_unwrap("wanted"),
            working: row.get_unwrap("working"),
            unknown: row.get_unwrap("unknown"),
            is_down: state == "down",
        });
        let text = |column: &str| row.get_unwrap::<_, String>(column);
        HealthRow { job: Subject::job(&text("namespace"), &text("object")), counts }
    }
}

impl ShortfallRow {
    fn read(row: &Row<'_>) -> Self {
        let text = |column: &str| row.get_unwrap::<_, String>(column);
        ShortfallRow {
            job: Subject::job(&text("namespace"), &text("job")),
            first: index(row, "idx").unwrap(),
            last: index(row, "until_idx").unwrap() - 1,
            time: row.get_unwrap::<_, Option<String>>("time").map(|time| time.parse().unwrap()),
            text: text("text"),
            facts: serde_json::from_str(&text("details")).unwrap(),
        }
    }

    /// Returns the length of the line, if it is known. An open line lasts until `end`.
    pub fn seconds(&self, end: Option<Timestamp>) -> Option<f64> {
        if let Some(length) = &self.facts.course.lasted {
            return Some(length.nanos? / 1e9);
        }
        // The line of a drain has the time of the request, which can be long before the first loss.
        let is_drain = self.facts.cause.as_ref().is_some_and(|cause| cause.get("drain").is_some());
        if is_drain || self.facts.times > 1 {
            return None;
        }
        Some(end?.duration_since(self.time?).as_secs_f64())
    }

    /// Returns true if the job had the lowest count for the whole length of the line.
    pub fn has_one_count(&self) -> bool {
        let ShortfallFacts { least, has_varied, times, .. } = &self.facts;
        !has_varied || (*times > 1 && least.running + 1 == least.wanted)
    }

    /// Returns true if the job had a group without any allocation that worked or may have, at the line's lowest count.
    pub fn is_down(&self) -> bool {
        self.facts.least.running == 0 && self.facts.unknown == 0
    }

    /// Returns true if such a group had only allocations that may have worked.
    pub fn is_unknown(&self) -> bool {
        self.facts.least.running == 0 && self.facts.unknown > 0
    }

    /// A line for several shortfalls shows only where the first of them began.
    pub fn was_short_at(&self, index: u64) -> bool {
        self.first == index || (self.facts.times == 1 && (self.first..self.last).contains(&index))
    }

    pub fn overlaps(&self, problem: &Problem) -> bool {
        self.job == problem.subject && self.first < problem.lead.end() && problem.lead.since.index <= self.last
    }

    pub fn is_within(&self, problem: &Problem) -> bool {
        problem.lead.since.index <= self.first && self.last <= problem.lead.end()
    }
}

impl ProblemRow {
    fn read(row: &Row<'_>) -> Self {
        ProblemRow {
            object: row.get_unwrap("object"),
            check: row.get_unwrap("check_name"),
            severity: serde_json::from_value(row.get_unwrap::<_, String>("severity").into()).unwrap(),
            since: index(row, "idx").unwrap(),
            until: index(row, "until_idx"),
            cause: index(row, "cause_idx"),
        }
    }

    pub fn of(Problem { subject, lead, severity, .. }: &Problem) -> Self {
        ProblemRow {
            object: subject.object.clone(),
            check: lead.check.clone(),
            severity: *severity,
            since: lead.since.index,
            until: lead.until.map(|until| until.index),
            cause: lead.cause.as_ref().map(|cause| cause.index),
        }
    }
}
