//! `--ignore-gaps` replays a filtered or hand-written log, and every answer says what it has assumed.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::{Value, json};
use tempfile::TempDir;

use super::typed_logs::{child, parent, registration, write_log};
use crate::support::commands::{check_schema, fixture, run, run_to};
use crate::support::recordings::logs;
use crate::support::shown::{answer_in, answer_in_fixtures, joined, messages_of, refusal};
use crate::support::transcript::snapshot;

const ASSUMED: &str = "--ignore-gaps assumes that the missing entries changed nothing";

fn sample() -> String {
    fixture("hand-written/log.ndjson")
}

fn path_in(folder: &TempDir, name: &str) -> String {
    folder.path().join(name).to_str().unwrap().to_owned()
}

/// Saves what `logs` prints of a log with these arguments.
fn export(folder: &TempDir, arguments: &[&str]) -> String {
    let path = path_in(folder, "export.json");
    std::fs::write(&path, run_to(0, &[&["logs", "--json"], arguments].concat()).stdout).unwrap();
    path
}

/// Returns the kind, the counter, the entry and the value of each finding about a parent.
fn findings_of(audit: &Value, namespace: &Value, parent: &Value) -> Vec<String> {
    let faults = audit["faults"].as_array().unwrap().iter();
    let own = faults.filter(|fault| fault["namespace"] == *namespace && fault["parent"] == *parent);
    let findings = own.flat_map(|fault| fault["findings"].as_array().unwrap());
    findings.map(|found| json!([found["kind"], found["counter"], found["index"], found["value"]]).to_string()).collect()
}

