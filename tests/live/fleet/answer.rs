//! What `raftscope doctor --all --json` says, as far as the judge reads it.

use std::ffi::OsStr;
use std::iter;
use std::path::Path;
use std::process::Command;

use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::evidence::Evidence;
use crate::seeds::judged_program;

#[derive(Deserialize)]
pub struct Answer {
    #[serde(skip)]
    pub evidence: Evidence,
    /// The command line that prints this answer for people.
    #[serde(skip)]
    pub command: String,
    pub at: Mark,
    pub problems: Vec<Problem>,
    pub incidents: Vec<Incident>,
}

#[derive(Clone, Copy, Deserialize)]
pub struct Mark {
    pub index: u64,
}

#[derive(Deserialize)]
pub struct Problem {
    pub id: String,
    pub incident: String,
    pub object: String,
    pub object_kind: String,
    /// The symptom that leads now, with the end of the whole problem.
    #[serde(flatten)]
    pub leading: Stage,
    #[serde(default)]
    pub stages: Vec<Stage>,
}

#[derive(Deserialize)]
pub struct Stage {
    pub check: String,
    pub until: Option<Mark>,
    pub text: String,
    pub cause: Option<Cause>,
}

#[derive(Deserialize)]
pub struct Incident {
    pub id: String,
    pub text: String,
    pub cause: Option<Cause>,
}

#[derive(Deserialize)]
pub struct Cause {
    pub index: u64,
    pub by: Option<String>,
    pub text: String,
    #[serde(default)]
    pub basis: Basis,
    #[serde(default)]
    pub act: serde_json::Value,
}

/// Release 0.3.0 prints no basis.
#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Basis {
    Proven,
    #[default]
    Suspected,
}

/// Runs `doctor --all` with further options. Returns its JSON, and the command line that prints the answer for people.
pub fn run_doctor<T: DeserializeOwned>(evidence: &Path, options: &[String]) -> (T, String) {
    let mut command = Command::new(judged_program());
    command.args(["doctor", "--all"]).args(options).arg(evidence);
    let words: Vec<_> =
        iter::once(command.get_program()).chain(command.get_args()).map(OsStr::to_string_lossy).collect();
    let line = words.join(" ");
    command.arg("--json");
    let output = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}"));
    assert!(matches!(output.status.code(), Some(0 | 1)), "{command:?}\n{}", String::from_utf8_lossy(&output.stderr));
    (serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{command:?}: {error}")), line)
}

impl Answer {
    pub fn ask(recording: &Path, evidence: Evidence, index: Option<u64>) -> Self {
        let option = index.map(|index| format!("--last-index={index}"));
        let (answer, command) = run_doctor(&evidence.path(recording), option.as_slice());
        Answer { evidence, command, ..answer }
    }
}
