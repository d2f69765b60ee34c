//! A problem as outputs and ledgers have it.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::types::Index;
use crate::words::time_span;

/// Durations are in nanoseconds, as in Nomad.
pub(super) const SECOND: i64 = 1_000_000_000;
pub(super) const MINUTE: i64 = 60 * SECOND;

/// A point in the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    pub index: Index,
    pub time: Option<Timestamp>,
    /// The entry is not in the evidence: it was this one or an earlier one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub or_earlier: bool,
}

impl Mark {
    /// `nanos` is 0 for an unknown time.
    pub(super) fn at(index: Index, nanos: i64) -> Self {
        let time = Timestamp::from_nanosecond(nanos.into()).ok().filter(|_| nanos > 0);
        Mark { index, time, or_earlier: false }
    }

    pub(super) fn at_the_latest(self) -> Self {
        Mark { or_earlier: true, ..self }
    }

    pub(super) fn nanos(self) -> Option<i64> {
        self.time?.as_nanosecond().try_into().ok()
    }

    /// The time from `earlier` to this mark.
    pub(super) fn since(self, earlier: Mark) -> Option<i64> {
        Some(self.nanos()?.saturating_sub(earlier.nanos()?))
    }

    pub(super) fn is_after(self, other: Mark) -> bool {
        match self.since(other) {
            Some(nanos) if self.or_earlier || other.or_earlier => nanos > 0,
            _ => self.index > other.index,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProblemSeverity {
    Error,
    /// It may be deliberate, or still under way.
    Warning,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ProblemObject {
    Node,
    Scheduler,
    Job,
    Service,
    Variable,
    Volume,
}

/// One check, one object, and one unbroken stretch of the log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Problem {
    pub check: String,
    pub severity: ProblemSeverity,
    pub open: bool,
    pub namespace: Option<String>,
    /// A job's ID, a node's name, `scheduler`, or the name of another object. A parent stands for its children.
    pub object: String,
    pub object_kind: ProblemObject,
    pub since: Mark,
    pub until: Option<Mark>,
    /// How long it lasted, or has lasted by the end of the log.
    pub seconds: Option<i64>,
    /// A group of a service, or a whole system job, has no allocation that runs steadily.
    pub outage: bool,
    /// One sentence that names the object.
    pub text: String,
    /// `None` if it is unknown.
    pub cause: Option<ProblemCause>,
    /// A command to type.
    pub next: String,
    pub evidence: ProblemEvidence,
}

/// The act or event that led to a problem.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ProblemCause {
    pub index: Index,
    pub time: Option<Timestamp>,
    /// The name of a token or a workload, if the evidence has it.
    pub by: Option<String>,
    pub accessor: Option<String>,
    /// A clause that includes the sender: `ci updated prod/web to version 3`.
    pub text: String,
}

/// The IDs of the rows that show a problem.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct ProblemEvidence {
    /// Children, if the object is their parent.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub jobs: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub allocations: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub evaluations: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub deployments: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<String>,
}

impl ProblemCause {
    pub fn at(&self) -> Mark {
        Mark { index: self.index, time: self.time, or_earlier: false }
    }
}

impl Problem {
    /// The `check` of the audit's faults.
    pub const WRONG_COUNT: &str = "wrong_count";

    pub fn is_open_error(&self) -> bool {
        self.open && self.severity == ProblemSeverity::Error
    }

    /// `prod/web`, `web` in the default namespace, or the name of a node.
    pub fn object_name(&self) -> String {
        match self.namespace.as_deref() {
            None | Some("default") => self.object.clone(),
            Some(namespace) => format!("{namespace}/{}", self.object),
        }
    }

    /// `8 s`, `12 min`.
    pub fn duration(&self) -> Option<String> {
        self.seconds.map(|seconds| time_span(seconds.saturating_mul(SECOND)))
    }

    /// Sets the duration; an open problem lasts until `now`.
    pub(crate) fn measure(&mut self, now: Mark) {
        self.seconds = self.until.unwrap_or(now).since(self.since).map(|nanos| nanos.max(0) / SECOND);
    }
}
