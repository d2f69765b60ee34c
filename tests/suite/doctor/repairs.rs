//! Which problems get a repair, and when. `tests/live/repairs.rs` shows that the repairs work.

use serde_json::Value;

use super::{LONG_NIGHT, NIGHT_1, NIGHT_2, VAULT_NIGHT, problems};
use crate::support::commands::{fixture, run};

const DRAIN: &str = "post-mortem/acl.tar.xz";

/// Returns the repairs of an object that has an open problem.
#[track_caller]
fn repairs(evidence: &str, object: &str, options: &[&str]) -> Vec<String> {
    let all = problems(evidence, options);
    let own = Vec::from_iter(all.iter().filter(|problem| problem["object"] == object));
    assert!(!own.is_empty(), "{object} has no problem");
    own.iter().filter_map(|problem| Some(problem["repair"]["command"].as_str()?.to_owned())).collect()
}

#[test]
fn a_bad_version_is_reverted_to_the_last_one_that_worked() {
    assert_eq!(repairs(NIGHT_1, "checkout", &[]), ["nomad job revert -namespace=prod checkout 0"]);
    // Version 3 is itself a revert, to a version that no longer works.
    assert_eq!(repairs(VAULT_NIGHT, "refunds", &[]), ["nomad job revert -namespace=payments refunds 2"]);
    assert_eq!(repairs(VAULT_NIGHT, "import-csv", &[]), ["nomad job revert -namespace=data import-csv 0"]);
}

#[test]
fn no_repair_is_printed_without_evidence() {
    for (evidence, job, reason) in [
        (VAULT_NIGHT, "grafana", "another job took its port"),
        (VAULT_NIGHT, "encoder", "it has never worked"),
        (VAULT_NIGHT, "kafka-bridge", "its variable has not been written again"),
        (VAULT_NIGHT, "orders", "its service is still down"),
        (LONG_NIGHT, "log-shipper", "its version explains only an earlier stage"),
        ("night-3/server.tar.gz", "oneshot", "its allocation failed before it was collected"),
        ("night-2/backup.snap", "search", "the scheduler is paused"),
    ] {
        assert_eq!(repairs(evidence, job, &[]), [""; 0], "{job}: {reason}");
    }
}

#[test]
fn the_repair_follows_the_state() {
    let eligible = ["nomad node eligibility -enable 2ec0a0f8"];
    assert_eq!(repairs(DRAIN, "orders-db", &["--until", "190"]), [""; 0], "the node is still draining");
    assert_eq!(repairs(DRAIN, "orders-db", &["--until", "265"]), eligible);
    assert_eq!(repairs(DRAIN, "cart", &["--until", "265"]), [""; 0], "the database is still down");
    assert_eq!(repairs(DRAIN, "cart", &[]), ["nomad job restart -reschedule -on-error=fail -namespace=shop cart"]);
    let all = problems(DRAIN, &["--all"]);
    assert!(all.iter().all(|problem| problem["open"] == true || problem.get("repair").is_none()));
}

#[test]
fn a_repair_is_printed_once_on_a_line_of_its_own() {
    let text = run(&["doctor", "--until", "265", &fixture(DRAIN)]).stdout;
    let lines = Vec::from_iter(text.lines().filter(|line| line.contains("nomad node")));
    assert_eq!(lines, ["  Repair: nomad node eligibility -enable 2ec0a0f8"]);
}

/// These repairs change with an entry that does not touch their job: a node, a service or the scheduler changes.
#[test]
fn a_ledger_has_the_repairs_of_its_log_at_every_entry() {
    for (evidence, entries) in [(DRAIN, 262..=292), (NIGHT_2, 494..=497)] {
        let (log, dir) = (fixture(evidence), tempfile::tempdir().unwrap());
        let ledger = dir.path().join("ledger.db").to_str().unwrap().to_owned();
        run(&["audit", "--db", &ledger, &log]);
        let mut answers = Vec::<Value>::new();
        for entry in entries.map(|entry| entry.to_string()) {
            let jq = "[.problems[] | select(.repair) | [.object, .repair]]";
            let [kept, expected] =
                [&ledger, &log].map(|path| run(&["doctor", "--until", &entry, "--jq", jq, path]).json());
            assert_eq!(kept, expected, "{evidence} at {entry}");
            answers.push(expected);
        }
        assert_ne!(answers.first(), answers.last(), "{evidence}");
    }
}
