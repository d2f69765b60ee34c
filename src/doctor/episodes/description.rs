//! One symptom as the doctor keeps it between entries. A [`ProblemRecord`] is made from it only for an answer.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::doctor::causes::explanation::CauseExplanation;
use crate::doctor::checks::answer::finding::CheckFinding;
use crate::doctor::checks::{CheckId, CheckRole};
use crate::doctor::problems::links::ProblemLinks;
use crate::doctor::problems::record::ProblemRecord;

use crate::doctor::types::terms::{ProblemObject, ProblemSeverity};
use crate::fsm::table::RowKey;

#[derive(Clone, Serialize, Deserialize)]
pub struct Description {
    /// The namespace and the name under which the problem is listed.
    pub object: RowKey,
    pub object_kind: ProblemObject,
    /// The words for the object in a sentence, such as `web` or `node birch`.
    pub subject: String,
    pub finding: CheckFinding,
    pub severity: ProblemSeverity,
    /// True if something has gone wrong, rather than being under way.
    pub is_fault: bool,
    /// True if a group of the job has nothing that runs steadily.
    pub is_down: bool,
    pub never_worked: bool,
    /// The acts that can have caused the symptom, and the one that was chosen.
    pub explanation: Arc<CauseExplanation>,
}

impl Description {
    pub fn check(&self) -> CheckId {
        self.finding.symptom.check()
    }

    /// Returns true if both descriptions have an error or an obstacle, and these differ.
    pub fn has_other_reason(&self, earlier: &Description) -> bool {
        self.finding.reason.is_some()
            && earlier.finding.reason.is_some()
            && self.finding.reason != earlier.finding.reason
    }

    pub fn is_of_other_deployment(&self, earlier: &Description) -> bool {
        let known = &earlier.finding.evidence.deployments;
        self.check().info().role == CheckRole::Deployment
            && !known.is_empty()
            && self.finding.evidence.deployments.iter().any(|id| !known.contains(id))
    }

    /// Adds the allocations and nodes that had the same failure at another moment of the stage.
    pub fn include(&mut self, other: &Description) {
        if self.subject != other.subject || self.error_pattern() != other.error_pattern() {
            return;
        }
        let Some(scope) = self.finding.symptom.scope_mut() else { return };
        let Some(other_scope) = other.finding.symptom.scope() else { return };
        scope.include(other_scope);
        if scope.nodes.len() > 1
            && let Some(place) = &mut self.finding.clues.place
        {
            place.node = None;
        }
    }

    fn error_pattern(&self) -> Option<&str> {
        Some(&self.finding.clues.error.as_ref()?.pattern)
    }

    pub fn is_error(&self) -> bool {
        self.severity == ProblemSeverity::Error
    }

    /// Returns the problem that the symptom would be on its own, without facts or an ID.
    pub fn to_problem(&self) -> ProblemRecord {
        let links =
            ProblemLinks { clues: self.finding.clues.clone(), is_fault: self.is_fault, ..ProblemLinks::default() };
        let mut problem = ProblemRecord {
            severity: self.severity,
            outage: self.is_down,
            never_worked: self.never_worked,

            evidence: self.finding.evidence.clone(),
            links,
            ..ProblemRecord::new(self.check(), self.object_kind, &self.object, self.finding.since)
        };
        problem.set_cause(self.explanation.cause().cloned());
        problem
    }
}
