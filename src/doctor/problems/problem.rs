//! The rendered form of a problem, which outputs and callers of the library get. `rendering.rs` makes it.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::ending::ProblemEnding;
use super::facts::WordedSetting;
use super::node_table::NodeTable;
use super::output::QuotedOutput;
use super::reasoning::{Exposure, JudgedCandidate};
use super::record::{ProblemRecord, object_name};
use super::repair::ProblemRepair;
use super::stored::StoredProblem;
use crate::cluster::acts::is_zero;
use crate::cluster::health::Mark;
use crate::cluster::words::time_span;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::causes::room::FreeRoom;
use crate::doctor::checks::support::obstacles::GroupPlacement;
use crate::doctor::checks::{CheckId, name_in_words};
use crate::doctor::cluster::errors::ExternalSystem;
use crate::doctor::types::period::SECOND;
use crate::doctor::types::terms::{ProblemEvidence, ProblemObject, ProblemSeverity};

/// One thing that is wrong with one object, over one unbroken range of the log. An outage of a job is one problem,
/// whatever its symptoms.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "StoredProblem")]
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
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) earliest_end: Option<Mark>,
    /// True if the state after that gap cannot show whether the problem ended. `until` is then not a bound.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) may_have_continued: bool,
    /// `None` while the problem is open, and if the evidence does not show how it ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) ending: Option<Box<ProblemEnding>>,
    /// How long the problem lasted, or has lasted by the end of the log.
    pub seconds: Option<i64>,
    /// True if a group of a service or a system job has no allocation that runs steadily, and none whose health is
    /// unknown.
    pub outage: bool,
    /// One sentence that names the object.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub text: String,
    /// The sentences of the audit that add to the cause of a wrong count. Other problems have none.
    #[serde(rename = "explanation", skip_serializing_if = "String::is_empty")]
    pub(crate) count_explanation: String,
    /// What a failing task has printed, or what a failing check has answered, if somebody has asked a cluster for that.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub output: Vec<QuotedOutput>,
    /// The cause of the leading symptom, or a suspect; `None` if neither is known.
    pub cause: Option<ProblemCause>,
    /// True if the evidence shows that the job had never worked when it had this problem.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub never_worked: bool,
    /// The system that the error names, if no act explains the error.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outside_log: Option<ExternalSystem>,
    /// An act that only made the job start again, and so brought the fault to light.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) exposed_by: Option<Exposure>,
    /// How much of an exhausted resource is free, and which jobs hold it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) room: Option<Box<FreeRoom>>,
    /// For each group that cannot be placed, the unmet needs of the nearest nodes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) placement: Vec<GroupPlacement>,
    /// The comparison with every node. It is empty unless somebody has asked for the reasoning.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub node_tables: Vec<NodeTable>,
    /// The setting of the job that explains what Nomad does about the problem.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) setting: Option<Box<WordedSetting>>,
    /// A command that shows more about the problem.
    pub next: String,
    /// The Nomad command that repairs an open problem, if the evidence supports one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repair: Option<ProblemRepair>,
    /// Sentences that say why Nomad does not try again by itself, or that name a step and its cost.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub hints: Vec<String>,
    /// When Nomad will next try to run a failed task, if that is a minute or more after the failure.
    #[doc(hidden)]
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_attempt: Option<Timestamp>,
    pub evidence: ProblemEvidence,
    /// Each symptom that the problem has had, in order. It is empty for a wrong count, and in an older ledger.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub stages: Vec<ProblemStage>,
    /// Set for an outage of a service or a system job.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shortfall: Option<ProblemShortfall>,
    /// Set for an outage of a service or a system job, unless the log has no times or an older release recorded it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) availability: Option<ProblemAvailability>,
    /// The ID stays the same when the wording, the severity or the check changes. A
    /// [`DoctorReport`](crate::doctor::DoctorReport) sets it for a problem that has none.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub id: String,
    /// The ID of its incident. Only the problems of a report have one.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub incident: String,
    /// The record from which all other fields were rendered.
    #[serde(skip)]
    pub(crate) record: ProblemRecord,
}

/// One symptom of a problem. If the symptom goes and returns, its stage spans both times.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct ProblemStage {
    pub check: String,
    #[serde(skip)]
    pub(crate) check_id: CheckId,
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

impl ProblemStage {
    /// Returns the name of the check as words, such as `crash loop`.
    #[doc(hidden)]
    pub fn check_in_words(&self) -> String {
        name_in_words(&self.check)
    }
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
    /// True if the evidence does not show the whole outage, so that it may have been worse or longer.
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
    pub const WRONG_COUNT: &str = super::check::WRONG_COUNT;

    #[doc(hidden)]
    pub fn is_wrong_count(&self) -> bool {
        self.record.is_wrong_count()
    }

    pub fn is_open_error(&self) -> bool {
        self.open && self.severity == ProblemSeverity::Error
    }

    /// Returns a name such as `prod/web`, `web` in the default namespace, or the name of a node.
    pub fn object_name(&self) -> String {
        object_name(self.namespace.as_deref(), &self.object)
    }

    /// Returns `seconds` in words, such as `8 s` or `12 min`.
    pub fn duration(&self) -> Option<String> {
        Some(time_span(self.seconds?.saturating_mul(SECOND)))
    }
}
