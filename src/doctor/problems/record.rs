//! The record of a problem: all that is known of it, as typed facts.
//!
//! The doctor and the ledger work only on records. `rendering.rs` turns a finished record into the released
//! [`Problem`](super::problem::Problem), and `stored.rs` has the form in which a ledger keeps it.

use super::check::ProblemCheck;
use super::ending::ProblemEnding;
use super::links::ProblemLinks;
use super::repair::ProblemRepair;
use crate::cluster::health::Mark;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::cluster::errors::ExternalSystem;
use crate::doctor::types::commands::NextCommand;
use crate::doctor::types::period::Period;
use crate::doctor::types::terms::{ProblemEvidence, ProblemObject, ProblemSeverity};
use crate::fsm::table::RowKey;

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ProblemRecord {
    /// The ID that users see. It is empty in a wrong count and in an old row until [`Self::identified`] sets it.
    pub(crate) id: String,
    /// The check that found the leading symptom.
    pub(crate) check: ProblemCheck,
    pub(crate) severity: ProblemSeverity,
    pub(crate) open: bool,
    pub(crate) namespace: Option<String>,
    /// A job's ID, a node's name, or the name of another object. A parent stands for its children.
    pub(crate) object: String,
    pub(crate) object_kind: ProblemObject,
    pub(crate) since: Mark,
    pub(crate) until: Option<Mark>,
    /// Set if the problem ended in a gap of a ledger. It then ended between this moment and `until`.
    pub(crate) earliest_end: Option<Mark>,
    /// True if the state after that gap cannot show whether the problem ended.
    pub(crate) may_have_continued: bool,
    /// `None` while the problem is open, and if the evidence does not show how it ended.
    pub(crate) ending: Option<Box<ProblemEnding>>,
    /// True if a group of the job has no allocation that runs steadily, and none whose health is unknown.
    pub(crate) outage: bool,
    /// True if the evidence shows that the job had never worked when it had this problem.
    pub(crate) never_worked: bool,
    /// The words of a problem that has no facts: a wrong count, or one that an older release stored as text.
    pub(crate) sentence: String,
    /// The sentences of the audit that add to the cause of a wrong count. Other problems have none.
    pub(crate) count_explanation: String,
    /// The cause of the leading symptom, or a suspect.
    pub(crate) cause: Option<ProblemCause>,
    /// The system that the error names, if no act explains the error.
    pub(crate) outside_log: Option<ExternalSystem>,
    pub(crate) repair: Option<ProblemRepair>,
    pub(crate) evidence: ProblemEvidence,
    pub(crate) links: ProblemLinks,
}

impl ProblemRecord {
    /// Returns an open error without any details.
    pub(crate) fn new(
        check: impl Into<ProblemCheck>,
        object_kind: ProblemObject,
        object: &RowKey,
        since: Mark,
    ) -> Self {
        ProblemRecord {
            id: String::new(),
            check: check.into(),
            severity: ProblemSeverity::Error,
            open: true,
            namespace: (!object.namespace.is_empty()).then(|| object.namespace.to_string()),
            object: object.id.to_string(),
            object_kind,
            since,
            until: None,
            earliest_end: None,
            may_have_continued: false,
            ending: None,
            outage: false,
            never_worked: false,
            sentence: String::new(),
            count_explanation: String::new(),
            cause: None,
            outside_log: None,
            repair: None,
            evidence: ProblemEvidence::default(),
            links: ProblemLinks::default(),
        }
    }

    /// Sets the cause. Only a problem without one points to the outside system that its error names.
    pub(crate) fn set_cause(&mut self, cause: Option<ProblemCause>) {
        self.outside_log = if cause.is_none() { self.links.clues.external } else { None };
        self.cause = cause;
    }

    /// Returns the command that the check has suggested.
    pub(crate) fn command_of_check(&self) -> NextCommand {
        self.links.clues.next.clone().unwrap_or(NextCommand::Released(String::new()))
    }

    pub(crate) fn is_wrong_count(&self) -> bool {
        self.check == ProblemCheck::WrongCount
    }

    pub(crate) fn is_open_error(&self) -> bool {
        self.open && self.severity == ProblemSeverity::Error
    }

    pub(crate) fn object_name(&self) -> String {
        object_name(self.namespace.as_deref(), &self.object)
    }

    /// Returns the time in which the problem was open. If it still is, it has lasted until `now`.
    pub(crate) fn period(&self, now: Mark) -> Period {
        Period::new(self.since, self.until, now).with_gap(self.earliest_end, self.may_have_continued)
    }
}

/// Returns `prod/web`, or only `web` in the default namespace and for an object without a namespace.
pub(super) fn object_name(namespace: Option<&str>, object: &str) -> String {
    match namespace {
        None | Some("default") => object.to_owned(),
        Some(namespace) => format!("{namespace}/{object}"),
    }
}
