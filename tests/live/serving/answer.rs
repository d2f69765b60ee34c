//! Runs `doctor`, and reads the recoveries and the downtime that it claims.

use std::path::Path;
use std::process::Command;

use crate::doctor_json::{Answer, Availability, Problem, Shortfall};
use crate::seeds::judged_program;

pub fn claims_recovery(problem: &Problem) -> bool {
    let is_outage = problem.outage || problem.shortfall.is_some() || problem.availability.is_some();
    is_outage && problem.ending.as_ref().is_some_and(|ending| ending.recovered)
}

/// A build without `availability` gives the downtime as a shortfall with nothing working.
fn downtime(problem: &Problem) -> Availability {
    match (problem.availability, problem.shortfall) {
        (Some(downtime), _) => downtime,
        (None, Some(Shortfall { working: 0, seconds: Some(seconds), .. })) => {
            Availability { down_seconds: seconds.into(), unknown_seconds: 0 }
        }
        (None, _) => Availability::default(),
    }
}

pub fn total_downtime(problems: &[&Problem]) -> Availability {
    Availability {
        down_seconds: problems.iter().map(|problem| downtime(problem).down_seconds).sum(),
        unknown_seconds: problems.iter().map(|problem| downtime(problem).unknown_seconds).sum(),
    }
}

/// A question about a log up to one of its entries.
#[derive(Clone, Copy)]
pub struct Question<'a> {
    pub raft: &'a Path,
    pub index: u64,
}

impl Question<'_> {
    /// Asks for the problems of all jobs, including those that have ended.
    pub fn ask_for_problems(self) -> Answer {
        self.diagnose("--all")
    }

    /// Asks how one job stands.
    pub fn ask_about(self, job: &str) -> Answer {
        self.diagnose(job)
    }

    fn diagnose(self, argument: &str) -> Answer {
        let mut command = Command::new(judged_program());
        command.args(["doctor", "--json", "--until", &self.index.to_string(), argument]).arg(self.raft);
        let output = command.output().unwrap();
        assert!(
            matches!(output.status.code(), Some(0 | 1)),
            "{command:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        let answer: Answer =
            serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{command:?}: {error}"));
        // Every entry of these logs has a time.
        for moment in answer.problems.iter().filter_map(|problem| problem.lead.until).chain(answer.healthy_since) {
            assert!(moment.time.is_some(), "{command:?}: {moment} has no time");
        }
        answer
    }

    /// Returns a command line that shows the answer for one job.
    pub fn command_line(self, job: &str) -> String {
        let program = judged_program();
        format!("{} doctor --all --json --until {} {job} {}", program.display(), self.index, self.raft.display())
    }
}
