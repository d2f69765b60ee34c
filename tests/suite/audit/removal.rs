//! The audit tells a garbage collection from a purge, and uses the clues in a backup.

use super::production::report;
use crate::support::commands::{fixture, run_line};
use crate::support::transcript::{snapshot, transcript_to};

/// Neither answer may speak of a purge.
#[test]
fn a_collection_is_traced_to_the_stop_and_its_sender() {
    let log = "reports/parent-collected/raft.tar.xz";
    snapshot!(transcript_to(1, &[&format!("audit --prove convert {log}"), &format!("doctor convert {log}")]));
}

#[test]
fn a_backup_gives_each_job_its_own_likely_reason() {
    let backup = fixture("reports/parent-collected/detached-child.snap");
    let explanations = ["cron", "tock"].map(|job| {
        let cause = &report(1, &[job, &backup])["faults"][0]["causes"][0];
        assert_eq!(cause["rule"], "base");
        format!("{job}: {}\n", cause["explanation"].as_str().unwrap())
    });
    snapshot!(explanations.concat());
}

/// Garbage collection has removed the child of `sweep` that lost its ParentID, so only `convert` may get a likely reason.
#[test]
fn a_cause_without_a_clue_stays_unknown() {
    snapshot!(run_line(1, "audit reports/parent-collected/backup.snap"));
}
