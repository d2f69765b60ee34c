//! `audit` and `timeline` give the same answers from a log and from its ledger.

use std::fs;

use rusqlite::Connection;
use serde_json::{Value, json};
use tempfile::{TempDir, tempdir};

use super::file::released;
use super::queries::rows;
use crate::support::cases::{self, Recording};
use crate::support::commands::{check_schema, fixture, run, run_to};
use crate::support::shown::{answer_in, joined, messages_of, refusal};
use crate::support::transcript::snapshot;

const ETL: &str = "reports/status-behind-a-negative-count/raft.tar.xz";
const REAL: &str = "oracles/real-2.0.5/s1";

pub fn ledger_of(log: &[&str]) -> (TempDir, String) {
    let dir = tempdir().unwrap();
    let db = dir.path().join("ledger.db").display().to_string();
    run_to(0, &[&["audit", "--exit-zero", "--db", &db], log].concat());
    (dir, db)
}

fn remove_everywhere(value: &mut Value, keys: &[&str]) {
    match value {
        Value::Array(items) => {
            for item in items.iter_mut() {
                remove_everywhere(item, keys);
            }
        }
        Value::Object(fields) => {
            fields.retain(|key, _| !keys.contains(&key.as_str()));
            for field in fields.values_mut() {
                remove_everywhere(field, keys);
            }
        }
        _ => {}
    }
}

/// Returns the exit code and the report, without `ignored` and the keys that describe the file or need a replay.
fn audit(source: &[&str], options: &[&str], ignored: &[&str]) -> Value {
    let output = run(&[&["audit", "--json"], options, source].concat());
    let mut report = output.json();
    check_schema("audit", &report);
    remove_everywhere(&mut report, &[&["evidence", "versions", "remedy", "hint", "job_summary"], ignored].concat());
    json!([output.code, report])
}

fn printed(command: &[&str], source: &[&str]) -> (i32, String) {
    let output = run(&[command, source].concat());
    (output.code, output.stdout)
}

fn compare(recording: &Recording) {
    let log = ["--rules", &recording.rules, recording.evidence.to_str().unwrap()];
    let (_dir, db) = ledger_of(&log);
    assert_eq!(audit(&[&db], &[], &[]), audit(&log, &[], &[]), "{log:?}");
    let timeline = ["timeline", "--format", "ndjson"];
    assert!(printed(&timeline, &[&db]) == printed(&timeline, &log), "{log:?}");
}

