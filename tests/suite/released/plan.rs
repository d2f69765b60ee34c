//! `restarts --plan` and `--rules reset-child-status`. The expected values are those of the first release.

use serde_json::{Value, json};

use crate::support::commands::{check_schema, fixture, refused, run_to};
use crate::support::run::Output;

const RESET: &str = "reset-child-status";

/// At entry 100, three allocations of `web` can be restarted, three are replaced and one is pending.
fn plan(code: i32, options: &str) -> Output {
    let log = fixture("oracles/real-2.0.5/s1");
    let line = ["restarts", &log, "--plan", "--job", "web", "--last-index", "100"];
    run_to(code, &line.into_iter().chain(options.split(' ')).collect::<Vec<_>>())
}

#[test]
fn a_plan_has_batches_and_reasons() {
    let document =
        plan(0, "--namespace default --group front --batch-size 50% --batch-wait 1500ms --reschedule --json").json();
    check_schema("restarts", &document);
    let batches = json!([
        ["34b015a4-aa37-8957-3cad-f97775cf8bd2", "9ceac40b-f085-0507-1302-49482797ccff"],
        ["e61899e4-b0d3-cc6e-c7c1-11384e9d1011"]
    ]);
    let values = ["kind", "batch_wait_s", "running", "lowest_running", "batches"].map(|key| &document["plan"][key]);
    assert_eq!(json!(values), json!(["reschedule", 1.5, 4, 2, batches]));
    let csv = plan(0, "--format csv").stdout;
    let lines: Vec<&str> = csv.lines().collect();
    assert_eq!(lines[..2], ["batch,alloc,group,reason", "1,34b015a4-aa37-8957-3cad-f97775cf8bd2,front,"]);
    assert_eq!(lines[7..], [",c4d2c516-0a43-d342-887a-bf9a30c26006,front,not running: pending"]);
}

#[test]
fn emitted_entries_follow_the_log_and_end_as_asked() {
    let last = |options: &str| plan(0, &format!("--emit --batch-wait 30s{options}")).ndjson().pop().unwrap();
    let end = |entry: Value| json!([entry["Index"], entry["Body"]["Status"], entry["AppendedAt"]]);
    assert_eq!(end(last("")), json!([308, "complete", "2026-11-30T14:06:51.608025658Z"]));
    assert_eq!(end(last(" --pause-after 2")), json!([307, "paused", "2026-11-30T14:06:51.608025658Z"]));
    let cancelled = last(" --cancel-after 1");
    assert_eq!(cancelled["Body"]["ID"], "4a9ce3fa-473d-8958-6751-fbf11bbda1fc");
    assert_eq!(end(cancelled), json!([306, "cancelled", "2026-11-30T14:06:21.608025658Z"]));
}

#[test]
fn an_impossible_plan_is_refused() {
    for (options, words) in [
        ("--namespace prod", "no job prod/web"),
        ("--group back", "try front"),
        ("--batch-wait soon", "try 30s"),
        ("--emit --cancel-after 4", "the plan has 3"),
        ("--pause-after 1", "--emit"),
    ] {
        let stderr = plan(2, options).stderr;
        assert!(stderr.contains(words), "{options}: {stderr}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn the_rejected_fix_corrects_the_counts() {
    let log = fixture("horizontal_hey");
    let running = r#".JobSummaries[] | select(.JobID == "horizontal_hey") | .Children.Running"#;
    let under = |rules| run_to(0, &["state", "--rules", rules, "--jq", running, &log]).json();
    assert_eq!([under("2.0.5"), under(RESET)], [-18, 0]);
    assert!(run_to(0, &["audit", "--rules", RESET, &log]).stdout.contains(RESET));
}

#[test]
fn the_rejected_fix_differs_from_the_newest_release_in_one_switch() {
    let csv = run_to(0, &["rules", "2.0.5", RESET, "--format", "csv"]).stdout;
    assert!(csv.lines().count() == 2 && csv.contains("reset_child_status,false,true,"), "{csv}");
    refused(&["rules", "reset-child-satus"], &["did you mean `reset-child-status`?"]);
    refused(&["rules", "auto"], &["needs a log"]);
}

#[test]
#[ignore = "runs in CI"]
fn a_ledger_keeps_the_rejected_fix_apart_from_a_release() {
    let log = fixture("horizontal_hey");
    let dir = tempfile::tempdir().unwrap();
    for (first, second) in [(RESET, "2.0.5"), ("2.0.5", RESET)] {
        let db = dir.path().join(first);
        let audit =
            |rules, until| ["audit", "--json", "--db", db.to_str().unwrap(), "--rules", rules, "--until", until, &log];
        assert_eq!(run_to(0, &audit(first, "100")).json()["evidence"]["rules"], first);
        refused(&audit(second, "200"), &["rules"]);
        run_to(0, &audit(first, "200"));
    }
}

#[test]
fn an_emitted_plan_replays_as_a_restart() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, plan(0, "--emit --cancel-after 2").stdout).unwrap();
    let log = fixture("oracles/real-2.0.5/s1");
    let file = file.path().to_str().unwrap();
    let found = r#".restarts[] | select(.kind == "entry") | [.status, (.batches | length)]"#;
    let line = ["restarts", "--append", file, "--message-type", "100=JobRestartRequestType", "--jq", found, &log];
    assert_eq!(run_to(0, &line).json(), json!(["cancelled", 2]));
}
