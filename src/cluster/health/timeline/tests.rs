//! Tests the outages and the measures that a timeline derives from its steps.

use super::AllocAvailability::{NotWorking, Unknown, Working};
use super::*;
use crate::fsm::id::Id;

const SECOND: i64 = 1_000_000_000;

/// Each second has one entry.
fn at(second: u32) -> Mark {
    Mark::at(Index(second.into()), (1_000_000 + i64::from(second)) * SECOND)
}

/// Each group has the numbers of its wanted, working and unknown allocations. The groups are called `a` and `b`.
fn step(second: u32, groups: &[[i64; 3]]) -> Step {
    let count = |(name, &[wanted, working, unknown]): (&str, &[i64; 3])| GroupAllocs {
        name: name.into(),
        wanted,
        working,
        unknown,
        running: working,
    };
    Step { at: at(second), groups: ["a", "b"].into_iter().zip(groups).map(count).collect(), ..Step::default() }
}

fn timeline(steps: impl IntoIterator<Item = Step>) -> Timeline {
    let mut timeline = Timeline::default();
    for step in steps {
        timeline.advance(step, &[]);
    }
    timeline
}

/// Returns the timeline of a job that wants one allocation. Each step has its second, and 1 if that allocation works.
fn single(steps: &[(u32, i64)]) -> Timeline {
    timeline(steps.iter().map(|&(second, working)| step(second, &[[1, working, 0]])))
}

fn correction(from: u32, was: AllocAvailability, is: AllocAvailability) -> Correction {
    let loss = (was == Working).then(|| Loss { kind: LossKind::FailedChecks, object: Id::new("x") });
    Correction { group: "a".into(), from: at(from), until: None, was, is, loss }
}

/// Returns the seconds in which the job was down, unknown and degraded between two moments.
fn times(timeline: &Timeline, from: u32, until: u32) -> [i64; 3] {
    let measure = timeline.depth(at(from).index, at(until).index).measure.unwrap().job;
    let StateTimes { down, unknown, degraded } = measure.times_by(at(until)).unwrap();
    [down, unknown, degraded].map(|nanos| nanos / SECOND)
}

/// Returns the lowest count of a group or of the job, and the seconds at that count by the second 1000.
fn lowest(depth: &OutageDepth, group: Option<&str>) -> (i64, i64) {
    let measure = depth.measure.as_ref().unwrap().part(group).unwrap();
    (measure.capacity.working, measure.nanos_by(at(1000)) / SECOND)
}

#[test]
fn a_count_is_no_older_than_the_number_that_the_job_wants() {
    let timeline = timeline([step(10, &[[2, 1, 0]]), step(500, &[[5, 1, 0]])]);
    let measure = timeline.depth(Index(10), Index(500)).measure.unwrap().job;
    assert_eq!(measure.start_of_count(timeline.capacity().unwrap()), Some(at(500)));
}

#[test]
fn a_shortfall_varies_with_the_number_that_the_job_wants() {
    let news = timeline([step(10, &[[2, 1, 0]])]).advance(step(500, &[[3, 1, 0]]), &[]);
    assert!(news.shortfalls.last().unwrap().has_varied);
}

#[test]
fn joined_periods_keep_the_times_of_different_counts_apart() {
    let earlier = timeline([step(10, &[[2, 1, 0]]), step(30, &[[2, 2, 0]])]);
    let later = timeline([step(500, &[[5, 1, 0]])]);
    let joined = earlier.depth(Index(10), Index(30)).and_then(&later.depth(Index(500), Index(500)));
    assert_eq!(lowest(&joined, None), (1, 20));
    assert_eq!(joined.measure.unwrap().job.start_of_count(later.capacity().unwrap()), Some(at(500)));
}

#[test]
fn a_node_that_arrives_after_a_recovery_does_not_move_it() {
    let recovery = Step { probation: SignedDuration::from_secs(30), ..step(20, &[[2, 2, 0]]) };
    let timeline = timeline([step(10, &[[2, 1, 0]]), recovery, step(30, &[[3, 2, 0]]), step(32, &[[3, 3, 0]])]);
    assert_eq!(timeline.outage().unwrap().recovery.unwrap().at, at(20));
}

#[test]
fn only_a_long_first_start_counts_as_downtime() {
    let started_at = |second| {
        let registration = Step { is_registration: true, ..step(1, &[[3, 0, 0]]) };
        lowest(&timeline([registration, step(second, &[[3, 2, 0]])]).depth(Index(1), Index(1000)), None)
    };
    assert_eq!([started_at(10), started_at(201)], [(2, 990), (0, 200)]);
}

#[test]
fn a_job_is_in_the_state_of_its_worst_group() {
    use ServiceState::{Degraded, Down, Whole};
    let cases: [(&[[i64; 3]], _, _); 8] = [
        (&[[2, 2, 0], [0, 0, 0]], Whole, "2 of 2 running"),
        (&[[2, 3, 0], [2, 1, 0]], Degraded, "1 of 2 running in group b"),
        (&[[2, 1, 0], [2, 1, 0]], Degraded, "2 of 4 running"),
        (&[[2, 0, 0], [2, 1, 0]], Down, "0 of 2 running in group a"),
        (&[[2, 0, 0], [2, 0, 0]], Down, "0 of 4 running"),
        (&[[2, 1, 1]], Degraded, "1 of 2 known to work"),
        (&[[2, 0, 1]], ServiceState::Unknown, "0 of 2 known to work"),
        (&[[1, 0, 1], [1, 0, 0]], Down, "0 of 1 running in group b"),
    ];
    for (groups, state, words) in cases {
        let step = step(0, groups);
        assert_eq!(
            (step.state(), &*step.working_count().unwrap().words(crate::cluster::words::Tense::Present)),
            (state, words)
        );
    }
}

