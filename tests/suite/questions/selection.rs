//! JOB, a filter, a range and a limit narrow the answers of `find`, `diff`, `state` and `why`, and keep them true.

use serde_json::Value;

use crate::report::page::headline;
use crate::support::cases::fixtures;
use crate::support::commands::{Output, fixture};
use crate::support::run::{raftscope, raftscope_in, split};
use crate::support::transcript::snapshot;

/// Entry 17 registers a child of `etl`, 31 places it, 42 purges `etl`, and a client reports the child's end at 48.
const LOG: &str = "reports/status-behind-a-negative-count/raft.tar.xz";

fn on_recording(path: &str, line: &str) -> Output {
    raftscope_in(&fixtures(), split(&format!("{line} {path}")))
}

fn on_log(line: &str) -> Output {
    on_recording(LOG, line)
}

fn column(line: &str, key: &str) -> Vec<Value> {
    on_log(&format!("{line} --format ndjson")).ndjson().iter().map(|row| row[key].clone()).collect()
}

#[test]
fn find_hides_other_jobs_but_keeps_the_tables_without_a_job() {
    on_log("find '.Allocs | length > 3'").expect_code(0);
    on_log("find '.Allocs | length > 3' etl").expect_code(1);
    let first_node = column("find '.Nodes | length > 0'", "index");
    assert_eq!(first_node.len(), 1);
    assert_eq!(column("find '.Nodes | length > 0' etl", "index"), first_node);
}

#[test]
fn find_remembers_what_unselected_entries_changed() {
    for expression in [".JobSummaries[] | .Children.Running > 0", "any(.JobSummaries[]; .Children.Running > 0)"] {
        assert_eq!(column(&format!("find --filter index=20 --filter index=34 '{expression}'"), "index"), [34]);
    }
}

#[test]
fn find_tries_the_snapshot_in_every_selection_that_includes_it() {
    for selection in ["nightly_rollup", "--since 1", "--since 61", "--filter job=nightly_rollup"] {
        let line = format!("find --json '.JobSummaries[] | .Children.Pending >= 10' {selection}");
        assert_eq!(on_recording("oracles/snapshot_already_drifted", &line).json()[0]["index"], 61, "{selection}");
    }
}

#[test]
fn find_has_its_exit_code_without_any_row() {
    assert_eq!(on_log("find --limit 0 --format ndjson '.Jobs[]'").expect_code(0).stdout, "");
}

#[test]
#[ignore = "runs in CI"]
fn by_selects_the_entries_of_clients() {
    let senders = |filter: &str| column(&format!("find --changes --filter {filter} '.JobSummaries[].Children'"), "by");
    assert!(senders("by=client").contains(&"client".into()));
    assert!(!senders("by!=client").contains(&"client".into()));
    for (command, key) in [("logs", "Index"), ("timeline", "index")] {
        assert!(column(&format!("{command} --filter by=client"), key).contains(&48.into()));
        assert!(!column(&format!("{command} --filter by!=client"), key).contains(&48.into()));
        assert!(column(&format!("{command} --filter by=server"), key).contains(&31.into()));
    }
}

/// The children only change their status, so no row may be created or deleted.
#[test]
fn diff_does_not_call_a_row_created_that_only_begins_to_match() {
    let table = |status| on_log(&format!("diff 40 50 --tables Jobs --filter parent=etl --filter status={status}"));
    snapshot!(["dead", "running"].map(|status| table(status).expect_code(1).to_string()).concat());
    assert!(column("diff 40 50 --tables Jobs --filter status=dead", "op").contains(&"add".into()));
}

/// The states still differ outside the selection, so the answer must not say that they agree again.
#[test]
fn diff_does_not_say_that_rules_agree_because_of_a_selection() {
    snapshot!(on_log("diff --rules 1.0.3 --rules 1.0.4 --until 25 tick").expect_code(1));
}

#[test]
fn state_says_what_a_limit_or_a_list_of_tables_hides() {
    let limited = on_log("state --limit 2 --jq '.JobSummaries | length'");
    assert_eq!(limited.stdout, "2\n");
    let table = on_log("state --limit 2 --tables JobSummaries --format table");
    snapshot!(format!("{limited}{table}{}", on_log("state --tables Jobs --jq '.Allocs | length'")));
}

/// Only entry 1609 may be said to have a status that was already set.
#[test]
#[ignore = "runs in CI"]
fn why_blames_a_status_only_in_a_registration() {
    let answers =
        [on_log("why 31"), on_recording("horizontal_hey", "why 1505"), on_recording("horizontal_hey", "why 1609")];
    snapshot!(answers.map(|answer| answer.expect_code(0).paragraphs(1).to_string()).concat());
}

