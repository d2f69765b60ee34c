//! There is a test for each row of "What passes" in `docs/ci.md`, and for the rarer cases.
//! The deploy is version 1, in entry 100, at second 0.

use jiff::Timestamp;

use super::GateState::{Failed, Passed, Unknown};

use super::*;
use crate::cluster::health::Mark;
use crate::cluster::health::runs::{RunEnd, RunOutcome};
use crate::cluster::health::traces::{GroupPast, Reschedule};
use crate::doctor::gate::moment::AllocProgress::*;
use crate::doctor::gate::moment::VersionOrigin::{Rollback, Scaling, Update};
use crate::doctor::gate::moment::*;
use crate::doctor::gate::reading::last_series;
use crate::doctor::gate::state::LaterVersion;
use crate::doctor::gate::submission::SubmissionReceipt;
use crate::fsm::id::Id;
use crate::types::Index;

const PASSED: GateState = Passed(GateCaveats {
    is_untried: false,
    is_unfinished: false,
    outdated_allocs: 0,
    has_unread_checks: false,
    has_unknown_nodes: false,
    successor: None,
});
const LIMIT: i64 = 600;

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(1_000_000 + second).unwrap()
}

fn deployment(version: u64, progress: DeploymentProgress, changed: u64) -> DeploymentFacts {
    DeploymentFacts { version, progress, changed: Index(changed) }
}

fn alloc(version: u64, progress: AllocProgress) -> AllocFacts {
    let tasks = vec![TaskFacts { running_since: (progress == Running).then(|| at(0)), ..TaskFacts::default() }];
    AllocFacts { version, placed: Index(101), changed: Index(102), progress, tasks, ..AllocFacts::default() }
}

fn problem(topic: GateTopic, is_error: bool, since: u64) -> GateProblem {
    GateProblem { topic, is_error, since: Index(since) }
}

/// Lets the first task crash at `second`, after a run of `lasted` seconds, and start again five seconds later.
fn crash(job: &mut DeployMoment, second: i64, lasted: i64) {
    let now = job.now;
    let task = &mut job.allocs[0].tasks[0];
    if now >= at(second) {
        let longest_run = SignedDuration::from_secs(lasted);
        task.crashes = Some(TaskCrashes { version: 1, count: 1, last: at(second), longest_run });
        task.interrupted = Some(at(second));
        task.running_since = Some(at(second + 5)).filter(|start| *start <= now);
        job.allocs[0].progress = if now < at(second + 5) { Starting } else { Running };
    }
}

/// Adds the next version, 50 entries after the last, and lets it run.
fn add_version(job: &mut DeployMoment, origin: VersionOrigin) {
    job.version += 1;
    job.job_changed = Index(50 + 50 * job.version);
    job.versions.push(VersionFacts { number: job.version, index: job.job_changed, time: at(0), origin });
    job.allocs = vec![AllocFacts { placed: job.job_changed.next(), ..alloc(job.version, Running) }];
}

fn working_service(second: i64) -> DeployMoment {
    let deployments = vec![deployment(1, DeploymentProgress::Successful, 110)];
    let mut job = DeployMoment { now: at(second), job_created: Index(10), deployments, ..DeployMoment::default() };
    add_version(&mut job, Update);
    job
}

fn clock(second: i64, limit: i64) -> GateClock {
    GateClock { elapsed: SignedDuration::from_secs(second), limit: SignedDuration::from_secs(limit) }
}

/// Asks the gate every second, and returns when and how it ends. `change` gets a service that works, and the second.
fn last_step(
    receipt: Option<SubmissionReceipt>,
    limit: i64,
    change: impl Fn(&mut DeployMoment, i64),
) -> (i64, GateStep) {
    let mut memory = GateMemory::new(receipt);
    for second in 0..limit + 100 {
        let mut moment = working_service(second);
        change(&mut moment, second);
        let step = judge(&moment, memory, clock(second, limit));
        if step.verdict("pay").is_some() {
            return (second, step);
        }
        memory = step.memory;
    }
    panic!("the gate does not end");
}

fn run_within(limit: i64, change: impl Fn(&mut DeployMoment, i64)) -> (i64, GateState) {
    let (second, step) = last_step(None, limit, change);
    (second, step.state)
}

