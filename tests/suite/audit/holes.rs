//! A hole in a log hides only what was in it, and every command says what it could not see.

use serde_json::{Value, json};
use tempfile::TempDir;

use super::production::report;
use crate::report::page::passages_with;
use crate::support::commands::{fixture, run_line, run_to};
use crate::support::parts::RecordedLog;
use crate::support::run::raftscope;
use crate::support::transcript::{snapshot, transcript_to};

fn path(folder: &TempDir) -> &str {
    folder.path().to_str().unwrap()
}

/// Entry 61 purges `etl`, 62 registers it again, and 63 takes Running to -1. The log has the entries 26 to 70.
fn purge() -> RecordedLog {
    RecordedLog::open("compacted/purge/raft.tar.xz")
}

/// Returns the index and the children of each negative count of a parent.
fn negatives(audit: &Value, parent: &str) -> Value {
    let faults = audit["faults"].as_array().unwrap().iter().filter(|fault| fault["parent"] == parent);
    let findings = faults.flat_map(|fault| fault["findings"].as_array().unwrap());
    let negatives = findings.filter(|finding| finding["kind"] == "negative");
    negatives.map(|finding| json!([finding["index"], finding["children"][0]["job"]])).collect()
}

fn counts_at(log: &str, job: &str, index: u64) -> Value {
    let rows = raftscope(["timeline", "--json", "--filter", &format!("job={job}"), log]).json();
    rows.as_array().unwrap().iter().find(|row| row["index"] == index).map_or(Value::Null, |row| row["children"].clone())
}

#[test]
#[ignore = "runs in CI"]
fn a_fault_after_a_hole_is_found_without_a_snapshot() {
    let log = RecordedLog::open("horizontal_hey").part(|index| index != 500, &[]);
    let audit = report(1, &[path(&log)]);
    assert_eq!(audit["faults"][0]["causes"][0]["index"], 1609);
    assert_eq!(audit["entries"], json!({"replayed": 499, "counted": 2545, "missing": 1}));
}

#[test]
fn a_fault_before_a_hole_keeps_its_cause_and_its_child() {
    let whole = report(1, &[&fixture("compacted/purge/raft.tar.xz")]);
    for snapshots in [&[69, 70][..], &[]] {
        let log = purge().part(|index| index != 67, snapshots);
        let audit = report(1, &["--allow-incomplete", path(&log)]);
        assert_eq!(audit["faults"][0]["causes"][0]["index"], 61);
        assert_eq!(negatives(&audit, "etl"), negatives(&whole, "etl"));
    }
}

#[test]
fn an_entry_that_cannot_be_decoded_is_a_hole() {
    let mut recorded = purge();
    recorded.entries.iter_mut().find(|entry| entry.index == 67).unwrap().data = vec![4, 0xc1];
    let audit = report(1, &[path(&recorded.part(|_| true, &[69, 70]))]);
    assert_eq!(audit["faults"][0]["causes"][0]["index"], 61);
    assert_eq!(audit["entries"], json!({"replayed": 1, "counted": 43, "missing": 1}));
}

#[test]
fn a_quiet_audit_warns_of_what_it_was_allowed_to_miss() {
    let log = RecordedLog::open("compacted/eight-parents/whole.tar.xz").part(|index| index <= 20 && index != 10, &[]);
    snapshot!(run_to(3, &["audit", path(&log)]));
    let [table, json, csv] = ["table", "json", "csv"].map(|format| {
        run_to(0, &["audit", "--quiet", "--allow-incomplete", "--format", format, path(&log)]).messages()
    });
    snapshot!(format!("{table}{json}{csv}"));
}

#[test]
fn a_count_from_before_a_hole_does_not_pass_for_the_last() {
    let recorded = RecordedLog::open("compacted/eight-parents/whole.tar.xz");
    let log = recorded.part(|index| !(55..=70).contains(&index), &[]);
    let fault = &report(1, &["prod/export", path(&log)])["faults"][0];
    assert_eq!(json!([fault["wrong_now"], fault["counters"]]), json!([true, {}]));
    snapshot!(run_to(1, &["audit", "--until", "140", path(&log)]).last_paragraph());
}

