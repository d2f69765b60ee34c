//! The commands find the entry behind a wrong count although it is older than the oldest snapshot.

use std::fs;
use std::path::Path;

use rusqlite::Connection;
use serde_json::{Value, json};

use super::production::report;
use crate::report::page::passages_with;
use crate::support::archives::unpack_into;
use crate::support::commands::{fixture, run_line, run_to};
use crate::support::transcript::snapshot;

fn purge(name: &str) -> String {
    fixture(&format!("compacted/purge/{name}"))
}

fn path_in(folder: &Path, name: &str) -> String {
    folder.join(name).to_str().unwrap().to_owned()
}

/// Returns the start, the first cause and the end of each fault.
fn outline(audit: &Value) -> Value {
    let faults = audit["faults"].as_array().unwrap().iter();
    faults.map(|fault| json!([fault["since"]["index"], fault["causes"][0]["index"], fault["until"]["index"]])).collect()
}

/// Prints some entries of a log to a file, which then has no snapshot.
fn printed(log: &str, range: &str, folder: &Path) -> String {
    let file = path_in(folder, "log.ndjson");
    let listed = run_to(0, &["logs", "--format", "ndjson", "--filter", &format!("index={range}"), log]);
    fs::write(&file, listed.stdout).unwrap();
    file
}

#[test]
fn the_cause_and_the_negative_entry_are_those_of_a_whole_replay() {
    let reconstructed = report(1, &[&purge("raft.tar.xz")]);
    let replayed = report(1, &[&purge("raft.tar.xz"), &purge("older.snap")]);
    assert_eq!(outline(&reconstructed), json!([[62, 61, null]]));
    assert_eq!(reconstructed["faults"], replayed["faults"]);
    assert_eq!(reconstructed["reconstructed"], json!([{"first_index": 26, "last_index": 69}]));
    assert!(replayed["evidence"]["base"]["index"].as_u64().unwrap() < 61);
}

#[test]
fn every_command_has_the_reconstructed_counts() {
    let log = purge("raft.tar.xz");
    let counts = json!({"Pending": 0, "Running": -1, "Dead": 1});
    let json = |args: &[&str]| run_to(0, args).stdout.parse::<Value>().unwrap();
    let row = &json(&["timeline", "--json", "--since", "63", "--filter", "job=etl", &log])[0];
    assert_eq!(
        json!([row["index"], row["children"], row["groups"], row["reconstructed"]]),
        json!([63, counts, {}, true])
    );
    assert_eq!(json(&["why", "--json", "63", &log])["counters"][0]["after"], counts);
    snapshot!(run_line(0, "logs --filter parent=etl --since 61 --until 63 compacted/purge/raft.tar.xz"));
    snapshot!(run_line(1, "doctor compacted/purge/raft.tar.xz"));
}

#[test]
fn a_fault_that_is_older_than_the_log_blames_no_entry() {
    let audit = report(1, &["prod/export", &fixture("compacted/eight-parents/cut.tar.xz")]);
    let cause = &audit["faults"][0]["causes"][0];
    assert_eq!(json!([cause["rule"], cause["index"]]), json!(["base", 58]));
    snapshot!(cause["explanation"].as_str().unwrap());
}

#[test]
fn a_fault_that_healed_before_the_snapshot_fails_only_on_request() {
    let log = purge("healed.tar.xz");
    run_to(0, &["audit", "--prove", &log]);
    assert_eq!(outline(&report(1, &["--fail-on", "ever", &log])), json!([[62, 61, 71], [86, 85, 94]]));
}

#[test]
fn a_log_without_snapshots_names_the_cause_but_no_count() {
    let folder = tempfile::tempdir().unwrap();
    let log = printed(&fixture("horizontal_hey"), "1620..1700", folder.path());
    snapshot!(run_to(3, &["audit", &log]));
    let fault = &report(1, &["--allow-incomplete", &log])["faults"][0];
    assert_eq!(fault["causes"][0]["entries"], json!([1668]));
    // The child of entry 1609 had already arrived as "running", so 1668 must not pass for the start.
    assert_eq!(json!([fault["since"]["entry"], fault["counters"]]), json!(["snapshot", {}]));
}

#[test]
fn another_server_adds_its_older_entries() {
    let [older, newer] = ["s2", "s3"].map(|server| fixture(&format!("compacted/two-servers/{server}.tar.xz")));
    let audit = report(1, &["prod/2024", &older, &newer]);
    assert_eq!(outline(&audit), json!([[129, 128, null]]));
    assert_eq!(audit["evidence"]["first_index"], 44);
}

#[test]
#[ignore = "runs in CI"]
fn a_second_fault_is_new_whichever_night_was_saved_first() {
    for nights in [["night-1.tar.xz", "night-2.tar.xz"], ["night-2.tar.xz", "night-1.tar.xz"]] {
        let folder = tempfile::tempdir().unwrap();
        let ledger = path_in(folder.path(), "ledger.db");
        for night in nights {
            run_to(1, &["audit", "--db", &ledger, &purge(night)]);
        }
        assert_eq!(outline(&report(1, &[&ledger])), json!([[86, 85, null], [62, 61, 71]]), "{nights:?}");
    }
}

