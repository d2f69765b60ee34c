//! Problems that happen again and again.

use jiff::ToSpan;

use crate::support::commands::run_to;
use crate::support::story::{Story, periodic};
use crate::support::transcript::snapshot;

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

/// Only the first answer may name the job.
#[test]
fn a_job_is_named_while_its_problem_keeps_returning() {
    let mut story = alternating_runs(3);
    let returning = story.answer_to(&["doctor"]).expect_code(0).to_string();
    let hours_later = story.wait(7.hours()).printed("doctor");
    let only_twice = alternating_runs(2).printed("doctor");
    snapshot!([returning, hours_later, only_twice].concat());
}

/// Only the last answer, which is from before the purge, may name the job.
#[test]
fn a_job_that_was_purged_after_its_last_problem_is_not_named() {
    let mut story = alternating_runs(3);
    let before_purge = (story.next_index() - 1).to_string();
    let of_log = story.purge("etl").answer_to(&["doctor"]).expect_code(0);

    let folder = tempfile::tempdir().unwrap();
    let ledger = folder.path().join("ledger.db").display().to_string();
    story.answer_to(&["audit", "--db", &ledger]).expect_code(0);
    let of_ledger = run_to(0, &["doctor", &ledger]);
    let earlier = run_to(0, &["doctor", "--until", &before_purge, &ledger]);
    snapshot!(format!("{of_log}{of_ledger}{earlier}"));
}

#[test]
fn incidents_that_are_alike_fold_unless_all_details_are_wanted() {
    let story = alternating_runs(5);
    snapshot!(story.printed("doctor --all") + &story.printed("doctor --all -v"));
}

#[test]
fn the_same_problems_of_one_incident_fold() {
    let mut story = Story::new();
    for _ in 0..6 {
        story.go_down("ash").wait(30.seconds()).come_back("ash").wait(30.seconds());
    }
    snapshot!(story.printed("doctor --all"));
}

#[test]
fn a_long_outage_does_not_fold_into_short_ones() {
    let mut story = Story::new();
    for seconds in [30, 30, 30, 30, 7200] {
        story.go_down("ash").wait(seconds.seconds()).come_back("ash").wait(30.seconds());
    }
    snapshot!(story.printed("doctor --all"));
}
