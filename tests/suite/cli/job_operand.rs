//! Every command that selects a job takes it as an operand, and a path still means what it did.

use std::fs;
use std::path::Path;

use crate::support::commands::{fixture, run_to};
use crate::support::run::{raftscope_in, split};
use crate::support::transcript::{refusals, snapshot};

/// Runs the program in `dir`, and returns its exit code, its output and its messages, so that two runs can be compared.
fn result_in(dir: &Path, args: &[&str]) -> (i32, String, String) {
    let output = raftscope_in(dir, args);
    (output.code, output.stdout, output.stderr)
}

#[test]
#[ignore = "slow"]
fn the_operand_selects_what_a_filter_by_job_selects() {
    let log = fixture("oracles/real-2.0.5/s1");
    for command in [
        &["state"][..],
        &["logs"],
        &["timeline"],
        &["diff", "1", "-1"],
        &["diff", "--rules", "1.0.3", "--rules", "2.0.5"],
    ] {
        let answer = |selection: &[&str]| result_in(Path::new(&log), &[command, selection].concat());
        let (code, rows, messages) = answer(&["web", &log]);
        let filtered = answer(&["--filter", "job=web", "--filter", "namespace=default", &log]);
        assert_eq!((code, &rows), (filtered.0, &filtered.1), "{command:?}: {messages}");
        assert_ne!(rows, answer(&[&log]).1, "{command:?}");
        assert_eq!(rows, answer(&["web"]).1, "{command:?}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_job_includes_its_children() {
    let log = fixture("horizontal_hey");
    let indexes =
        run_to(0, &["logs", "--since", "1612", "--until", "1612", "--jq", "[.[].Index]", "horizontal_hey", &log]);
    assert_eq!(indexes.stdout, "[1612]\n");
    run_to(1, &["audit", "horizontal_hey", &log]);
    run_to(0, &["audit", "invoice_mailer", &log]);
}

#[test]
fn two_backups_are_compared_for_a_job_that_only_one_of_them_has() {
    let [monday, tuesday] = ["monday", "tuesday"].map(|day| fixture(&format!("reports/two-backups/{day}.snap")));
    for (job, other) in [("billing", "mailer"), ("mailer", "billing")] {
        let changes = run_to(1, &["diff", job, &monday, &tuesday]).stdout;
        assert!(changes.contains(job) && !changes.contains(other), "{changes}");
    }
}

#[test]
#[ignore = "slow"]
fn a_job_can_follow_the_path_or_be_written_as_in_a_url() {
    let log = fixture("oracles/real-2.0.5/s1");
    for command in ["doctor", "history", "why", "spec", "timeline", "audit"] {
        let answer = |operands: [&str; 2]| result_in(Path::new("."), &[command, operands[0], operands[1]]);
        let usual = answer(["prod/etl", &log]);
        assert_ne!(usual.0, 2, "{command}: {}", usual.2);
        assert_eq!(answer([&log, "prod/etl"]), usual, "{command}");
        assert_eq!(answer(["etl@prod", &log]), usual, "{command}");
        assert_eq!(answer(["job:etl@prod", &log]), usual, "{command}");
    }
    snapshot!(refusals(&["history -q etl@default oracles/real-2.0.5/s1"]));
}

#[test]
#[ignore = "runs in CI"]
fn a_path_wins_over_a_job_of_the_same_name() {
    let dir = tempfile::tempdir().unwrap();
    let log = fixture("oracles/real-2.0.5/s1/raft.db");
    fs::copy(&log, dir.path().join("raft.db")).unwrap();
    fs::create_dir(dir.path().join("web")).unwrap();
    fs::copy(fixture("oracles/healthy/raft.db"), dir.path().join("web/raft.db")).unwrap();
    let answer = |args: &[&str]| result_in(dir.path(), args);
    assert_eq!(answer(&["logs", "web"]), answer(&["logs", "./web"]));
    assert_eq!(answer(&["logs", "job:web"]), answer(&["logs", "web", "."]));
    assert_ne!(answer(&["logs", "web"]), answer(&["logs", "web", "."]));
    assert_eq!(answer(&["audit", "web", "raft.db"]).0, answer(&["audit", "./web", "raft.db"]).0);
    assert_eq!(answer(&["audit", "job:web", "raft.db"]).0, answer(&["audit", "--filter", "job=web", "raft.db"]).0);
}

#[test]
#[ignore = "runs in CI"]
fn a_mistyped_path_is_not_taken_for_the_beginning_of_a_job() {
    let log = fixture("horizontal_hey");
    let lines = ["audit invoice .", "audit . invoice", "audit invoice", "state invoice"];
    snapshot!(lines.map(|line| raftscope_in(log.as_ref(), split(line)).expect_code(2).to_string()).concat());
}

#[test]
fn an_entry_of_several_jobs_is_labelled_with_the_job_that_was_asked_for() {
    let log = fixture("reports/run-restarted-by-hand/raft.tar.xz");
    for selection in ["convert", "--filter=parent=convert"] {
        let table = run_to(0, &["logs", "--since", "86", selection, &log]).stdout;
        assert_eq!(table.matches(" convert/dispatch-").count(), 3, "{table}");
    }
}