#[test]
fn the_nightly_audit_counts_on_from_the_ledger() {
    let folder = tempfile::tempdir().unwrap();
    let ledger = path_in(folder.path(), "ledger.db");
    for (night, exit) in [("night-1.tar.xz", 1), ("night-2.tar.xz", 1), ("night-2.tar.xz", 0)] {
        run_to(exit, &["audit", "--quiet", "--db", &ledger, "--fail-on", "new", &purge(night)]);
    }
    snapshot!(run_to(1, &["audit", &ledger]).last_paragraph());
    let conn = Connection::open(ledger).unwrap();
    let sql = "SELECT running FROM v_children WHERE parent = 'etl' AND from_idx <= ?1 AND coalesce(until_idx > ?1, 1)";
    let running = [70, 71, 91].map(|index| conn.query_row(sql, [index], |row| row.get::<_, i64>(0)).unwrap());
    assert_eq!(running, [-1, 0, -3]);
}

#[test]
fn a_ledger_lists_the_problems_that_healed_before_the_snapshot() {
    for copies in
        [["night-1.tar.xz", "healed.tar.xz"], ["healed.tar.xz", "night-1.tar.xz"], ["healed.tar.xz", "night-2.tar.xz"]]
    {
        let folder = tempfile::tempdir().unwrap();
        let ledger = path_in(folder.path(), "ledger.db");
        for copy in copies {
            run_to(0, &["audit", "--exit-zero", "--db", &ledger, &purge(copy)]);
        }
        let sql =
            "SELECT group_concat(idx || iif(json ->> '$.until.or_earlier', ' by ', '-') || until_idx ORDER BY idx)
                     FROM problem WHERE check_name = 'wrong_count' AND NOT lasts";
        let periods: String = Connection::open(ledger).unwrap().query_row(sql, [], |row| row.get(0)).unwrap();
        assert_eq!(periods, "62-71,86-94", "{copies:?}");
    }
}

#[test]
fn a_quiet_audit_warns_of_an_error_that_changed_in_a_gap() {
    let folder = tempfile::tempdir().unwrap();
    let ledger = path_in(folder.path(), "ledger.db");
    run_to(1, &["audit", "--db", &ledger, "--until", "64", &purge("night-1.tar.xz")]);
    // No recording has a second cause between two copies, so the stored error stands in for one.
    Connection::open(&ledger).unwrap().execute("UPDATE finding SET final_value = -5 WHERE kind = 'drift'", []).unwrap();
    snapshot!(run_to(0, &["audit", "--quiet", "--db", &ledger, "--fail-on", "new", &purge("raft.tar.xz")]));
}

#[test]
fn a_stored_fault_gains_its_cause_and_keeps_its_id() {
    let folder = tempfile::tempdir().unwrap();
    let ledger = path_in(folder.path(), "ledger.db");
    unpack_into(purge("raft.tar.xz"), folder.path().join("copy"));
    let stored = || {
        let sql = "SELECT group_concat(id || ' ' || cause_rule) FROM fault";
        Connection::open(&ledger).unwrap().query_row(sql, [], |row| row.get::<_, String>(0)).unwrap()
    };
    let tail = printed(&purge("raft.tar.xz"), "69..70", folder.path());
    run_to(1, &["audit", "--db", &ledger, "--backup", &path_in(folder.path(), "copy/raft/snapshots"), &tail]);
    assert_eq!(stored(), "1 base");
    run_to(0, &["audit", "--db", &ledger, "--fail-on", "new", &purge("raft.tar.xz")]);
    assert_eq!(stored(), "1 parent_recreated");
}

#[test]
fn a_listing_notes_an_earlier_negative_count_and_shows_the_reconcile() {
    snapshot!(run_line(0, "logs --filter parent=etl --since 64 --until 72 compacted/purge/healed.tar.xz"));
}

#[test]
fn a_range_of_a_ledger_can_begin_among_reconstructed_entries() {
    let folder = tempfile::tempdir().unwrap();
    let ledger = path_in(folder.path(), "ledger.db");
    let log = purge("healed.tar.xz");
    run_to(0, &["audit", "--db", &ledger, &log]);
    let rows = |path: &str| run_to(0, &["timeline", "--json", "--since", "60", "--filter", "job=etl", path]).stdout;
    assert_eq!(rows(&ledger), rows(&log));
    assert_eq!(report(1, &["--since", "60", "--fail-on", "ever", &ledger])["healed"], 2);
}

#[test]
fn a_report_says_that_its_counts_were_reconstructed() {
    snapshot!(passages_with(&run_line(0, "report -o - compacted/purge/raft.tar.xz").stdout, "reconstructed"));
}
