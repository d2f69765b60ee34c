//! `logs` and `why` tell how a count went wrong, and a command that cannot answer names one that can.

use crate::support::commands::{fixture, run_line, run_to};
use crate::support::transcript::snapshot;

fn two_namespaces() -> String {
    fixture("reports/counts-hard-to-follow/raft.tar.xz")
}

/// Runs the last command that an error suggests.
fn follow_advice(error: &str, code: i32) -> String {
    let command = error.rsplit('`').nth(1).unwrap().strip_prefix("raftscope ").unwrap();
    run_to(code, &Vec::from_iter(command.split(' '))).stdout
}

#[test]
fn only_the_table_has_the_resets_of_a_parent() {
    let log = fixture("reports/parent-counts-skip-restore/raft.tar.xz");
    snapshot!(run_to(0, &["logs", "--filter", "parent=etl", &log]));
    let rows = run_to(0, &["logs", "--format", "ndjson", "--filter", "parent=etl", &log]).ndjson();
    assert_eq!(Vec::from_iter(rows.iter().map(|row| &row["Index"])), [16, 17, 18, 19, 20, 24, 25, 28, 29, 30, 31, 32]);
}

#[test]
fn resets_before_the_oldest_snapshot_are_context_too() {
    snapshot!(run_line(0, "logs --filter parent=etl --since 55 compacted/purge/raft.tar.xz"));
}

/// Entry 124 leads to the wrong count, and entry 125 breaks it. Entry 150 only shows it, and must not be blamed.
#[test]
fn why_names_the_broken_count_with_its_namespace() {
    let why = |entry| run_to(0, &["why", entry, &two_namespaces()]).paragraphs(1).to_string();
    snapshot!(["124", "125", "150"].map(why).concat());
}

#[test]
fn a_number_after_the_last_index_can_begin_an_id() {
    snapshot!(run_to(0, &["why", "4089", &two_namespaces()]).messages());
}

#[test]
fn an_ambiguous_name_gets_names_that_work() {
    snapshot!(run_to(2, &["audit", "prod/etl", &two_namespaces()]).expect_refusal());
    snapshot!(run_to(1, &["audit", "prod/etl@default", &two_namespaces()]).head(1));
}

#[test]
fn a_question_that_a_ledger_cannot_answer_gets_the_timeline_command() {
    let folder = tempfile::tempdir().unwrap();
    let ledger = folder.path().join("ledger.db").to_str().unwrap().to_owned();
    let log = fixture("compacted/purge/raft.tar.xz");
    run_to(1, &["audit", "--db", &ledger, &log]);
    for question in [["state", "--last-index", "70", &ledger], ["logs", "--filter", "parent=etl", &ledger]] {
        assert!(follow_advice(&run_to(2, &question).stderr, 0).contains(" -1 "));
    }
}

#[test]
fn a_printed_log_beside_a_state_gets_the_command_for_the_state() {
    let folder = tempfile::tempdir().unwrap();
    let [log, state] = ["logs", "state"].map(|command| {
        let path = folder.path().join(command).to_str().unwrap().to_owned();
        std::fs::write(&path, run_to(0, &[command, "--json", &fixture("compacted/purge/raft.tar.xz")]).stdout).unwrap();
        path
    });
    snapshot!(follow_advice(&run_to(3, &["audit", &log, &state]).stderr, 1));
}

#[test]
fn one_log_proves_that_a_purge_on_another_never_committed() {
    let [s1, s2] = ["s1", "s2"].map(|name| fixture(&format!("reports/purge-that-never-committed/{name}.tar.xz")));
    let comparison = run_to(1, &["compare", "--json", &s1, &s2]).json();
    assert_eq!(comparison["committed"]["proven_to"], 21);
    assert_eq!(comparison["differences"][1]["groups"][1]["standing"], "refuted");
}

#[test]
fn why_has_the_same_broken_counts_on_a_ledger() {
    let folder = tempfile::tempdir().unwrap();
    let ledger = folder.path().join("ledger.db").to_str().unwrap().to_owned();
    run_to(1, &["audit", "--db", &ledger, &two_namespaces()]);
    let [of_log, of_ledger] = [two_namespaces(), ledger].map(|path| run_to(0, &["why", "125", "--json", &path]).json());
    assert_eq!(of_ledger["broken_counts"][0]["counter"], "Running");
    assert_eq!(of_ledger["broken_counts"], of_log["broken_counts"]);
}
