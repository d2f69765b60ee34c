//! The symptoms of all open problems of one job, seen together.
//!
//! A problem has one *stage* for each symptom that it has had. A stage is *current* until its symptom ends.

use std::collections::BTreeSet;

use crate::cluster::health::runs::FailedTaskFacts;
use crate::doctor::causes::cause::ProblemCause;
use crate::doctor::checks::{CheckFamily, CheckId, Symptom};
use crate::doctor::problems::dependencies::Dependency;
use crate::doctor::problems::facts::StageFacts;
use crate::doctor::problems::record::ProblemRecord;

pub struct JobSymptoms<'p> {
    pub problems: Vec<&'p ProblemRecord>,
}

/// Returns true if the problem is about the job's allocations, runs or deployment. No repair ends any other problem.
pub fn takes_advice(problem: &ProblemRecord) -> bool {
    problem.stage_facts().map(|stage| stage.symptom.check().info()).any(|check| match check.family {
        CheckFamily::Replacement => false,
        CheckFamily::WaitingDeployment | CheckFamily::FailedEvaluations => true,
        _ => check.is_about_work(),
    })
}

impl<'p> JobSymptoms<'p> {
    /// Returns `None` if none of the problems takes advice.
    pub fn of(problems: &'p [ProblemRecord]) -> Option<Self> {
        let problems: Vec<_> = problems.iter().filter(|problem| takes_advice(problem)).collect();
        (!problems.is_empty()).then_some(JobSymptoms { problems })
    }

    /// Returns every stage, including those that have ended.
    pub fn stages(&self) -> impl Iterator<Item = &'p StageFacts> {
        self.problems.iter().flat_map(|problem| problem.stage_facts())
    }

    /// Returns the symptoms that have not ended.
    pub fn current(&self) -> impl Iterator<Item = &'p Symptom> {
        self.stages().filter(|stage| stage.until.is_none()).map(|stage| &stage.symptom)
    }

    /// Returns true if a current symptom is one of this check.
    pub fn has(&self, check: CheckId) -> bool {
        self.current().any(|symptom| symptom.check() == check)
    }

    /// Returns the causes and suspects of what is wrong now. A deploy that only waits for promotion has broken nothing.
    pub fn causes(&self) -> impl Iterator<Item = &'p ProblemCause> {
        let faults = self.problems.iter().filter(|problem| problem.check != CheckId::AwaitingPromotion);
        faults.flat_map(|problem| {
            let current = problem.stage_facts().filter(|stage| stage.until.is_none());
            problem.cause.iter().chain(current.filter_map(StageFacts::cause))
        })
    }

    /// Returns the failures that the current symptoms quote. While the job only waits, it returns its last failure.
    pub fn failures(&self) -> Vec<&'p FailedTaskFacts> {
        let current: Vec<_> = self.current().filter_map(Symptom::failure).collect();
        if !current.is_empty() {
            return current;
        }
        let failed = self.stages().filter(|stage| stage.symptom.failure().is_some());
        let last = failed.max_by_key(|stage| stage.until.map(|until| until.index));
        last.and_then(|stage| stage.symptom.failure()).into_iter().collect()
    }

    /// Returns the outside systems that fail for the job now.
    pub fn failing_dependencies(&self) -> BTreeSet<Dependency> {
        let mut failing = BTreeSet::new();
        for problem in &self.problems {
            let current = problem.stage_facts().filter(|stage| stage.until.is_none());
            failing.extend(current.filter_map(|stage| problem.failing_dependency(stage)));
        }
        failing
    }

    /// Returns true if garbage collection has removed a symptom, and the job has not changed since.
    pub fn is_collected(&self) -> bool {
        self.problems.iter().filter_map(|problem| problem.links.facts.as_ref()).any(|facts| facts.is_collected)
    }
}