#[test]
fn a_skipped_entry_is_not_an_election() {
    snapshot!(format!("{}{}", on_log("why --skip 42 42"), on_log("history --skip 42 --since 42").expect_code(0)));
}

#[test]
fn why_says_that_a_filter_has_emptied_its_answer() {
    snapshot!(on_log("why --filter type=NodeRegister etl"));
}

#[test]
fn find_does_not_answer_before_the_job_exists() {
    assert_eq!(column("find '.JobSummaries[0].Children.Running < 0' etl", "index"), [48]);
    on_log("find '.Jobs | all(.Status == \"dead\")' etl").expect_code(1);
}

#[test]
fn spec_writes_a_folder_only_with_all() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join("jobs");
    let answer = on_log(&format!("spec -o '{}' --version 0 etl", folder.display()));
    snapshot!(answer.messages());
    assert!(!folder.exists());
}

#[test]
#[ignore = "runs in CI"]
fn by_selects_the_same_entries_in_logs_and_find() {
    let indexes = |line: &str, key: &str| {
        let rows = on_recording("reports/login-senders/raft.tar.gz", &format!("{line} --format ndjson")).ndjson();
        Vec::from_iter(rows.iter().map(|row| row[key].clone()))
    };
    let changing = indexes("find --changes .Indexes", "index");
    for filter in ["by=job scaler, task t, allocation f3990000", "by=job *", "by=s*", "by=JWT-corp", "by=*", "by!=*"] {
        let mut listed = indexes(&format!("logs --filter '{filter}'"), "Index");
        listed.retain(|index| changing.contains(index));
        assert!(!listed.is_empty(), "{filter}");
        assert_eq!(indexes(&format!("find --changes --filter '{filter}' .Indexes"), "index"), listed, "{filter}");
    }
    on_log("logs --filter 'by=job *'").expect_code(2);
}

#[test]
#[ignore = "runs in CI"]
fn doctor_selects_a_wrong_count_by_the_sender_of_its_cause() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = dir.path().join("ledger.db").display().to_string();
    let log = fixture("reports/parent-collected/raft.tar.xz");
    raftscope(["audit", "--db", &ledger, &log]).expect_code(1);
    for path in [&log, &ledger] {
        for (filter, job) in
            [("by=ines", "sweep"), ("by=9e06ca15", "sweep"), ("by!=9e06ca15", "convert"), ("by=server", "convert")]
        {
            let rows = raftscope(["doctor", "--all", "--format", "ndjson", "--filter", filter, path]).ndjson();
            assert_eq!(Vec::from_iter(rows.iter().map(|row| &row["object"])), [job], "{filter} {path}");
        }
    }
}

#[test]
fn doctor_applies_a_filter_to_the_problems_of_a_volume() {
    for (filter, count) in [("index=17", 1), ("namespace=default", 1), ("index!=17", 0), ("by=client", 0)] {
        let line = format!("doctor --format ndjson --filter {filter} vol-keeps");
        assert_eq!(
            on_recording("reports/host-volume-kept/raft.tar.gz", &line).expect_code(0).ndjson().len(),
            count,
            "{filter}"
        );
    }
}

#[test]
fn a_report_on_a_node_needs_no_count() {
    for selection in ["node-a", "--filter node=node-a"] {
        let report = on_log(&format!("report -o - {selection}")).expect_code(0);
        assert!(!report.stderr.contains("warning"), "{}", report.stderr);
        // It must not say that nothing was checked.
        snapshot!(headline(&report.stdout));
    }
}

#[test]
fn an_answer_that_needs_entries_says_that_a_backup_has_none() {
    let lines = ["logs", "restarts", "history --all", "diff --rules 1.11.3 --rules 2.0.5"];
    let answer = |line| on_recording("reports/purged-parents/backup.snap", line).expect_code(0).messages().to_string();
    snapshot!(lines.map(answer).concat());
}

#[test]
fn a_token_is_unknown_before_the_restore_that_brings_it() {
    let rows =
        on_recording("servers/disasters/one-server-new.tar.xz", "logs --filter 'by=unknown token' --format ndjson");
    assert!(rows.ndjson().iter().any(|row| row["Index"] == 7));
}

#[test]
fn audit_warns_of_an_unreadable_entry_that_the_filter_leaves_out() {
    let rows = on_recording("oracles/unknown_types", "audit --all --filter index=12 --format ndjson");
    assert_eq!(rows.ndjson().len(), 1);
    snapshot!(rows.messages());
}
