//! The typed form of `doctor --json`, with the keys that the tests and the judges read.
//!
//! A key that has a default is missing from some answers or from those of older builds, which the judges also accept.
//! `Default` serves the tests of the judges, which make up their answers.
#![allow(dead_code, reason = "the suite and the judges in tests/live read different keys")]

use std::{fmt, iter};

use jiff::Timestamp;
use serde::Deserialize;

#[derive(Debug, Default, Deserialize)]
pub struct Answer {
    pub complete: bool,
    pub at: Moment,
    pub problems: Vec<Problem>,
    #[serde(default)]
    pub incidents: Vec<Incident>,
    /// Only an answer about one object has a summary and a condition.
    #[serde(default)]
    pub summary: String,
    pub condition: Option<Condition>,
    pub healthy_since: Option<Moment>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize)]
pub struct Moment {
    pub index: u64,
    pub time: Option<Timestamp>,
    #[serde(default)]
    pub or_earlier: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Condition {
    Healthy,
    RolledBack,
    Deploying,
    Starting,
    Finished,
    Idle,
    Warning,
    Error,
    Untried,
}

#[derive(Debug, Default, Deserialize)]
pub struct Incident {
    pub id: String,
    pub text: String,
    pub cause: Option<Cause>,
    /// The IDs of the incident's problems.
    pub problems: Vec<String>,
}

#[derive(Debug, Default, Deserialize)]
pub struct Problem {
    pub id: Option<String>,
    pub incident: Option<String>,
    #[serde(flatten)]
    pub subject: Subject,
    /// The leading symptom and its cause, with the start and the end of the whole problem.
    #[serde(flatten)]
    pub lead: Stage,
    #[serde(default)]
    pub stages: Vec<Stage>,
    pub severity: Severity,
    pub open: bool,
    pub outage: bool,
    pub seconds: Option<i64>,
    pub shortfall: Option<Shortfall>,
    pub availability: Option<Availability>,
    pub ending: Option<Ending>,
    pub outside_log: Option<String>,
    pub repair: Option<Repair>,
    pub evidence: CitedRows,
}

/// The job, node or other object that has a problem.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub struct Subject {
    pub object_kind: String,
    pub namespace: Option<String>,
    pub object: String,
}

#[derive(Debug, Default, Deserialize)]
pub struct Stage {
    pub check: String,
    pub since: Moment,
    pub until: Option<Moment>,
    pub text: String,
    pub cause: Option<Cause>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    #[default]
    Warning,
    Error,
}

/// The fewest allocations that worked, and for how long in all.
#[derive(Clone, Copy, Debug, Deserialize)]
pub struct Shortfall {
    pub working: i64,
    pub wanted: i64,
    #[serde(default)]
    pub unknown: i64,
    pub seconds: Option<u32>,
    #[serde(default)]
    pub partial: bool,
}

#[derive(Clone, Copy, Debug, Default, Deserialize)]
pub struct Availability {
    pub down_seconds: i64,
    pub unknown_seconds: i64,
}

#[derive(Debug, Deserialize)]
pub struct Ending {
    pub recovered: bool,
    pub act: Option<Moment>,
}

#[derive(Debug, Deserialize)]
pub struct Repair {
    pub kind: String,
    pub command: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct CitedRows {
    pub allocations: Vec<String>,
    pub deployments: Vec<String>,
}

#[derive(Clone, Debug, Default, Deserialize)]
pub struct Cause {
    pub index: u64,
    pub by: Option<String>,
    pub text: String,
    /// Release 0.3.0 prints no basis.
    #[serde(default)]
    pub basis: Basis,
    pub version: Option<u64>,
    pub through: Option<String>,
    pub operation: Option<Operation>,
    pub act: Option<Act>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Basis {
    #[default]
    Suspected,
    Proven,
}

#[derive(Clone, Debug, Deserialize)]
pub struct Operation {
    pub first: Moment,
    pub last: Moment,
}

#[derive(Clone, Debug, Deserialize)]
pub struct Act {
    pub object: ActObject,
    pub change: ActChange,
}

#[derive(Clone, Debug, Deserialize)]
pub struct ActObject {
    pub id: Option<String>,
}

#[derive(Clone, Debug, Deserialize)]
pub struct ActChange {
    pub kind: String,
}

impl Answer {
    pub fn problems_of(&self, subject: &Subject) -> impl Iterator<Item = &Problem> {
        self.problems.iter().filter(move |problem| problem.subject == *subject)
    }

    pub fn open_problems(&self) -> impl Iterator<Item = &Problem> {
        self.problems.iter().filter(|problem| problem.open)
    }
}

impl Moment {
    /// Returns the time in nanoseconds, for a log in which every entry has a time.
    #[track_caller]
    pub fn nanos(self) -> i64 {
        self.time.expect("the moment has no time").as_nanosecond() as i64
    }
}

impl Problem {
    /// Returns the ID, for a test that requires one.
    #[track_caller]
    pub fn id(&self) -> &str {
        self.id.as_deref().expect("the problem has no ID")
    }

    /// Returns the ID of the problem's incident, for a test that requires one.
    #[track_caller]
    pub fn incident(&self) -> &str {
        self.incident.as_deref().expect("the problem has no incident")
    }

    pub fn is_error(&self) -> bool {
        self.severity == Severity::Error
    }

    /// Returns the leading symptom, and then the stages.
    pub fn symptoms(&self) -> impl Iterator<Item = &Stage> {
        iter::once(&self.lead).chain(&self.stages)
    }

    pub fn causes(&self) -> impl Iterator<Item = &Cause> {
        self.symptoms().filter_map(|stage| stage.cause.as_ref())
    }

    /// Returns true if the check leads the problem, or is one of its stages.
    pub fn involves(&self, check: &str) -> bool {
        self.symptoms().any(|stage| stage.check == check)
    }
}

impl Subject {
    pub fn job(namespace: &str, id: &str) -> Self {
        Subject { object_kind: "job".into(), namespace: Some(namespace.into()), object: id.into() }
    }
}

impl Stage {
    /// Returns the entry that ended the stage. An open stage ends after every entry.
    pub fn end(&self) -> u64 {
        self.until.map_or(u64::MAX, |until| until.index)
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.namespace {
            Some(namespace) => write!(out, "{} {namespace}/{}", self.object_kind, self.object),
            None => write!(out, "{} {}", self.object_kind, self.object),
        }
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(time) = self.time {
            write!(out, "{}, ", time.strftime("%T"))?;
        }
        write!(out, "entry {}{}", self.index, if self.or_earlier { " or earlier" } else { "" })
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:?} {}", self.basis, self.index)
    }
}
