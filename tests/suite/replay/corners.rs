//! Corners of the state machine, as real servers of 18 versions behaved in them (`fixtures/README.md`).

use crate::support::commands::{fixture, run};
use serde_json::Value;

/// Case, entry, rules, and what a server of these does with the entry.
const OUTCOMES: &[(&str, u64, &str, &str)] = &[
    ("tag_after_upgrade", 5, "1.9.5", "refused"),
    ("tag_after_upgrade", 5, "2.0.5", "refused"),
    ("stop_without_group", 5, "1.0.4", "applied"),
    ("stop_without_group", 6, "1.0.4", "crashed"),
    ("stop_without_group", 6, "2.0.5", "crashed"),
    ("alloc_without_resources", 3, "1.8.4", "applied"),
    ("alloc_without_resources", 3, "1.9.0", "crashed"),
    ("alloc_without_resources", 3, "2.0.5", "crashed"),
    ("canary_forgotten", 6, "1.11.3", "refused"),
    ("canary_forgotten", 6, "2.0.5", "refused"),
    ("node_twice_in_batch", 2, "0.12.12", "refused"),
    ("node_twice_in_batch", 2, "1.1.18", "no_effect"),
    ("node_twice_in_batch", 2, "2.0.5", "no_effect"),
    ("node_twice_in_batch", 3, "2.0.5", "applied"),
    ("scale_reverts", 3, "2.0.0", "applied"),
    ("scale_reverts", 3, "2.0.1", "refused"),
    ("token_in_capitals", 3, "2.0.5", "no_effect"),
    ("token_in_capitals", 6, "2.0.5", "no_effect"),
];

#[test]
#[ignore = "runs in CI"]
fn entries_come_to_what_real_servers_made_of_them() {
    for (case, index, rules, outcome) in OUTCOMES {
        let path = fixture(&format!("replay/corners/{case}"));
        let why = run(&["why", &index.to_string(), "--rules", rules, "--json", &path]).json();
        assert_eq!(why["outcome"], *outcome, "{case} under {rules}: {}", why["detail"]);
        let crashes = why["detail"].as_str().is_some_and(|detail| detail.contains("crashes on it"));
        assert_eq!(crashes, *outcome == "crashed", "{case} under {rules}: {}", why["detail"]);
        if *outcome != "applied" {
            assert_eq!(why["changes"], Value::Array(Vec::new()), "{case} under {rules}");
        }
    }
}

#[test]
fn a_refused_tag_leaves_the_jobs_status_and_its_parents_counts_alone() {
    let path = fixture("replay/corners/tag_after_upgrade");
    let rows = run(&["timeline", "--format", "ndjson", &path]).ndjson();
    assert!(rows.iter().all(|row| row["index"] == 4), "{rows:?}");
}