fn verdict(receipt: Option<SubmissionReceipt>, change: impl Fn(&mut DeployMoment, i64)) -> String {
    last_step(receipt, LIMIT, change).1.verdict("pay").unwrap().text
}

fn indexes(job: u64, eval: u64) -> Option<SubmissionReceipt> {
    Some(SubmissionReceipt::Indexes { job: Index(job), eval: Index(eval) })
}

fn run(change: impl Fn(&mut DeployMoment, i64)) -> (i64, GateState) {
    run_within(LIMIT, change)
}

/// Returns how the gate ends if the job is changed until second 100.
fn run_changed_at_first(change: impl Fn(&mut DeployMoment)) -> (i64, GateState) {
    run(|job, second| {
        if second < 100 {
            change(job);
        }
    })
}

fn out_of_time(wait: GateWait) -> (i64, GateState) {
    (LIMIT, Failed(GateFailure::OutOfTime(wait)))
}

#[test]
fn a_service_waits_for_its_deployment_its_rolling_update_and_every_task() {
    let changes: [fn(&mut DeployMoment); 5] = [
        |job| job.deployments[0].progress = DeploymentProgress::Running,
        |job| job.scheduling = SchedulingProgress::Pending,
        |job| job.allocs.push(alloc(1, Starting)),
        |job| job.allocs.push(alloc(1, AwaitingReplacement)),
        |job| job.allocs.push(alloc(0, Stopping)),
    ];
    for change in changes {
        assert_eq!(run_changed_at_first(change), (130, PASSED));
    }
    assert_eq!(run(|_, _| {}), (30, PASSED));
}

#[test]
fn a_deployment_that_fails_or_is_rolled_back_fails_at_once() {
    for progress in [DeploymentProgress::Failed, DeploymentProgress::RolledBack] {
        let ended = run(|job, second| match second {
            ..20 => job.deployments[0].progress = DeploymentProgress::Running,
            _ => job.deployments[0].progress = progress,
        });
        assert_eq!(ended, (20, Failed(GateFailure::Deployment { version: 1, progress })));
    }
    let replaced = run(|job, second| job.job_created = Index(if second < 9 { 10 } else { 200 }));
    assert_eq!(replaced, (9, Failed(GateFailure::Replaced)));
}

#[test]
fn the_good_file_passes_after_a_rollback() {
    let again = run(|job, _| {
        job.deployments =
            vec![deployment(0, DeploymentProgress::RolledBack, 80), deployment(1, DeploymentProgress::Successful, 90)];
        job.problems.push(problem(GateTopic::Allocations, true, 80));
    });
    assert_eq!(again, (30, PASSED));
}

fn retry(change: impl Fn(&mut DeployMoment, i64)) -> (i64, GateState) {
    run(|job, second| {
        job.deployments = vec![deployment(1, DeploymentProgress::Failed, 90)];
        change(job, second);
    })
}

#[test]
fn a_retry_passes_only_if_every_allocation_runs_that_version() {
    assert_eq!(retry(|_, _| {}), (30, PASSED));
    let changes: [fn(&mut DeployMoment); 3] =
        [|job| job.allocs.push(alloc(0, Running)), |job| job.has_manual_health = true, |job| job.lacks_allocs = true];
    for change in changes {
        assert_eq!(retry(|job, _| change(job)), (1, Failed(GateFailure::NotResumed)));
    }
}

#[test]
fn a_retry_needs_the_results_of_its_checks() {
    let with = |checks| retry(|job, _| (job.allocs[0].checks, job.allocs[0].was_healthy) = (checks, true));
    assert_eq!(with(CheckFacts::Failing), out_of_time(GateWait::Checks));
    assert_eq!(with(CheckFacts::Unreadable), (30, Failed(GateFailure::UncheckedRetry)));
    assert_eq!(with(CheckFacts::Unread), (LIMIT, Failed(GateFailure::UncheckedRetry)));
}

#[test]
fn a_task_that_crashes_must_run_three_times_as_long_as_before() {
    assert_eq!(run(|job, _| crash(job, 20, 20)), (25 + 60 + 30, PASSED));
    assert_eq!(run(|job, _| crash(job, 10, 9999)), (15 + 30 + 30, PASSED), "only the time since the deploy counts");
    assert_eq!(run(|job, second| crash(job, second.max(25) / 25 * 25, 20)), out_of_time(GateWait::Recovery));
}