#[test]
#[ignore = "slow"]
fn the_ledger_of_every_recording_answers_as_its_log() {
    for case in cases::all() {
        for recording in &case.recordings() {
            compare(recording);
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn the_ledgers_of_some_recordings_answer_as_their_logs() {
    for case in cases::all().iter().step_by(9) {
        for recording in case.recordings().iter().take(1) {
            compare(recording);
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn options_select_the_same_from_a_ledger() {
    let log = fixture(REAL);
    let (_dir, db) = ledger_of(&[&log]);
    for options in [
        "prod/etl",
        "--namespace default --until 200",
        "--filter parent=etl --fail-on ever",
        "--filter type=JobRegister --limit 1",
        "--filter index=3",
        "--since 170 --last-index 180",
        "--until 161",
        "--until 162",
        "--committed-only",
    ] {
        let options: Vec<_> = options.split(' ').collect();
        // A ledger has also seen the proofs that came after the range.
        assert_eq!(audit(&[&db], &options, &["committed"]), audit(&[&log], &options, &["committed"]), "{options:?}");
        if !options.contains(&"--namespace") && !options.contains(&"--fail-on") {
            let timeline = [&["timeline"], &options[..]].concat();
            assert_eq!(printed(&timeline, &[&db]), printed(&timeline, &[&log]), "{options:?}");
        }
    }
}

#[test]
fn a_typo_or_a_key_that_a_ledger_lacks_gives_no_all_clear() {
    let (_dir, db) = ledger_of(&[&fixture(ETL)]);
    let mut refusals = Vec::new();
    for command in ["audit", "timeline"] {
        refusals.push(refusal(&[command, "etk", &db]));
        refusals.push(refusal(&[command, "--filter", "job=tick", "--filter", "job=etk", &db]));
        refusals.push(refusal(&[command, "--filter", "node!=a", &db]));
    }
    refusals.push(refusal(&["audit", "--namespace", "shop", &db]));
    snapshot!(joined(refusals));
}

#[test]
fn a_ledger_is_only_read_even_while_it_is_being_written() {
    let (dir, db) = ledger_of(&[&fixture(ETL)]);
    let writer = Connection::open(&db).unwrap();
    writer.execute_batch("PRAGMA journal_mode = WAL").unwrap();
    let before = fs::read(&db).unwrap();
    writer.execute_batch("BEGIN IMMEDIATE; DELETE FROM finding; DELETE FROM job_row").unwrap();
    snapshot!(answer_in(&dir, 1, "audit ledger.db"));
    assert!(run_to(0, &["timeline", "etl", &db]).stdout.contains(" -3 "));
    assert!(fs::read(&db).unwrap() == before);
}

#[test]
fn a_gap_makes_the_answers_that_touch_it_incomplete() {
    let (dir, db) = released(8, "run-1-and-4");
    snapshot!(joined([answer_in(&dir, 3, "audit ledger.db").to_string(), messages_of(run_to(3, &["timeline", &db]))]));
    assert_eq!(run(&["audit", "--json", &db]).json()["complete"], false);
    assert_eq!(run(&["audit", "--json", "--since=-1", &db]).json()["complete"], true);
}

#[test]
#[ignore = "runs in CI"]
fn a_fault_outlives_the_retention_of_its_entry() {
    let (dir, db) = ledger_of(&["--retention", "10min", &fixture("horizontal_hey")]);
    snapshot!(answer_in(&dir, 1, "audit ledger.db"));
    run_to(3, &["audit", "--until", "1609", &db]);
}

#[test]
fn the_oldest_schema_has_the_counts_and_knows_children() {
    let (dir, db) = released(4, "horizontal_hey");
    snapshot!(answer_in(&dir, 1, "audit horizontal_hey ledger.db"));
    assert!(run_to(0, &["timeline", "horizontal_hey/periodic-1610940918", &db]).stdout.contains("1609"));
}

#[test]
#[ignore = "runs in CI"]
fn every_released_ledger_gives_its_faults_and_its_timeline() {
    for (schema, name) in super::migration::every_ledger() {
        let (_dir, db) = released(schema, &name);
        let conn = Connection::open(&db).unwrap();
        let listed = run_to(0, &["timeline", "--allow-incomplete", "--format", "ndjson", &db]).ndjson().len();
        assert_eq!(format!("{listed}\n"), rows(&conn, "SELECT count(*) FROM v_timeline"), "{schema} {name}");
        let faults = run_to(0, &["audit", "--exit-zero", "--jq", ".faults | length", &db]).stdout;
        if schema > 4 {
            assert_eq!(faults, rows(&conn, "SELECT count(*) FROM fault"), "{schema} {name}");
        }
    }
}

#[test]
fn each_view_has_its_comment_in_the_file() {
    let ledger = raftscope::ledger::Ledger::temporary().unwrap();
    let bare = "SELECT name FROM sqlite_schema WHERE type = 'view' AND sql NOT LIKE '%-- %'";
    assert_eq!(rows(ledger.connection(), bare), "");
}

#[test]
fn retention_does_not_turn_an_unreadable_entry_into_a_clean_audit() {
    let (_dir, db) = ledger_of(&["--retention", "1s", &fixture("reports/enterprise-entry/logs.ndjson")]);
    assert_eq!(run_to(3, &["audit", "--json", &db]).json()["complete"], false);
}

#[test]
fn a_filter_selects_a_child_that_is_known_only_from_its_removal() {
    let (_dir, db) = ledger_of(&[&fixture("compacted/negative-by-a-collected-child.tar.xz")]);
    for filter in ["job=import/dispatch-1798921435-43ebc15f", "parent=import"] {
        let rows = run(&["timeline", "--format=ndjson", "--filter", filter, &db]).ndjson();
        assert!(rows.iter().any(|row| row["index"] == 34 && row["deleted"] == true), "{filter}: {rows:?}");
    }
}
