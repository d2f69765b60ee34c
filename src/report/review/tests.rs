//! Tests the figures of a review on made-up phases.

use jiff::{SignedDuration, Timestamp};

use super::deploys::DeployCounts;
use super::first_start::FirstStart;
use super::services::ReviewTimes;
use super::tables::{length, percent};
use super::*;
use crate::cluster::health::timeline::ServiceState::{Degraded, Down, Unknown, Whole};
use crate::doctor::Mark;
use crate::ledger::JobPhase::{Gone, Stopped, Wanted};
use crate::ledger::{JobPhase, RecordedRange};
use crate::report::fit::Allowance;

/// Each second has one entry.
fn at(second: u32) -> Mark {
    Mark { index: Index(second.into()), time: Timestamp::from_second(second.into()).ok(), or_earlier: false }
}

fn seconds(seconds: i64) -> SignedDuration {
    SignedDuration::from_secs(seconds)
}

fn period(first: u32, last: u32, ranges: &[[u32; 2]]) -> RecordedPeriod {
    let ranges = ranges.iter().map(|[first, last]| RecordedRange { first: at(*first), last: at(*last) });
    RecordedPeriod { first: at(first), last: at(last), ranges: ranges.collect(), unrecorded_through: None }
}

fn log(phases: &[(i64, JobPhase)]) -> PhaseLog {
    let mut log = PhaseLog::default();
    for (second, phase) in phases {
        log.enter(Some(*phase), seconds(*second));
    }
    log
}

fn times(phases: &[(i64, JobPhase)], end: i64) -> ReviewTimes {
    log(phases).times(seconds(end))
}

#[test]
fn a_correction_turns_downtime_into_unknown_time_which_no_share_counts() {
    let mut log = log(&[(0, Wanted(Whole)), (20, Wanted(Down)), (80, Stopped)]);
    log.correct(Unknown, seconds(20));
    log.correct(Down, seconds(60));
    let times = log.times(seconds(100));
    assert_eq!((times.unknown(), times.share(), times.stopped), (seconds(40), Some(5000), seconds(20)));
}

#[test]
fn the_clock_stands_still_outside_the_covered_time_and_never_steps_back() {
    let mut clock = CoveredClock::new(&period(10, 100, &[[0, 30], [60, 200]]));
    let readings = [5, 20, 45, 70, 65, 150].map(|second| clock.advance(at(second)).as_secs());
    assert_eq!(readings, [0, 10, 20, 30, 30, 60]);
}

#[test]
fn a_share_leaves_out_stops_and_the_time_before_the_job_existed() {
    let times =
        times(&[(10, Wanted(Down)), (20, Wanted(Degraded)), (30, Wanted(Whole)), (50, Stopped), (70, Gone)], 100);
    assert_eq!((times.share(), times.stopped), (Some(7500), seconds(50)));
}

#[test]
fn only_a_short_first_start_without_a_problem_is_left_out() {
    let start = |first: Mark, end: u32| {
        let mut start = FirstStart::default();
        for (phase, at) in
            [(Wanted(Down), first), (Wanted(Degraded), at(12)), (Wanted(Whole), at(end)), (Wanted(Down), at(99))]
        {
            start.note_phase(phase, at);
        }
        start
    };
    assert_eq!(start(at(10), 15).end(), Some(at(15)));
    assert_eq!(start(at(10), 80).end(), None);
    assert_eq!(start(Mark { or_earlier: true, ..at(10) }, 15).end(), None);
    let mut with_problem = start(at(10), 15);
    with_problem.note_problem(Index(99));
    assert_eq!(with_problem.end(), Some(at(15)));
    with_problem.note_problem(Index(10));
    assert_eq!(with_problem.end(), None);
}

#[test]
fn downtime_in_overlapping_outages_counts_once() {
    let mut log =
        log(&[(0, Wanted(Down)), (5, Wanted(Whole)), (20, Wanted(Down)), (22, Wanted(Whole)), (40, Wanted(Down))]);
    log.counted_from = seconds(5);
    log.outages = vec![seconds(40)..seconds(70), seconds(50)..seconds(100)];
    let times = log.times(seconds(100));
    assert_eq!([times.known(), times.down(), times.down_in_outages], [95, 62, 60].map(seconds));
}

#[test]
fn one_second_in_a_year_is_not_rounded_away() {
    let times = times(&[(0, Wanted(Down)), (1, Wanted(Whole))], 365 * 86_400);
    assert_eq!(percent(times.share().unwrap()), "99.99%");
    assert_eq!([0, 191, 3600, 90_000].map(|time| length(seconds(time))), ["none", "3 min 11 s", "1 h", "1 day 1 h"]);
}

#[test]
fn only_the_first_deployment_after_a_deploy_can_fail_it() {
    use DeployStep::{DeploymentFailed, DeploymentSucceeded, Reverted, Submitted};
    for (steps, expected) in [
        ([Submitted, DeploymentSucceeded, DeploymentFailed], [1, 0, 0]),
        ([Submitted, DeploymentFailed, DeploymentFailed], [1, 1, 0]),
        ([Submitted, DeploymentFailed, Reverted], [2, 1, 0]),
        ([DeploymentFailed, Submitted, Reverted], [2, 0, 1]),
    ] {
        let mut counts = DeployCounts::default();
        for step in steps {
            counts.count(step);
        }
        assert_eq!([counts.all, counts.failed, counts.reverted], expected, "{steps:?}");
    }
}

#[test]
fn a_run_counts_once_through_retries_and_gaps() {
    let child = |number: u32| JobKey::new("default", format!("cron/periodic-{number}"));
    let mut runs = RunCounter::new(Index(10));
    runs.note(child(1), Index(5), JobPhase::Failed(at(5)));
    runs.note(child(2), Index(11), JobPhase::Failed(at(11)));
    runs.note(child(2), Index(12), JobPhase::UnderWay);
    runs.note(child(2), Index(13), JobPhase::Succeeded(at(13)));
    runs.note(child(3), Index(14), JobPhase::UnderWay);
    runs.interrupt(Index(20));
    runs.note(child(2), Index(20), JobPhase::Succeeded(at(13)));
    runs.note(child(2), Index(21), JobPhase::Gone);
    let (_, cron) = runs.finish().pop_first().unwrap();
    assert_eq!((cron.runs(), cron.succeeded, cron.unknown, cron.last_success), (2, 1, 1, Some(at(13))));
}

#[test]
fn a_large_cluster_lists_its_worst_jobs_and_folds_those_without_problems() {
    let service = |down: i64| {
        let times = times(&[(0, Wanted(Down)), (down, Wanted(Whole))], 100);
        let service = ServiceReview { times, outages: usize::from(down > 36), ..ServiceReview::default() };
        (JobKey::new("default", format!("web-{down}")), service)
    };
    let period = period(0, 100, &[[0, 100]]);
    let services = (0..40).map(service).collect();
    let review = PeriodReview { clock: CoveredClock::new(&period), period, services, parents: BTreeMap::new() };
    let table = review.service_table(Allowance::new(2, 1)).unwrap();
    assert_eq!(table.rows.iter().map(|[name, ..]| name).collect::<Vec<_>>(), ["web-39", "web-38"]);
    assert!(table.notes.contains("no room for 1 more job."));
    assert_eq!(table.folded.unwrap().shared_row[..3], ["37 jobs without trouble", "at least 64.00%", "up to 36 s"]);
}
