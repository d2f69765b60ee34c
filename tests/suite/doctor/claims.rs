//! The lines around a headline claim only what the evidence shows, and leave out what helps nobody.

use super::{answer, paragraphs_about, printed, problems};
use crate::support::commands::{fixture, run};
use crate::support::transcript::snapshot;

const TWO_CLIENTS: &str = "ledgers/recorder-58ecb226/raft.tar.xz";
const OUT_OF_MEMORY: &str = "reports/oom-without-its-limit/raft.tar.xz";

/// Returns a command line of `doctor`, and the paragraphs of its answer that mention a name.
#[track_caller]
fn incidents_about(name: &str, options: &[&str], evidence: &str) -> String {
    let ran = answer(&[&["doctor"], options].concat(), evidence);
    format!("$ {}\n{}", ran.line, paragraphs_about(name, &ran.stdout))
}

/// Both `blog` and `shop` still run a group, so the first answer must not say that they have nothing running.
#[test]
fn an_incident_counts_each_job_by_its_own_harm() {
    snapshot!(printed("doctor", "reports/one-group-down/raft.tar.xz") + &incidents_about("shipper", &[], TWO_CLIENTS));
}

#[test]
#[ignore = "runs in CI"]
fn a_dead_node_is_harmless_only_until_a_job_waits_for_a_node() {
    snapshot!(incidents_about("oak", &["--until", "34"], OUT_OF_MEMORY) + &incidents_about("oak", &[], OUT_OF_MEMORY));
}

/// The provider `forge` must appear only in a hint, and not as a second suspect.
#[test]
fn a_provider_that_is_down_is_mentioned_beside_the_revert() {
    snapshot!(printed("doctor proxy", TWO_CLIENTS));
}

#[test]
#[ignore = "runs in CI"]
fn a_cause_that_nomad_noticed_late_is_not_dated_after_its_effects() {
    snapshot!(incidents_about("nas", &[], TWO_CLIENTS));
}

#[test]
fn more_memory_is_not_reverted() {
    snapshot!(printed("doctor dns", TWO_CLIENTS));
}

#[test]
fn a_task_that_ran_out_of_memory_has_its_limit() {
    snapshot!(incidents_about("indexer", &[], OUT_OF_MEMORY));
}

/// The setting forbids rescheduling, so no answer may say that Nomad replaces the allocation.
#[test]
#[ignore = "runs in CI"]
fn an_ended_problem_has_its_setting_only_on_request() {
    let options: [&[&str]; 3] = [&["--all"], &["--all", "migrate"], &["--all", "-v"]];
    snapshot!(options.map(|options| incidents_about("migrate", options, TWO_CLIENTS)).concat());
}

#[test]
fn one_hint_has_the_retry_of_every_job() {
    snapshot!(incidents_about("nomad job eval", &[], OUT_OF_MEMORY));
    // In JSON, each problem keeps its own hint.
    let problems = problems(OUT_OF_MEMORY, &[]);
    assert_eq!(problems.iter().filter(|problem| problem["hints"].to_string().contains("nomad job eval")).count(), 5);
}

/// Both jobs are part of an incident, but only the answer about `postgres` may say so.
#[test]
#[ignore = "runs in CI"]
fn a_named_job_has_its_incident_only_if_that_says_more_than_a_number() {
    snapshot!(printed("doctor panel", TWO_CLIENTS) + &printed("doctor postgres", TWO_CLIENTS));
}

/// The scheduler of this backup is paused, which only its settings and its evaluations show. The answer must have no
/// repair.
#[test]
#[ignore = "runs in CI"]
fn a_repair_needs_a_sign_that_the_scheduler_works() {
    let printed = run(&["state", "--json", "--unsafe-show-secrets", &fixture("incidents/night-2/backup.snap")]);
    let mut state: serde_json::Value = serde_json::from_str(&printed.stdout).unwrap();
    state.as_object_mut().unwrap().remove("Evals");
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("state.json");
    std::fs::write(&file, state.to_string()).unwrap();
    snapshot!(run(&["doctor", "search", file.to_str().unwrap()]));
}
