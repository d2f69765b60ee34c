//! `doctor NAME` always answers.

use super::{DEPENDENCIES, DRAIN, LONG_NIGHT, OUTAGES_AFTER_12M, OUTAGES_AFTER_40S, SERVING, answer, report};
use crate::support::commands::{fixture, run, run_to};

fn first_line(name: &str, options: &[&str], path: &str) -> String {
    run(&[&["doctor", name], options, &[path]].concat()).stdout.lines().next().unwrap().to_owned()
}

#[test]
#[ignore = "runs in CI"]
fn a_job_a_node_or_a_volume_without_a_problem() {
    let log = fixture(DRAIN);
    let recovered = "shop/orders-db has been healthy since 2026-12-25 18:20:47 UTC, entry 281: 1 of 1 running.";
    assert_eq!(first_line("orders-db", &[], &log), recovered);
    assert_eq!(first_line("orders-db", &["--until", "21"], &log), "shop/orders-db is being deployed: 0 of 1 running.");
    assert!(
        first_line("worker-b", &[], &log).starts_with("node worker-b has been healthy since 2026-12-25 18:20:46 UTC")
    );
    assert!(first_line("pgdata", &[], &fixture(DEPENDENCIES)).contains(" of pg on birch since entry "));
}

#[test]
#[ignore = "slow"]
fn a_snapshot_only_bounds_the_start() {
    let summary = report(LONG_NIGHT, &["--filter", "job=docs-site"])["summary"].clone();
    assert!(summary.as_str().unwrap().contains(" or earlier: "), "{summary}");
}

#[test]
#[ignore = "slow"]
fn a_job_that_was_scaled_to_0_before_the_log_begins() {
    let line = first_line("payments", &[], &fixture(LONG_NIGHT));
    assert!(line.starts_with("shop/payments was scaled to 0") && line.contains("entry 2096"), "{line}");
}

#[test]
#[ignore = "runs in CI"]
fn a_volume_or_a_plugin_with_a_problem() {
    let stuck = first_line("orders-data", &[], &fixture("reports/csi-stuck-claim/raft.tar.gz"));
    assert!(stuck.starts_with("✗ volume orders-data has a stuck claim"), "{stuck}");
    assert!(first_line("mockdisk", &[], &fixture(DEPENDENCIES)).starts_with("✗ CSI plugin mockdisk"));
}

#[test]
#[ignore = "runs in CI"]
fn a_ledger_answers_too() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = dir.path().join("ledger.db").to_str().unwrap().to_owned();
    run_to(0, &["audit", "--db", &ledger, &fixture(DRAIN)]);
    assert_eq!(
        first_line("orders-db", &[], &ledger),
        "shop/orders-db has been healthy since 2026-12-25 18:20:47 UTC, entry 281: 1 of 1 running."
    );
}

#[test]
#[ignore = "runs in CI"]
fn a_filter_or_damage_that_can_hide_a_problem_gives_no_all_clear() {
    assert!(!run(&["doctor", "cart", "--by", "gitlab-ci", &fixture(DRAIN)]).stdout.contains("healthy"));
    assert!(!run(&["doctor", "orders-db", &fixture("post-mortem/torn.tar.xz")]).stdout.contains("healthy"));
}

#[test]
#[ignore = "runs in CI"]
fn a_ledger_of_an_earlier_release_knows_who_scaled_or_stopped_a_job() {
    let dir = tempfile::tempdir().unwrap();
    let (packed, ledger) =
        (std::fs::File::open(fixture("incidents/long-night/ledger-9.db.xz")).unwrap(), dir.path().join("ledger.db"));
    std::io::copy(&mut lzma_rust2::XzReader::new(packed, false), &mut std::fs::File::create(&ledger).unwrap()).unwrap();
    let ask = |job| first_line(job, &[], ledger.to_str().unwrap());
    assert_eq!(ask("payments"), "shop/payments was scaled to 0 by intern-kai at 2026-12-25 18:45:18 UTC, entry 2096.");
    assert!(ask("promo").starts_with("shop/promo was stopped by "), "{}", ask("promo"));
    // It was purged at 1442, and registered again.
    assert!(ask("coupons").ends_with("entry 1827."), "{}", ask("coupons"));
    // That schema did not record what ran.
    let coupons = run(&["doctor", "--json", "coupons", ledger.to_str().unwrap()]).json();
    assert!(coupons["condition"].is_null() && coupons["healthy_since"].is_null(), "{coupons}");
}

#[test]
#[ignore = "runs in CI"]
fn a_named_job_gets_the_facts_that_no_rule_gives() {
    for (evidence, job, words) in [
        (OUTAGES_AFTER_40S, "etl", "task tail has been running since 09:34:57; task load ended with exit code 0"),
        (OUTAGES_AFTER_40S, "lead", "task upload was stopped at 09:35:06 because the leader task had ended"),
        (OUTAGES_AFTER_40S, "never", "never will never launch"),
        (OUTAGES_AFTER_40S, "off", "off will not launch, because it is disabled"),
        (OUTAGES_AFTER_40S, "nightly", "the next run is due at 2026-12-31 02:30:00"),
        (OUTAGES_AFTER_12M, "billing", "`nomad job eval -force-reschedule billing` retries without waiting"),
        ("reports/purged-allocation-delays-job/raft.tar.xz", "app", "left over from before the job was purged"),
        ("reports/two-copies-after-drain/raft.tar.xz", "ledger", "ops started a drain of node alder"),
    ] {
        let text = &answer(&["doctor", job], evidence).stdout;
        assert!(text.contains(words) && !text.contains("cause is unknown"), "{text}");
    }
    assert!(report(OUTAGES_AFTER_40S, &["etl"])["facts"].is_array());
    assert!(report(OUTAGES_AFTER_12M, &["billing"])["facts"].is_null());
}

#[test]
fn the_stop_of_a_healthy_jobs_allocation_is_given_only_on_request() {
    let is_given =
        |arguments: &[&str]| answer(arguments, OUTAGES_AFTER_40S).stdout.contains("Nomad stopped allocation");
    assert!(!is_given(&["doctor", "moved"]));
    assert!(is_given(&["doctor", "-v", "moved"]) && is_given(&["doctor", "--json", "moved"]));
}

#[test]
#[ignore = "runs in CI"]
fn a_fact_does_not_repeat_the_cause() {
    let text = &answer(&["doctor", "--until", "692", "shop-08"], SERVING).stdout;
    assert_eq!(text.matches(" updated ").count(), 1, "{text}");
}
