//! A snapshot restore is in the history of everything that it changed.

use crate::history::command::{history, listing_at, listing_where};
use crate::support::commands::{fixture, run_line};
use crate::support::transcript::snapshot;

const NEW_CLUSTER: &str = "reports/restore-drops-nodes/raft.tar.gz";
const SAME_CLUSTER: &str = "reports/restore-drops-nodes/same-cluster.tar.gz";

#[test]
#[ignore = "runs in CI"]
fn a_log_and_its_ledger_name_the_nodes_that_a_restore_removed_and_brought_back() {
    let dir = tempfile::tempdir().unwrap();
    let log = NEW_CLUSTER.to_owned();
    let ledger = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    run_line(0, &format!("audit --db {ledger} {log}"));
    let answers = [&log, &ledger].map(|path| {
        let listings = ["new-1", "old-1", ""].map(|object| listing_at(&[23], &format!("{object} {path}")));
        listings.concat() + &run_line(0, &format!("why 23 {path}")).head(2).to_string()
    });
    snapshot!(answers.concat());
}

/// Only `--all` lists the evaluations, and `why` does not.
#[test]
fn services_allocations_evaluations_and_deployments_show_the_restore() {
    let listings = ["late-svc", "341258d3", "--all late", "late"]
        .map(|object| listing_at(&[32], &format!("{object} {SAME_CLUSTER}")));
    snapshot!(listings.concat() + &run_line(0, &format!("why 32 {SAME_CLUSTER}")).to_string());
}

#[test]
fn only_what_differs_from_the_backup_is_rolled_back() {
    snapshot!(listing_at(&[32], SAME_CLUSTER));
    let log = fixture(SAME_CLUSTER);
    for arguments in [&["web-svc", &log][..], &["--all", "web", &log]] {
        let events = history(arguments);
        assert!(!events.is_empty() && events.iter().all(|event| event["index"] != 32), "{events:?}");
    }
}

#[test]
fn objects_that_two_clusters_wrote_at_the_same_index_are_told_apart() {
    snapshot!(listing_where("reports/restore-drops-nodes/same-indexes.tar.gz", |event| event["kind"] == "restored"));
}

#[test]
fn a_node_from_the_backup_is_not_said_to_have_sent_heartbeats() {
    snapshot!(run_line(0, &format!("doctor {NEW_CLUSTER}")));
}
