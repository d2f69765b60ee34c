//! What `doctor` says of schedules, and of batch jobs that ran more or less often than expected.

use super::{FIRST_WEEK, NIGHT_2, all_of, answer, problems, report, says};

fn summary(evidence: &str, options: &[&str]) -> String {
    report(evidence, options)["summary"].as_str().unwrap().to_owned()
}

#[test]
#[ignore = "runs in CI"]
fn a_periodic_job_has_its_last_success_its_schedule_and_its_next_run() {
    let text = summary(FIRST_WEEK, &["backup"]);
    for words in ["last succeeded at 2026-12-27 11:09:0", "its schedule is \"", "is due at 2026-12-27 11:10:00"] {
        assert!(text.contains(words), "{text}");
    }
}

#[test]
fn every_run_that_blocked_launches_is_listed_with_all_of_them() {
    let all = problems("reports/cron-every-second/raft.tar.gz", &["--all", "dump"]);
    assert_eq!(all.len(), 27);
    let second_run = all.iter().find(|problem| problem["since"]["index"] == 23).unwrap();
    says(second_run, "skipped 3 launches");
    says(second_run, "\"* * */1 * * * *\" (the first of its seven fields means every second)");
}

#[test]
fn a_lost_allocation_that_succeeded_did_the_work_twice() {
    let text = summary("reports/lost-run-succeeded-twice/raft.tar.xz", &["invoice/dispatch-1798369566-5e127b09"]);
    assert!(text.contains("twice: allocation 7dfc6a7e") && text.contains("entry 39"), "{text}");
}

#[test]
fn a_submission_that_ran_nothing_is_named() {
    let log = "reports/same-file-other-token/raft.tar.xz";
    let text = summary(log, &["migrate"]);
    assert!(text.contains("entry 25 did not change the job") && !text.contains("twice"), "{text}");
    assert!(summary(log, &["--until", "24", "migrate"]).ends_with("entry 24"));
}

#[test]
#[ignore = "slow"]
fn a_job_that_has_skipped_launches_gets_the_next_one() {
    let text = &answer(&["doctor", "compact", "--last-index", "1000"], NIGHT_2).stdout;
    assert!(text.contains("skipped") && text.contains("The next launch is due at"), "{text}");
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
