//! The lines around a headline claim only what the evidence shows, and leave out what helps nobody.

use super::{answer, assert_prints};
use crate::support::commands::{fixture, run};

const TWO_CLIENTS: &str = "ledgers/recorder-58ecb226/raft.tar.xz";
const OUT_OF_MEMORY: &str = "reports/oom-without-its-limit/raft.tar.xz";

#[track_caller]
fn assert_says_only(arguments: &str, evidence: &str, wanted: &str, unwanted: &str) {
    let text = assert_prints(arguments, evidence, &[wanted]);
    assert!(!text.contains(unwanted), "{unwanted:?} in\n{text}");
}

#[test]
fn an_incident_counts_each_job_by_its_own_harm() {
    assert_says_only("doctor", "reports/one-group-down/raft.tar.xz", "blog and shop have a group down", "nothing");
    assert_prints("doctor", TWO_CLIENTS, &["3 jobs cannot be placed; they have nothing running"]);
}

#[test]
#[ignore = "runs in CI"]
fn a_dead_node_is_harmless_only_until_a_job_waits_for_a_node() {
    assert_prints("doctor --until 34", OUT_OF_MEMORY, &["node oak is down, but no job lacks allocations"]);
    assert_says_only("doctor", OUT_OF_MEMORY, "node oak is down", "no job lacks");
}

#[test]
fn a_provider_that_is_down_is_mentioned_beside_the_revert() {
    let parts = ["Repair: nomad job revert proxy 0", "Hint: proxy reads the service forge"];
    let text = assert_prints("doctor proxy", TWO_CLIENTS, &parts);
    assert_eq!(["What came before", "forge"].map(|words| text.matches(words).count()), [1, 1], "{text}");
}

#[test]
#[ignore = "runs in CI"]
fn a_cause_that_nomad_noticed_late_is_not_dated_after_its_effects() {
    assert_prints("doctor", TWO_CLIENTS, &["since 23:02:57, entry 126 (the cause was noticed at 23:03:15"]);
}

#[test]
fn more_memory_is_not_reverted() {
    assert_says_only("doctor dns", TWO_CLIENTS, "dns is crash-looping", "job revert");
}

#[test]
fn a_task_that_ran_out_of_memory_has_its_limit() {
    assert_prints("doctor", OUT_OF_MEMORY, &["ran out of memory (OOM kill) with a limit of 32 MB"]);
}

#[test]
#[ignore = "runs in CI"]
fn an_ended_problem_has_its_setting_only_on_request() {
    let setting = "so Nomad does not replace a failed allocation";
    assert_says_only("doctor --all migrate", TWO_CLIENTS, setting, "Nomad replaces");
    assert_prints("doctor --all -v", TWO_CLIENTS, &[setting]);
    assert_says_only("doctor --all", TWO_CLIENTS, "- migrate failed", setting);
}

#[test]
fn one_hint_has_the_retry_of_every_job() {
    let commands = ["\n  nomad job eval proxy\n", "\n  nomad job eval -force-reschedule hello\n"];
    let text = assert_prints("doctor", OUT_OF_MEMORY, &commands);
    assert_eq!(text.matches("Once the fault").count(), 1, "{text}");
    assert_eq!(answer(&["doctor", "--json"], OUT_OF_MEMORY).stdout.matches("Once the fault").count(), 5);
}

#[test]
#[ignore = "runs in CI"]
fn a_named_job_has_its_incident_only_if_that_says_more_than_a_number() {
    assert_says_only("doctor panel", TWO_CLIENTS, "panel cannot be placed", "Part of an incident");
    assert_prints("doctor postgres", TWO_CLIENTS, &["Part of an incident: node nas"]);
}

/// The scheduler of this backup is paused, which only its settings and its evaluations show.
#[test]
#[ignore = "runs in CI"]
fn a_repair_needs_a_sign_that_the_scheduler_works() {
    let printed = run(&["state", "--json", "--unsafe-show-secrets", &fixture("incidents/night-2/backup.snap")]);
    let mut state: serde_json::Value = serde_json::from_str(&printed.stdout).unwrap();
    state.as_object_mut().unwrap().remove("Evals");
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("state.json");
    std::fs::write(&file, state.to_string()).unwrap();
    let text = run(&["doctor", "search", file.to_str().unwrap()]).stdout;
    assert!(text.contains("that the scheduler is not paused") && !text.contains("Repair:"), "{text}");
}
