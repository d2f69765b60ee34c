//! One symptom as the doctor keeps it between entries. A [`Problem`] is made from it only for an answer.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::doctor::causes::explanation::CauseExplanation;
use crate::doctor::checks::Symptom;
use crate::doctor::checks::support::commands::NextCommand;
use crate::doctor::checks::support::places::Place;
use crate::doctor::checks::support::shared_error::SharedError;
use crate::doctor::checks::support::terms::{NeededObject, ProblemEvidence, ProblemObject, ProblemSeverity};
use crate::doctor::cluster::errors::{ErrorKind, ExternalSystem};
use crate::doctor::problems::links::ProblemLinks;
use crate::doctor::problems::problem::Problem;
use crate::doctor::settings::DecidingSetting;
use crate::fsm::table::RowKey;
use crate::health::Mark;

#[derive(Clone, Serialize, Deserialize)]
pub struct Description {
    /// The namespace and the name under which the problem is listed.
    pub object: RowKey,
    pub object_kind: ProblemObject,
    /// The words for the object in a sentence, such as `web` or `node birch`.
    pub subject: String,
    pub symptom: Symptom,
    pub severity: ProblemSeverity,
    /// Something has gone wrong, rather than being under way.
    pub is_fault: bool,
    pub since: Mark,
    pub last_seen: Option<Mark>,
    pub extent: usize,
    pub wants_counts: bool,
    /// A group of the job has nothing that runs steadily.
    pub is_down: bool,
    pub never_worked: bool,
    pub explanation: Arc<CauseExplanation>,
    /// The error or the obstacle that `explanation` is about; `None` if the evidence does not have it, or no longer does.
    pub reason: Option<String>,
    pub error_kind: Option<ErrorKind>,
    /// When the task last failed, if the error is an outside fault and Nomad is not trying again now.
    #[serde(default)]
    pub given_up: Option<Mark>,
    #[serde(default)]
    pub setting: Option<DecidingSetting>,
    pub evidence: ProblemEvidence,
    pub error: Option<SharedError>,
    pub place: Option<Place>,
    pub needs: Option<NeededObject>,
    pub external: Option<ExternalSystem>,
    /// `None` if an older release stored only `next_line`.
    pub next: Option<NextCommand>,
    pub next_line: String,
}

impl Description {
    pub fn has_other_reason(&self, earlier: &Description) -> bool {
        self.reason.is_some() && earlier.reason.is_some() && self.reason != earlier.reason
    }

    pub fn is_error(&self) -> bool {
        self.severity == ProblemSeverity::Error
    }

    /// Returns the problem that the symptom would be on its own, without facts, text or an ID.
    pub fn to_problem(&self) -> Problem {
        let links = ProblemLinks {
            error: self.error.clone(),
            place: self.place.clone(),
            needs: self.needs.clone(),
            external: self.external,
            is_fault: self.is_fault,
            next: self.next.clone(),
            ..ProblemLinks::default()
        };
        let mut problem = Problem {
            severity: self.severity,
            outage: self.is_down,
            never_worked: self.never_worked,
            next: self.next_line.clone(),
            evidence: self.evidence.clone(),
            links,
            ..Problem::new(self.symptom.check().name(), self.object_kind, &self.object, self.since)
        };
        problem.set_cause(self.explanation.cause().cloned());
        problem
    }
}
