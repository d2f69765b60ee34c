//! What the text of `doctor` puts first, adds and leaves out.

use super::{OUTAGES_AFTER_12M, VAULT_NIGHT, answer, doctor_text, problem};
use crate::support::commands::{fixture, run, run_to};

#[test]
#[ignore = "slow"]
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

#[test]
#[ignore = "runs in CI"]
fn only_a_verbose_answer_has_defaults_and_repetitions() {
    for (evidence, job, words) in [
        (OUTAGES_AFTER_12M, "billing", "reschedule.delay = 30s"),
        (OUTAGES_AFTER_12M, "payments", "It undoes"),
        ("reports/unmet-needs/backup.snap", "typo", "Next: raftscope history"),
    ] {
        assert!(!answer(&["doctor", job], evidence).stdout.contains(words), "{job}");
        assert!(answer(&["doctor", "-v", job], evidence).stdout.contains(words), "{job}");
    }
}

#[test]
fn the_command_of_a_hint_is_one_piece_of_code() {
    let command = "nomad job eval -force-reschedule billing";
    let markdown = &answer(&["report", "--format", "markdown", "billing"], OUTAGES_AFTER_12M).stdout;
    assert!(markdown.contains(&format!(", `{command}` retries")), "{markdown}");
    let folder = tempfile::tempdir().unwrap();
    let page = folder.path().join("report.html");
    run(&["report", "--output", page.to_str().unwrap(), &fixture(OUTAGES_AFTER_12M)]);
    assert!(std::fs::read_to_string(page).unwrap().contains(&format!("<code>{command}</code>")));
}
