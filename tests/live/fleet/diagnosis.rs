//! Runs `doctor --all` on one file of a recording.

use std::ffi::OsStr;
use std::iter;
use std::path::Path;
use std::process::Command;

use super::evidence::Evidence;
use crate::doctor_json::Answer;
use crate::seeds::judged_program;

#[derive(Default)]
pub struct Diagnosis {
    pub evidence: Evidence,
    /// The command line that prints the answer for people.
    pub command: String,
    pub answer: Answer,
}

impl Diagnosis {
    /// `range` is the option that chooses a moment of a log.
    pub fn of(recording: &Path, evidence: Evidence, range: Option<String>) -> Self {
        let mut command = Command::new(judged_program());
        command.args(["doctor", "--all"]).args(range).arg(evidence.path(recording));
        let words: Vec<_> =
            iter::once(command.get_program()).chain(command.get_args()).map(OsStr::to_string_lossy).collect();
        let line = words.join(" ");
        command.arg("--json");
        let output = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
        assert!(
            matches!(output.status.code(), Some(0 | 1)),
            "{command:?}\n{}",
            String::from_utf8_lossy(&output.stderr)
        );
        let answer: Answer =
            serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{command:?}: {error}"));
        for problem in &answer.problems {
            let has_incident = problem.incident.is_some() && !answer.incidents.is_empty();
            assert!(
                problem.id.is_some() && has_incident,
                "{command:?}: {} lacks an ID or an incident",
                problem.subject
            );
        }
        Diagnosis { evidence, command: line, answer }
    }
}
