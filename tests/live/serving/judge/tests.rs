use super::*;
use crate::doctor_json::{Ending, Moment};
use crate::serving::record::{Allocation, Event, JobRecord, Reply, Sample, Status, Tick};
use crate::serving::situation::{Check, CheckRestart, Fault, Group, Provider, Situation};

const UP: Sample = Sample(Status::Running, Reply::Ok);
const FAILING: Sample = Sample(Status::Running, Reply::Unavailable);
const DEAD: Sample = Sample(Status::Running, Reply::Silence);
const STOPPED: Sample = Sample(Status::Inactive, Reply::Silence);

const CHECK: Check = Check { provider: Provider::Nomad, restart: None };
const CHECK_RESTART: Check = Check { restart: Some(CheckRestart { grace_seconds: 20, reschedules: false }), ..CHECK };

/// A job with one allocation, whose task starts at second 0. There is one tick for each second.
struct Story {
    job: JobRecord,
    ticks: Vec<Tick>,
}

impl Story {
    /// Each phase has a length in seconds.
    fn new(fault: Fault, check: Option<Check>, phases: &[(usize, Sample)]) -> Self {
        let groups = vec![Group { name: "web".into(), count: 1, is_faulty: true }];
        let situation = Situation { groups, check, fault, ..Situation::draw_all(1).remove(0) };
        let samples: Vec<Sample> = phases.iter().flat_map(|(seconds, sample)| vec![*sample; *seconds]).collect();
        let tick = |second: usize| Tick { from: second as i64 * SECOND, to: second as i64 * SECOND, index: 0 };
        let ticks = (0..samples.len()).map(tick).collect();
        let allocations = vec![Allocation { group: "web".into(), samples, ..Allocation::default() }];
        Story { job: JobRecord { situation, allocations }, ticks }.with(0, "Started", "")
    }

    fn with(mut self, second: usize, kind: &str, message: &str) -> Self {
        let event = Event { kind: kind.into(), message: message.into(), time: second as i64 * SECOND, tick: second };
        self.job.allocations[0].events.push(event);
        self
    }

    fn rules_broken_by(&self, second: usize, problem: Problem) -> Vec<Rule> {
        let found = judge_problems(&Truth::of(&self.job, &self.ticks[..=second]), &[&problem]);
        found.iter().map(|contradiction| contradiction.rule).collect()
    }

    fn refutes(&self, summary: &str, since: i64) -> bool {
        let answer = Answer { summary: summary.into(), healthy_since: Some(moment(since)), ..Answer::default() };
        judge_summary(&Truth::of(&self.job, &self.ticks), &answer).is_some()
    }
}

fn moment(second: i64) -> Moment {
    Moment { time: Some(Timestamp::from_second(second).unwrap()), ..Moment::default() }
}

fn outage(down_seconds: i64, unknown_seconds: i64) -> Problem {
    Problem { outage: true, availability: Some(Availability { down_seconds, unknown_seconds }), ..Problem::default() }
}

fn recovery(second: i64, down: i64) -> Problem {
    let mut problem = outage(down, 0);
    problem.lead.until = Some(moment(second));
    problem.ending = Some(Ending { recovered: true, act: None });
    problem
}

/// The service fails at second 40. Its check stops it at second 46, and it starts again at second 50.
fn restarted_by_check(then: &[(usize, Sample)]) -> Story {
    let phases = [&[(40, UP), (6, FAILING), (4, STOPPED)], then].concat();
    let story = Story::new(Fault::LaterFailure, Some(CHECK_RESTART), &phases);
    story.with(46, "Restart Signaled", "check \"ready\" unhealthy").with(50, "Started", "")
}

#[test]
fn job_that_fails_its_checks_without_trace_is_not_healthy() {
    let phases = [(20, UP), (20, FAILING), (20, UP)];
    let story = Story::new(Fault::LaterFailure, Some(CHECK), &phases);
    assert!(story.refutes("web has been healthy since", 0));
    assert!(!story.refutes("web has been healthy since", 40));
    assert!(!story.refutes("web has been running since", 0));
    assert_eq!(story.rules_broken_by(59, outage(0, 0)), []);
    assert!(!Story::new(Fault::LaterFailure, None, &phases).refutes("web has been healthy since", 0));
}

#[test]
fn start_that_fails_the_same_check_is_no_recovery() {
    let story = restarted_by_check(&[(2, DEAD), (20, FAILING)]);
    assert_eq!(story.rules_broken_by(71, recovery(50, 4)), [Rule::FalseRecovery, Rule::MissedDowntime]);
    assert_eq!(story.rules_broken_by(71, outage(25, 0)), []);
}

#[test]
fn start_that_outlasts_the_check_ends_the_outage() {
    let story = restarted_by_check(&[(10, FAILING), (50, UP)]);
    assert_eq!(story.rules_broken_by(70, outage(24, 0)), []);
    assert_eq!(story.rules_broken_by(109, recovery(50, 4)), []);
    assert_eq!(story.rules_broken_by(109, outage(63, 0)), [Rule::InventedDowntime]);
}

#[test]
fn missed_deadline_reveals_the_past() {
    let story = Story::new(Fault::SlowStart, Some(CHECK), &[(1, UP), (30, FAILING), (40, UP)]);
    let story = story.with(20, "Alloc Unhealthy", "not healthy by the deadline");
    assert_eq!(story.rules_broken_by(19, outage(0, 0)), []);
    assert_eq!(story.rules_broken_by(20, outage(0, 0)), [Rule::MissedDowntime]);
    assert_eq!(story.rules_broken_by(70, outage(20, 50)), []);
    assert_eq!(story.rules_broken_by(70, outage(70, 0)), [Rule::InventedDowntime]);
}

#[test]
fn lost_allocation_that_served_may_count_as_down_until_its_client_reports() {
    let phases = [(20, UP), (40, Sample(Status::Lost, Reply::Ok)), (1, STOPPED)];
    let story = Story::new(Fault::SuspendedClient, None, &phases).with(60, "Terminated", "");
    assert_eq!(story.rules_broken_by(59, outage(39, 0)), []);
    assert_eq!(story.rules_broken_by(60, outage(40, 0)), [Rule::InventedDowntime]);
    assert_eq!(story.rules_broken_by(60, outage(0, 40)), []);
}

#[test]
fn downtime_may_begin_with_the_kill_or_with_the_missed_heartbeat() {
    let story =
        Story::new(Fault::KilledClient, None, &[(20, UP), (20, DEAD), (31, Sample(Status::Lost, Reply::Silence))]);
    assert_eq!(story.rules_broken_by(70, outage(26, 0)), [Rule::MissedDowntime]);
    assert_eq!(story.rules_broken_by(70, outage(30, 0)), []);
    assert_eq!(story.rules_broken_by(70, outage(50, 0)), []);
    assert_eq!(story.rules_broken_by(70, outage(55, 0)), [Rule::InventedDowntime]);
}

#[test]
fn short_outage_need_not_be_listed() {
    let story = Story::new(Fault::BadDeploy, None, &[(20, UP), (9, STOPPED), (20, UP)]);
    assert_eq!(story.rules_broken_by(48, outage(0, 0)), []);
}
