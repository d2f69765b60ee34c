//! Tests that a change is named with its values, and that a request is not taken for its result.

use crate::support::commands::{fixture, run, run_to};
use crate::support::memo::Memo;

const FIRST_WEEK: &str = "incidents/first-week/raft.tar.xz";

#[track_caller]
fn assert_says(arguments: &[&str], path: &str, phrases: &[&str]) {
    let output = run(&[arguments, &[path]].concat()).stdout;
    for phrase in phrases {
        assert!(output.contains(phrase), "{phrase:?} is not in:\n{output}");
    }
}

#[track_caller]
fn assert_log_and_ledger_say(arguments: &[&str], recording: &str, phrases: &[&str]) {
    static LEDGERS: Memo<Vec<u8>> = Memo::new();
    let dir = tempfile::tempdir().unwrap();
    let (log, ledger) = (fixture(recording), dir.path().join("ledger.db").display().to_string());
    let bytes = LEDGERS.get(recording, || {
        run_to(0, &["audit", "--exit-zero", "--db", &ledger, &log]);
        std::fs::read(&ledger).unwrap()
    });
    std::fs::write(&ledger, bytes).unwrap();
    assert_says(arguments, &log, phrases);
    assert_says(arguments, &ledger, phrases);
}

#[test]
#[ignore = "slow"]
fn an_update_is_named_with_its_old_and_new_value() {
    let change = [r#"service "cart" check path / → /healthz"#];
    assert_log_and_ledger_say(&["history", "cart"], FIRST_WEEK, &change);
    assert_log_and_ledger_say(&["doctor", "cart"], FIRST_WEEK, &change);
    assert_says(&["why", "163"], &fixture(FIRST_WEEK), &change);
}

#[test]
#[ignore = "slow"]
fn a_cause_begins_with_the_change_that_bears_on_the_failure() {
    let causes = ["checkout to version 1: service \"checkout\" check path", "reports to version 1: config mount"];
    assert_says(&["doctor", "--all"], &fixture("incidents/docker-deploys/later.tar.xz"), &causes);
}

#[test]
fn an_operation_of_reverts_is_called_a_revert() {
    assert_says(&["history", "--since", "285", "--until", "340"], &fixture(FIRST_WEEK), &["reverted 12 jobs"]);
}

#[test]
fn overlapping_restarts_are_not_one_at_a_time() {
    let line = "which took less than a second; requested in batches of 1, but 3 were down together; down to 0 of 3";
    assert_says(&["history", "web"], &fixture(FIRST_WEEK), &[line]);
}

#[test]
#[ignore = "runs in CI"]
fn a_forced_reschedule_that_placed_nothing_says_why() {
    let lines = [
        "allocation 1008903d was marked for a forced reschedule",
        "placed nothing after the request to reschedule: Nomad does not replace the allocations of a failed deployment",
    ];
    assert_log_and_ledger_say(&["history", "shop"], "reports/not-replaced-after-failed-deployment/raft.tar.xz", &lines);
}

#[test]
fn the_same_file_runs_again_only_for_another_token() {
    let lines = [
        "the same job came from another token, which makes a new version",
        "placed allocation bca2d57f after the same job was submitted",
        "placed nothing after the same job was submitted: version 1 has already run",
    ];
    assert_log_and_ledger_say(&["history", "migrate"], "reports/same-file-other-token/raft.tar.xz", &lines);
}

#[test]
fn a_lost_run_that_succeeds_is_listed() {
    let lines = ["was lost with its node", "exit code 0, although its node had been lost"];
    assert_log_and_ledger_say(&["history", "invoice"], "reports/lost-run-succeeded-twice/raft.tar.xz", &lines);
}

#[test]
#[ignore = "slow"]
fn a_forced_drain_is_not_one_without_a_deadline() {
    let log = fixture("incidents/late-arrival/raft.tar.xz");
    assert_says(&["doctor", "--all", "dmz-058"], &log, &["was draining (forced)"]);
}

#[test]
fn real_updates_are_described_as_their_authors_would() {
    let history = run_to(0, &["history", "--format", "ndjson", &fixture("reports/job-updates/raft.tar.xz")]).ndjson();
    let updates = history.iter().filter(|event| event["kind"] == "updated");
    let lines = updates.map(|event| [&event["job"], &event["text"]].map(|text| text.as_str().unwrap()).join("\t"));
    let expected = std::fs::read_to_string(fixture("reports/job-updates/descriptions.tsv")).unwrap();
    assert_eq!(Vec::from_iter(lines), Vec::from_iter(expected.replace('\t', "\tupdated: ").lines()));
}

#[test]
fn a_deploy_is_blamed_for_a_secret_block_or_the_file_of_a_payload() {
    let phrases = [
        "nomad job revert secret-path 0",
        "nomad job revert secret-value-2 1",
        "payload was updated to version 1: dispatch_payload file",
    ];
    assert_says(&["doctor", "--json"], &fixture("reports/unlisted-job-fields/raft.tar.xz"), &phrases);
}