#[test]
fn a_crash_still_counts_in_a_new_allocation() {
    let replaced = run(|job, second| match second {
        ..25 => crash(job, 20, 20),
        _ => (job.allocs[0].placed, job.allocs[0].tasks[0].running_since) = (Index(120), Some(at(25))),
    });
    assert_eq!(replaced, (25 + 60 + 30, PASSED));
}

#[test]
fn only_a_single_crash_after_two_minutes_needs_no_longer_run() {
    let with_crashes = |crashes: &[[i64; 2]]| {
        run_within(900, |job, second| {
            job.scheduling = if second < 200 { SchedulingProgress::Pending } else { SchedulingProgress::Done };
            for [time, lasted] in crashes {
                crash(job, *time, *lasted);
            }
        })
    };
    assert_eq!(with_crashes(&[[200, 200]]), (205 + 30, PASSED));
    assert_eq!(with_crashes(&[[200, 100]]), (205 + 300 + 30, PASSED));
    assert_eq!(with_crashes(&[[5, 5], [200, 190]]), (205 + 570 + 30, PASSED));
}

#[test]
fn a_crash_before_the_deploy_lengthens_the_watch_but_cannot_fail_it() {
    assert_eq!(run(|job, _| crash(job, -17, 217)), (205 + 30, PASSED));
    assert_eq!(run_within(60, |job, _| crash(job, -17, 217)), (30, PASSED));
    let of_older_version = run(|job, _| {
        crash(job, 0, 20);
        if let Some(crashes) = &mut job.allocs[0].tasks[0].crashes {
            crashes.version = 0;
        }
    });
    assert_eq!(of_older_version, (5 + 30, PASSED));
}

#[test]
fn an_allocation_that_nomad_will_not_replace_fails_before_the_time_limit() {
    let during_deployment = run(|job, _| {
        job.deployments[0].progress = DeploymentProgress::Running;
        job.allocs.push(alloc(1, GivenUp));
    });
    assert_eq!(during_deployment, (1, Failed(GateFailure::GivenUp)));
    let for_one_moment = run(|job, second| job.allocs.extend((second == 5).then(|| alloc(1, GivenUp))));
    assert_eq!(for_one_moment, (6 + 30, PASSED));
    let long_ago = run(|job, _| job.allocs.push(AllocFacts { changed: Index(50), ..alloc(1, GivenUp) }));
    assert_eq!(long_ago, (30, PASSED));
}

#[test]
fn what_needs_a_person_is_named_and_fails_at_the_time_limit() {
    type Change = fn(&mut DeployMoment);
    let cases: [(Change, GateWait); 4] = [
        (|job| job.deployments[0].progress = DeploymentProgress::AwaitingPromotion, GateWait::Promotion),
        (|job| job.deployments[0].progress = DeploymentProgress::Paused, GateWait::Resumption),
        (|job| job.scheduling = SchedulingProgress::Blocked, GateWait::Room),
        (|job| job.allocs[0].progress = AwaitingTemplate, GateWait::Template),
    ];
    for (change, wait) in cases {
        assert_eq!(run_changed_at_first(change), (130, PASSED));
        let stuck = run(|job, _| {
            job.deployments[0].progress = DeploymentProgress::Running;
            change(job);
        });
        assert_eq!(stuck, out_of_time(wait));
    }
}

#[test]
fn an_older_version_may_stay_on_a_node_unless_the_new_one_runs_nowhere() {
    let caveats = GateCaveats { outdated_allocs: 1, ..GateCaveats::default() };
    assert_eq!(run(|job, _| job.allocs.push(alloc(0, Running))), (30, Passed(caveats)));
    assert_eq!(run(|job, _| job.allocs = vec![alloc(0, Running)]), (30, Failed(GateFailure::RunsNowhere)));
    assert_eq!(run(|job, _| job.allocs.clear()), (30, Failed(GateFailure::RunsNowhere)));
}

