//! What `raftscope doctor --all --json` says about severities and outages.

use std::path::Path;

use serde::Deserialize;

use crate::fleet::answer::{Mark, run_doctor};
use crate::fleet::evidence::Evidence;

#[derive(Deserialize)]
pub struct DayAnswer {
    /// The command line that prints this answer for people.
    #[serde(skip)]
    pub command: String,
    pub at: Mark,
    pub problems: Vec<DayProblem>,
}

#[derive(Deserialize)]
pub struct DayProblem {
    pub id: String,
    pub check: String,
    pub object: String,
    pub severity: Severity,
    pub outage: bool,
    pub since: Mark,
    pub until: Option<Mark>,
    pub text: String,
}

#[derive(PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    Warning,
    Error,
}

impl DayAnswer {
    pub fn ask(recording: &Path, index: u64) -> Self {
        let (answer, command) = run_doctor(&Evidence::WholeLog.path(recording), &[format!("--until={index}")]);
        DayAnswer { command, ..answer }
    }

    pub fn errors(&self) -> impl Iterator<Item = &DayProblem> {
        self.problems.iter().filter(|problem| problem.severity == Severity::Error)
    }
}
