//! What the text of `doctor` puts first, adds and leaves out.

use super::{VAULT_NIGHT, doctor_text, problem};
use crate::support::commands::{fixture, run_to};

#[test]
fn a_threat_to_the_quorum_comes_first() {
    let text = doctor_text(1, &[], VAULT_NIGHT);
    assert!(text.lines().next().unwrap().ends_with("one more failure stops the cluster"), "{text}");
}

#[test]
fn an_unfinished_rollback_names_the_allocations_of_the_failed_version() {
    let text = doctor_text(0, &["checkout"], "reports/rollback-unfinished/raft.tar.gz");
    assert!(text.contains("is being reverted to version 0"), "{text}");
    assert!(text.contains("2 allocations still run version 1 (3494cb42, 792b69cc)"), "{text}");
}

#[test]
fn a_cause_that_repeats_the_headline_is_only_in_json() {
    let log = "reports/rollback-unfinished/raft.tar.gz";
    let text = doctor_text(0, &["checkout"], log);
    assert_eq!(text.matches("marked as failed").count(), 1, "{text}");
    assert_eq!(problem(log, "deployment_reverted checkout")["cause"]["index"], 38);
}

#[test]
fn a_failed_deployment_says_that_nomad_has_stopped_trying() {
    let log = fixture("reports/not-replaced-after-failed-deployment/raft.tar.xz");
    let text = run_to(1, &["doctor", "shop", &log]).stdout;
    assert!(text.contains("Hint: Nomad does not try again by itself."), "{text}");
}
