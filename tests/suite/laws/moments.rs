//! `state` and `timeline` never give different counts for one entry without saying that one is older.

use serde_json::{Value, json};

use crate::support::commands::run;
use crate::support::dice::{Dice, seed};
use crate::support::parts::RecordedLog;
use crate::support::sampling;

/// A short part of a log would leave the version to a guess.
const RULES: [&str; 2] = ["--rules", "1.11.3"];

/// Compares the counts in a row of `timeline` with those that `state` prints for its entry. Returns false if `state`
/// says that it has printed an older state.
fn has_counts_of(row: &Value, options: &[&str], log: &str) -> bool {
    let index = row["index"].to_string();
    let state = run(&[&["state", "--last-index", &index, log], options, &RULES].concat());
    let document = state.json();
    let is_of_job = |summary: &&Value| summary["JobID"] == row["job"] && summary["Namespace"] == row["namespace"];
    let summary = document["JobSummaries"].as_array().unwrap().iter().find(is_of_job);
    if summary.is_some_and(|summary| summary["Children"] == row["children"]) {
        return true;
    }
    assert!(state.stderr.contains("the replay ends at index"), "{} lacks {row}: {}", state.line, state.stderr);
    false
}

/// Cuts a hole into a log that ends at the snapshot `last`, and tries some of the entries after the hole.
fn try_law(log: &RecordedLog, hole: u64, last: u64, has_snapshot: bool, entries: usize) {
    let snapshots = if has_snapshot { vec![last] } else { Vec::new() };
    let part = log.part(|index| index != hole && index <= last, &snapshots);
    let path = part.path().to_str().unwrap();
    let timeline = run(&[&["timeline", "--format", "ndjson", path], &RULES[..]].concat()).ndjson();
    let is_counted = |row: &&Value| row["reconstructed"] == true && row["children"].is_object();
    let rows: Vec<&Value> = timeline.iter().filter(is_counted).collect();
    assert!(!rows.is_empty(), "no counts are known between {hole} and {last}");
    let mut dice = Dice(seed(hole));
    for _ in 0..entries {
        let row = rows[dice.below(rows.len())];
        assert!(has_counts_of(row, &["--allow-incomplete"], path), "state gave an older state for {row}");
        // Counts cannot answer this question, so its answer may be older.
        has_counts_of(row, &["--tables", "Jobs,JobSummaries"], path);
    }
}

#[test]
fn holds_after_a_hole() {
    let log = RecordedLog::open("compacted/parts/random.tar.xz");
    for has_snapshot in [false, true] {
        try_law(&log, 100, 380, has_snapshot, 1);
    }
}

/// Only the plan in entry 567 shows that entry 566 has created its child.
#[test]
fn a_later_entry_proves_the_counts_without_a_snapshot() {
    let part = RecordedLog::open("compacted/parts/random.tar.xz").part(|index| index != 195 && index <= 567, &[]);
    let children = json!({"Pending": 1, "Running": 1, "Dead": 0});
    let row = json!({"index": 566, "namespace": "default", "job": "etl-2", "children": children});
    assert!(has_counts_of(&row, &["--allow-incomplete"], part.path().to_str().unwrap()));
}

#[test]
#[ignore = "runs in CI"]
fn holds_for_holes_anywhere() {
    let log = RecordedLog::open("compacted/parts/random.tar.xz");
    let ends: Vec<u64> = log.snapshots.range(380..).map(|(index, _)| *index).collect();
    let mut dice = Dice(seed(7));
    for round in 0..sampling::size(4, 40) {
        let last = ends[dice.below(ends.len())];
        let hole = 20 + dice.below(last as usize / 3) as u64;
        try_law(&log, hole, last, round % 2 == 1, 3);
    }
}
