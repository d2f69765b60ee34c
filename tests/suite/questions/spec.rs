//! `spec` gives back what was submitted, or JSON that says the same.

use serde_json::{Value, json};

use crate::support::commands::{fixture, planted_secrets, run_to};
use crate::support::transcript::{refusals, snapshot};

/// The registers of a log with nothing hidden, in order.
fn registers(path: &str) -> Vec<Value> {
    let args = ["logs", "--filter", "type=JobRegister", "--unsafe-show-secrets", "--format", "ndjson", path];
    run_to(0, &args).ndjson()
}

/// Without zero values, which mean the same as none.
fn lean(value: &Value) -> Value {
    let is_zero =
        |value: &Value| [json!(null), json!(0), json!(""), json!(false), json!([]), json!({})].contains(value);
    match value {
        Value::Object(map) => {
            map.iter().map(|(key, value)| (key.clone(), lean(value))).filter(|(_, value)| !is_zero(value)).collect()
        }
        Value::Array(items) => items.iter().map(lean).collect(),
        other => other.clone(),
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_file_comes_back_byte_for_byte_until_the_job_is_changed_beside_it() {
    let path = fixture("oracles/real-2.0.5/s1");
    let registers = registers(&path);
    let source = |index: u64| {
        let entry = registers.iter().find(|entry| entry["Index"] == index).unwrap();
        entry["Body"]["Submission"]["Source"].as_str().unwrap().to_owned()
    };
    // Current, older, stopped, purged and registered again after a purge.
    for (args, index) in [
        (&["web", "--until", "238"][..], 210),
        (&["web", "--version", "0"], 15),
        (&["prod/etl", "--until", "155"], 16),
        (&["prod/etl", "--until", "156"], 16),
        (&["prod/etl"], 162),
        (&["nightly_rollup", "--until", "284"], 13),
        (&["nightly_rollup"], 291),
    ] {
        assert_eq!(run_to(0, &[&["spec"], args, &[&path]].concat()).stdout, source(index), "{args:?}");
    }
    let scaled = run_to(0, &["spec", "web", &path]);
    let job = &scaled.json()["Job"];
    assert_eq!((&job["ID"], &job["TaskGroups"][0]["Count"]), (&json!("web"), &json!(3)));
    let stored = run_to(0, &["spec", "web", "--hcl", &path]);
    assert_eq!(stored.stdout, source(210));
    let errors = refusals(&["spec web --version 7 oracles/real-2.0.5/s1", "spec nightly_rolup oracles/real-2.0.5/s1"]);
    snapshot!(format!("{}{}{errors}", scaled.messages(), stored.messages()));
}

#[test]
#[ignore = "runs in CI"]
fn json_says_what_the_register_said_and_nothing_that_servers_write() {
    let path = fixture("oracles/real-1.0.4/s2");
    let mut compared = 0;
    for register in registers(&path).iter().rev().filter(|entry| entry["Body"]["Job"]["ParentID"] == "") {
        let mut body = register["Body"]["Job"].clone();
        let until = register["Index"].to_string();
        let printed = run_to(0, &["spec", body["ID"].as_str().unwrap(), "--until", &until, &path]).json();
        let job = printed["Job"].as_object().unwrap();
        for key in ["Status", "StatusDescription", "Stop", "Version", "SubmitTime", "CreateIndex", "ModifyIndex"] {
            assert!(!job.contains_key(key), "{key}");
        }
        let gone = ["Status", "Version", "SubmitTime", "CreateIndex", "ModifyIndex", "JobModifyIndex", "Stable"];
        for key in &gone {
            body.as_object_mut().unwrap().remove(*key);
        }
        assert_eq!(lean(&printed["Job"]), lean(&body), "entry {until}");
        compared += 1;
    }
    assert!(compared >= 3);
    let child = run_to(0, &["spec", "render_report/dispatch-1796047087-c7e49b42", &path]).json();
    assert_eq!(child["Job"]["ID"], "render_report-dispatch-1796047087-c7e49b42");
    assert_eq!(child["Job"].get("ParameterizedJob"), None, "it runs at once");
}

#[test]
#[ignore = "slow"]
fn a_sysbatch_job_has_no_reschedule_policy_since_nomad_refuses_one() {
    let printed = run_to(0, &["spec", "sysb", &fixture("history/real-1.10.5/raft.db.xz")]).json();
    let group = &printed["Job"]["TaskGroups"][0];
    assert!(group["RestartPolicy"].is_object() && group["ReschedulePolicy"].is_null(), "{group}");
}

#[test]
fn a_job_keeps_its_secrets_and_loses_those_of_its_submitter() {
    let path = fixture("oracles/secrets");
    let printed = run_to(0, &["spec", "invoice_mailer", "--allow-incomplete", &path]);
    let shown: Vec<String> = planted_secrets().into_iter().filter(|secret| printed.stdout.contains(secret)).collect();
    assert!(shown.iter().any(|secret| secret.contains("ENV")), "{shown:?}");
    assert!(!shown.iter().any(|secret| ["AUTH", "VAR", "JWT"].iter().any(|kind| secret.contains(kind))), "{shown:?}");
    snapshot!(printed.messages());
}

#[test]
#[ignore = "runs in CI"]
fn a_job_with_markers_is_said_not_to_run() {
    let path = fixture("oracles/real-2.0.5/s1");
    for (args, is_said) in [
        (&["state", "--tables", "Jobs", "--json"][..], true),
        (&["state", "--tables", "Jobs", "--json", "--unsafe-show-secrets"], false),
        (&["state", "--tables", "Evals", "--json"], false),
        (&["logs", "--json"], true),
        (&["why", "15", "--json"], true),
        (&["why", "15"], false),
    ] {
        let told = run_to(0, &[args, &[&path]].concat()).stderr;
        assert_eq!(told.matches("raftscope spec JOB").count(), usize::from(is_said), "{args:?}: {told}");
    }
}

#[test]
#[ignore = "slow"]
fn a_ledger_gives_back_what_the_log_gives() {
    let dir = tempfile::tempdir().unwrap();
    let log = fixture("oracles/real-2.0.5/s1");
    let db = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    let audit = ["audit", "--exit-zero", "--db", &db];
    // A server whose log was compacted knows the rest.
    run_to(0, &[&audit[..], &[&log]].concat());
    snapshot!(refusals(&[&format!("spec web {db}")]));
    run_to(0, &[&audit[..], &["--keep-specs", &log]].concat());
    run_to(0, &[&audit[..], &["--keep-specs", &fixture("oracles/real-2.0.5/s2.tar.gz")]].concat());
    for args in [
        &["web"][..],
        &["web", "--hcl"],
        &["web", "--until", "238"],
        &["web", "--version", "0"],
        &["prod/etl", "--until", "14:06:59"],
        &["prod/etl", "--until", "156"],
        &["prod/etl"],
        &["nightly_rollup"],
    ] {
        let of = |path: &str| run_to(0, &[&["spec"], args, &[path]].concat());
        let kept = of(&db);
        let read = of(&log);
        assert_eq!((kept.stdout, kept.stderr), (read.stdout, read.stderr), "{args:?}");
    }
    snapshot!(refusals(&[&format!("spec web --version 7 {db}")]));
    #[cfg(unix)]
    {
        let mode = std::os::unix::fs::PermissionsExt::mode(&std::fs::metadata(&db).unwrap().permissions());
        assert_eq!(mode & 0o777, 0o600);
    }
}
