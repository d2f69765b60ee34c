//! Tests that a change is named with its values, and that a request is not taken for its result.

use crate::history::command::listing;
use crate::support::cases::fixtures;
use crate::support::commands::{Output, fixture, run, run_line, run_to};
use crate::support::memo::Memo;
use crate::support::run::{raftscope_in, split};
use crate::support::transcript::{snapshot, transcript};

const FIRST_WEEK: &str = "incidents/first-week/raft.tar.xz";

/// Runs a command line on a recording and on its ledger.
#[track_caller]
fn on_log_and_ledger(line: &str, recording: &str) -> [Output; 2] {
    static LEDGERS: Memo<Vec<u8>> = Memo::new();
    let dir = tempfile::tempdir().unwrap();
    let ledger = dir.path().join("ledger.db").display().to_string();
    let bytes = LEDGERS.get(recording, || {
        run_to(0, &["audit", "--exit-zero", "--db", &ledger, &fixture(recording)]);
        std::fs::read(&ledger).unwrap()
    });
    std::fs::write(&ledger, bytes).unwrap();
    [recording, &ledger].map(|path| raftscope_in(&fixtures(), split(&format!("{line} {path}"))))
}

/// Returns the history of a job, and fails unless its ledger has the same table.
#[track_caller]
fn history_in_log_and_ledger(job: &str, recording: &str) -> Output {
    let [of_log, of_ledger] = on_log_and_ledger(&format!("history {job}"), recording);
    // The first line says where the log or the ledger begins.
    assert_eq!(of_ledger.stdout.split_once('\n').unwrap().1, of_log.stdout.split_once('\n').unwrap().1);
    of_log
}

#[test]
#[ignore = "runs in CI"]
fn an_update_is_named_with_its_old_and_new_value() {
    let mut outputs = vec![history_in_log_and_ledger("cart", FIRST_WEEK)];
    outputs.extend(on_log_and_ledger("doctor cart", FIRST_WEEK));
    outputs.push(run_line(0, &format!("why 163 {FIRST_WEEK}")));
    snapshot!(outputs.into_iter().map(|output| output.grep("/healthz").to_string()).collect::<String>());
}

#[test]
#[ignore = "runs in CI"]
fn a_cause_begins_with_the_change_that_bears_on_the_failure() {
    snapshot!(transcript(&["doctor --all incidents/docker-deploys/later.tar.xz | grep updated"]));
}

#[test]
fn an_operation_of_reverts_is_called_a_revert() {
    snapshot!(run_line(0, &format!("history --since 285 --until 340 {FIRST_WEEK}")));
}

#[test]
fn overlapping_restarts_are_not_one_at_a_time() {
    snapshot!(listing(&format!("web {FIRST_WEEK}")));
}

#[test]
#[ignore = "runs in CI"]
fn a_forced_reschedule_that_placed_nothing_says_why() {
    snapshot!(history_in_log_and_ledger("shop", "reports/not-replaced-after-failed-deployment/raft.tar.xz"));
}

#[test]
fn the_same_file_runs_again_only_for_another_token() {
    snapshot!(history_in_log_and_ledger("migrate", "reports/same-file-other-token/raft.tar.xz"));
}

#[test]
fn a_lost_run_that_succeeds_is_listed() {
    snapshot!(history_in_log_and_ledger("invoice", "reports/lost-run-succeeded-twice/raft.tar.xz"));
}

#[test]
#[ignore = "runs in CI"]
fn a_forced_drain_is_not_one_without_a_deadline() {
    snapshot!(transcript(&["doctor --all dmz-058 incidents/late-arrival/raft.tar.xz | grep dmz-058"]));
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
    let fields = r#".problems[] | "\(.object): \(.cause.text); \(.repair.command)""#;
    snapshot!(run(&["doctor", "-r", "--jq", fields, &fixture("reports/unlisted-job-fields/raft.tar.xz")]).stdout);
}