#[test]
fn a_batch_job_is_awaited_until_its_end_or_the_time_limit() {
    let ending =
        |end, shape| run(|job, second| job.shape = if second < end { JobShape::UnfinishedBatch } else { shape });
    assert_eq!(ending(8, JobShape::SucceededBatch), (8, PASSED));
    assert_eq!(ending(8, JobShape::FailedBatch), (9, Failed(GateFailure::Batch)));
    assert_eq!(ending(50, JobShape::FailedBatch), (51, Failed(GateFailure::Batch)));
    let unfinished = GateCaveats { is_unfinished: true, ..GateCaveats::default() };
    assert_eq!(ending(LIMIT + 1, JobShape::FailedBatch), (LIMIT, Passed(unfinished)));
    let retried = run(|job, _| {
        job.shape = JobShape::UnfinishedBatch;
        crash(job, 400, 400);
    });
    assert_eq!(retried, out_of_time(GateWait::EndOfBatch));
}

#[test]
fn a_parent_fails_only_for_the_runs_of_its_new_version() {
    let with = |is_untried, topic| {
        run(|job, _| {
            job.shape = JobShape::Parent { is_untried };
            job.allocs = Vec::new();
            job.deployments = Vec::new();
            job.problems.push(problem(topic, false, 50));
        })
    };
    let untried = GateCaveats { is_untried: true, ..GateCaveats::default() };
    assert_eq!(with(true, GateTopic::OlderRuns), (30, Passed(untried)));
    assert_eq!(with(false, GateTopic::FailedRuns), (1, Failed(GateFailure::Runs)));
    assert_eq!(with(true, GateTopic::Allocations), out_of_time(GateWait::EndOfProblem));
}

#[test]
fn a_job_that_runs_nothing_fails() {
    assert_eq!(run(|job, _| job.shape = JobShape::Stopped), (0, Failed(GateFailure::Stopped)));
    assert_eq!(run(|job, _| job.shape = JobShape::WithoutCount), (0, Failed(GateFailure::WithoutCount)));
}

#[test]
fn a_check_that_fails_or_is_pending_counts_after_a_successful_deployment() {
    for checks in [CheckFacts::Failing, CheckFacts::Pending] {
        assert_eq!(run(|job, _| job.allocs[0].checks = checks), out_of_time(GateWait::Checks));
    }
    let once =
        run(|job, second| job.allocs[0].checks = if second == 20 { CheckFacts::Failing } else { CheckFacts::Fine });
    assert_eq!(once, (21 + 30, PASSED));
}

#[test]
fn a_check_that_has_failed_since_the_deployment_counts_until_it_is_seen_to_pass() {
    let going_silent = |progress| {
        run(|job, second| match second {
            ..8 => (job.allocs[0].checks, job.deployments[0].progress) = (CheckFacts::Failing, progress),
            _ => job.allocs[0].checks = CheckFacts::Unread,
        })
    };
    assert_eq!(going_silent(DeploymentProgress::Successful), out_of_time(GateWait::Checks));
    assert!(matches!(going_silent(DeploymentProgress::Running), (38, Passed(_))));
}

#[test]
fn a_newer_version_fails_a_deploy_that_did_not_work_yet() {
    let replaced = |checks| {
        run(|job, second| match second {
            ..8 => job.allocs[0].checks = checks,
            _ => add_version(job, Update),
        })
    };
    assert_eq!(replaced(CheckFacts::Failing), (8, Failed(GateFailure::Superseded(2))));
    assert_eq!(
        replaced(CheckFacts::Fine),
        (38, Passed(GateCaveats { successor: Some(LaterVersion::Updated(2)), ..GateCaveats::default() }))
    );
}

#[test]
fn only_a_successful_deployment_stands_in_for_checks_that_cannot_be_read() {
    let vouched = Passed(GateCaveats { has_unread_checks: true, ..GateCaveats::default() });
    assert_eq!(run(|job, _| job.allocs[0].checks = CheckFacts::Unread), (30, vouched));
    let without_deployment = |checks, was_healthy| {
        run(|job, _| {
            (job.deployments, job.allocs[0].checks, job.allocs[0].was_healthy) = (Vec::new(), checks, was_healthy);
        })
    };
    assert_eq!(without_deployment(CheckFacts::Unreadable, true), (30, vouched));
    assert_eq!(without_deployment(CheckFacts::Unreadable, false), (30, Unknown(CheckFacts::Unreadable)));
    assert_eq!(without_deployment(CheckFacts::Unread, false), (LIMIT, Unknown(CheckFacts::Unread)));
}

