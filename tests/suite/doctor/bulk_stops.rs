//! Tests the warning for a burst of stops.

use serde_json::{Value, json};

use super::{all_problems, lines_about};
use crate::support::commands::{fixture, run};
use crate::support::transcript::snapshot;

const BULK_STOPS: &str = "incidents/bulk-stops/raft.tar.zst";

/// The job, the sender and the last entry of each warning, sorted by job.
fn warnings(problems: &[Value]) -> Value {
    let mut stops: Vec<_> = problems.iter().filter(|problem| problem["check"] == "stopped_in_bulk").collect();
    assert!(stops.iter().all(|stop| stop["severity"] == "warning" && stop["cause"]["basis"] == "proven"), "{stops:?}");
    stops.sort_by_key(|stop| stop["object"].as_str());
    stops.into_iter().map(|stop| json!([stop["object"], stop["cause"]["by"], stop["until"]["index"]])).collect()
}

/// The first burst is older than the snapshot. The third stops only two working jobs, and garbage collection follows.
#[test]
fn only_working_services_count_and_only_a_start_ends_the_warning() {
    let expected = json!([
        ["early-a", "early-script", null],
        ["early-b", "early-script", null],
        ["early-c", "early-script", null],
        ["purged", "late-script", null],
        ["restarted", "late-script", 183],
        ["scaled", "late-script", null],
        ["stopped", "late-script", null],
    ]);
    assert_eq!(warnings(&all_problems(BULK_STOPS)), expected);

    let folder = tempfile::tempdir().unwrap();
    let ledger = folder.path().join("ledger.db").display().to_string();
    run(&["audit", "--db", &ledger, &fixture(BULK_STOPS)]);
    let recorded = run(&["doctor", "--all", "--format", "json", &ledger]).json();
    assert_eq!(warnings(recorded["problems"].as_array().unwrap()), expected);
    snapshot!(lines_about(&["late-script"], &run(&["history", &ledger]).stdout));
}

#[test]
#[ignore = "runs in CI"]
fn a_burst_is_one_incident_and_routine_stops_are_none() {
    let all = all_problems("mass-stop/raft.tar.zst");
    let jobs = ["archive", "comments", "exports", "gateway", "maps", "orders", "uploads", "webhooks"];
    assert_eq!(warnings(&all), json!(jobs.map(|job| json!([job, "cleanup-script", null]))));
    let stops: Vec<_> = all.iter().filter(|problem| problem["check"] == "stopped_in_bulk").collect();
    assert!(stops.iter().all(|stop| stop["incident"] == stops[0]["incident"]));
}
