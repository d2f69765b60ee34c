//! A problem as outputs and ledgers have it.

use jiff::Timestamp;
use serde::{Deserialize, Serialize, Serializer};

use super::ending::ProblemEnding;
use super::facts::WordedSetting;
use super::links::ProblemLinks;
use super::node_table::NodeTable;
use super::output::QuotedOutput;
use super::reasoning::{Exposure, JudgedCandidate};
use super::repair::ProblemRepair;
use crate::cluster::acts::is_zero;
use crate::cluster::health::Mark;
use crate::cluster::words::time_span;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::causes::room::FreeRoom;
use crate::doctor::checks::support::obstacles::GroupPlacement;
use crate::doctor::cluster::errors::ExternalSystem;
use crate::doctor::types::commands::NextCommand;
use crate::doctor::types::terms::{ProblemEvidence, ProblemObject, ProblemSeverity};
use crate::fsm::table::RowKey;

/// In nanoseconds.
pub(crate) const SECOND: i64 = 1_000_000_000;

/// `8 s`, `12 min`.
pub(crate) fn seconds_in_words(seconds: i64) -> String {
    time_span(seconds.saturating_mul(SECOND))
}

/// One thing that is wrong with one object, over one unbroken range of the log. An outage of a job is one problem,
/// whatever its symptoms.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Problem {
    /// The check that found the leading symptom.
    pub check: String,
    pub severity: ProblemSeverity,
    pub open: bool,
    pub namespace: Option<String>,
    /// A job's ID, a node's name, `scheduler`, or the name of another object. A parent stands for its children.
    pub object: String,
    pub object_kind: ProblemObject,
    pub since: Mark,
    pub until: Option<Mark>,
    /// Set if the problem ended in a gap of a ledger. It then ended between this moment and `until`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) earliest_end: Option<Mark>,
    /// True if the state after that gap cannot show whether the problem ended. `until` is then not a bound.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) may_have_continued: bool,
    /// `None` while the problem is open, and if the evidence does not show how it ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) ending: Option<Box<ProblemEnding>>,
    /// How long it lasted, or has lasted by the end of the log.
    pub seconds: Option<i64>,
    /// A group of a service or a system job has no allocation that runs steadily, and none whose health is unknown.
    pub outage: bool,
    /// One sentence that names the object.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub text: String,
    /// The sentences of the audit that add to the cause of a wrong count. Other problems have none.
    #[serde(rename = "explanation", default, skip_serializing_if = "String::is_empty")]
    pub(crate) count_explanation: String,
    /// What a failing task has printed, or what a failing check has answered, if somebody has asked a cluster for that.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Vec::is_empty", skip_deserializing)]
    pub output: Vec<QuotedOutput>,
    /// The cause of the leading symptom, or a suspect; `None` if neither is known.
    pub cause: Option<ProblemCause>,
    /// The evidence shows that the job had never worked when it had this problem.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub never_worked: bool,
    /// The system that the error names, if no act explains the error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outside_log: Option<ExternalSystem>,
    #[serde(default, skip_serializing_if = "Option::is_none", skip_deserializing)]
    pub(crate) exposed_by: Option<Exposure>,
    #[serde(default, skip_serializing_if = "Option::is_none", skip_deserializing)]
    pub(crate) room: Option<Box<FreeRoom>>,
    /// For each group that cannot be placed, the unmet needs of the nearest nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty", skip_deserializing)]
    pub(crate) placement: Vec<GroupPlacement>,
    /// The comparison with every node. It is empty unless somebody has asked for the reasoning.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Vec::is_empty", skip_deserializing)]
    pub node_tables: Vec<NodeTable>,
    #[serde(default, skip_serializing_if = "Option::is_none", skip_deserializing)]
    pub(crate) setting: Option<Box<WordedSetting>>,
    /// A command to type.
    pub next: String,
    /// The Nomad command that repairs an open problem, if the evidence supports one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub repair: Option<ProblemRepair>,
    /// Sentences that say why Nomad does not try again by itself, or that name a step and its cost.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hints: Vec<String>,
    /// When Nomad will next try to run a failed task, if that is a minute or more after the failure.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "Option::is_none", skip_deserializing)]
    pub next_attempt: Option<Timestamp>,
    pub evidence: ProblemEvidence,
    /// Each symptom that the problem has had, in order. It is empty for a wrong count, and in an older ledger.
    #[serde(default, skip_serializing_if = "Vec::is_empty", skip_deserializing)]
    pub stages: Vec<ProblemStage>,
    /// Set for an outage of a service or a system job.
    #[serde(default, skip_serializing_if = "Option::is_none", skip_deserializing)]
    pub shortfall: Option<ProblemShortfall>,
    /// Set for an outage of a service or a system job, unless the log has no times or an older release recorded it.
    #[serde(default, skip_serializing_if = "Option::is_none", skip_deserializing)]
    pub(crate) availability: Option<ProblemAvailability>,
    /// It stays the same when the wording, the severity or the check changes. A [`DoctorReport`](crate::doctor::DoctorReport)
    /// sets it for a problem that has none.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub id: String,
    /// The ID of its incident. Only the problems of a report have one.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub incident: String,
    #[serde(default, skip_serializing)]
    pub(crate) links: ProblemLinks,
}

