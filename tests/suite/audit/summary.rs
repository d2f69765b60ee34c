//! `audit JOB` explains each count of the job's summary.

use serde_json::json;

use super::production::{report, text};
use crate::support::commands::fixture;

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
    let audit = text(0, &["audit", "convert", &fixture("reports/run-restarted-by-hand/raft.tar.xz")]);
    assert!(audit.contains("Dead 3 total: 0 still listed, 3 removed by garbage collection"), "{audit}");
    assert!(audit.contains("last ran at entry 32"), "{audit}");
}

#[test]
#[ignore = "runs in CI"]
fn a_wrong_count_has_its_true_value() {
    let audit = text(1, &["audit", "horizontal_hey", &fixture("horizontal_hey")]);
    assert!(audit.contains("Running -18 current, but should be 0"), "{audit}");
}
