//! Problems that happen again and again.

use jiff::ToSpan;

use crate::support::commands::run_to;
use crate::support::story::{Story, periodic};

/// Every other run of the hourly job `etl` fails, and the last one succeeds.
fn alternating_runs(failures: usize) -> Story {
    let mut story = Story::new();
    story.submit(&periodic("etl", "0 * * * *").without_restarts().without_reschedules());
    for number in 0..2 * failures {
        let run = story.wait(1.hour()).launch("etl");
        let alloc = story.place(&run, "ash");
        story.start(alloc);
        if number.is_multiple_of(2) {
            story.fail(alloc);
        } else {
            story.succeed(alloc);
        }
    }
    story
}

#[test]
fn a_job_is_named_while_its_problem_keeps_returning() {
    let mut story = alternating_runs(3);
    let text = story.ask(&["doctor"]).expect_code(0).stdout;
    assert!(text.contains("Problems keep returning in etl (3 times since 01:00:00)."), "{text}");

    let text = story.wait(7.hours()).ask(&["doctor"]).stdout;
    assert!(!text.contains("returning"), "{text}");
    assert!(!alternating_runs(2).ask(&["doctor"]).stdout.contains("returning"));
}

#[test]
fn a_job_that_was_purged_after_its_last_problem_is_not_named() {
    let mut story = alternating_runs(3);
    let before_purge = (story.next_index() - 1).to_string();
    let text = story.purge("etl").ask(&["doctor"]).expect_code(0).stdout;
    assert!(!text.contains("returning"), "{text}");

    let folder = tempfile::tempdir().unwrap();
    let ledger = folder.path().join("ledger.db").display().to_string();
    story.ask(&["audit", "--db", &ledger]).expect_code(0);
    assert!(!run_to(0, &["doctor", &ledger]).stdout.contains("returning"));
    assert!(run_to(0, &["doctor", "--until", &before_purge, &ledger]).stdout.contains("returning in etl"));
}

#[test]
fn incidents_that_are_alike_fold_unless_all_details_are_wanted() {
    let story = alternating_runs(5);
    let text = story.ask(&["doctor", "--all"]).stdout;
    assert!(text.matches("- etl failed").count() == 1 && text.contains("like this happened 5 times"), "{text}");
    assert_eq!(story.ask(&["doctor", "--all", "-v"]).stdout.matches("- etl failed").count(), 5);
}

#[test]
fn the_same_problems_of_one_incident_fold() {
    let mut story = Story::new();
    for _ in 0..6 {
        story.go_down("ash").wait(30.seconds()).come_back("ash").wait(30.seconds());
    }
    let text = story.ask(&["doctor", "--all"]).stdout;
    assert!(text.matches("node ash was down").count() == 1 && text.contains("problem happened 6 times"), "{text}");
}

#[test]
fn a_long_outage_does_not_fold_into_short_ones() {
    let mut story = Story::new();
    for seconds in [30, 30, 30, 30, 7200] {
        story.go_down("ash").wait(seconds.seconds()).come_back("ash").wait(30.seconds());
    }
    let text = story.ask(&["doctor", "--all"]).stdout;
    assert!(text.matches("node ash was down").count() == 2 && text.contains("problem happened 4 times"), "{text}");
}
