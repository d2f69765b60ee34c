//! The views of negative counts say what the audit has found.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use raftscope::ledger::Ledger;
use serde_json::Value;

use super::file::released;
use super::migration::{every_ledger, migrate};
use super::queries::query;
use crate::support::commands::{fixture, run, run_to};
use crate::support::{cases, findings, sampling};

const COLUMNS: &str =
    "namespace, parent, counter, idx, term, value, until_idx, child, status_before, status_after, counted_as";

/// Returns the rows of `v_first_negative`, after checking that each is the first of its counter in `v_negative`.
#[track_caller]
fn first_negatives(db: &str) -> Vec<String> {
    let mut first_rows = BTreeMap::new();
    for row in query(
        db,
        &format!("SELECT json_array(namespace, parent, counter), json_array({COLUMNS}, entry) FROM v_negative"),
    )
    .lines()
    {
        let (counter, row) = row.split_once("]|[").unwrap();
        first_rows.entry(counter.to_owned()).or_insert(format!("[{row}"));
    }
    let mut expected: Vec<_> = first_rows.into_values().collect();
    expected.sort();
    assert_eq!(sorted_rows(db, &format!("SELECT json_array({COLUMNS}, entry) FROM v_first_negative")), expected);
    sorted_rows(db, &format!("SELECT json_array({COLUMNS}) FROM v_first_negative"))
}

fn sorted_rows(db: &str, sql: &str) -> Vec<String> {
    let mut rows: Vec<_> = query(db, sql).lines().map(str::to_owned).collect();
    rows.sort();
    rows
}

/// Returns the first negative finding of each counter in the JSON of an audit, with the values of [`COLUMNS`].
fn first_findings(audit: &Value) -> Vec<String> {
    let mut first = BTreeMap::new();
    for finding in
        findings::all(audit).iter().filter(|finding| finding["kind"] == "negative" && finding["parent"].is_string())
    {
        let counter = ["namespace", "parent", "counter"].map(|key| finding[key].clone());
        let entry = ["index", "term", "value"].map(|key| finding[key].clone());
        let recovery = if finding["until_entry"] == "unknown" { Value::Null } else { finding["until"].clone() };
        let child =
            ["job", "status_before", "status_after", "counted_as"].map(|key| finding["children"][0][key].clone());
        let row = Value::from([&counter[..], &entry, &[recovery], &child].concat()).to_string();
        first.entry(Value::from(counter.to_vec()).to_string()).or_insert(row);
    }
    let mut rows: Vec<_> = first.into_values().collect();
    rows.sort();
    rows
}

/// Adds the logs and the archives below a folder.
fn add_recordings(folder: &Path, recordings: &mut Vec<PathBuf>) {
    if ["raft.db", "wal", "snapshots"].iter().any(|name| folder.join(name).exists()) {
        return recordings.push(folder.to_owned());
    }
    for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            add_recordings(&path, recordings);
        } else if path.to_str().unwrap().contains(".tar.") {
            recordings.push(path);
        }
    }
}

#[test]
#[ignore = "slow"]
fn the_first_negative_agrees_with_v_negative_and_with_the_audit_on_every_recording() {
    let mut recordings = Vec::new();
    add_recordings(&cases::fixtures(), &mut recordings);
    recordings.sort();
    let mut compared = 0;
    for recording in sampling::every_nth(5, &recordings) {
        let dir = tempfile::tempdir().unwrap();
        let db = dir.path().join("ledger.db").to_str().unwrap().to_owned();
        let audit = run(&["audit", "--all", "--limit", "100000", "--json", "--db", &db, recording.to_str().unwrap()]);
        // Some recordings are there to be refused.
        if audit.code == 2 {
            continue;
        }
        let rows = first_negatives(&db);
        assert_eq!(rows, first_findings(&audit.json()), "{}", recording.display());
        compared += rows.len();
    }
    assert!(compared >= sampling::size(5, 50), "{compared}");
}

fn ledger_of(copies: &[&str]) -> (tempfile::TempDir, String) {
    let dir = tempfile::tempdir().unwrap();
    let db = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    for copy in copies {
        run_to(0, &["audit", "--exit-zero", "--db", &db, &fixture(&format!("reports/{copy}.tar.xz"))]);
    }
    (dir, db)
}

#[test]
fn a_count_is_negative_from_its_entry_even_if_its_value_is_known_only_later() {
    let (_dir, db) = ledger_of(&["first-negative-view-is-late/raft"]);
    assert_eq!(first_negatives(&db).len(), 2);
    let rows =
        query(&db, "SELECT idx, value, status_before, status_after, counted_as FROM v_first_negative ORDER BY idx");
    assert_eq!(rows, "318||||\n437|-1|running|dead|running\n");
}

#[test]
fn an_unknown_count_is_no_recovery() {
    let (_dir, db) = ledger_of(&["newer-copy-first-loses-a-negative/older", "negative-ends-where-unknown/newer"]);
    let sql = "SELECT idx, until_idx FROM v_first_negative WHERE parent = 'ingest' AND counter = 'Running'";
    assert_eq!(query(&db, sql), "419|513\n");
}

#[test]
fn an_end_with_an_unknown_result_is_no_recovery() {
    for children in [None, Some(r#"[{"job":"etl/1"}]"#)] {
        for (until_entry, expected) in [("unknown", None), ("snapshot", Some(9)), ("JobRegisterRequestType", Some(9))] {
            let ledger = Ledger::temporary().unwrap();
            let insert = "INSERT INTO finding (kind, severity, namespace, parent, counter, idx, term, until_idx, lasts,
                                               until_entry, children)
                          VALUES ('negative', 'error', 'default', 'etl', 'Running', 5, 1, 9, 0, ?, ?)";
            ledger.connection().execute(insert, (until_entry, children)).unwrap();
            for view in ["v_negative", "v_first_negative"] {
                let sql = format!("SELECT until_idx FROM {view}");
                let until: Option<i64> = ledger.connection().query_row(&sql, [], |row| row.get(0)).unwrap();
                assert_eq!(until, expected, "{view}, {until_entry}, {children:?}");
            }
        }
    }
}

#[test]
#[ignore = "runs in CI"]
fn every_released_ledger_gets_the_first_negative_with_its_child_and_statuses() {
    let mut checked = 0;
    for (schema, name) in every_ledger().into_iter().filter(|(_, name)| name == "horizontal_hey") {
        let (_dir, db) = released(schema, &name);
        migrate(&db);
        assert_eq!(first_negatives(&db).len(), 1);
        assert_eq!(
            query(&db, "SELECT * FROM v_first_negative"),
            "default|horizontal_hey|Running|-1|1609|3|JobRegisterRequestType|horizontal_hey/periodic-1610940918|1610|\
             |pending|running\n",
            "{schema}"
        );
        checked += 1;
    }
    assert!(checked >= 10);
}
