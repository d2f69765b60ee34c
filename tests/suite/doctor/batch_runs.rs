//! What `doctor` says of schedules, and of batch jobs that ran more or less often than expected.

use super::{FIRST_WEEK, NIGHT_2, all_of, printed, problems, report, sentences};
use crate::support::transcript::snapshot;

fn summary(evidence: &str, options: &[&str]) -> String {
    report(evidence, options)["summary"].as_str().unwrap().to_owned()
}

#[test]
#[ignore = "runs in CI"]
fn a_periodic_job_has_its_last_success_its_schedule_and_its_next_run() {
    snapshot!(summary(FIRST_WEEK, &["backup"]));
}

#[test]
fn every_run_that_blocked_launches_is_listed_with_all_of_them() {
    let all = problems("reports/cron-every-second/raft.tar.gz", &["--all", "dump"]);
    assert_eq!(all.len(), 27);
    let second_run = all.iter().find(|problem| problem["since"]["index"] == 23).unwrap();
    snapshot!(sentences(second_run));
}

#[test]
fn a_lost_allocation_that_succeeded_did_the_work_twice() {
    snapshot!(summary("reports/lost-run-succeeded-twice/raft.tar.xz", &["invoice/dispatch-1798369566-5e127b09"]));
}

/// Entry 25 is that submission. Neither summary may say that the job ran twice.
#[test]
fn a_submission_that_ran_nothing_is_named() {
    let log = "reports/same-file-other-token/raft.tar.xz";
    snapshot!([summary(log, &["--until", "24", "migrate"]), summary(log, &["migrate"])].join("\n"));
}

#[test]
#[ignore = "slow"]
fn a_job_that_has_skipped_launches_gets_the_next_one() {
    snapshot!(printed("doctor compact --last-index 1000", NIGHT_2));
}

#[test]
fn a_range_of_weekdays_up_to_sunday_misses_no_launch_on_sunday() {
    for job in ["everyday", "weekend"] {
        assert!(
            all_of(job, problems("reports/cron-sunday-range/backup.snap", &[]))
                .iter()
                .all(|own| own["check"] != "launches_missed"),
            "{job}"
        );
    }
}