#[test]
fn an_exit_by_design_does_not_begin_the_watch_again() {
    let worker = |job: &mut DeployMoment, second: i64, checks| {
        job.allocs[0].tasks[0].running_since = Some(at(second / 5 * 5));
        (job.allocs[0].progress, job.allocs[0].checks) =
            if second % 5 == 0 { (BetweenRuns, CheckFacts::Failing) } else { (Running, checks) };
    };
    assert_eq!(run(|job, second| worker(job, second, CheckFacts::Fine)), (30, PASSED));
    assert_eq!(run(|job, second| worker(job, second, CheckFacts::Failing)).0, LIMIT + 1);
    assert_eq!(run(|job, _| job.allocs[0].progress = BetweenRuns), (30, PASSED));
    let passed_only_in_deployment = run(|job, second| match second {
        0 => job.deployments[0].progress = DeploymentProgress::Running,
        _ => worker(job, 0, CheckFacts::Fine),
    });
    assert_eq!(passed_only_in_deployment, out_of_time(GateWait::Checks));
    assert_eq!(run(|job, _| worker(job, 0, CheckFacts::Fine)), out_of_time(GateWait::Checks));
}

#[test]
fn any_other_restart_or_a_placement_begins_the_watch_again() {
    let restart = |job: &mut DeployMoment, second| job.allocs[0].tasks[0].interrupted = Some(at(second));
    assert_eq!(run(|job, second| restart(job, if second < 20 { -99 } else { 20 })), (50, PASSED));
    assert_eq!(run(|job, second| job.allocs[0].placed = Index(if second < 20 { 101 } else { 150 })), (50, PASSED));
    assert_eq!(run(|job, second| restart(job, second / 25 * 25)), (LIMIT, Failed(GateFailure::Unsteady)));
}

#[test]
fn a_job_that_works_at_the_time_limit_is_still_watched() {
    assert_eq!(run_within(5, |_, _| {}), (30, PASSED));
    let crashing = run_within(5, |job, _| crash(job, 20, 20));
    assert_eq!(crashing, (20, Failed(GateFailure::OutOfTime(GateWait::Recovery))));
}

#[test]
fn a_shortfall_always_counts_and_another_error_only_if_it_is_new() {
    let with = |problem: GateProblem| run(|job, _| job.problems.push(problem));
    for counting in [problem(GateTopic::Shortfall, false, 50), problem(GateTopic::Other, true, 100)] {
        assert_eq!(with(counting), out_of_time(GateWait::EndOfProblem));
    }
    let harmless = [
        problem(GateTopic::Other, true, 99),
        problem(GateTopic::Other, false, 105),
        problem(GateTopic::Allocations, true, 105),
    ];
    for harmless in harmless {
        assert_eq!(with(harmless), (30, PASSED));
    }
    assert_eq!(run(|job, _| job.lacks_allocs = true), out_of_time(GateWait::Allocations));
}

#[test]
fn a_rollback_fails_without_its_deployment_until_somebody_submits_the_job() {
    let rolled_back = |job: &mut DeployMoment, _| {
        job.deployments.clear();
        add_version(job, Rollback);
    };
    let resubmitted = |job: &mut DeployMoment, second| {
        rolled_back(job, second);
        job.requests.push(RequestFacts { eval: Id::new("again"), index: Index(170), time: at(0) });
    };
    for text in [verdict(None, rolled_back), verdict(indexes(100, 100), resubmitted)] {
        assert_eq!(text, "The deploy of pay fails with version 1: its deployment failed, and Nomad rolled it back.");
    }
    let eval = Some(SubmissionReceipt::Eval(Id::new("again")));
    for text in [verdict(None, resubmitted), verdict(eval, resubmitted), verdict(indexes(150, 170), rolled_back)] {
        assert_eq!(text, "The deploy of pay passes with version 2.");
    }
}

#[test]
fn a_named_submission_outlasts_a_scaling_but_no_other_version() {
    for start in [0, 20] {
        let followed_by = |origin| {
            verdict(indexes(100, 100), |job, second| {
                if second >= start {
                    job.deployments[0].progress = DeploymentProgress::Cancelled;
                    add_version(job, origin);
                }
            })
        };
        assert!(followed_by(Update).contains("fails with version 1: version 2 replaced it"));
        assert!(followed_by(Scaling).contains("passes with version 1, but version 2 runs now"));
    }
    // The other version came between the comparison of an unchanged file and its evaluation.
    assert!(verdict(indexes(110, 151), |job, _| add_version(job, Update)).contains("version 2 replaced it"));
}

