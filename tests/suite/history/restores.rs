//! A snapshot restore is in the history of everything that it changed.

use crate::history::command::lines;
use crate::support::commands::{fixture, run_to};

const NEW_CLUSTER: &str = "reports/restore-drops-nodes/raft.tar.gz";
const SAME_CLUSTER: &str = "reports/restore-drops-nodes/same-cluster.tar.gz";

/// The lines about a restore in the answer to `history ARGUMENTS`.
fn restores(arguments: &[&str]) -> Vec<String> {
    lines(arguments).into_iter().filter(|line| line.contains("snapshot restore")).collect()
}

#[test]
#[ignore = "runs in CI"]
fn a_log_and_its_ledger_name_the_nodes_that_a_restore_removed_and_brought_back() {
    let (log, dir) = (fixture(NEW_CLUSTER), tempfile::tempdir().unwrap());
    let ledger = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    run_to(0, &["audit", "--db", &ledger, &log]);
    for path in [&log, &ledger] {
        assert_eq!(restores(&["new-1", path]), ["23 | node new-1 removed by a snapshot restore"]);
        let back = "23 | node old-1 brought back by a snapshot restore: ready in the backup";
        assert_eq!(restores(&["old-1", path]), [back]);
        for answer in [restores(&[path]).concat(), run_to(0, &["why", "23", path]).stdout] {
            assert!(answer.contains("; brought back node old-1, job portal, "), "{answer}");
            assert!(answer.contains("; removed node new-1, node new-2, ACL token "), "{answer}");
        }
    }
}

#[test]
fn services_allocations_evaluations_and_deployments_show_the_restore() {
    let log = fixture(SAME_CLUSTER);
    assert_eq!(restores(&["late-svc", &log]), ["32 | service late-svc removed by a snapshot restore"]);
    assert_eq!(restores(&["341258d3", &log]), ["32 | late | allocation 341258d3 removed by a snapshot restore"]);
    let of_job = restores(&["--all", "late", &log]);
    for kind in ["evaluation", "deployment"] {
        assert!(of_job.iter().any(|line| line.starts_with(&format!("32 | late | {kind} "))), "{of_job:#?}");
    }
    assert_eq!(restores(&["late", &log]), ["32 | late | removed by a snapshot restore"]);
    assert!(!run_to(0, &["why", "32", &log]).stdout.contains("evaluation"));
}

#[test]
fn only_what_differs_from_the_backup_is_rolled_back() {
    let log = fixture(SAME_CLUSTER);
    let expected =
        "32 | snapshot restored, with the state of entry 19; removed node fir, job late; rolled back node pine";
    assert_eq!(restores(&[&log]), [expected]);
    assert_eq!(restores(&["web-svc", &log]), [""; 0]);
    assert_eq!(restores(&["--all", "web", &log]), [""; 0]);
}

#[test]
fn objects_that_two_clusters_wrote_at_the_same_index_are_told_apart() {
    let line = restores(&[&fixture("reports/restore-drops-nodes/same-indexes.tar.gz")]).concat();
    assert!(line.ends_with("; rolled back job web, namespace team, variable db"), "{line}");
}

#[test]
fn a_node_from_the_backup_is_not_said_to_have_sent_heartbeats() {
    let answer = run_to(0, &["doctor", &fixture(NEW_CLUSTER)]).stdout;
    assert!(answer.contains("node old-1, which the snapshot restore at index 23 brought back, missed"), "{answer}");
}