/// One symptom of a problem. If the symptom goes and returns, its stage spans both times.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct ProblemStage {
    pub check: String,
    pub since: Mark,
    /// `None` while the problem has this symptom.
    pub until: Option<Mark>,
    pub text: String,
    /// `None` if it is unknown.
    pub cause: Option<ProblemCause>,
    /// The acts that were considered. It is empty unless somebody has asked for the reasoning.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub candidates: Vec<JudgedCandidate>,
}

/// The fewest allocations that worked during an outage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct ProblemShortfall {
    pub working: i64,
    pub wanted: i64,
    /// How many more may have worked.
    #[serde(skip_serializing_if = "is_zero")]
    pub(crate) unknown: i64,
    /// How long so few worked in all; `None` if the log has no times.
    pub seconds: Option<i64>,
    /// The evidence does not show the whole outage, so it may have been worse or longer.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub partial: bool,
}

/// How long the worst group of a job was in each state during an outage.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct ProblemAvailability {
    pub down_seconds: i64,
    pub unknown_seconds: i64,
    pub degraded_seconds: i64,
}

impl Problem {
    /// The `check` of the audit's faults.
    pub const WRONG_COUNT: &str = "wrong_count";

    /// Returns an open error without any details.
    pub(crate) fn new(check: &str, object_kind: ProblemObject, object: &RowKey, since: Mark) -> Self {
        Problem {
            check: check.to_owned(),
            severity: ProblemSeverity::Error,
            open: true,
            namespace: Some(object.namespace.to_string()).filter(|namespace| !namespace.is_empty()),
            object: object.id.to_string(),
            object_kind,
            since,
            until: None,
            earliest_end: None,
            may_have_continued: false,
            ending: None,
            seconds: None,
            outage: false,
            text: String::new(),
            count_explanation: String::new(),
            output: Vec::new(),
            cause: None,
            never_worked: false,
            outside_log: None,
            exposed_by: None,
            room: None,
            placement: Vec::new(),
            node_tables: Vec::new(),
            setting: None,
            next: String::new(),
            repair: None,
            hints: Vec::new(),
            next_attempt: None,
            evidence: ProblemEvidence::default(),
            stages: Vec::new(),
            shortfall: None,
            availability: None,
            id: String::new(),
            incident: String::new(),
            links: ProblemLinks::default(),
        }
    }

    /// Sets the cause. Only a problem without one points to the outside system that its error names.
    pub(crate) fn set_cause(&mut self, cause: Option<ProblemCause>) {
        self.outside_log = if cause.is_none() { self.links.clues.external } else { None };
        self.cause = cause;
    }

    /// Returns the command that the check has suggested. An older ledger has only its text.
    pub(crate) fn command_of_check(&self) -> NextCommand {
        self.links.clues.next.clone().unwrap_or_else(|| NextCommand::Released(self.next.clone()))
    }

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
        self.seconds.map(seconds_in_words)
    }

    /// Returns the problem as a ledger keeps it: with its facts, and with what groups it.
    pub(crate) fn as_stored(&self) -> impl Serialize {
        #[derive(Serialize)]
        struct StoredProblem<'p> {
            #[serde(flatten)]
            problem: &'p Problem,
            links: &'p ProblemLinks,
        }
        StoredProblem { problem: self, links: &self.links }
    }

    pub(crate) fn serialize_stored<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.as_stored().serialize(serializer)
    }

    /// Sets the durations; an open problem lasts until `now`.
    pub(crate) fn measure(&mut self, now: Mark) {
        let end = self.until.unwrap_or(now);
        self.seconds = seconds_of_period(self.since, self.until, now);
        self.shortfall = self.lowest(None).map(|lowest| ProblemShortfall {
            working: lowest.capacity.working,
            wanted: lowest.capacity.wanted,
            unknown: lowest.capacity.unknown,
            // A start that fails at once becomes a problem a moment after the job began to lack the allocation.
            seconds: self.seconds.map(|whole| whole.min(lowest.nanos_by(end) / SECOND)),
            partial: lowest.is_partial,
        });
        let times = self.lowest(None).and_then(|lowest| lowest.times_by(end));
        self.availability = times.zip(self.seconds).map(|(times, whole)| ProblemAvailability {
            down_seconds: whole.min(times.down / SECOND),
            unknown_seconds: whole.min(times.unknown / SECOND),
            degraded_seconds: whole.min(times.degraded / SECOND),
        });
    }
}

/// Returns `None` if the length is unknown. A wrong count can begin after `now`, among entries that were only counted.
pub(in crate::doctor) fn seconds_of_period(since: Mark, until: Option<Mark>, now: Mark) -> Option<i64> {
    if until.is_none() && since.index > now.index {
        return None;
    }
    Some(until.unwrap_or(now).since(since)?.max(0) / SECOND)
}
