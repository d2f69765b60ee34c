//! The folders that failed snapshots leave behind.

use super::*;
use crate::support::commands::{fixture, run};

/// Returns the path of the empty description that a full disk leaves of an attempt at the start of a story.
fn attempt(entry: u64) -> String {
    format!("raft/snapshots/2-{entry}-{}.tmp/meta.json", 1_767_225_600_000 + 10 * entry)
}

pub fn snapshots_failing(check: &mut Scenario) {
    let mut story = Story::new();
    story.wait(1.minute());
    check.spares(&story, "server", "it has begun no snapshot");

    story.put_file(&attempt(2), "").put_file(&attempt(3), "");
    check.fires(&story, "server", Warning).has_no_cause();

    let before = story.clone();
    story.remove_file(&attempt(2));
    check.ends_in_ledger(&before, story.wait(1.minute()));
}

#[test]
fn one_unfinished_snapshot_is_no_problem_and_three_are_an_error() {
    let mut story = Story::new();
    story.put_file(&attempt(2), "");
    assert_eq!(story.answer_to(&["doctor", "--json"]).json()["problems"], json!([]));

    let output = story.put_file(&attempt(3), "").put_file(&attempt(4), "").answer_to(&["doctor", "--json"]);
    assert_eq!((output.code, &*output.stderr), (1, ""));
    assert_eq!(output.json()["problems"].as_array().unwrap().len(), 1);
}

#[test]
fn failures_before_a_finished_snapshot_are_no_problem() {
    for version in ["1.7.7", "1.11.3"] {
        let output = run(&["doctor", "--json", &fixture(&format!("reports/snapshots-work-again/{version}.tar.xz"))]);
        assert_eq!(output.stderr.matches("warning:").count(), 1, "{}", output.stderr);
        assert!(output.json()["problems"].as_array().unwrap().iter().all(|problem| problem["object"] != "server"));
    }
}
