//! Tests what `info` says about snapshots, and which states it reports as available.

use std::fs;

use crate::support::commands::{check_schema, fixture, run_to};
use crate::support::shown::{joined, messages_of};
use crate::support::transcript::snapshot;
use serde_json::{Value, json};

mod contents;

fn info(code: i32, path: &str) -> Value {
    let document = run_to(code, &["info", "--json", path]).json();
    check_schema("info", &document);
    document
}

#[test]
#[ignore = "runs in CI"]
fn the_window_of_a_compacted_log_begins_at_the_snapshot_that_leads_to_its_end() {
    let path = fixture("oracles/real-2.0.5/s2.tar.gz");
    let document = info(0, &path);
    let told: Vec<Value> = document["snapshots"]
        .as_array()
        .unwrap()
        .iter()
        .map(|s| json!([s["index"], s["term"], s["checksum"]]))
        .collect();
    assert_eq!(told, [json!([227, 3, "good"]), json!([292, 3, "good"])]);
    let states = json!([{"first": 227, "last": 227}, {"first": 292, "last": 303}]);
    assert_eq!(document["window"], json!({"base": {"kind": "snapshot", "index": 292}, "states": states}));
    let table = run_to(0, &["info", &path]).stdout;
    for line in ["Base: the snapshot at index 292\n", "States: after index 227, 292 to 303\n"] {
        assert!(table.contains(line), "{table}");
    }
    // What it says can be had can be had, and nothing else.
    for (index, code) in [(226, 3), (227, 0), (228, 3), (291, 3), (292, 0), (303, 0)] {
        let asked = ["state", "--tables", "Jobs", "--last-index", &index.to_string(), &path];
        let told = run_to(code, &asked);
        assert!(code == 0 || told.stderr.contains("227"), "{}", told.stderr);
    }
}

#[test]
fn a_whole_log_reaches_from_its_first_entry_to_its_last() {
    let document = info(0, &fixture("oracles/real-2.0.5/s3.tar.gz"));
    assert_eq!(
        document["window"],
        json!({"base": {"kind": "empty", "index": 0}, "states": [{"first": 1, "last": 303}]})
    );
    assert_eq!(document["snapshots"].as_array().unwrap().len(), 1);
}

#[test]
fn a_snapshot_alone_is_told_and_a_truncated_one_is_told_to_be() {
    let path = fixture("oracles/real-1.0.4/backup.snap");
    let document = info(0, &path);
    let index = document["snapshots"][0]["index"].as_u64().unwrap();
    assert_eq!(document["window"]["states"], json!([{"first": index, "last": index}]));
    let dir = tempfile::tempdir().unwrap();
    let bytes = fs::read(path).unwrap();
    let cut = dir.path().join("cut.snap");
    fs::write(&cut, &bytes[..bytes.len() * 6 / 10]).unwrap();
    let cut = cut.to_str().unwrap();
    let told = run_to(3, &["info", "--json", cut]);
    check_schema("info", &told.json());
    assert_eq!(told.json()["snapshots"][0]["checksum"], "bad");
    assert!(told.json()["window"].get("base").is_none(), "{}", told.stdout);
    let mut shown = vec![messages_of(told)];
    // No partial state as if it were whole.
    for command in ["state", "audit", "timeline"] {
        let ran = run_to(2, &[command, cut]);
        assert_eq!(ran.stdout, "");
        shown.push(ran.to_string());
    }
    snapshot!(joined(shown));
}

#[test]
#[ignore = "runs in CI"]
fn types_name_what_floods_the_servers() {
    let document = run_to(0, &["info", "--types", "--json", &fixture("horizontal_hey")]).json();
    check_schema("info", &document);
    let busiest = document["busiest"].as_array().unwrap();
    let first = |kind: &str| busiest.iter().find(|row| row["kind"] == kind).unwrap();
    // Counted from what `logs` prints.
    let args = ["logs", "--filter", "type=JobRegister", "--format", "ndjson", &fixture("horizontal_hey")];
    let registers = run_to(0, &args).ndjson();
    let launches = registers.iter().filter(|entry| entry["Body"]["Eval"]["TriggeredBy"] == "periodic-job").count();
    let trigger = busiest.iter().find(|row| row["name"] == "periodic-job").unwrap();
    assert_eq!(trigger["evaluations"], launches);
    let name = first("job")["name"].as_str().unwrap().rsplit('/').next().unwrap();
    let children = registers.iter().filter(|entry| entry["Body"]["Job"]["ParentID"] == name).count();
    assert!(first("job")["evaluations"].as_u64().unwrap() >= children as u64 && children > 0, "{name}");
}
