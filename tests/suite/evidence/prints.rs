//! Printed states from real servers, in the forms in which people bring them.

use std::collections::BTreeSet;
use std::io::Read;

use serde_json::{Value, json};
use tempfile::{TempDir, tempdir};

use super::input::{bytes, put};
use crate::support::commands::{check_schema, fixture, run, run_to};
use crate::support::run::cost;
use crate::support::shown::{answer_in, joined, messages_of, refusal};
use crate::support::transcript::snapshot;

pub const RELEASES: [&str; 3] = ["1.3.14", "1.7.7", "1.11.3"];

/// The secrets that were planted in the recorded clusters.
pub const SECRETS: [&str; 3] = ["hunter2-rec74-secret", "payload-rec74-secret", "FExwYXlsb2FkLXJlYzc0LXNlY3JldA"];

pub fn recorded(release: &str, name: &str) -> String {
    fixture(&format!("servers/prints-and-bundles/{release}/{name}"))
}

fn print_text() -> String {
    let packed = bytes("servers/prints-and-bundles/1.11.3/snapshot-state.json.xz");
    let mut text = String::new();
    lzma_rust2::XzReader::new(&packed[..], true).read_to_string(&mut text).unwrap();
    text
}

/// Writes the print of 1.11.3 after `change` has edited it.
fn edited(dir: &TempDir, change: impl FnOnce(&mut Value)) -> String {
    let mut print: Value = serde_json::from_str(&print_text()).unwrap();
    change(&mut print);
    put(dir, "state.json", print.to_string().as_bytes())
}

fn without(dir: &TempDir, table: &str) -> String {
    edited(dir, |print| _ = print.as_object_mut().unwrap().remove(table))
}

fn doctor(code: i32, arguments: &[&str]) -> Value {
    let document = run_to(code, &[&["doctor", "--json"], arguments].concat()).json();
    check_schema("doctor", &document);
    document
}

fn audit(code: i32, path: &str) -> Value {
    let document = run_to(code, &["audit", "--json", path]).json();
    check_schema("audit", &document);
    document
}

fn problems(report: &Value) -> Vec<Value> {
    let said = |problem: &Value| json!([problem["text"], problem["cause"]["text"], problem["repair"]["command"]]);
    let mut problems: Vec<_> = report["problems"].as_array().unwrap().iter().map(said).collect();
    problems.sort_by_key(Value::to_string);
    problems
}

fn checks(report: &Value) -> BTreeSet<&str> {
    report["problems"].as_array().unwrap().iter().map(|problem| problem["check"].as_str().unwrap()).collect()
}

