//! `doctor NAME` always answers.

use super::{DRAIN, LONG_NIGHT, OUTAGES_AFTER_12M, OUTAGES_AFTER_40S, SERVING, printed, report};
use crate::support::commands::{fixture, run, run_to};
use crate::support::transcript::{snapshot, transcript};

#[test]
#[ignore = "runs in CI"]
fn a_job_a_node_or_a_volume_without_a_problem() {
    snapshot!(transcript(&[
        "doctor orders-db post-mortem/acl.tar.xz",
        "doctor orders-db --until 21 post-mortem/acl.tar.xz",
        "doctor worker-b post-mortem/acl.tar.xz",
        "doctor pgdata incidents/dependencies/server.tar.xz",
    ]));
}

#[test]
#[ignore = "slow"]
fn a_snapshot_only_bounds_the_start() {
    snapshot!(printed("doctor --filter job=docs-site", LONG_NIGHT));
}

#[test]
#[ignore = "slow"]
fn a_job_that_was_scaled_to_0_before_the_log_begins() {
    snapshot!(printed("doctor payments", LONG_NIGHT));
}

#[test]
#[ignore = "runs in CI"]
fn a_ledger_answers_too() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    run_to(0, &["audit", "--db", &ledger, &fixture(DRAIN)]);
    snapshot!(run(&["doctor", "orders-db", &ledger]));
}

/// Neither answer may call its job healthy.
#[test]
#[ignore = "runs in CI"]
fn a_filter_or_damage_that_can_hide_a_problem_gives_no_all_clear() {
    snapshot!(transcript(&[
        "doctor cart --by gitlab-ci post-mortem/acl.tar.xz",
        "doctor orders-db post-mortem/torn.tar.xz"
    ]));
}

#[test]
#[ignore = "runs in CI"]
fn a_ledger_of_an_earlier_release_knows_who_scaled_or_stopped_a_job() {
    let dir = tempfile::tempdir().unwrap();
    let packed = std::fs::File::open(fixture("incidents/long-night/ledger-9.db.xz")).unwrap();
    let ledger = dir.path().join("ledger.db");
    std::io::copy(&mut lzma_rust2::XzReader::new(packed, false), &mut std::fs::File::create(&ledger).unwrap()).unwrap();
    // `coupons` was purged at entry 1442, and registered again. Its answer must give entry 1827.
    let jobs = ["payments", "promo", "coupons"];
    snapshot!(jobs.map(|job| run(&["doctor", job, ledger.to_str().unwrap()]).to_string()).concat());
    // That schema did not record what ran.
    let coupons = run(&["doctor", "--json", "coupons", ledger.to_str().unwrap()]).json();
    assert!(coupons["condition"].is_null() && coupons["healthy_since"].is_null(), "{coupons}");
}

/// No answer may say that a cause is unknown.
#[test]
#[ignore = "runs in CI"]
fn a_named_job_gets_the_facts_that_no_rule_gives() {
    assert!(report(OUTAGES_AFTER_40S, &["etl"])["facts"].is_array());
    assert!(report(OUTAGES_AFTER_12M, &["billing"])["facts"].is_null());
    snapshot!(
        [
            // These get the state of each task.
            printed("doctor etl", OUTAGES_AFTER_40S),
            printed("doctor lead", OUTAGES_AFTER_40S),
            // These get their next launch, or the reason why there is none.
            printed("doctor never", OUTAGES_AFTER_40S),
            printed("doctor off", OUTAGES_AFTER_40S),
            printed("doctor nightly", OUTAGES_AFTER_40S),
            // These get a retry, an allocation from before a purge, and a drain.
            printed("doctor billing", OUTAGES_AFTER_12M),
            printed("doctor app", "reports/purged-allocation-delays-job/raft.tar.xz"),
            printed("doctor ledger", "reports/two-copies-after-drain/raft.tar.xz"),
        ]
        .concat()
    );
}

#[test]
fn the_stop_of_a_healthy_jobs_allocation_is_given_only_on_request() {
    let commands = ["doctor moved", "doctor -v moved", "doctor --jq .facts moved"];
    snapshot!(commands.map(|command| printed(command, OUTAGES_AFTER_40S)).concat());
}

/// The answer must mention the update only once.
#[test]
#[ignore = "runs in CI"]
fn a_fact_does_not_repeat_the_cause() {
    snapshot!(printed("doctor --until 692 shop-08", SERVING));
}
