//! Debug bundles from real servers.

use std::fs;
use std::path::PathBuf;

use serde_json::{Value, json};
use tempfile::{TempDir, tempdir};

use super::input::{info, put};
use super::prints::{RELEASES, SECRETS, recorded};
use crate::support::archives::unpack_into;
use crate::support::cases;
use crate::support::commands::{check_schema, run, run_to};
use crate::support::shown::{joined, refusal};
use crate::support::transcript::snapshot;

fn audit(code: i32, arguments: &[&str]) -> Value {
    let document = run_to(code, &[&["audit", "--json"], arguments].concat()).json();
    check_schema("audit", &document);
    document
}

/// Unpacks the bundle of all namespaces, and returns its folder.
fn unpacked(dir: &TempDir, release: &str) -> PathBuf {
    unpack_into(recorded(release, "debug-all.tgz"), dir);
    fs::read_dir(dir).unwrap().next().unwrap().unwrap().path()
}

fn wrong_counts(report: &Value) -> Vec<Value> {
    let faults = report["faults"].as_array().unwrap().iter();
    faults.map(|fault| json!([fault["namespace"], fault["parent"], fault["counters"]])).collect()
}

#[test]
fn a_bundle_of_all_namespaces_has_the_wrong_count_of_the_backup() {
    for release in RELEASES {
        let dir = tempdir().unwrap();
        let expected = wrong_counts(&audit(1, &[&recorded(release, "backup.snap")]));
        assert_eq!(expected.len(), 1);
        for path in [&recorded(release, "debug-all.tgz"), unpacked(&dir, release).to_str().unwrap()] {
            let report = audit(1, &[path]);
            assert_eq!(wrong_counts(&report), expected, "{path}");
            assert_eq!([&report["evidence"]["store"], &report["complete"]], [&json!("bundle"), &json!(true)]);
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn a_bundle_of_default_names_the_namespace_that_it_lacks() {
    for release in RELEASES {
        let path = recorded(release, "debug-default.tgz");
        let report = audit(3, &[&path]);
        assert_eq!([&report["faults"], &report["coverage"]["other_namespaces"]], [&json!([]), &json!(["shop"])]);
        assert!(run_to(3, &["audit", &path]).stdout.contains("-namespace='*'"));
        assert_eq!(audit(0, &["--filter", "namespace=default", &path])["verdict"], "clean");
        assert_eq!(info(&path)["coverage"]["source"], "bundle");
    }
}

#[test]
#[ignore = "runs in CI"]
fn lists_from_different_moments_give_no_finding() {
    let bundles: Vec<_> = fs::read_dir(cases::fixture("servers/prints-and-bundles/dispatching")).unwrap().collect();
    assert_eq!(bundles.len(), 10);
    let mut torn = 0;
    for bundle in bundles {
        let report = audit(0, &["--fail-on", "warning", bundle.unwrap().path().to_str().unwrap()]);
        assert_eq!([&report["faults"], &report["findings"]], [&json!([]); 2]);
        torn += usize::from(report["complete"] == false);
    }
    assert!(torn > 0, "no bundle was taken while a count changed");
}

#[test]
fn a_list_that_nomad_refused_is_missing_and_not_empty() {
    let dir = tempdir().unwrap();
    let bundle = unpacked(&dir, "1.11.3");
    for capture in fs::read_dir(bundle.join("interval")).unwrap() {
        let refusal = r#"{"Error": "Unexpected response code: 403 (Permission denied)"}"#;
        fs::write(capture.unwrap().path().join("allocations.json"), refusal).unwrap();
    }
    let report = audit(1, &[bundle.to_str().unwrap()]);
    assert_eq!([&report["wrong_now"], &report["coverage"]["unchecked"]], [&json!(1), &json!(["group_counts"])]);
}

#[test]
fn an_emptied_list_gives_neither_a_wrong_count_nor_an_all_clear() {
    for (list, wrong_counts) in [("jobs.json", 0), ("allocations.json", 1)] {
        let dir = tempdir().unwrap();
        let bundle = unpacked(&dir, "1.11.3");
        for capture in fs::read_dir(bundle.join("interval")).unwrap() {
            fs::write(capture.unwrap().path().join(list), "").unwrap();
        }
        let report = run(&["audit", "--json", bundle.to_str().unwrap()]).json();
        assert_eq!([&report["wrong_now"], &report["complete"]], [&json!(wrong_counts), &json!(false)], "{list}");
    }
}

#[test]
fn a_truncated_bundle_is_never_clean() {
    let dir = tempdir().unwrap();
    let whole = fs::read(recorded("1.7.7", "debug-all.tgz")).unwrap();
    for tenths in 1..10 {
        let output = run(&["audit", &put(&dir, "bundle.tgz", &whole[..whole.len() * tenths / 10])]);
        assert!(matches!(output.code, 1..=3), "{tenths}: {}", output.stdout);
    }
}

#[test]
fn state_prints_stubs_as_stubs_and_other_commands_say_what_to_use() {
    let path = recorded("1.11.3", "debug-all.tgz");
    let state = run_to(0, &["state", "--json", &path]);
    let tables = state.json();
    assert!(tables["Jobs"][0].get("TaskGroups").is_none() && tables.get("JobVersions").is_none());
    assert!(tables["Coverage"].as_array().unwrap().contains(&json!({"table": "Jobs", "rows": "all", "stubs": true})));
    assert!(SECRETS.iter().all(|secret| !state.stdout.contains(secret)));
    let mut refusals = Vec::new();
    for command in
        [&["doctor"][..], &["history"], &["spec", "web"], &["logs"], &["report", "--format=markdown"], &["timeline"]]
    {
        refusals.push(refusal(&[command, &[&path]].concat()));
    }
    snapshot!(joined(refusals));
}
