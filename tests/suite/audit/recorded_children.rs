//! The children that are named for a negative count have the statuses that real state machines recorded.

use rusqlite::Connection;
use serde_json::{Value, json};

use crate::ledger::queries::rows;
use crate::support::cases::{self, Case, Recording, parse_ndjson};
use crate::support::commands::run;
use crate::support::findings::all;
use crate::support::sampling;

/// Returns the last recorded row of a job up to an entry, or null if it has none.
fn row_at(recorded: &[Value], namespace: &Value, job: &Value, index: u64) -> Value {
    let is_wanted = |row: &&Value| row["ns"] == *namespace && row["job"] == *job && row["i"].as_u64().unwrap() <= index;
    recorded.iter().rfind(is_wanted).cloned().unwrap_or_default()
}

/// A ledger predicts the result of the reconcile that the audit tries, and must never be more confident.
fn assert_repairs_were_tried(audit: &Value, ledger: &Connection, label: &str) {
    let sql =
        "SELECT json_array(namespace, object) FROM problem WHERE lasts AND json ->> '$.repair.kind' = 'reconcile'";
    for job in parse_ndjson(&rows(ledger, sql)) {
        let mut faults = audit["faults"].as_array().unwrap().iter();
        let fault = faults.find(|fault| json!([fault["namespace"], fault["parent"]]) == job).expect(label);
        assert_eq!(fault["remedy"]["checked"], "repairs", "{label}: {job}");
    }
}

/// Returns the number of children that were compared. If `with_ledger` is true, a ledger must also agree with the audit.
fn compare(recording: &Recording, with_ledger: bool) -> usize {
    let recorded = recording.rows();
    let counts = recorded.iter().filter_map(|row| row["children"].as_array()).flatten();
    if counts.filter_map(Value::as_i64).all(|count| count >= 0) {
        return 0;
    }
    let dir = tempfile::tempdir().unwrap();
    let db = dir.path().join("ledger.db").display().to_string();
    let label = format!("{} under {}", recording.label, recording.rules);
    let evidence = recording.evidence.to_str().unwrap();
    let mut arguments = vec!["audit", "--json", "--rules", &recording.rules, evidence];
    if with_ledger {
        arguments.extend(["--db", &db]);
    }
    let audit = run(&arguments).json();
    let ledger = with_ledger.then(|| Connection::open(&db).unwrap());
    if let Some(ledger) = &ledger {
        assert_repairs_were_tried(&audit, ledger, &label);
    }
    let mut compared = 0;
    for finding in all(&audit).iter().filter(|one| one["kind"] == "negative" && one["parent"].is_string()) {
        let index = finding["index"].as_u64().unwrap();
        // A recording can begin at a later snapshot than the audit does.
        if finding["entry"] == "snapshot" || index <= recorded[0]["i"].as_u64().unwrap() {
            continue;
        }
        let rows_of = |job| [index - 1, index].map(|at| row_at(&recorded, &finding["namespace"], job, at));
        let children = finding["children"].as_array().expect(&label);
        for child in children {
            let statuses = rows_of(&child["job"]).map(|row| row["status"].clone());
            assert_eq!(json!([child["status_before"], child["status_after"]]), json!(statuses), "{label}: {finding}");
        }
        let slot = ["Pending", "Running", "Dead"].iter().position(|name| finding["counter"] == *name).unwrap();
        let [before, after] = rows_of(&finding["parent"]).map(|row| row["children"][slot].as_i64().unwrap_or(0));
        assert!(before >= 0 && finding["value"] == after && !children.is_empty(), "{label}: {finding}");
        compared += children.len();
        let Some(ledger) = &ledger else { continue };
        let subject = json!([index, finding["term"], finding["namespace"], finding["parent"], finding["counter"]]);
        let sql = format!(
            "SELECT json_object('job', child, 'status_before', status_before, 'status_after', status_after,
                                'counted_as', counted_as)
               FROM v_negative WHERE json_array(idx, term, namespace, parent, counter) = '{subject}'"
        );
        assert_eq!(parse_ndjson(&rows(ledger, &sql)), *children, "{label}: {finding}");
    }
    compared
}

#[test]
#[ignore = "runs in CI"]
fn the_named_children_have_the_recorded_statuses() {
    let random = cases::random();
    // Every audit is compared with the recorded rows. A ledger costs far more, so only a sample of the random histories
    // gets one. Each history has six versions, and a step of seven takes them in turn.
    for (cases, ledger_step) in [(cases::all(), 1), (cases::below(random.path()), sampling::size(7, 1))] {
        let recordings = cases.iter().flat_map(Case::recordings).enumerate();
        let compared: usize =
            recordings.map(|(number, recording)| compare(&recording, number.is_multiple_of(ledger_step))).sum();
        println!("{compared} children were compared");
        assert!(compared > 20 || std::env::var_os("RAFTSCOPE_CASE").is_some());
    }
}
