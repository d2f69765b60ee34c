//! A ledger that is written in two runs equals one that is written at once. A log in two overlapping files has the
//! answer and the ledger of the whole file.
//!
//! This law runs the program on real logs, and compares every table. `ledger::growth` cuts long generated logs, and
//! compares the tables of the audit.

use std::ops::RangeInclusive;

use serde_json::Value;

use super::support::answer::{document, quoted, run_line};
use super::support::ledger::StoredLedger;
use super::support::recording::{first_recording, more_recordings};
use super::support::trial::{Trial, run_trials};
use crate::support::cases::fixture;

law!(check);

/// These columns say how a row got into the ledger, such as from which file, and nothing about the cluster.
const EXEMPT_COLUMNS: [&str; 3] = ["id", "found_idx", "path"];

fn check(trial: &mut Trial<'_>) {
    if !trial.recording.has_entries {
        return;
    }
    let cuts = trial.some(1, trial.recording.moments());
    check_cuts(trial, cuts);
}

fn check_cuts(trial: &mut Trial<'_>, cuts: Vec<u64>) {
    let whole_path = trial.file("whole.db");
    let whole_line = write(trial, &whole_path, "");
    let whole = StoredLedger::open(whole_path);
    for cut in cuts {
        let path = trial.file(&format!("cut-at-{cut}.db"));
        let first = write(trial, &path, &format!("--until {cut}"));
        let second = write(trial, &path, "");
        let grown = StoredLedger::open(path);
        for table in whole.tables() {
            let what = format!("the table {table}");
            trial.tally.require_same(
                &what,
                &rows(&grown, &table),
                &rows(&whole, &table),
                &[&first, &second, &whole_line],
            );
        }
    }
}

/// Writes or extends a ledger, and returns the command line.
fn write(trial: &mut Trial<'_>, path: &str, range: &str) -> String {
    trial.rows(&format!("audit --keep-specs --db {} {range}", quoted(path))).line
}

fn rows(ledger: &StoredLedger, table: &str) -> Vec<Value> {
    let mut rows = ledger.select(&format!("SELECT * FROM {table}"));
    for row in &mut rows {
        row.as_object_mut().unwrap().retain(|column, _| !EXEMPT_COLUMNS.contains(&column.as_str()));
    }
    rows
}

#[test]
#[ignore = "runs in CI"]
fn holds_for_a_cut_right_before_a_restore() {
    let log = fixture("reports/restore-drops-nodes/same-indexes.tar.gz");
    run_trials(vec![log], |trial| check_cuts(trial, vec![14]));
}

#[test]
#[ignore = "runs in CI"]
fn holds_for_a_cut_at_a_restore() {
    run_trials(vec![fixture("servers/restored_fault/raft.tar.xz")], |trial| check_cuts(trial, vec![30]));
}

#[test]
#[ignore = "runs in CI"]
fn holds_for_a_cut_while_a_job_is_blocked() {
    run_trials(vec![fixture("reports/node-stays-dead/raft.tar.xz")], |trial| check_cuts(trial, vec![29]));
}

#[test]
fn holds_for_a_cut_at_a_snapshot_without_a_cluster_id() {
    run_trials(vec![fixture("replay/corners/tag_after_upgrade")], |trial| check_cuts(trial, vec![4]));
}

#[test]
#[ignore = "runs in CI"]
fn holds_for_a_cut_right_before_a_lost_end() {
    run_trials(vec![fixture("servers/production/wal-zeroed-tail.tar.xz")], |trial| check_cuts(trial, vec![290]));
}

#[test]
fn holds_for_a_fault_that_is_older_than_the_log() {
    run_trials(vec![fixture("reports/negative-without-child/raft.tar.xz")], |trial| check_cuts(trial, vec![53]));
}

/// Returns the exit code and the answer of `audit` without the path, and writes the ledger.
fn audit_files(files: &[&str], ledger: &str) -> (Value, String) {
    let (last, others) = files.split_last().unwrap();
    let others: Vec<String> = others.iter().map(|file| quoted(file)).collect();
    let ran = run_line(&format!("audit --all --json --keep-specs --db {} {}", quoted(ledger), others.join(" ")), last);
    let mut answer = document(&ran);
    answer["evidence"]["path"].take();
    answer["exit_code"] = ran.code.into();
    (answer, ran.line)
}

fn check_overlap(trial: &mut Trial<'_>) {
    let exported = trial.output("logs --format ndjson").stdout;
    let entries: Vec<&str> = exported.lines().collect();
    // Without its snapshots, only a log that begins with entry 1 has a state.
    if entries.len() < 3 || entries[0].parse::<Value>().unwrap()["Index"] != 1 {
        return;
    }
    let mut cuts = trial.some(2, 1..entries.len());
    cuts.sort();
    check_overlap_of(trial, &entries, cuts[0]..=cuts[1]);
}

/// Both files have the entries at the positions `shared`.
fn check_overlap_of(trial: &mut Trial<'_>, entries: &[&str], shared: RangeInclusive<usize>) {
    let [whole, older, newer] = ["whole", "older", "newer"].map(|name| trial.file(&format!("{name}.ndjson")));
    std::fs::write(&whole, entries.join("\n")).unwrap();
    std::fs::write(&older, entries[..=*shared.end()].join("\n")).unwrap();
    // The error about an unreadable entry names its line, so each entry keeps its line.
    let blank_lines = "\n".repeat(*shared.start());
    std::fs::write(&newer, blank_lines + &entries[*shared.start()..].join("\n")).unwrap();
    let [whole_ledger, joined_ledger] = ["whole.db", "joined.db"].map(|name| trial.file(name));
    let (expected, whole_line) = audit_files(&[&whole], &whole_ledger);
    let (found, joined_line) = audit_files(&[&older, &newer], &joined_ledger);
    let lines = [joined_line.as_str(), whole_line.as_str()];
    trial.tally.require_equal("the answer", &found, &expected, &lines);
    let [whole, joined] = [whole_ledger, joined_ledger].map(StoredLedger::open);
    for table in whole.tables() {
        trial.tally.require_same(&format!("the table {table}"), &rows(&joined, &table), &rows(&whole, &table), &lines);
    }
}

#[test]
fn two_overlapping_files_equal_the_whole_file() {
    run_trials(vec![first_recording()], check_overlap);
}

#[test]
fn two_overlapping_files_prove_no_more_across_a_gap_than_the_whole_file() {
    run_trials(vec![fixture("reports/restore-drops-nodes/raft.tar.gz")], |trial| {
        let exported = trial.output("logs --format ndjson").stdout;
        let entries: Vec<&str> = exported.lines().collect();
        check_overlap_of(trial, &entries, 2..=5);
    });
}

#[test]
#[ignore = "slow"]
fn two_overlapping_files_equal_the_whole_file_on_more_recordings() {
    run_trials(more_recordings(), check_overlap);
}