/// The last state is that of entry 69, so the fault of entry 108 must have no duration.
#[test]
fn doctor_gives_no_length_to_a_fault_that_began_after_its_last_state() {
    let log = RecordedLog::open("compacted/eight-parents/whole.tar.xz").part(|index| index != 70, &[]);
    snapshot!(run_to(1, &["doctor", path(&log)]));
}

#[test]
fn a_restored_state_does_not_continue_a_fault_that_a_reconcile_replaced() {
    let log = RecordedLog::open("reports/parent-counts-skip-restore/raft.tar.xz").part(|index| index >= 13, &[33]);
    let audit = report(1, &[path(&log)]);
    let faults = audit["faults"].as_array().unwrap().iter();
    let outline: Value = faults.map(|fault| json!([fault["since"]["index"], fault["unknown_from"]])).collect();
    assert_eq!(outline, json!([[33, null], [22, 25]]));
}

#[test]
fn only_the_last_entries_before_a_sent_snapshot_are_distrusted() {
    let is_kept = |index| ![72, 73, 122, 123].contains(&index);
    let log = RecordedLog::open("compacted/two-servers/s2.tar.xz").part(is_kept, &[123]);
    let audit = raftscope(["audit", "--json", path(&log)]).json();
    assert_eq!(audit["entries"]["missing"], 4);
}

#[test]
fn a_ledger_keeps_the_faults_on_both_sides_of_a_hole() {
    let recorded = RecordedLog::open("compacted/eight-parents/whole.tar.xz");
    let log = recorded.part(|index| index != 70, &[]);
    let ledger = log.path().join("ledger.db");
    let ledger = ledger.to_str().unwrap();
    let outline = |audit: Value| -> Value {
        let faults = audit["faults"].as_array().unwrap().iter();
        faults.map(|f| json!([f["parent"], f["since"]["index"], f["wrong_now"], f["causes"][0]["index"]])).collect()
    };
    let of_log = outline(report(1, &["--db", ledger, path(&log)]));
    assert!(of_log.as_array().unwrap().iter().any(|fault| fault[3].as_u64() > Some(70)), "{of_log}");
    assert_eq!(outline(report(1, &[ledger])), of_log);
    let whole = recorded.path.to_str().unwrap();
    assert_eq!(outline(report(1, &["--db", ledger, whole])), outline(report(1, &[ledger])));
}

#[test]
fn a_reconcile_with_an_unknown_result_is_no_repair() {
    // Nomad's API gave a wrong count after the reconciles at 28 and 44.
    let name = "compacted/reconcile-taken-for-a-repair.tar.xz";
    let audit = report(1, &["default/etl", &fixture(name)]);
    assert_eq!(json!([audit["healed"], audit["faults"][0]["causes"][0]["index"]]), json!([0, 25]));

    // Without a snapshot, nothing shows the child in the other namespace at entry 28.
    let lone = RecordedLog::open(name).part(|index| index < 40, &[]);
    let fault = &report(0, &["--allow-incomplete", path(&lone)])["faults"][0];
    assert_eq!(json!([fault["wrong_now"], fault["until"], fault["unknown_from"]]), json!([false, null, 28]));
    snapshot!(run_to(0, &["audit", "--allow-incomplete", path(&lone)]));
    let longer = RecordedLog::open(name).part(|_| true, &[]);
    assert_eq!(report(1, &["--allow-incomplete", path(&longer)])["faults"][0]["since"]["index"], 44);
}

#[test]
fn children_with_a_prefix_are_counted() {
    let audit = report(1, &[&fixture("compacted/child-with-id-prefix.tar.xz")]);
    assert_eq!(negatives(&audit, "export"), json!([[30, "export/dispatch-eu-1798921311-dfe09fc0"]]));
    // Nomad's API gave these counts after entry 38.
    let counts = counts_at(&fixture("compacted/slash-in-id-prefix.tar.xz"), "build", 38);
    assert!([Value::Null, json!({"Pending": 0, "Running": 0, "Dead": 2})].contains(&counts), "{counts}");
}

