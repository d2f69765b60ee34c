//! Tests how histories and reports list operations. The `truth.json` of each recording says what was done in bulk.

use crate::support::commands::{check_schema, fixture, run, run_to};

const FLEET: &str = "incidents/fleet-operations/raft.tar.zst";

const FLEET_OPERATIONS: [&str; 5] = [
    "autoscaler drained 20 nodes of pool compute: ",
    "8 new nodes with kernel.version 6.14.0-1012-aws joined pool data, where terraform drained nodes: ",
    "terraform drained 8 nodes of pool data: ",
    "gitlab-ci updated the image of task otel to 0.119.0 in 30 jobs: ",
    "upload-hook dispatched 260 runs of batch/transcode in 59 s ",
];

fn history(arguments: &[&str], path: &str) -> String {
    run_to(0, &[&["history", "-q"], arguments, &[path]].concat()).stdout
}

/// The lines that stand for an operation or mention one, with single spaces between their columns.
fn operation_lines(table: &str) -> Vec<String> {
    let lines = table.lines().filter(|line| line.contains(" (until ") || line.contains(" (part of "));
    lines.map(|line| Vec::from_iter(line.split_whitespace()).join(" ")).collect()
}

#[track_caller]
fn assert_operations(table: &str, expected: &[&str]) {
    let lines = operation_lines(table);
    let is_equal = lines.len() == expected.len() && lines.iter().zip(expected).all(|(line, own)| line.contains(own));
    assert!(is_equal, "{lines:#?}");
}

#[test]
#[ignore = "slow"]
fn the_clusters_history_has_one_line_for_each_operation() {
    let table = history(&[], &fixture(FLEET));
    assert_operations(&table, &FLEET_OPERATIONS);
    assert!(!table.contains("otel-collector:0.118.0 → 0.119.0") && !table.contains("cmp-090 purged"));
    assert_eq!(table.lines().filter(|line| line.ends_with(" upload-hook")).count(), 1);
    assert!(table.contains("node gen-005 began draining"));
}

#[test]
#[ignore = "runs in CI"]
fn routine_work_is_no_operation() {
    let of = |name: &str| history(&[], &fixture(&format!("{name}/raft.tar.zst")));
    assert_operations(&of("incidents/client-upgrade"), &["24 nodes came back with nomad.version 1.11.3"]);
    assert_operations(&of("mass-stop"), &["batch-janitor purged 12 jobs", "cleanup-script stopped 8 jobs"]);
    assert_operations(&of("incidents/flapping-datacenter"), &[]);
}

#[test]
#[ignore = "slow"]
fn filters_and_json_keep_every_act() {
    let log = fixture("mass-stop/raft.tar.zst");
    for arguments in [&["--all"][..], &["--by", "cleanup-script"], &["--namespace", "prod"], &["--filter", "job=maps"]]
    {
        let table = history(arguments, &log);
        assert_operations(&table, &[]);
        assert!(table.lines().any(|line| line.contains("prod/maps ") && line.contains(" stopped ")), "{table}");
    }
    let events = run_to(0, &["history", "--format", "json", &log]).json();
    check_schema("history", &events);
    let members = events.as_array().unwrap().iter().filter(|event| event["operation"] == 739);
    let indexes = Vec::from_iter(members.map(|event| event["index"].as_u64().unwrap()));
    assert_eq!(indexes, [739, 747, 750, 762, 770, 773, 786, 795]);
}

#[test]
#[ignore = "slow"]
fn a_ledger_has_the_operations_of_its_log() {
    let (folder, log) = (tempfile::tempdir().unwrap(), fixture(FLEET));
    let ledger = folder.path().join("ledger.db").display().to_string();
    run(&["audit", "--db", &ledger, &log]);
    assert_operations(&history(&[], &ledger), &FLEET_OPERATIONS);
    for (arguments, expected) in [
        (&["ads-web"][..], "→ 0.119.0 (part of an operation from entry 4801: gitlab-ci updated the image of task otel"),
        (&["data-155"], "joined (part of an operation from entry 3432: 8 new nodes"),
        (&["--since", "9700"], "upload-hook dispatched 260 runs"),
    ] {
        let of_log = history(arguments, &log);
        assert_operations(&of_log, &[expected]);
        assert_eq!(operation_lines(&history(arguments, &ledger)), operation_lines(&of_log));
    }
    let keys = |path: &str| history(&["--format", "ndjson", "--jq", "[.index, .operation]"], path);
    assert_eq!(keys(&ledger), keys(&log));
}

#[test]
#[ignore = "slow"]
fn a_reports_timeline_has_one_line_for_an_operation() {
    let log = fixture("incidents/client-upgrade/raft.tar.zst");
    let folder = tempfile::tempdir().unwrap();
    for format in ["markdown", "html"] {
        let file = folder.path().join(format).display().to_string();
        run(&["report", "--format", format, "--output", &file, &log]);
        let page = std::fs::read_to_string(&file).unwrap();
        assert!(page.contains(" 1.11.3: app-001, app-002, app-003, app-004, app-005 and 19 more"), "{format}");
    }
    let page = run(&["report", "--format", "markdown", &fixture("mass-stop/raft.tar.zst")]).stdout;
    let timeline = page.split("## Timeline").nth(1).unwrap().split("\n## ").next().unwrap();
    assert_eq!(timeline.matches("cleanup-script stopped").count(), 1, "{timeline}");
    assert!(!timeline.contains("cleanup-script: "), "{timeline}");
}
