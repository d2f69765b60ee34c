//! A filter on a ledger accepts the names that the ledger has, and refuses a typo.

use super::counts::ledger_of;
use crate::support::commands::{fixture, run_to};

const LOG: &str = "oracles/real-2.0.5/s1";

#[test]
fn every_command_refuses_a_mistyped_name() {
    let (dir, db) = ledger_of(&[&fixture(LOG)]);
    let report = dir.path().join("report.html").display().to_string();
    let refuse = |command: &[&str], typo: &str| {
        let refusal = run_to(2, &[command, &["--filter", typo, &db]].concat()).stderr;
        assert!(refusal.contains(&format!("--filter {typo}: not found")), "{command:?}: {refusal}");
    };
    for command in [&["history"][..], &["why", "prod/etl"], &["report", "-o", &report], &[]] {
        refuse(command, "job=etk");
    }
    for typo in ["job==etl", "parent=etk", "namespace=prdo", "node=nowhere", "node=", "by=nobody", "index=9999"] {
        refuse(&["doctor"], typo);
    }
}

#[test]
fn a_name_that_the_ledger_has_selects_its_rows() {
    let (_dir, db) = ledger_of(&[&fixture(LOG)]);
    let child = "job=nightly_rollup/periodic-1796047530";
    for filter in ["job=etl@prod", child, "parent=render_report", "namespace=prod", "node=Client1", "by=23c7f4f3"] {
        let rows = run_to(0, &["history", "--all", "--format=ndjson", "--filter", filter, &db]).ndjson();
        assert!(!rows.is_empty(), "{filter}");
    }
    // A ledger lacks most allocations, so it cannot tell whether an ID is a typo.
    run_to(0, &["history", "--filter", "alloc=ffffffff", &db]);
}

#[test]
fn the_retention_leaves_the_names_of_open_problems_and_of_namespaces() {
    let (_dir, db) = ledger_of(&["--retention", "1s", &fixture(LOG)]);
    let child = "job=render_report/dispatch-1796047535-42723e65";
    assert_eq!(run_to(0, &["doctor", "--format=ndjson", "--filter", child, &db]).ndjson().len(), 1);
    run_to(0, &["history", "namespace:prod", &db]);
}

#[test]
#[ignore = "slow"]
fn an_expired_job_still_selects_the_service_that_it_has_left_behind() {
    let (_dir, db) = ledger_of(&["--until", "1000", "--retention", "1s", &fixture("incidents/night-2/server.tar.gz")]);
    assert!(run_to(1, &["doctor", "--filter", "job=banner", &db]).stdout.contains("banner-http"));
}

#[test]
fn an_undone_act_can_come_after_the_last_entry() {
    let (_dir, db) = ledger_of(&[&fixture("servers/disasters/one-server-old.tar.xz")]);
    let rebuilt = fixture("servers/disasters/one-server-new.tar.xz");
    run_to(0, &["audit", "--exit-zero", "--until", "50", "--db", &db, &rebuilt]);
    assert!(run_to(0, &["history", "--filter", "index=51", &db]).stdout.contains("variable lost/b created"));
    run_to(2, &["history", "--filter", "index=52", &db]);
}
