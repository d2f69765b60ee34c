//! The typed values of `doctor --json`. Its sentences are left out.

use std::collections::BTreeSet;
use std::fmt;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use serde::Deserialize;

use crate::support::run::run_build;

#[derive(Deserialize)]
pub struct Answer {
    pub complete: bool,
    pub at: Moment,
    pub problems: Vec<Problem>,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
pub struct Moment {
    pub index: u64,
    pub time: Option<Timestamp>,
    #[serde(default)]
    pub or_earlier: bool,
}

/// The job, node or other object that has a problem.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
pub struct Subject {
    pub object_kind: String,
    pub namespace: Option<String>,
    pub object: String,
}

#[derive(Deserialize)]
pub struct Problem {
    #[serde(flatten)]
    pub subject: Subject,
    /// The leading symptom and its cause, with the start and the end of the whole problem.
    #[serde(flatten)]
    pub lead: Stage,
    #[serde(default)]
    pub stages: Vec<Stage>,
    pub text: String,
    pub severity: String,
    pub outage: bool,
    pub outside_log: Option<String>,
    pub repair: Option<Tagged>,
    pub incident: String,
    pub shortfall: Option<Shortfall>,
    pub availability: Option<Availability>,
    pub ending: Option<Ending>,
    #[serde(default)]
    pub evidence: CitedRows,
}

#[derive(Deserialize)]
pub struct Ending {
    pub recovered: bool,
    pub act: Option<Moment>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct CitedRows {
    pub allocations: Vec<String>,
    pub deployments: Vec<String>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
pub struct Availability {
    pub down_seconds: f64,
    pub unknown_seconds: f64,
}

#[derive(Clone, Copy, Debug, Deserialize)]
pub struct Shortfall {
    pub working: i64,
    pub wanted: i64,
    #[serde(default)]
    pub unknown: i64,
    pub seconds: Option<u32>,
    #[serde(default)]
    pub partial: bool,
}

#[derive(Deserialize)]
pub struct Stage {
    pub check: String,
    pub since: Moment,
    pub until: Option<Moment>,
    pub cause: Option<Cause>,
}

#[derive(Deserialize)]
pub struct Cause {
    pub index: u64,
    pub basis: Basis,
    pub version: Option<u64>,
    pub through: Option<String>,
    operation: Option<Operation>,
    act: Option<Act>,
}

#[derive(Deserialize)]
struct Act {
    change: Tagged,
}

#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Basis {
    Suspected,
    Proven,
}

#[derive(Deserialize)]
struct Operation {
    first: Moment,
    last: Moment,
}

#[derive(Debug, PartialEq, Deserialize)]
pub struct Tagged {
    pub kind: String,
}

/// The claim that the act at an entry is the proven cause of a problem of the subject.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Proof {
    pub subject: Subject,
    pub act: u64,
}

pub fn program() -> PathBuf {
    std::env::var_os("RAFTSCOPE_PROGRAM").unwrap_or_else(|| env!("CARGO_BIN_EXE_raftscope").into()).into()
}

/// Returns what another command of the program prints for the evidence.
pub fn ask(arguments: &[&str], path: &Path) -> String {
    let output = run_build(&program(), arguments.iter().copied().chain(path.to_str()));
    assert!(matches!(output.code, 0 | 1 | 3), "{}: {}", output.line, output.stderr);
    output.stdout
}

/// The command line that shows an answer to a person.
pub fn command(path: &Path, until: Option<u64>) -> String {
    let until = until.map(|index| format!(" --until {index}")).unwrap_or_default();
    format!("{} doctor --all{until} {}", program().display(), path.display())
}

impl Answer {
    /// Returns `None` if the program refuses the evidence.
    pub fn try_ask(path: &Path, until: Option<u64>) -> Option<Self> {
        let until = until.map(|index| format!("--until={index}"));
        let arguments = ["doctor", "--all", "--json", path.to_str().unwrap()].into_iter().chain(until.as_deref());
        let output = run_build(&program(), arguments);
        assert!(output.code >= 0, "a signal ended {}", output.line);
        if output.stdout.is_empty() {
            return None;
        }
        Some(serde_json::from_str(&output.stdout).unwrap_or_else(|error| panic!("{}: {error}", output.line)))
    }

    pub fn problems_of(&self, subject: &Subject) -> impl Iterator<Item = &Problem> {
        self.problems.iter().filter(move |problem| problem.subject == *subject)
    }

    pub fn proofs(&self) -> BTreeSet<Proof> {
        let mut proofs = BTreeSet::new();
        for problem in &self.problems {
            for cause in problem.causes().filter(|cause| cause.basis == Basis::Proven) {
                proofs.insert(Proof { subject: problem.subject.clone(), act: cause.index });
            }
        }
        proofs
    }

    /// Returns true if this answer proves the same act, or an operation that was under way at its entry.
    pub fn upholds(&self, proof: &Proof) -> bool {
        let mut causes = self.problems_of(&proof.subject).flat_map(Problem::causes);
        causes.any(|cause| cause.basis == Basis::Proven && cause.includes(proof.act))
    }

    /// Lists the causes of a subject's problems, for the message about a violation.
    pub fn blame(&self, subject: &Subject) -> BTreeSet<String> {
        self.problems_of(subject).flat_map(Problem::causes).map(Cause::to_string).collect()
    }
}

impl Problem {
    pub fn symptoms(&self) -> impl Iterator<Item = &Stage> {
        std::iter::once(&self.lead).chain(&self.stages)
    }

    pub fn causes(&self) -> impl Iterator<Item = &Cause> {
        self.symptoms().filter_map(|stage| stage.cause.as_ref())
    }
}

impl Stage {
    /// The entry that ended the stage. An open stage ends after every entry.
    pub fn end(&self) -> u64 {
        self.until.map_or(u64::MAX, |until| until.index)
    }
}

impl Cause {
    pub fn is_update(&self) -> bool {
        self.act.as_ref().is_some_and(|act| act.change.kind == "updated")
    }

    fn includes(&self, act: u64) -> bool {
        self.index == act
            || self.operation.as_ref().is_some_and(|all| (all.first.index..=all.last.index).contains(&act))
    }
}

impl Subject {
    pub fn job(namespace: &str, id: &str) -> Self {
        Subject { object_kind: "job".into(), namespace: Some(namespace.into()), object: id.into() }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.namespace {
            Some(namespace) => write!(out, "{} {namespace}/{}", self.object_kind, self.object),
            None => write!(out, "{} {}", self.object_kind, self.object),
        }
    }
}

impl fmt::Display for Moment {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(time) = self.time {
            write!(out, "{}, ", time.strftime("%T"))?;
        }
        write!(out, "entry {}{}", self.index, if self.or_earlier { " or earlier" } else { "" })
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:?} {}", self.basis, self.index)
    }
}