#[test]
fn a_submission_that_fits_no_version_fails() {
    for receipt in [indexes(99, 99), indexes(900, 900), Some(SubmissionReceipt::Eval(Id::new("collected")))] {
        assert_eq!(last_step(receipt, LIMIT, |_, _| {}).1.state, Failed(GateFailure::UnknownSubmission));
    }
}

#[test]
fn a_failing_check_is_named_at_once_and_after_the_rollback_unless_it_has_passed() {
    let failing = |job: &mut DeployMoment| {
        job.deployments[0].progress = DeploymentProgress::Running;
        job.allocs[0].checks = CheckFacts::Failing;
        job.allocs[0].unsound_check = Some(CheckSymptom { present: "ready fails".into(), past: "ready failed".into() });
    };
    let mut job = working_service(0);
    failing(&mut job);
    let line = judge(&job, GateMemory::default(), clock(0, LIMIT)).progress("pay").unwrap();
    assert_eq!(line, "pay waits for the end of its deployment; ready fails");
    let failing_until = |end| {
        verdict(None, |job, second| match second {
            20.. => add_version(job, Rollback),
            _ if second < end => failing(job),
            _ => {}
        })
    };
    assert!(failing_until(20).ends_with("rolled it back; ready failed."));
    assert!(failing_until(10).ends_with("rolled it back."));
}

#[test]
fn a_crash_just_before_the_diagnosis_withdraws_the_pass() {
    let (_, passed) = last_step(None, LIMIT, |_, _| {});
    let mut job = working_service(31);
    assert_eq!(passed.judged_again(&job, clock(30, LIMIT)).unwrap().state, PASSED);
    crash(&mut job, 31, 31);
    assert_eq!(passed.judged_again(&job, clock(30, LIMIT)).unwrap().state, GateState::Waiting(GateWait::Recovery));
    let failed = passed.judged_again(&job, clock(30, 0)).unwrap();
    assert!(failed.judged_again(&working_service(200), clock(30, 0)).is_none());
}

#[test]
fn a_pass_stands_if_the_diagnosis_only_lacks_the_results_of_checks() {
    let (_, passed) = last_step(None, LIMIT, |job, _| job.deployments.clear());
    assert_eq!(passed.state, PASSED);
    for checks in [CheckFacts::Unread, CheckFacts::Unreadable] {
        let mut job = working_service(31);
        job.deployments.clear();
        job.allocs[0].checks = checks;
        assert!(passed.judged_again(&job, clock(30, LIMIT)).is_none(), "{checks:?}");
    }
}

#[test]
fn no_deployment_stands_in_for_a_check_that_consul_does_not_list() {
    assert_eq!(run(|job, _| job.allocs[0].checks = CheckFacts::Unlisted), (LIMIT, Unknown(CheckFacts::Unlisted)));
    assert_eq!(run_changed_at_first(|job| job.allocs[0].checks = CheckFacts::Unlisted), (100, PASSED));
}

#[test]
fn a_failed_read_does_not_excuse_a_check_that_consul_does_not_list() {
    let checks = |second| if second == 100 { CheckFacts::Unread } else { CheckFacts::Unlisted };
    assert_eq!(run(|job, second| job.allocs[0].checks = checks(second)), (LIMIT, Unknown(CheckFacts::Unlisted)));
}

#[test]
fn a_batch_job_that_is_replaced_before_its_end_fails() {
    let outcome = run(|job, second| {
        job.shape = JobShape::UnfinishedBatch;
        if second >= 50 {
            add_version(job, Update);
        }
    });
    assert_eq!(outcome, (50, Failed(GateFailure::Superseded(2))));
}

#[test]
fn the_receipt_of_another_job_fails() {
    let receipt = SubmissionReceipt::Indexes { job: Index(105), eval: Index(105) };
    let (_, step) = last_step(Some(receipt), LIMIT, |job, _| job.job_changed = Index(110));
    assert_eq!(step.state, Failed(GateFailure::UnknownSubmission));
}

fn group(past: GroupPast, earlier_failures: i64) -> Vec<GroupFacts> {
    vec![GroupFacts { name: "app".to_owned(), past, earlier_failures }]
}

