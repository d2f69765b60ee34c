//! Tests how histories and reports list operations. The `truth.json` of each recording says what was done in bulk.

use crate::support::commands::{check_schema, fixture, run, run_to};
use crate::support::printed::one_line;
use crate::support::transcript::snapshot;

const FLEET: &str = "incidents/fleet-operations/raft.tar.zst";

fn history(arguments: &[&str], path: &str) -> String {
    run_to(0, &[&["history", "-q"], arguments, &[path]].concat()).stdout
}

/// The lines that stand for an operation or mention one, with single spaces between their columns.
fn operation_lines(table: &str) -> String {
    let lines = table.lines().filter(|line| line.contains(" (until ") || line.contains(" (part of "));
    lines.map(|line| one_line(line) + "\n").collect()
}

#[test]
#[ignore = "runs in CI"]
fn the_clusters_history_has_one_line_for_each_operation() {
    let table = history(&[], &fixture(FLEET));
    snapshot!(operation_lines(&table));
    // The acts of an operation have no lines of their own, but the drain of gen-005 belongs to none.
    assert!(!table.contains("otel-collector:0.118.0") && !table.contains("cmp-090 purged"));
    assert_eq!(table.lines().filter(|line| line.ends_with(" upload-hook")).count(), 1);
    assert!(table.contains("gen-005"));
}

#[test]
#[ignore = "runs in CI"]
fn routine_work_is_no_operation() {
    let operations =
        |name| format!("{name}:\n{}", operation_lines(&history(&[], &fixture(&format!("{name}/raft.tar.zst")))));
    snapshot!(["incidents/client-upgrade", "mass-stop", "incidents/flapping-datacenter"].map(operations).concat());
}

#[test]
#[ignore = "slow"]
fn filters_and_json_keep_every_act() {
    let log = fixture("mass-stop/raft.tar.zst");
    for arguments in [&["--all"][..], &["--by", "cleanup-script"], &["--namespace", "prod"], &["--filter", "job=maps"]]
    {
        let table = history(arguments, &log);
        assert_eq!(operation_lines(&table), "");
        assert!(table.lines().any(|line| line.contains("prod/maps ") && line.contains(" stopped ")), "{table}");
    }
    let events = run_to(0, &["history", "--format", "json", &log]).json();
    check_schema("history", &events);
    let members = events.as_array().unwrap().iter().filter(|event| event["operation"] == 739);
    let indexes: Vec<_> = members.map(|event| event["index"].as_u64().unwrap()).collect();
    assert_eq!(indexes, [739, 747, 750, 762, 770, 773, 786, 795]);
}

#[test]
#[ignore = "slow"]
fn a_ledger_has_the_operations_of_its_log() {
    let folder = tempfile::tempdir().unwrap();
    let log = fixture(FLEET);
    let ledger = folder.path().join("ledger.db").display().to_string();
    run(&["audit", "--db", &ledger, &log]);
    let mut operations = String::new();
    for arguments in [&[][..], &["ads-web"], &["data-155"], &["--since", "9700"]] {
        let of_log = operation_lines(&history(arguments, &log));
        assert_eq!(operation_lines(&history(arguments, &ledger)), of_log);
        operations += &format!("history {}\n{of_log}\n", arguments.join(" "));
    }
    snapshot!(operations);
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
