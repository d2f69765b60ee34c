//! A problem as outputs and ledgers have it.

use std::time::Duration;

use jiff::Timestamp;
use serde::{Deserialize, Serialize, Serializer};
use sha2::{Digest, Sha256};

use super::capacity::LowestCapacity;
use super::checks;
use super::links::ProblemLinks;
use crate::evidence::time::GoTime;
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

    pub(super) fn of_go_time(index: Index, time: GoTime) -> Self {
        Mark::at(index, if time.is_zero() { 0 } else { time.unix_nanos() })
    }

    pub(super) fn at_the_latest(self) -> Self {
        Mark { or_earlier: true, ..self }
    }

    /// A moment between this entry and the next.
    pub(super) fn after(self, duration: Duration) -> Self {
        Mark { time: self.time.map(|time| time.checked_add(duration).unwrap_or(time)), ..self }
    }

    pub(super) fn nanos(self) -> Option<i64> {
        self.time?.as_nanosecond().try_into().ok()
    }

    /// The time from `earlier` to this mark.
    pub(crate) fn since(self, earlier: Mark) -> Option<i64> {
        Some(self.nanos()?.saturating_sub(earlier.nanos()?))
    }

    pub(super) fn max_by_entry(self, other: Mark) -> Mark {
        if other.index > self.index { other } else { self }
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

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ProblemObject {
    Node,
    Scheduler,
    Job,
    Service,
    Variable,
    Volume,
    /// A CSI plugin.
    Plugin,
    /// An ACL token.
    Token,
    Servers,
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
    /// It stays the same when the wording, the severity or the check changes. A [`DoctorReport`](super::DoctorReport)
    /// sets it for a problem that has none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub id: String,
    /// The ID of its incident. Only the problems of a report have one.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub incident: String,
    #[serde(default, skip_serializing)]
    pub(crate) links: ProblemLinks,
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
    /// The job version that the act made, if it did no more than submit the job.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
    /// The job whose outage passed the effect on, as `prod/db`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub through: Option<String>,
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

impl ProblemSeverity {
    /// As in JSON.
    pub(crate) fn name(self) -> &'static str {
        match self {
            ProblemSeverity::Error => "error",
            ProblemSeverity::Warning => "warning",
        }
    }
}

impl ProblemObject {
    /// As in JSON.
    pub(crate) fn name(self) -> &'static str {
        match self {
            ProblemObject::Node => "node",
            ProblemObject::Scheduler => "scheduler",
            ProblemObject::Job => "job",
            ProblemObject::Service => "service",
            ProblemObject::Variable => "variable",
            ProblemObject::Volume => "volume",
            ProblemObject::Plugin => "plugin",
            ProblemObject::Token => "token",
            ProblemObject::Servers => "servers",
        }
    }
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

    /// Whether `text` describes it as something that has ended. One that a ledger closed can lack such a text.
    #[doc(hidden)]
    pub fn is_in_past_tense(&self) -> bool {
        self.links.is_in_past_tense || self.check == Problem::WRONG_COUNT
    }

    /// The ID of a problem that takes over from no other. It is the same on every server that shows the start.
    pub(super) fn own_id(&self) -> String {
        short_hash(&[checks::family(&self.check), &self.object_name(), &self.since.index.to_string()])
    }

    /// Keeps its ID, start and cause, and takes all else from what a later replay says of it.
    pub(crate) fn continued(&self, later: &Problem) -> Problem {
        let cause = self.cause.clone().or_else(|| later.cause.clone().filter(|cause| cause.index <= self.since.index));
        let mut problem = Problem { since: self.since, cause, id: self.id.clone(), ..later.clone() };
        problem.links.lowest = LowestCapacity::continued(self.links.lowest, later.links.lowest);
        problem
    }

    /// As a ledger keeps it: with the facts that group it.
    pub(crate) fn serialize_stored<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        #[derive(Serialize)]
        struct StoredProblem<'p> {
            #[serde(flatten)]
            problem: &'p Problem,
            links: &'p ProblemLinks,
        }
        StoredProblem { problem: self, links: &self.links }.serialize(serializer)
    }

    /// Sets the duration; an open problem lasts until `now`.
    pub(crate) fn measure(&mut self, now: Mark) {
        self.seconds = self.until.unwrap_or(now).since(self.since).map(|nanos| nanos.max(0) / SECOND);
    }
}

/// Twelve hexadecimal digits.
pub(super) fn short_hash(parts: &[&str]) -> String {
    Sha256::digest(parts.join("\0")).iter().take(6).map(|byte| format!("{byte:02x}")).collect()
}
