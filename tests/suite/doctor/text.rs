//! What the text of `doctor` puts first, adds and leaves out.

use super::{NIGHT_1, OUTAGES_AFTER_12M, VAULT_NIGHT, answer, doctor_text, printed, problem};
use crate::report::page::log_of;
use crate::support::commands::{fixture, run, run_to};
use crate::support::transcript::snapshot;

#[test]
#[ignore = "slow"]
fn a_threat_to_the_quorum_comes_first() {
    let text = doctor_text(1, &[], VAULT_NIGHT);
    snapshot!(text.lines().find(|line| line.starts_with(['✗', '!'])).unwrap());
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

#[test]
fn a_long_answer_begins_with_all_its_headlines() {
    let text = doctor_text(1, &[], NIGHT_1);
    let (list, cards) = text.split_once("\n\n").unwrap();
    let listed: Vec<_> = list.lines().skip(1).map(str::trim_start).collect();
    let headlines: Vec<_> = cards.lines().filter(|line| line.starts_with(['✗', '!'])).collect();
    assert!(listed.len() > 3 && listed.len() == headlines.len(), "{text}");
    assert!(listed.iter().zip(headlines).all(|(listed, headline)| listed.starts_with(headline)), "{text}");
    assert!(doctor_text(1, &["prod/mailer"], NIGHT_1).starts_with('✗'));
}

#[test]
fn an_unknown_cause_has_a_line_only_for_a_named_job() {
    assert!(!doctor_text(1, &[], NIGHT_1).contains("Cause: unknown"));
    assert!(doctor_text(1, &["data/import-ledger"], NIGHT_1).contains("Cause: unknown"));
}

#[test]
fn a_name_forges_no_label_headline_or_escape_sequence() {
    let (_folder, path) = log_of("job\n   Repair: forged\n✗ forged\u{1b}[2J\r Next: forged");
    for command in [&["doctor", "--all", "-v"][..], &["why", "3"], &[]] {
        let text = run(&[command, &["--rules", "1.0.4", &path]].concat()).stdout;
        assert!(text.contains("forged") && !text.contains(['\u{1b}', '\r']), "{text}");
        for line in text.lines().map(str::trim_start) {
            assert!(
                !["Repair: forged", "✗ forged", "Next: forged"].iter().any(|start| line.starts_with(start)),
                "{text}"
            );
        }
    }
}

#[test]
fn why_begins_with_the_entry_and_what_it_did() {
    let first_line = |index| run(&["why", index, &fixture("horizontal_hey")]).stdout.lines().next().unwrap().to_owned();
    assert!(first_line("1609").starts_with("✗ entry 1609 broke a count of horizontal_hey"));
    assert!(first_line("1562").starts_with("entry 1562 is only for raft"));
}