#[test]
fn the_export_of_a_parent_has_the_findings_of_the_whole_log() {
    let folder = TempDir::new().unwrap();
    let whole = fixture("compacted/eight-parents/whole.tar.xz");
    let truth = run(&["audit", "--all", "--json", &whole]).json();
    let faults = truth["faults"].as_array().unwrap();
    let in_other_namespace = faults.iter().find(|fault| fault["namespace"] != "default").unwrap();
    for fault in [&faults[0], in_other_namespace] {
        let namespace = &fault["namespace"];
        let parent = &fault["parent"];
        let job = format!("job:{}/{}", namespace.as_str().unwrap(), parent.as_str().unwrap());
        let answer = run(&["audit", "--all", "--json", "--ignore-gaps", &export(&folder, &[&job, &whole])]).json();
        assert_eq!(findings_of(&answer, namespace, parent), findings_of(&truth, namespace, parent), "{job}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn each_export_of_horizontal_hey_shows_entry_1609() {
    let folder = TempDir::new().unwrap();
    let log = fixture("horizontal_hey");
    let selections: [&[&str]; 3] = [
        &["--filter", "type=JobRegister", "horizontal_hey"],
        &["horizontal_hey"],
        &["--filter", "parent=horizontal_hey"],
    ];
    for selection in selections {
        let excerpt = export(&folder, &[selection, &[&log]].concat());
        let text = run_to(1, &["audit", "--ignore-gaps", &excerpt]).stdout;
        assert!(text.contains("Running is -18, should be 0") && text.contains("entry 1609 (term 3"), "{text}");
    }
}

#[test]
fn the_verdict_is_about_the_end_of_the_excerpt_and_an_election_lies_between_two_entries() {
    snapshot!(answer_in_fixtures(1, "audit --ignore-gaps hand-written/log.ndjson"));
    let audit = run_to(1, &["audit", "--ignore-gaps", "--json", &sample()]).json();
    check_schema("audit", &audit);
    assert_eq!(audit["faults"][0]["leader_change"], Value::Null);
    assert_eq!(audit["excerpt"]["elections"], json!([{"term": 3, "after_index": 20, "before_index": 30}]));
}

#[test]
fn a_verdict_before_the_last_entry_is_not_about_the_end() {
    let folder = TempDir::new().unwrap();
    std::fs::copy(sample(), folder.path().join("log.ndjson")).unwrap();
    let early = answer_in(&folder, 0, "audit --ignore-gaps --rules 1.0.4 --until 25 --db ledger.db log.ndjson");
    snapshot!(joined([early, answer_in(&folder, 0, "audit ledger.db")]));
}

#[test]
fn logs_takes_the_rules_for_a_parent() {
    let table = |rules| run_to(0, &["logs", "--ignore-gaps", "--rules", rules, "--filter", "parent=cron", &sample()]);
    assert!(table("1.0.4").stdout.contains(" -1 ") && !table("1.0.3").stdout.contains(" -1 "));
}

#[test]
fn every_command_and_format_says_what_was_assumed() {
    let lines: [(i32, &[&str]); 10] = [
        (1, &["audit", "--format", "csv"]),
        (1, &["audit", "--format", "sarif"]),
        (1, &["audit", "--format", "junit"]),
        (0, &["audit", "--quiet", "--until", "25", "--rules", "1.0.4"]),
        (0, &["state", "--quiet"]),
        (0, &["logs", "--quiet"]),
        (0, &["logs", "--filter", "parent=cron"]),
        (0, &["timeline", "--json"]),
        (0, &["why", "30"]),
        (0, &["find", ".JobSummaries[].Children.Running < 0"]),
    ];
    for (code, line) in lines {
        let ran = run_to(code, &[line, &["--ignore-gaps", &sample()]].concat());
        assert!(ran.stdout.contains(ASSUMED) || ran.stderr.contains(ASSUMED), "{line:?}\n{}", ran.stderr);
    }
}

#[test]
fn nothing_is_assumed_without_the_option_but_it_is_suggested() {
    let mut shown = Vec::new();
    for (code, line) in [(3, &["audit"][..]), (0, &["audit", "--quiet", "--allow-incomplete"]), (3, &["logs"])] {
        shown.push(messages_of(run_to(code, &[line, &[&sample()]].concat())));
    }
    snapshot!(joined(shown));
}

#[test]
fn other_evidence_is_refused() {
    snapshot!(joined([
        refusal(&["audit", "--ignore-gaps", &fixture("horizontal_hey")]),
        refusal(&["state", "--ignore-gaps", &fixture("compacted/purge/older.snap")]),
        refusal(&["logs", "--ignore-gaps", "--backup", ".", &sample()])
    ]));
}

#[test]
fn an_assumed_parent_is_no_good_news() {
    let folder = TempDir::new().unwrap();
    let job = json!({"ID": "etl/dispatch-1", "ParentID": "etl", "Namespace": "shop", "NodePool": "gpu"});
    let log = write_log(&folder, &[registration(7, job)]);
    snapshot!(answer_in(&folder, 3, "audit --ignore-gaps --rules 1.11.3 log.ndjson"));
    let state = run_to(0, &["state", "--ignore-gaps", "--rules", "1.11.3", &log]).json();
    check_schema("state", &state);
    assert_eq!(state["Jobs"][0]["ID"], "etl");
    assert_eq!(state["JobSummaries"][0]["Children"], json!({"Pending": 1, "Running": 0, "Dead": 0}));
}

fn entry(index: u64, name: &str, body: Value) -> Value {
    json!({"Index": index, "CommandType": format!("{name}RequestType"), "Body": body})
}

fn eval_of(index: u64, job: &str) -> Value {
    entry(
        index,
        "EvalUpdate",
        json!({"Evals": [{"ID": "e", "Namespace": "default", "JobID": job, "Status": "complete"}]}),
    )
}

fn collection(index: u64, job: &str) -> Value {
    entry(index, "JobBatchDeregister", json!({"Jobs": {format!("default.{job}"): {"Purge": true}}}))
}

fn audit_excerpt(code: i32, entries: &[Value]) -> Value {
    let folder = TempDir::new().unwrap();
    run_to(code, &["audit", "--ignore-gaps", "--json", "--rules", "1.0.4", &write_log(&folder, entries)]).json()
}

#[test]
fn a_parent_is_new_only_if_nothing_shows_that_it_is_older() {
    let purge = entry(5, "JobDeregister", json!({"Namespace": "default", "JobID": "cron", "Purge": true}));
    let mut copy_of_older_parent = child(20, "");
    copy_of_older_parent["Body"]["Job"]["CreateIndex"] = 3.into();
    for entries in [
        vec![purge, parent(10)],
        vec![collection(5, "cron"), parent(10)],
        vec![parent(10), eval_of(20, "cron/periodic-1")],
        vec![parent(10), collection(20, "cron/periodic-1")],
        vec![parent(10), copy_of_older_parent],
        vec![eval_of(20, "cron/periodic-1")],
    ] {
        assert_eq!(audit_excerpt(3, &entries)["excerpt"]["assumed_parents"].as_array().unwrap().len(), 1);
    }
    audit_excerpt(0, &[parent(10), child(20, ""), eval_of(30, "cron/periodic-20"), collection(40, "other/periodic-1")]);
    audit_excerpt(0, &[parent(1), eval_of(2, "cron/periodic-1")]);
}

#[test]
fn the_update_of_an_older_child_is_no_cause() {
    let mut scaling = child(20, "running");
    scaling["Body"]["EnforceIndex"] = true.into();
    scaling["Body"]["JobModifyIndex"] = 7.into();
    let mut revert = child(20, "pending");
    revert["Body"]["Job"]["CreateIndex"] = 7.into();
    for entries in [vec![scaling], vec![revert], vec![eval_of(10, "cron/periodic-20"), child(20, "running")]] {
        assert_eq!(audit_excerpt(3, &entries)["faults"], json!([]));
    }
}

const LACKS_ENTRIES: &str = "lacks entries that change the counts";

#[test]
fn logs_warns_of_an_export_that_lacks_what_changes_the_counts() {
    let log = fixture("reports/error-changes-its-sign/raft.tar.xz");
    let warnings = |options: &[&str]| run_to(0, &[&["logs", "default/etl", &log], options].concat()).stderr;
    assert!(warnings(&["--json"]).contains("the reconcile at entry 28 also counted children in another namespace"));
    assert!(warnings(&["--json", "--since", "26", "--until", "27"]).contains(LACKS_ENTRIES));
    for options in [&["--json", "--until", "27"][..], &["--jq", "length"], &["--format", "table"]] {
        assert!(!warnings(options).contains(LACKS_ENTRIES), "{options:?}");
    }
}

/// Returns the entries that an audit blames.
fn causes(audit: &Value) -> BTreeSet<u64> {
    let causes = audit["faults"].as_array().unwrap().iter().flat_map(|fault| fault["causes"].as_array().unwrap());
    causes.map(|cause| cause["index"].as_u64().unwrap()).collect()
}

/// The export of a parent does not pass where its log fails, unless `logs` has warned, and blames no other entry.
fn check_export(log: &str, job: &str) {
    let folder = TempDir::new().unwrap();
    let truth = run(&["audit", "--all", "--json", job, log]);
    let exported = run(&["logs", "--quiet", "--json", job, log]);
    let path = path_in(&folder, "export.json");
    std::fs::write(&path, &exported.stdout).unwrap();
    let answer = run(&["audit", "--all", "--json", "--ignore-gaps", &path]);
    let is_warned = exported.stderr.contains("this export");
    assert!(truth.code != 1 || answer.code != 0 || is_warned, "{}", exported.line);
    if answer.code != 2 {
        assert!(causes(&answer.json()).is_subset(&causes(&truth.json())), "{}", exported.line);
    }
}

fn check_exports(log: &str) {
    let filter =
        r#"[.Jobs[] | select(.ParentID == "" and (.Periodic or .ParameterizedJob)) | "job:\(.Namespace)/\(.ID)"]"#;
    let parents = run(&["state", "--jq", filter, log]).json();
    assert_ne!(parents, json!([]), "{log}");
    for parent in parents.as_array().unwrap() {
        check_export(log, parent.as_str().unwrap());
    }
}

#[test]
fn no_export_of_a_compacted_log_hides_a_fault_or_invents_a_cause() {
    check_exports(&fixture("compacted/purge/raft.tar.xz"));
}

#[test]
#[ignore = "slow"]
fn no_export_of_any_compacted_log_hides_a_fault_or_invents_a_cause() {
    for log in logs(Path::new(&fixture("compacted"))) {
        check_exports(log.to_str().unwrap());
    }
}

#[test]
fn a_collection_is_applied_to_the_jobs_that_exist() {
    let folder = TempDir::new().unwrap();
    let jobs = json!({"default.other": {"Purge": true}, "default.cron/periodic-20": {"Purge": true}});
    let collection = json!({"Index": 30, "CommandType": "JobBatchDeregisterRequestType", "Body": {"Jobs": jobs}});
    let log = write_log(&folder, &[parent(10), child(20, ""), collection]);
    assert_eq!(run_to(0, &["state", "--ignore-gaps", "--jq", "[.Jobs[].ID]", &log]).json(), json!(["cron"]));
}

#[test]
fn a_plan_of_another_job_still_preempts_a_child() {
    let folder = TempDir::new().unwrap();
    let plan = |index, body| json!({"Index": index, "CommandType": "ApplyPlanResultsRequestType", "Body": body});
    let alloc = |id, job| json!({"ID": id, "Namespace": "default", "JobID": job, "TaskGroup": "main", "EvalID": "e", "DesiredStatus": "run"});
    let job = json!({"ID": "cron/periodic-20", "TaskGroups": [{"Name": "main"}]});
    let own = json!({"Job": job, "AllocsUpdated": [alloc("a", "cron/periodic-20")]});
    let foreign = json!({
        "Job": {"ID": "web"},
        "EvalID": "unknown",
        "AllocsUpdated": [alloc("b", "web")],
        "AllocsPreempted": [{"ID": "a"}, {"ID": "outside"}],
    });
    let log = write_log(&folder, &[parent(10), child(20, ""), plan(30, own), plan(40, foreign)]);
    let state = run_to(0, &["state", "--ignore-gaps", "--rules", "1.0.4", "--jq", "[.Allocs[].DesiredStatus]", &log]);
    assert_eq!(state.json(), json!(["evict"]));
}

#[test]
fn text_that_cannot_be_read_is_no_deliberate_gap() {
    let folder = TempDir::new().unwrap();
    let mut broken = child(20, "running");
    broken["Index"] = "20".into();
    write_log(&folder, &[parent(10), broken, child(30, "")]);
    snapshot!(answer_in(&folder, 3, "audit --ignore-gaps --rules 1.0.4 log.ndjson"));
}

#[test]
fn an_unknown_type_keeps_its_index_beside_a_gap() {
    let folder = TempDir::new().unwrap();
    let unknown = |index| json!({"Index": index, "Term": null, "CommandType": "Register"});
    let log = write_log(&folder, &[unknown(5), parent(10), unknown(30)]);
    let audit = run_to(3, &["audit", "--ignore-gaps", "--json", &log]).json();
    let indexes: Vec<_> = audit["findings"].as_array().unwrap().iter().map(|finding| &finding["index"]).collect();
    assert_eq!(indexes, [5, 30]);
}

#[test]
fn the_history_of_a_job_lists_no_gaps() {
    snapshot!(answer_in_fixtures(0, "why --ignore-gaps cron hand-written/log.ndjson"));
}

#[test]
fn the_size_of_a_gap_costs_nothing() {
    let folder = TempDir::new().unwrap();
    let log = write_log(&folder, &[parent(1), child(10_u64.pow(9), ""), child(10_u64.pow(15), "running")]);
    let ledger = path_in(&folder, "ledger.db");
    for line in [&["--ignore-gaps", "--prove", "--db", &ledger, &log][..], &[&ledger]] {
        let audit = run_to(1, &[&["audit", "--json"], line].concat()).json();
        assert_eq!(audit["faults"][0]["since"]["index"], 10_u64.pow(15));
    }
}

#[test]
fn a_ledger_remembers_its_excerpt_and_takes_no_other_evidence() {
    let folder = TempDir::new().unwrap();
    let ledger = path_in(&folder, "excerpt.db");
    for _ in 0..2 {
        run_to(1, &["audit", "--ignore-gaps", "--db", &ledger, &sample()]);
    }
    snapshot!("audit_of_the_ledger_of_an_excerpt", answer_in(&folder, 1, "audit excerpt.db"));
    run_to(0, &["timeline", "--until", "25", &ledger]);
    assert!(run_to(3, &["report", "-o", "-", &ledger]).stdout.contains(ASSUMED));
    assert!(run_to(0, &["timeline", &ledger]).stderr.contains(ASSUMED));

    let whole = write_log(&folder, &[parent(1), child(2, "")]);
    let other = path_in(&folder, "whole.db");
    run_to(0, &["audit", "--rules", "1.0.4", "--db", &other, &whole]);
    let sample = sample();
    let mixtures: [&[&str]; 3] =
        [&[&ledger, &whole], &[&ledger, &whole, "--ignore-gaps"], &[&other, &sample, "--ignore-gaps"]];
    snapshot!(joined(mixtures.map(|line| run_to(2, &[&["audit", "--db"], line].concat()))));
}