/// Lets collected allocations fail at these seconds. Each is replaced five seconds later.
fn collect_crashes(job: &mut DeployMoment, seconds: &[i64]) {
    let nanos = |second| at(second).as_nanosecond() as i64;
    let reschedule =
        |second: &i64| Reschedule { previous: Id::default(), failed: nanos(*second), replaced: nanos(second + 5) };
    let reschedules: Vec<_> = seconds.iter().map(reschedule).collect();
    job.now += SignedDuration::from_secs(110);
    job.allocs[0].tasks[0].collected_crashes = last_series(&reschedules, 1, at(0));
    job.allocs[0].tasks[0].running_since = Some(at(110));
}

#[test]
fn a_crash_still_counts_after_its_allocation_is_collected() {
    assert_eq!(run(|job, _| collect_crashes(job, &[50, 105])), (150 + 30, PASSED));
    let in_a_hurry = |seconds| run_within(45, |job, _| collect_crashes(job, seconds));
    assert_eq!(in_a_hurry(&[50, 105]), (45, Failed(GateFailure::OutOfTime(GateWait::Recovery))));
    assert_eq!(in_a_hurry(&[105]), (45, GateState::Ambiguous));
    assert_eq!(in_a_hurry(&[-60, -2]), (30, PASSED), "these are failures of an older version");
}

#[test]
fn a_collected_failure_fails_a_batch_job_whose_other_allocations_succeed() {
    let end = RunEnd::new(RunOutcome::Failed(None), Mark::default(), Id::default());
    for shape in [JobShape::UnfinishedBatch, JobShape::SucceededBatch] {
        let ended = run(|job, _| {
            job.shape = shape;
            job.groups = group(GroupPast::Failed(Box::new(end.clone())), 1);
        });
        assert_eq!(ended, (1, Failed(GateFailure::GivenUp)));
    }
    assert_eq!(run(|job, _| job.shape = JobShape::CollectedBatch), (0, GateState::Ambiguous));
}

#[test]
fn each_group_must_run_the_new_version() {
    let ended = run(|job, _| job.groups = group(GroupPast::NotDeployed, 0));
    assert_eq!(ended, (30, Failed(GateFailure::GroupNotDeployed)));
}

#[test]
fn only_a_retry_passes_after_its_failed_deployment_is_collected() {
    let collect = |job: &mut DeployMoment| {
        job.deployments.clear();
        job.groups = group(GroupPast::FailedDeployment, 0);
    };
    assert_eq!(run(|job, _| collect(job)), (30, GateState::Ambiguous));
    assert_eq!(last_step(indexes(100, 120), LIMIT, |job, _| collect(job)).1.state, PASSED);
    let half_deployed = run(|job, _| {
        collect(job);
        job.allocs.push(alloc(0, Running));
    });
    assert_eq!(
        half_deployed,
        (30, Failed(GateFailure::Deployment { version: 1, progress: DeploymentProgress::Failed }))
    );
}

#[test]
fn a_failure_in_the_totals_counts_unless_it_is_known_to_be_older_than_the_deploy() {
    let starting_at = |start, groups: fn(i64) -> Vec<GroupFacts>| {
        run(|job, second| {
            job.now = at(start + second);
            job.requests = vec![RequestFacts { eval: Id::default(), index: Index(100), time: at(0) }];
            job.groups = groups(second);
        })
    };
    assert_eq!(starting_at(60, |_| group(GroupPast::Ambiguous, 2)), (30, GateState::Ambiguous));
    assert_eq!(starting_at(1, |_| group(GroupPast::Ambiguous, 2)), (30, PASSED));
    assert_eq!(starting_at(1, |second| group(GroupPast::Ambiguous, 2 + second / 20)), (30, GateState::Ambiguous));
    let collected_later = |second| group(if second < 10 { GroupPast::Shown } else { GroupPast::Ambiguous }, 2);
    assert_eq!(starting_at(60, collected_later), (30, PASSED));
}

#[test]
fn a_client_that_stops_answering_is_awaited() {
    let silent_during = |seconds: std::ops::Range<i64>| {
        run(|job, second| {
            if seconds.contains(&second) {
                job.allocs[0].checks = CheckFacts::Unread;
                job.allocs[0].is_client_silent = true;
            }
        })
    };
    assert_eq!(silent_during(20..50), (50, PASSED));
    assert_eq!(silent_during(20..9999), (LIMIT, Unknown(CheckFacts::Unread)));
}
