//! The state of one job in a word, for programs such as the gate of a deploy pipeline.

use serde::Serialize;

use super::{DoctorReport, Problem, ProblemObject};
use crate::types::Index;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum JobCondition {
    Healthy,
    /// The servers have put an older version back, and it works.
    RolledBack,
    Deploying,
    Starting,
    Finished,
    /// It was stopped, purged or scaled to 0.
    Idle,
    Warning,
    Error,
}

/// What the state says of a job, whatever its problems.
#[derive(Clone, Copy)]
pub(super) struct JobProgress {
    pub condition: JobCondition,
    pub version: u64,
    pub submitted: Index,
}

impl JobProgress {
    /// `report` has the problems of this job alone. `None` if one could hide in missing evidence.
    pub fn condition(self, report: &DoctorReport) -> Option<JobCondition> {
        // A version that is still being deployed may be the repair of an older problem.
        let may_be_repaired = |problem: &Problem| {
            self.condition == JobCondition::Deploying
                && problem.cause.as_ref().is_none_or(|cause| cause.version != Some(self.version))
                && (problem.since.index < self.submitted || problem.since.or_earlier)
        };
        let own = report.problems.iter().filter(|problem| problem.open && problem.object_kind == ProblemObject::Job);
        match own.filter(|problem| !may_be_repaired(problem)).map(Problem::is_open_error).max() {
            Some(true) => Some(JobCondition::Error),
            Some(false) => Some(JobCondition::Warning),
            None => report.complete.then_some(self.condition),
        }
    }
}
