//! Describes the commands that list rows, and compares a part of such a list with the whole.

use serde_json::Value;

use super::answer::{Rows, items, job_name, text};
use super::trial::Trial;

#[derive(Clone, Copy, PartialEq)]
pub enum Listing {
    Audit,
    Doctor,
    Find,
    History,
    Logs,
    Restarts,
    State,
    Timeline,
}

impl Listing {
    /// Returns the commands that can list something for the recording of a trial.
    pub fn all(trial: &Trial<'_>) -> Vec<Listing> {
        use Listing::*;
        let mut all = vec![Audit, Doctor, Find, History, State, Timeline];
        if trial.recording.has_entries {
            all.extend([Logs, Restarts]);
        }
        all
    }

    /// Secrets are shown, because the number in a marker depends on the rows before it.
    pub fn command(self) -> &'static str {
        match self {
            Listing::Audit => "audit --all",
            Listing::Doctor => "doctor --all",
            Listing::Find => "find --changes '.JobSummaries[] | {Children, Summary}'",
            Listing::History => "history --all",
            Listing::Logs => "logs --unsafe-show-secrets",
            Listing::Restarts => "restarts --single",
            Listing::State => "state --unsafe-show-secrets --tables Jobs,JobSummaries,Allocs,Evals,Deployments",
            Listing::Timeline => "timeline",
        }
    }

    /// Returns the jobs that a row shows. An act, a finding or a problem can show both a parent and its child.
    pub fn jobs(self, row: &Value) -> Vec<String> {
        let keys: &[&str] = match self {
            Listing::Find => return vec![text(&row["row"]).to_owned()],
            Listing::State => {
                let id = if row["table"] == "Jobs" { "ID" } else { "JobID" };
                return vec![job_name(&row["row"]["Namespace"], &row["row"][id])];
            }
            Listing::Audit if row["job"].is_null() => &["parent"],
            Listing::Doctor if row["object_kind"] == "job" => &["object"],
            Listing::History if text(&row["object"]).starts_with(&format!("{}/", text(&row["job"]))) => {
                &["job", "object"]
            }
            Listing::Audit | Listing::History | Listing::Restarts | Listing::Timeline => &["job"],
            Listing::Doctor | Listing::Logs => &[],
        };
        let ids = keys.iter().map(|key| &row[*key]).filter(|id| !text(id).is_empty());
        let mut jobs: Vec<_> = ids.map(|id| job_name(&row["namespace"], id)).collect();
        if self == Listing::Audit && row["cause"]["job"].is_string() {
            jobs.push(job_name(&row["cause"]["namespace"], &row["cause"]["job"]));
        }
        if self == Listing::Doctor && !jobs.is_empty() {
            jobs.extend(items(&row["evidence"]["jobs"]).iter().map(|child| job_name(&row["namespace"], child)));
        }
        jobs
    }

    /// Asks for all rows. One time in three, a command that can read a ledger gets the recording's ledger.
    pub fn whole(self, trial: &mut Trial<'_>) -> WholeList {
        let reads_ledger = matches!(self, Listing::Audit | Listing::Doctor | Listing::History | Listing::Timeline);
        let path =
            if reads_ledger && trial.one(0..3) == Some(0) { trial.ledger() } else { trial.recording.path.clone() };
        WholeList { listing: self, rows: trial.rows_from(self.command(), &path), path }
    }
}

/// Says whether a row belongs in a narrowed answer.
#[derive(Clone, Copy, PartialEq)]
pub enum Belongs {
    Yes,
    No,
    /// The row does not show the value that decides it, as a node's drain does not show the jobs that it moves.
    Unknown,
}

impl Belongs {
    pub fn when(condition: bool) -> Self {
        if condition { Belongs::Yes } else { Belongs::No }
    }

    pub fn when_any(shown: &[String], is_asked: impl Fn(&str) -> bool) -> Self {
        if shown.is_empty() { Belongs::Unknown } else { Belongs::when(shown.iter().any(|value| is_asked(value))) }
    }
}

pub struct WholeList {
    pub listing: Listing,
    pub path: String,
    pub rows: Rows,
}

impl WholeList {
    pub fn narrowed(&self, trial: &mut Trial<'_>, arguments: &str) -> Rows {
        trial.rows_from(&format!("{} {arguments}", self.listing.command()), &self.path)
    }
}

/// Requires that `part` has the rows of `whole` that belong in it, unchanged, and no others.
pub fn require_part(trial: &mut Trial<'_>, part: &Rows, whole: &Rows, belongs: &dyn Fn(&Value) -> Belongs) {
    if part.refusal.is_some() {
        return;
    }
    let needed: Vec<_> = whole.values.iter().filter(|row| belongs(row) == Belongs::Yes).cloned().collect();
    let allowed: Vec<_> = whole.values.iter().filter(|row| belongs(row) != Belongs::No).cloned().collect();
    let lines = [part.line.as_str(), whole.line.as_str()];
    trial.tally.require_within("selected rows are missing", &needed, &part.values, &lines);
    trial.tally.require_within("rows are new or not selected", &part.values, &allowed, &lines);
}
