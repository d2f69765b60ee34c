//! Tests `doctor` on recordings of real servers.

mod answers;
mod attribution;
mod basis;
mod causes;
mod checks;
mod collected_jobs;
mod command;
mod counts;
mod coverage;
mod dependencies;
mod endings;
mod fleets;
mod grouping;
mod headlines;
mod ids;
mod incidents;
#[cfg(unix)]
mod laws;
mod long_night;
mod next;
mod nights;
mod outages;
mod placement;
mod provided;
mod reasoning;
mod reasons;
mod recipe;
mod repairs;
mod runs;
mod scenarios;
mod settings;
mod severity;
mod stops;
mod subjects;
mod verdicts;
mod wording;
mod working;

use serde_json::Value;

use crate::support::commands::{check_schema, fixture, run};

const NIGHT_1: &str = "night-1/server.tar.gz";
const NIGHT_2: &str = "incidents/night-2/server.tar.gz";

const LONG_NIGHT: &str = "incidents/long-night/server.tar.gz";
const DEPENDENCIES: &str = "incidents/dependencies/server.tar.xz";
const VAULT_NIGHT: &str = "vault-night/server.tar.gz";
const CHECKS_A: &str = "incidents/health-checks/a-after.tar.xz";
const VERDICTS: &str = "incidents/verdicts/server.tar.xz";
const ORDINARY_DAY: &str = "incidents/ordinary-day/raft.tar.xz";
const SILENT_OUTAGES: &str = "incidents/silent-outages/raft.tar.xz";
const RENAMED_GROUP: &str = "reports/group-renamed/raft.tar.xz";
const FIRST_WEEK: &str = "incidents/first-week/raft.tar.xz";
const POST_MORTEM: &str = "post-mortem/acl-end.tar.xz";

/// The document for complete evidence. The exit code must fit it.
fn report(evidence: &str, options: &[&str]) -> Value {
    let ran = run(&[&["doctor", "--format", "json"], options, &[&fixture(evidence)]].concat());
    let report = ran.json();
    check_schema("doctor", &report);
    assert_eq!(report["complete"], true, "{evidence}");
    let problems = report["problems"].as_array().unwrap();
    ran.expect_code(problems.iter().any(|p| p["open"] == true && p["severity"] == "error").into());
    report
}

fn problems(evidence: &str, options: &[&str]) -> Vec<Value> {
    report(evidence, options)["problems"].as_array().unwrap().clone()
}

/// The only problem of a check and an object, open or ended.
fn problem(evidence: &str, name: &str) -> Value {
    let all = problems(evidence, &["--all"]);
    let found = Vec::from_iter(names(&all).into_iter().zip(&all).filter(|(own, _)| own == name));
    assert_eq!(found.len(), 1, "{name} in {:?}", names(&all));
    found[0].1.clone()
}

#[track_caller]
fn says(problem: &Value, words: &str) {
    assert!(problem["text"].as_str().unwrap().contains(words), "no {words:?} in {problem}");
}

/// `check object` of each.
fn names(problems: &[Value]) -> Vec<String> {
    problems.iter().map(|p| format!("{} {}", p["check"].as_str().unwrap(), p["object"].as_str().unwrap())).collect()
}
