//! The numbers in a problem's facts that can change with every entry. A revision keeps them apart from the other facts.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::record::ProblemRecord;

/// Each count is `None` if the problem has no such fact. Ledgers store this type.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct RunningCounts {
    /// The other runs or instances that have the same symptom.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) others: Option<usize>,
    /// The evaluations that wait for the scheduler.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) backlog: Option<usize>,
}

impl RunningCounts {
    pub(crate) fn of(problem: &ProblemRecord) -> Self {
        let others = problem.links.facts.as_ref().and_then(|facts| facts.others.as_ref());
        let backlog = problem.stage_facts().find_map(|stage| stage.symptom.backlog());
        RunningCounts { others: others.map(|others| others.count), backlog }
    }

    /// Replaces the counts that the problem has. It adds no fact and removes none.
    pub(crate) fn apply_to(self, problem: &mut ProblemRecord) {
        let Some(facts) = problem.links.facts.as_mut().map(Arc::make_mut) else { return };
        if let Some((others, count)) = facts.others.as_mut().zip(self.others) {
            others.count = count;
        }
        if let Some(evals) = self.backlog {
            for stage in &mut facts.stages {
                stage.symptom.set_backlog(evals);
            }
        }
    }
}
