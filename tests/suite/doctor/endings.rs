//! How problems ended, on recordings of real repairs.

use serde_json::Value;

use super::{DOCKER, NIGHT_2, all_problems, list};
use crate::support::commands::{fixture, run, run_to};
use crate::support::transcript::snapshot;

/// Returns the object, the start, the kind of ending and the entry of its act, for each problem that has ended.
fn endings(problems: &[Value]) -> Vec<String> {
    let line = |problem: &Value| {
        let ending = &problem["ending"];
        format!("{} {} {} {}", problem["object"], problem["since"]["index"], ending["kind"], ending["act"]["index"])
            .replace('"', "")
    };
    problems.iter().filter(|problem| problem["open"] == false).map(line).collect()
}

#[track_caller]
fn assert_endings(recording: &str, expected: &[&str]) {
    let found = endings(&all_problems(recording));
    for line in expected {
        assert!(found.iter().any(|own| own == line), "{line}: {found:#?}");
    }
}

#[test]
#[ignore = "runs in CI"]
fn the_revert_that_ended_an_outage_is_named_with_its_sender() {
    snapshot!(run_to(0, &["doctor", "--all", "api", &fixture("incidents/first-week/raft.tar.xz")]));
}

#[test]
#[ignore = "slow"]
fn each_kind_of_act_can_end_a_problem() {
    assert_endings(
        NIGHT_2,
        &[
            // These are a revert, a rollback by Nomad, a new version and a promotion.
            "basket 230 repaired 1170",
            "reviews 267 repaired 291",
            "search 264 repaired 1196",
            "wishlist 310 repaired 1232",
            // These are acts on a variable, another job, the scheduler and three nodes.
            "loyalty 308 repaired 1226",
            "archiver 209 repaired 1163",
            "coupons 496 repaired 1100",
            "redis 378 repaired 1157",
            "zookeeper 470 repaired 1109",
            "arm-builder 206 repaired 1248",
            // None of these is a repair that the log shows.
            "grafana 192 given_up 1133",
            "dogwood 356 given_up 1116",
            "compact 338 superseded 1216",
            "notifier 230 after_act 1173",
            "geoip 361 by_itself null",
            "pricing 288 no_act null",
        ],
    );
}

#[test]
#[ignore = "slow"]
fn a_run_that_fails_for_good_and_a_deployment_that_times_out_have_not_recovered() {
    assert_endings(DOCKER, &["dump 651 null null", "checkout 337 null null", "checkout 331 repaired 1132"]);
}

#[test]
#[ignore = "slow"]
fn a_ledger_keeps_the_endings_of_its_log() {
    let dir = tempfile::tempdir().unwrap();
    let log = fixture(NIGHT_2);
    let ledger = dir.path().join("ledger.db").display().to_string();
    // The first run stops between most repairs and their effects.
    run(&["audit", "--db", &ledger, "--until", "1200", &log]);
    run(&["audit", "--db", &ledger, &log]);
    let stored = run(&["doctor", "--all", "--json", &ledger]).json();
    assert_eq!(endings(list(&stored["problems"])), endings(&all_problems(NIGHT_2)));
}

/// The folder's README has the answers. Two of the outages had an attempt that did not help. Both allocations of each
/// job failed, so no text may limit a failure to one of them.
#[test]
#[ignore = "runs in CI"]
fn only_the_act_that_helped_is_the_repair() {
    let recording = "incidents/repaired/raft.tar.xz";
    assert_endings(
        recording,
        &["payments 98 repaired 172", "invoices 191 repaired 228", "gateway 217 repaired 249", "stock 264 no_act null"],
    );
    snapshot!(run_to(0, &["doctor", "--all", &fixture(recording)]));
}

#[test]
fn a_repaired_problem_is_described_as_it_was_before_the_repair() {
    let recording = "incidents/repaired-by-others/raft.tar.xz";
    assert_endings(recording, &["media 76 repaired 104", "notifier 121 repaired 144", "profile 163 repaired 202"]);
    snapshot!(run_to(0, &["doctor", "--all", &fixture(recording)]));
}
