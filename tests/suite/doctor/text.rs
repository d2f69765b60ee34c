//! What the text of `doctor` puts first, adds and leaves out.

use super::{OUTAGES_AFTER_12M, VAULT_NIGHT, answer, doctor_text, printed, problem};
use crate::support::commands::{fixture, run, run_to};
use crate::support::transcript::snapshot;

#[test]
#[ignore = "slow"]
fn a_threat_to_the_quorum_comes_first() {
    let text = doctor_text(1, &[], VAULT_NIGHT);
    snapshot!(text.lines().next().unwrap());
}

/// The text must say only once that the deployment was marked as failed.
#[test]
fn an_unfinished_rollback_names_the_allocations_of_the_failed_version() {
    let log = "reports/rollback-unfinished/raft.tar.gz";
    snapshot!(run_to(0, &["doctor", "checkout", &fixture(log)]));
    // A cause that repeats the headline is only in JSON.
    assert_eq!(problem(log, "deployment_reverted checkout")["cause"]["index"], 38);
}

#[test]
fn a_failed_deployment_says_that_nomad_has_stopped_trying() {
    let log = fixture("reports/not-replaced-after-failed-deployment/raft.tar.xz");
    snapshot!(run_to(1, &["doctor", "shop", &log]));
}

#[test]
#[ignore = "runs in CI"]
fn only_a_verbose_answer_has_defaults_and_repetitions() {
    let mut text = String::new();
    for (evidence, job) in [
        // Only -v gives the default of `reschedule.delay`.
        (OUTAGES_AFTER_12M, "billing"),
        // Only -v says what the revert undoes.
        (OUTAGES_AFTER_12M, "payments"),
        // Only -v suggests the job's history.
        ("reports/unmet-needs/backup.snap", "typo"),
    ] {
        text += &printed(&format!("doctor {job}"), evidence);
        text += &printed(&format!("doctor -v {job}"), evidence);
    }
    snapshot!(text);
}

#[test]
fn the_command_of_a_hint_is_one_piece_of_code() {
    let command = "nomad job eval -force-reschedule billing";
    let markdown = &answer(&["report", "--format", "markdown", "billing"], OUTAGES_AFTER_12M).stdout;
    assert!(markdown.contains(&format!("`{command}`")), "{markdown}");
    let folder = tempfile::tempdir().unwrap();
    let page = folder.path().join("report.html");
    run(&["report", "--output", page.to_str().unwrap(), &fixture(OUTAGES_AFTER_12M)]);
    let page = std::fs::read_to_string(page).unwrap().replace("<span class=\"word\">", "").replace("</span>", "");
    assert!(page.contains(&format!("<code>{command}</code>")));
}