#[test]
fn a_child_whose_evaluation_a_filter_deleted_is_not_taken_for_dead() {
    let counts = counts_at(&fixture("compacted/evals-deleted-by-filter.tar.xz"), "etl", 28);
    assert!([Value::Null, json!({"Pending": 3, "Running": 0, "Dead": 1})].contains(&counts), "{counts}");
}

#[test]
fn a_negative_count_is_named_even_if_its_child_is_unknown() {
    let log = "compacted/negative-by-a-collected-child.tar.xz";
    snapshot!(run_line(1, &format!("doctor {log}")));
    snapshot!(transcript_to(
        0,
        &[&format!("why 32 {log}"), &format!("logs --filter parent=import --filter index=32 {log}")]
    ));
}

#[test]
fn state_prints_the_reconstructed_counts_and_nothing_else() {
    let log = fixture("compacted/purge/raft.tar.xz");
    let row = json!({"JobID": "etl", "Namespace": "default", "Children": {"Pending": 0, "Running": -1, "Dead": 1}});
    let printed = run_to(3, &["state", "--last-index", "63", "etl", &log]);
    assert_eq!(printed.json(), json!({"JobSummaries": [row]}));
    let quiet =
        run_to(0, &["state", "--quiet", "--allow-incomplete", "--last-index", "63", "--format", "ndjson", "etl", &log]);
    assert_eq!(quiet.ndjson(), [json!({"table": "JobSummaries", "row": row})]);
    snapshot!(quiet.messages());

    let lone = purge().part(|_| true, &[]);
    assert_eq!(run_to(3, &["state", "--last-index", "63", "etl", path(&lone)]).json(), printed.json());
}

#[test]
fn state_fails_if_the_counts_answer_nothing() {
    let log = fixture("compacted/purge/raft.tar.xz");
    for question in [
        &["--last-index", "63", "--tables", "Jobs"][..],
        &["--last-index", "63", "--jq", ".Jobs[]"],
        &["--last-index", "63", "--filter", "status=running"],
        &["--last-index", "30", "etl"],
    ] {
        let failed = run_to(3, &[&["state", "--allow-incomplete"], question, &[&log]].concat());
        assert_eq!(failed.stdout, "", "{question:?}");
    }
}

#[test]
fn the_investigation_by_hand_works_before_a_hole() {
    let log = purge().part(|index| index != 67, &[69, 70]);
    snapshot!(raftscope(["logs", "--filter", "parent=etl", path(&log)]).grep(" 63 "));

    let ledger = log.path().join("ledger.db");
    let ledger = ledger.to_str().unwrap();
    run_to(1, &["audit", "--db", ledger, path(&log)]);
    for evidence in [path(&log), ledger] {
        let rows = run_to(3, &["timeline", "--json", "--until", "63", "--filter", "job=etl", evidence]).json();
        assert_eq!(rows.as_array().unwrap().last().unwrap()["children"]["Running"], -1, "{evidence}");
    }
    let until = "SELECT until_idx FROM v_children WHERE parent = 'etl' AND from_idx = 63";
    let until: i64 = rusqlite::Connection::open(ledger).unwrap().query_row(until, [], |row| row.get(0)).unwrap();
    assert_eq!(until, 67);
}

/// The second log is whole, so it must get no warning.
#[test]
fn find_warns_that_an_earlier_entry_may_match() {
    let find = |log| run_line(0, &format!("find '.JobSummaries[] | (.Children.Running // 0) < 0' {log}")).to_string();
    snapshot!(["compacted/purge/raft.tar.xz", "compacted/eight-parents/whole.tar.xz"].map(find).concat());
}

#[test]
fn the_chart_shades_unknown_counts() {
    let log = purge().part(|index| !(64..=67).contains(&index), &[69, 70]);
    let page = log.path().join("report.html");
    raftscope(["report", "-o", page.to_str().unwrap(), path(&log)]);
    let page = std::fs::read_to_string(page).unwrap();
    snapshot!(["25 to 60", "64 to 66"].map(|entries| passages_with(&page, entries)).concat());
}

