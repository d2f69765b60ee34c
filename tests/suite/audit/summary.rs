//! `audit JOB` explains each count of the job's summary.

use serde_json::json;

use super::production::report;
use crate::support::commands::{fixture, run_line};
use crate::support::transcript::snapshot;

#[test]
fn a_total_is_split_into_what_exists_and_what_is_gone() {
    for (file, collected, earlier) in [("raft.tar.xz", 6, 0), ("backup.snap", 0, 6)] {
        let report = report(0, &["web", &fixture(&format!("reports/failed-count-is-a-total/{file}"))]);
        let count = &report["job_summary"]["counts"][3];
        let values = ["counter", "kind", "value", "existing", "collected", "before_snapshot"].map(|key| &count[key]);
        assert_eq!(json!(values), json!(["Failed", "total", 6, 0, collected, earlier]));
    }
}

#[test]
fn a_parent_counts_its_collected_children_since_the_last_reconcile() {
    snapshot!(run_line(0, "audit convert reports/run-restarted-by-hand/raft.tar.xz"));
}

#[test]
#[ignore = "runs in CI"]
fn a_wrong_count_has_its_true_value() {
    snapshot!(run_line(1, "audit job:horizontal_hey horizontal_hey").tail(10));
}
