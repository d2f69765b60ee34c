//! What `raftscope doctor --json` says, as far as the judge reads it.

use std::path::Path;
use std::process::Command;

use jiff::Timestamp;
use serde::Deserialize;

use crate::seeds::judged_program;

#[derive(Deserialize)]
pub struct Answer {
    #[serde(default)]
    pub summary: String,
    pub healthy_since: Option<Mark>,
    pub problems: Vec<Problem>,
}

#[derive(Clone, Copy, Deserialize)]
pub struct Mark {
    /// Every entry of these logs has a time.
    time: Timestamp,
}

#[derive(Deserialize)]
pub struct Problem {
    pub object: String,
    pub until: Option<Mark>,
    outage: bool,
    ending: Option<Ending>,
    shortfall: Option<Shortfall>,
    availability: Option<Downtime>,
}

#[derive(Deserialize)]
struct Ending {
    recovered: bool,
}

#[derive(Deserialize)]
struct Shortfall {
    working: usize,
    seconds: Option<i64>,
}

#[derive(Clone, Copy, Default, Deserialize)]
pub struct Downtime {
    pub down_seconds: i64,
    pub unknown_seconds: i64,
}

impl Mark {
    pub fn nanos(self) -> i64 {
        self.time.as_nanosecond() as i64
    }
}

impl Problem {
    pub fn claims_recovery(&self) -> bool {
        let is_outage = self.outage || self.shortfall.is_some() || self.availability.is_some();
        is_outage && self.ending.as_ref().is_some_and(|ending| ending.recovered)
    }

    /// A build without `availability` gives the downtime as a shortfall with nothing working.
    fn downtime(&self) -> Downtime {
        match (self.availability, &self.shortfall) {
            (Some(downtime), _) => downtime,
            (None, Some(Shortfall { working: 0, seconds: Some(seconds) })) => {
                Downtime { down_seconds: *seconds, unknown_seconds: 0 }
            }
            (None, _) => Downtime::default(),
        }
    }
}

impl Downtime {
    pub fn of(problems: &[&Problem]) -> Self {
        Downtime {
            down_seconds: problems.iter().map(|problem| problem.downtime().down_seconds).sum(),
            unknown_seconds: problems.iter().map(|problem| problem.downtime().unknown_seconds).sum(),
        }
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
        self.ask("--all")
    }

    /// Asks how one job stands.
    pub fn ask_about(self, job: &str) -> Answer {
        self.ask(job)
    }

    fn ask(self, argument: &str) -> Answer {
        let mut command = Command::new(judged_program());
        command.args(["doctor", "--json", "--until", &self.index.to_string(), argument]).arg(self.raft);
        let output = command.output().unwrap();
        assert!(
            matches!(output.status.code(), Some(0 | 1)),
            "{command:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{command:?}: {error}"))
    }

    /// Returns a command line that shows the answer for one job.
    pub fn command_line(self, job: &str) -> String {
        let program = judged_program();
        format!("{} doctor --all --json --until {} {job} {}", program.display(), self.index, self.raft.display())
    }
}
