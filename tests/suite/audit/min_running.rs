//! `audit --min-running` finds restarts after a snapshot and in a followed log, and keeps them in a ledger.

use serde_json::{Value, json};

use crate::follow::program::Following;
use crate::support::cases::read_ndjson;
use crate::support::commands::run_to;
use crate::support::restart_log::{RestartLog, USER};
use crate::support::typed_log::{TypedLog, at};

/// Both allocations of `web` are down at the same time.
fn careless_restart() -> RestartLog {
    let mut log = RestartLog::new("web", 2, 1);
    for alloc in 0..2 {
        log.restart(alloc, USER);
        log.status(alloc, "pending");
    }
    log.tick(1.0);
    for alloc in 0..2 {
        log.status(alloc, "running");
    }
    log.tick(600.0);
    log
}

fn lowest_counts(findings: &[Value]) -> Vec<&Value> {
    let restarts = findings.iter().filter(|finding| finding["kind"] == "restart_below_threshold");
    restarts.map(|finding| &finding["value"]).collect()
}

#[test]
fn allocations_that_a_gap_or_a_restore_has_removed_do_not_count_as_running() {
    // Entry 5 is missing. If an empty entry of the same term follows, a restore has taken that index.
    for (after_gap, snapshot) in [("LogBarrier", 6), ("LogNoop", 5)] {
        let mut entries = read_ndjson(RestartLog::new("web", 5, 1).path().as_ref());
        entries.push(json!({"LogType": after_gap, "Index": 6, "AppendedAt": entries[3]["AppendedAt"]}));
        let later = read_ndjson(careless_restart().path().as_ref()).into_iter().skip(1);
        entries.extend(later.zip(7..).map(|(entry, index)| at(index, entry)));
        let server = TypedLog::new(entries).with_empty_snapshot(snapshot, 2);
        let audit = run_to(1, &["audit", "--min-running=1", "--format=ndjson", server.path().to_str().unwrap()]);
        assert_eq!(lowest_counts(&audit.ndjson()), [0], "{after_gap}");
    }
}

#[test]
fn a_follower_prints_a_restart_once() {
    let log = careless_restart();
    let findings = Following::with(&["audit", "--follow", "--min-running=1"], log.path().as_ref()).end();
    assert_eq!(lowest_counts(&findings), [0]);
}

#[test]
fn a_stored_restart_is_mentioned_but_does_not_fail_the_audit_of_its_ledger() {
    let log = careless_restart();
    let ledger = log.path() + ".db";
    run_to(1, &["audit", "--min-running=1", "--rules=2.0.5", "--db", &ledger, &log.path()]);
    assert_eq!(
        run_to(0, &["audit", &ledger]).stdout,
        "Every count is right. 10 entries, replayed as Nomad 2.0.5.\n\
         Note: the table `finding` also has 1 restart that --min-running found.\n"
    );
}
