//! An answer has one start for an outage, the plain facts of a named job, and no line that does not help.

use serde_json::Value;

use super::{NIGHT_2, SERVING, answer, problems, report};
use crate::support::commands::{fixture, run};

const EARLY: &str = "reports/long-outages/after-40s.snap";
const MIDWAY: &str = "reports/long-outages/after-5m.snap";
const LATE: &str = "reports/long-outages/after-12m.snap";

#[test]
fn an_outage_keeps_its_start_and_its_cause_after_its_first_events_are_lost() {
    let early = problems(EARLY, &[]);
    assert_eq!(early.len(), 6);
    for later in [MIDWAY, LATE].map(|backup| problems(backup, &[])) {
        for first in &early {
            let same = later.iter().find(|one| one["object"] == first["object"]).unwrap();
            let start =
                |problem: &Value| problem["since"]["time"].as_str().unwrap().parse::<jiff::Timestamp>().unwrap();
            assert!(start(same).duration_since(start(first)).abs().as_secs() < 5, "{first}\n{same}");
            assert_eq!(same["cause"]["index"], first["cause"]["index"], "{same}");
        }
    }
}

#[test]
fn an_outage_has_one_duration() {
    let text = &answer(&["doctor", "billing"], LATE).stdout;
    assert_eq!(text.matches("for at least").count(), 1, "{text}");
}

#[test]
fn a_named_job_gets_the_facts_that_no_rule_gives() {
    for (evidence, job, words) in [
        (EARLY, "etl", "task tail has been running since 09:34:57; task load ended with exit code 0"),
        (EARLY, "lead", "task upload was stopped at 09:35:06 because the leader task had ended"),
        (EARLY, "moved", "Nomad stopped allocation"),
        (EARLY, "never", "never will never launch"),
        (EARLY, "off", "off will not launch, because it is disabled"),
        (EARLY, "nightly", "the next run is due at 2026-12-31 02:30:00"),
        (LATE, "billing", "`nomad job eval -force-reschedule billing` retries without waiting"),
        ("reports/purged-allocation-delays-job/raft.tar.xz", "app", "left over from before the job was purged"),
        ("reports/two-copies-after-drain/raft.tar.xz", "ledger", "ops started a drain of node alder"),
    ] {
        let text = &answer(&["doctor", job], evidence).stdout;
        assert!(text.contains(words) && !text.contains("cause is unknown"), "{text}");
    }
    assert!(report(EARLY, &["etl"])["facts"].is_array());
    assert!(report(LATE, &["billing"])["facts"].is_null());
}

#[test]
fn only_a_verbose_answer_has_defaults_and_repetitions() {
    for (evidence, job, words) in [
        (LATE, "billing", "reschedule.delay = 30s"),
        (LATE, "payments", "It undoes"),
        ("reports/unmet-needs/backup.snap", "typo", "Next: raftscope history"),
    ] {
        assert!(!answer(&["doctor", job], evidence).stdout.contains(words), "{job}");
        assert!(answer(&["doctor", "-v", job], evidence).stdout.contains(words), "{job}");
    }
}

#[test]
fn the_command_of_a_hint_is_one_piece_of_code() {
    let command = "nomad job eval -force-reschedule billing";
    let markdown = &answer(&["report", "--format", "markdown", "billing"], LATE).stdout;
    assert!(markdown.contains(&format!(", `{command}` retries")), "{markdown}");
    let folder = tempfile::tempdir().unwrap();
    let page = folder.path().join("report.html");
    run(&["report", "--output", page.to_str().unwrap(), &fixture(LATE)]);
    assert!(std::fs::read_to_string(page).unwrap().contains(&format!("<code>{command}</code>")));
}

#[test]
fn lost_restarts_do_not_date_an_outage_before_its_cause() {
    for (backup, job, cause) in [("night-1/backup.snap", "payments", 206), ("post-mortem/during.snap", "cart", 171)] {
        assert_eq!(problems(backup, &[job])[0]["cause"]["index"], cause, "{job}");
    }
}

#[test]
fn a_fact_does_not_repeat_the_cause() {
    let text = &answer(&["doctor", "--until", "692", "shop-08"], SERVING).stdout;
    assert_eq!(text.matches(" updated ").count(), 1, "{text}");
}

#[test]
fn a_job_that_has_skipped_launches_gets_the_next_one() {
    let text = &answer(&["doctor", "compact", "--last-index", "1000"], NIGHT_2).stdout;
    assert!(text.contains("skipped") && text.contains("The next launch is due at"), "{text}");
}