/// `etl` of `prod` is wrong since entry 33, and its count goes below zero at the entries 52 and 73.
fn random() -> RecordedLog {
    RecordedLog::open("compacted/parts/random.tar.xz")
}

/// `doctor` must offer the command only as a hint, and not as a repair.
#[test]
fn a_repair_is_not_checked_on_the_state_from_before_a_hole() {
    let log = random().part(|index| index != 12 && index <= 172, &[]);
    let ledger = log.path().join("ledger.db");
    let ledger = ledger.to_str().unwrap();
    let audit = report(1, &["--db", ledger, path(&log)]);
    assert!(audit["faults"].as_array().unwrap().iter().all(|fault| fault["remedy"].is_null()), "{audit}");
    let mut answers = format!("{}\n\n", audit["hint"].as_str().unwrap());
    for evidence in [path(&log), ledger] {
        answers += &run_to(1, &["doctor", evidence]).grep("nomad system reconcile").to_string();
    }
    answers += &run_to(1, &["audit", "--preview-reconcile", path(&log)]).paragraphs(1).to_string();
    snapshot!(answers);
}

#[test]
fn a_repair_is_checked_at_an_index_that_an_excerpt_leaves_out() {
    let log = random().part(|index| index <= 100 && !(60..=62).contains(&index), &[]);
    let export = log.path().join("log.json");
    std::fs::write(&export, raftscope(["logs", "--json", path(&log)]).stdout).unwrap();
    let audit = report(1, &["--ignore-gaps", "--until", "61", export.to_str().unwrap()]);
    assert!(audit["faults"][0]["remedy"].is_object(), "{audit}");
}

#[test]
fn state_prints_an_older_state_only_if_counts_cannot_answer() {
    let log = random().part(|index| index != 12 && index <= 100, &[]);
    let state = |options: &[&str]| run_to(3, &[&["state", path(&log)], options].concat());
    let counts = state(&["--last-index", "52"]);
    assert!(counts.json()["Jobs"].is_null() && counts.stdout.contains(r#""Running":-1"#), "{}", counts.stdout);
    let mut messages = counts.messages().to_string();
    for options in [
        &["--last-index", "52", "--tables", "Jobs"][..],
        &["--last-index", "52", "--jq", ".Jobs[]"],
        &["--last-index", "52", "--jq", ".JobSummaries[].Summary"],
        &[],
    ] {
        messages += &state(options).messages().to_string();
    }
    // Only the first answer may speak of reconstructed counts. The others have the state of entry 11.
    snapshot!(messages);
}

#[test]
fn a_backup_serves_the_entries_up_to_a_restore_whose_snapshot_is_gone() {
    let file = |name: &str| fixture(&format!("reports/backup-before-a-deleted-restore/{name}"));
    let audit = report(1, &["--all", "--backup", &file("402.snap"), &file("raft.tar.xz")]);
    assert_eq!(negatives(&audit, "rotate")[0][0], 513);
    assert_eq!(audit["evidence"]["base"]["index"], 402);
    assert_eq!(audit["complete"], true);
    assert_eq!(report(1, &["--since", "540", "--backup", &file("402.snap"), &file("raft.tar.xz")])["complete"], false);
    run_to(0, &["why", "540", "--backup", &file("402.snap"), &file("raft.tar.xz")]);
}

#[test]
fn a_snapshot_serves_the_entries_up_to_a_hole_that_ends_at_the_next_one() {
    let recorded = random();
    let whole = report(1, &["--all", path(&recorded.part(|index| index <= 100, &[]))]);
    let log = recorded.part(|index| (65..=100).contains(&index) && !(90..=93).contains(&index), &[64, 93]);
    let audit = report(1, &["--all", path(&log)]);
    assert_eq!(audit["entries"], json!({"replayed": 32, "counted": 0, "missing": 4}));
    assert_eq!(negatives(&whole, "etl")[1][0], 73);
    assert!(negatives(&audit, "etl").as_array().unwrap().contains(&negatives(&whole, "etl")[1]), "{audit}");
    assert_eq!(audit["complete"], true);
}
