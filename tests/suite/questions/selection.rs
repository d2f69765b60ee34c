//! JOB, a filter, a range and a limit narrow the answers of `find`, `diff`, `state` and `why`, and keep them true.

use serde_json::Value;

use crate::support::commands::{Output, fixture};
use crate::support::run::raftscope;

/// Entry 17 registers a child of `etl`, 31 places it, 42 purges `etl`, and a client reports the child's end at 48.
const LOG: &str = "reports/status-behind-a-negative-count/raft.tar.xz";

fn ask_of(path: &str, line: &str) -> Output {
    raftscope(shlex::split(line).unwrap().into_iter().chain([fixture(path)]))
}

fn ask(line: &str) -> Output {
    ask_of(LOG, line)
}

fn column(line: &str, key: &str) -> Vec<Value> {
    ask(&format!("{line} --format ndjson")).ndjson().iter().map(|row| row[key].clone()).collect()
}

#[track_caller]
fn has(text: &str, part: &str) {
    assert!(text.contains(part), "no {part:?} in:\n{text}");
}

#[track_caller]
fn lacks(text: &str, part: &str) {
    assert!(!text.contains(part), "{part:?} is in:\n{text}");
}

#[test]
fn find_hides_other_jobs_but_keeps_the_tables_without_a_job() {
    ask("find '.Allocs | length > 3'").expect_code(0);
    ask("find '.Allocs | length > 3' etl").expect_code(1);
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
        assert_eq!(ask_of("oracles/snapshot_already_drifted", &line).json()[0]["index"], 61, "{selection}");
    }
}

#[test]
fn find_has_its_exit_code_without_any_row() {
    assert_eq!(ask("find --limit 0 --format ndjson '.Jobs[]'").expect_code(0).stdout, "");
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

#[test]
fn diff_does_not_call_a_row_created_that_only_begins_to_match() {
    for status in ["dead", "running"] {
        let table = ask(&format!("diff 40 50 --tables Jobs --filter parent=etl --filter status={status}"));
        let table = table.expect_code(1).stdout;
        has(&table, "c0c9ab41");
        lacks(&table, "created");
        lacks(&table, "deleted");
    }
    assert!(column("diff 40 50 --tables Jobs --filter status=dead", "op").contains(&"add".into()));
}

#[test]
fn diff_does_not_say_that_rules_agree_because_of_a_selection() {
    let text = ask("diff --rules 1.0.3 --rules 1.0.4 --until 25 tick").expect_code(1).stdout;
    lacks(&text, "together again");
    has(&text, "the selection leaves out");
}

#[test]
fn state_says_what_a_limit_or_a_list_of_tables_hides() {
    let limited = ask("state --limit 2 --jq '.JobSummaries | length'");
    assert_eq!(limited.stdout, "2\n");
    has(&limited.stderr, "--limit hides 4 rows");
    has(&ask("state --limit 2 --tables JobSummaries --format table").stdout, "JobSummaries (2 of 6)");
    has(&ask("state --tables Jobs --jq '.Allocs | length'").stderr, "--tables leaves it out");
}

#[test]
#[ignore = "runs in CI"]
fn why_blames_a_status_only_in_a_registration() {
    lacks(&ask("why 31").expect_code(0).stdout, "already set");
    lacks(&ask_of("horizontal_hey", "why 1505").expect_code(0).stdout, "already set");
    has(&ask_of("horizontal_hey", "why 1609").stdout, "already set");
}

#[test]
fn a_skipped_entry_is_not_an_election() {
    has(&ask("why --skip 42 42").stdout, "--skip has left this entry out");
    lacks(&ask("history --skip 42 --since 42").expect_code(0).stdout, "elected");
}

#[test]
fn why_says_that_a_filter_has_emptied_its_answer() {
    has(&ask("why --filter type=NodeRegister etl").stderr, "--filter or --by leaves out every event");
}

#[test]
fn find_does_not_answer_before_the_job_exists() {
    assert_eq!(column("find '.JobSummaries[0].Children.Running < 0' etl", "index"), [48]);
    ask("find '.Jobs | all(.Status == \"dead\")' etl").expect_code(1);
}

#[test]
fn spec_writes_a_folder_only_with_all() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().join("jobs");
    let answer = ask(&format!("spec -o '{}' --version 0 etl", folder.display()));
    has(&answer.stderr, "--output has no effect");
    assert!(!folder.exists());
}

#[test]
#[ignore = "runs in CI"]
fn by_selects_the_same_entries_in_logs_and_find() {
    let indexes = |line: &str, key: &str| {
        let rows = ask_of("reports/login-senders/raft.tar.gz", &format!("{line} --format ndjson")).ndjson();
        Vec::from_iter(rows.iter().map(|row| row[key].clone()))
    };
    let changing = indexes("find --changes .Indexes", "index");
    for filter in ["by=job scaler, task t, allocation f3990000", "by=job *", "by=s*", "by=JWT-corp", "by=*", "by!=*"] {
        let mut listed = indexes(&format!("logs --filter '{filter}'"), "Index");
        listed.retain(|index| changing.contains(index));
        assert!(!listed.is_empty(), "{filter}");
        assert_eq!(indexes(&format!("find --changes --filter '{filter}' .Indexes"), "index"), listed, "{filter}");
    }
    ask("logs --filter 'by=job *'").expect_code(2);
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
            ask_of("reports/host-volume-kept/raft.tar.gz", &line).expect_code(0).ndjson().len(),
            count,
            "{filter}"
        );
    }
}

#[test]
fn a_report_on_a_node_needs_no_count() {
    for selection in ["node-a", "--filter node=node-a"] {
        let report = ask(&format!("report -o - {selection}")).expect_code(0);
        lacks(&report.stdout, "Nothing was checked");
        lacks(&report.stderr, "warning");
    }
}

#[test]
fn an_answer_that_needs_entries_says_that_a_backup_has_none() {
    for (line, message) in [
        ("logs", "only a state"),
        ("restarts", "cannot show past restarts"),
        ("history --all", "give a job"),
        ("diff --rules 1.11.3 --rules 2.0.5", "no entry follows"),
    ] {
        has(&ask_of("reports/purged-parents/backup.snap", line).expect_code(0).stderr, message);
    }
}

#[test]
fn a_token_is_unknown_before_the_restore_that_brings_it() {
    let rows = ask_of("servers/disasters/one-server-new.tar.xz", "logs --filter 'by=unknown token' --format ndjson");
    assert!(rows.ndjson().iter().any(|row| row["Index"] == 7));
}

#[test]
fn audit_warns_of_an_unreadable_entry_that_the_filter_leaves_out() {
    let rows = ask_of("oracles/unknown_types", "audit --all --filter index=12 --format ndjson");
    assert_eq!(rows.ndjson().len(), 1);
    has(&rows.stderr, "at index 15, outside the filter");
}