#[test]
fn a_group_that_goes_down_while_another_is_short_is_the_worst_moment() {
    let steps = [(0, [2, 2]), (10, [2, 1]), (20, [0, 1]), (50, [2, 1]), (55, [2, 2])];
    let timeline = timeline(steps.map(|(second, [a, b])| step(second, &[[2, a, 0], [2, b, 0]])));
    assert_eq!(times(&timeline, 10, 60), [30, 0, 15]);
    let depth = &timeline.outage().unwrap().depth;
    assert_eq!(depth.fewest.as_ref().unwrap().group.as_deref(), Some("a"));
    assert_eq!(lowest(depth, None), (1, 30));
    assert_eq!([lowest(depth, Some("a")), lowest(depth, Some("b"))], [(0, 30), (1, 45)]);
}

#[test]
fn an_outage_goes_on_until_a_run_outlasts_its_probation() {
    let recovery = Step { probation: SignedDuration::from_secs(15), ..step(20, &[[1, 1, 0]]) };
    let start = |next_loss: Step| {
        let steps = [step(0, &[[1, 1, 0]]), step(10, &[[1, 0, 0]]), recovery.clone(), next_loss];
        timeline(steps).outage().unwrap().since
    };
    assert_eq!(start(step(34, &[[1, 0, 0]])), at(10));
    assert_eq!(start(step(35, &[[1, 0, 0]])), at(35));
    assert_eq!(start(Step { is_repeat: true, ..step(300, &[[1, 0, 0]]) }), at(10));
}

#[test]
fn a_refuted_run_joins_the_outage_before_it() {
    let mut timeline = single(&[(0, 1), (10, 0), (12, 1)]);
    let news = timeline.advance(step(72, &[[1, 0, 1]]), &[correction(12, Working, NotWorking)]);
    assert_eq!((timeline.outage().unwrap().since, times(&timeline, 10, 100)), (at(10), [62, 28, 0]));
    let ended = news.shortfalls.iter().filter_map(|shortfall| Some((shortfall.from, shortfall.until?)));
    assert_eq!(
        (news.corrected_from, ended.collect::<Vec<_>>()),
        (Some(Index(12)), vec![(at(10), at(12)), (at(12), at(72))])
    );
    let group = timeline.current_group_outages().next().unwrap();
    assert_eq!((group.since, group.down_since), (at(10), None));
}

#[test]
fn a_lost_allocation_that_ran_on_makes_its_time_unknown() {
    let mut timeline = single(&[(0, 1), (10, 0), (100, 1)]);
    let ran_on = Correction { until: Some(at(70)), ..correction(10, NotWorking, Unknown) };
    timeline.advance(step(500, &[[1, 1, 0]]), &[ran_on]);
    assert_eq!(times(&timeline, 10, 500), [30, 60, 0]);
    let states = timeline.states_from(timeline.corrected_by(Index(500)).unwrap());
    let expected = [(at(10), ServiceState::Unknown), (at(70), ServiceState::Down), (at(100), ServiceState::Whole)];
    assert_eq!(states, expected.map(|(at, state)| StateSince { at, state }));
}

#[test]
fn a_reader_adds_new_steps_until_the_past_changes() {
    let mut timeline = single(&[(0, 1), (10, 0)]);
    let mut depth = timeline.depth(Index(10), Index(10));
    let seen = timeline.position();
    timeline.advance(step(20, &[[1, 1, 0]]), &[]);
    assert!(timeline.extend_depth(&mut depth, seen));
    assert_eq!(depth.measure.as_ref().unwrap().job.downtime_by(at(99)), 10 * SECOND);
    let seen = timeline.position();
    timeline.advance(step(30, &[[1, 0, 0]]), &[correction(20, Working, NotWorking)]);
    assert!(!timeline.extend_depth(&mut depth, seen));
}

#[test]
fn settled_steps_still_count_but_cannot_be_corrected() {
    let crashes = (1..=1000).map(|second| Step {
        probation: SignedDuration::from_secs(15),
        ..step(second, &[[1, (second % 2).into(), 0]])
    });
    let mut timeline = timeline(crashes);
    assert!(timeline.steps.len() <= MAX_STEPS);
    assert_eq!(times(&timeline, 2, 1000), [499, 0, 0]);
    timeline.settle_before(at(2000));
    timeline.advance(step(2000, &[[1, 1, 0]]), &[correction(2, NotWorking, Unknown)]);
    assert_eq!(times(&timeline, 2, 2000), [499, 1000, 0]);
}

#[test]
fn a_measure_that_reaches_back_to_a_forgotten_outage_is_partial() {
    let mut timeline = single(&[(0, 1), (10, 0), (20, 1), (100, 0), (110, 1), (200, 0)]);
    timeline.settle_before(at(300));
    let is_partial = |from| timeline.depth(Index(from), Index(300)).measure.unwrap().job.is_partial;
    assert!(is_partial(10) && !is_partial(200));
}