#[test]
#[ignore = "runs in CI"]
fn both_prints_of_each_release_give_the_problems_of_the_backup() {
    for release in RELEASES {
        let backup = doctor(1, &[&recorded(release, "backup.snap")]);
        assert_eq!(checks(&backup), ["deployment_failed", "unplaceable", "wrong_count"].into());
        assert!(backup["coverage"].is_null());
        for name in ["snapshot-state.json.xz", "raft-state.json.xz"] {
            let print = doctor(1, &[&recorded(release, name)]);
            assert_eq!(problems(&print), problems(&backup), "{release} {name}");
            let coverage = &print["coverage"];
            assert_eq!([&print["complete"], &coverage["answered"]], [false, true], "{release} {name}");
            assert!(coverage["unchecked"].as_array().unwrap().contains(&json!("scheduler")));
            assert_eq!(coverage["assumes_unfiltered"], true);
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn encodings_and_messages_before_the_json_change_no_answer() {
    let dir = tempdir().unwrap();
    let text = print_text();
    let crlf = text.replace('\n', "\r\n");
    let utf16 =
        |to_bytes: fn(u16) -> [u8; 2]| format!("\u{feff}{crlf}").encode_utf16().flat_map(to_bytes).collect::<Vec<_>>();
    let messages = "2026-12-29T02:11:29.000Z [INFO]  nomad.fsm: restored: {\"a\": [1]}\n==> WARNING: slow\n";
    let expected = problems(&doctor(1, &[&put(&dir, "plain", text.as_bytes())]));
    for (name, content) in [
        ("bom", format!("\u{feff}{text}").into_bytes()),
        ("crlf", crlf.clone().into_bytes()),
        ("utf-16le", utf16(u16::to_le_bytes)),
        ("utf-16be", utf16(u16::to_be_bytes)),
        ("messages", format!("{messages}{text}").into_bytes()),
        ("zstd", zstd::encode_all(text.as_bytes(), 1).unwrap()),
    ] {
        assert_eq!(problems(&doctor(1, &[&put(&dir, name, &content)])), expected, "{name}");
    }
    let piped = cost(&["doctor", "--json", "-"], Some(&dir.path().join("utf-16le"))).output.expect_code(1);
    assert_eq!(problems(&piped.json()), expected);
}

#[test]
fn a_truncated_print_is_refused_without_quoting_it() {
    let dir = tempdir().unwrap();
    let text = print_text();
    let after_secret = text.find(SECRETS[0]).unwrap() + SECRETS[0].len();
    let mut refusals = Vec::new();
    for end in [40, after_secret, text.len() / 2, text.trim_end().len() - 1] {
        let path = put(&dir, "state.json", &text.as_bytes()[..end]);
        refusals.push(refusal(&["audit", &path]));
        assert!(!run(&["audit", &path]).stderr.contains(SECRETS[0]));
    }
    refusals.push(refusal(&["audit", &put(&dir, "twice", text.repeat(2).as_bytes())]));
    snapshot!(joined(refusals));
}

#[test]
#[ignore = "runs in CI"]
fn the_secrets_of_a_print_are_hidden() {
    let path = recorded("1.11.3", "raft-state.json.xz");
    let print = serde_json::from_str::<Value>(&print_text()).unwrap();
    let of_rows = ["ACLTokens", "Nodes"].map(|table| print[table][0]["SecretID"].as_str().unwrap());
    for command in [&["state", "--json"][..], &["doctor", "-v"], &["history"], &["report", "--format", "markdown"]] {
        let output = run(&[command, &[&path]].concat());
        assert!(output.code < 2, "{command:?}: {}", output.stderr);
        for secret in SECRETS.iter().chain(&of_rows) {
            assert!(!output.stdout.contains(secret) && !output.stderr.contains(secret), "{command:?} shows {secret}");
        }
    }
    assert!(run_to(0, &["state", "--json", "--unsafe-show-secrets", &path]).stdout.contains(SECRETS[0]));
}

#[test]
#[ignore = "runs in CI"]
fn a_missing_or_emptied_table_gives_no_wrong_count() {
    let dir = tempdir().unwrap();
    let heal = |print: &mut Value| {
        let summaries = print["JobSummaries"].as_array_mut().unwrap();
        summaries.iter_mut().find(|row| row["JobID"] == "sweep").unwrap()["Children"]["Running"] = json!(0);
    };
    assert_eq!(audit(0, &edited(&dir, heal))["complete"], true);
    for (table, rows) in
        [("Allocs", None), ("Allocs", Some(json!([]))), ("Jobs", Some(json!([]))), ("JobSummaries", None)]
    {
        let path = edited(&dir, |print| {
            heal(print);
            match &rows {
                Some(rows) => print[table] = rows.clone(),
                None => _ = print.as_object_mut().unwrap().remove(table),
            }
        });
        let report = audit(3, &path);
        assert_eq!([&report["complete"], &report["faults"]], [&json!(false), &json!([])], "{table} {rows:?}");
        assert!(report["coverage"]["tables"].as_array().unwrap().iter().any(|row| row["table"] == table), "{table}");
        assert_eq!(run(&["audit", "--allow-incomplete", &path]).code, 0);
    }
}

#[test]
fn rows_that_were_cut_down_give_no_false_problem() {
    let dir = tempdir().unwrap();
    for (table, field, value) in [
        ("Allocs", "/Job", Value::Null),
        ("Jobs", "/TaskGroups/0/Tasks", json!([])),
        ("Nodes", "/Attributes", json!({})),
    ] {
        let path = edited(&dir, |print| {
            for row in print[table].as_array_mut().unwrap().iter_mut() {
                *row.pointer_mut(field).unwrap() = value.clone();
            }
        });
        if table == "Jobs" {
            snapshot!(refusal(&["doctor", &path]));
            continue;
        }
        let report = doctor(1, &[&path]);
        let is_true = |problem: &Value| problem["namespace"] == "shop" && problem["check"] != "misplaced";
        assert!(report["problems"].as_array().unwrap().iter().all(is_true), "{table}: {report}");
        assert!(report["coverage"]["tables"].as_array().unwrap().iter().any(|row| row["table"] == table), "{table}");
    }
}

#[test]
fn the_filtered_output_of_state_gives_no_all_clear() {
    let dir = tempdir().unwrap();
    for choice in [&["web"][..], &["--filter", "namespace=default"], &["--limit", "8"]] {
        let state = run_to(0, &[&["state", "--json"], choice, &[&recorded("1.11.3", "backup.snap")]].concat());
        assert_eq!(audit(3, &put(&dir, "state.json", state.stdout.as_bytes()))["complete"], false, "{choice:?}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn no_command_takes_a_missing_table_for_an_empty_one() {
    let dir = tempdir().unwrap();
    let metrics = run_to(0, &["doctor", "--format", "prometheus", &without(&dir, "Allocs")]);
    assert!(!metrics.stdout.contains("raftscope_job_down{"));
    let mut shown = vec![messages_of(metrics)];
    for (table, command) in [
        ("Allocs", &["find", ".Allocs | length == 0"][..]),
        ("Allocs", &["why", "0000aaaa"]),
        ("Allocs", &["restarts"]),
        ("Allocs", &["audit", "--filter=namespace=default", "--format=junit"]),
        ("Jobs", &["history", "nothing"]),
        ("JobVersions", &["spec", "--version=7", "web"]),
    ] {
        let output = run_to(3, &[command, &[&without(&dir, table)]].concat());
        shown.push(format!("Without {table}:\n{}", messages_of(output)));
    }
    snapshot!(joined(shown));
}

#[test]
fn hidden_values_are_no_differences() {
    let dir = tempdir().unwrap();
    let backup = recorded("1.11.3", "backup.snap");
    let print = put(&dir, "state.json", run_to(0, &["state", "--json", &backup]).stdout.as_bytes());
    run_to(0, &["diff", "--tables", "Jobs,ACLTokens", &print, &backup]);
}

#[test]
#[ignore = "runs in CI"]
fn only_a_table_that_the_question_needs_changes_the_exit_code() {
    let dir = tempdir().unwrap();
    for (table, code) in [("Allocs", 3), ("Evals", 3), ("Deployments", 3), ("CSIPlugins", 0), ("PeriodicLaunches", 0)] {
        let report = doctor(code, &["web", &without(&dir, table)]);
        assert_eq!(report["condition"] == "healthy", code == 0, "{table}");
    }
    assert_eq!(checks(&doctor(1, &[&without(&dir, "Allocs")])), ["wrong_count"].into());
}

#[test]
fn a_repair_becomes_a_hint_while_the_scheduler_may_be_paused() {
    let dir = tempdir().unwrap();
    let path = edited(&dir, |print| {
        let evals = print["Evals"].as_array_mut().unwrap();
        evals.iter_mut().find(|eval| eval["JobID"] == "web").unwrap()["Status"] = json!("pending");
    });
    let problem = &doctor(1, &["shop/api", &path])["problems"][0];
    let hint = problem["hints"][0].as_str().unwrap();
    assert!(problem["repair"].is_null(), "{problem}");
    snapshot!(hint);
}

#[test]
fn the_output_of_state_keeps_its_coverage_when_it_is_read_again() {
    let dir = tempdir().unwrap();
    let state = run_to(0, &["state", "--json", &without(&dir, "Nodes")]);
    check_schema("state", &state.json());
    assert!(state.json().get("Nodes").is_none());
    let again = doctor(1, &[&put(&dir, "again.json", state.stdout.as_bytes())]);
    assert!(again["coverage"]["unchecked"].as_array().unwrap().contains(&json!("nodes")));
    snapshot!(messages_of(run_to(3, &["state", "--tables", "Nodes", &without(&dir, "Nodes")])));
    run_to(3, &["state", "--jq", ".Nodes | length", &without(&dir, "Nodes")]);
}

#[test]
fn a_ledger_and_the_option_backup_refuse_prints_and_bundles() {
    let dir = tempdir().unwrap();
    let ledger = dir.path().join("ledger.db");
    let mut refusals = Vec::new();
    for name in ["raft-state.json.xz", "debug-all.tgz"] {
        let path = recorded("1.7.7", name);
        refusals.push(refusal(&["audit", "--db", ledger.to_str().unwrap(), &path]));
        refusals.push(refusal(&["state", "--backup", &path, &fixture("oracles/healthy")]));
        assert!(!ledger.exists());
    }
    snapshot!(joined(refusals));
}

#[test]
#[ignore = "slow"]
fn a_json_log_keeps_its_times_and_its_hidden_values_are_unknown() {
    let delayed = run_to(1, &["doctor", &fixture("reports/json-delayed-evaluation/logs.json.xz")]);
    assert!(delayed.stdout.contains("memory is exhausted on 1 node (it needs 600 MB)"), "{}", delayed.stdout);
    let [hidden, log] = ["reports/json-hidden-meta/logs.json.xz", "night-1/server.tar.gz"].map(|name| {
        let report = doctor(1, &[&fixture(name)]);
        let problems = report["problems"].as_array().unwrap().iter();
        problems.map(|problem| format!("{} {}", problem["check"], problem["object"])).collect::<BTreeSet<_>>()
    });
    assert_eq!(hidden, log);
}

#[test]
#[ignore = "runs in CI"]
fn an_answer_from_a_print_speaks_of_no_log_that_begins_later() {
    let dir = tempdir().unwrap();
    put(&dir, "hey.json", run_to(0, &["state", "--json", &fixture("horizontal_hey")]).stdout.as_bytes());
    snapshot!(answer_in(&dir, 1, "audit hey.json"));
    let report = run(&["report", "--format", "md", "-o", "-", &recorded("1.11.3", "snapshot-state.json.xz")]).stdout;
    assert!(report.contains("version 0 submitted") && !report.contains("before the log"), "{report}");
}
