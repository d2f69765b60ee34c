use super::*;
use crate::types::Index;

fn at(second: i64) -> Mark {
    Mark::at(Index(1), (1_000_000 + second) * 1_000_000_000)
}

fn due(second: i64) -> Urgency {
    Urgency::At(at(second).time.unwrap())
}

fn crashes(count: usize, seconds_between: i64) -> SymptomEffect {
    SymptomEffect::Failures { since: at(0), count, longest_run: SignedDuration::from_secs(seconds_between) }
}

#[test]
fn only_a_planned_shortfall_may_wait_for_nodes() {
    let unplaced = SymptomEffect::Unplaced { since: at(0) };
    assert_eq!(urgency(unplaced, &MeasuredHarm::default()), due(300));
    assert_eq!(urgency(unplaced, &MeasuredHarm { down_since: Some(at(0)), ..MeasuredHarm::default() }), due(90));
    assert_eq!(urgency(unplaced, &MeasuredHarm { has_unplanned_loss: true, ..MeasuredHarm::default() }), Urgency::Now);
    assert_eq!(urgency(unplaced, &MeasuredHarm { has_never_worked: true, ..MeasuredHarm::default() }), Urgency::Now);
}

#[test]
fn lasting_harm_is_an_error_whatever_the_symptom() {
    let short = MeasuredHarm { short_since: Some(at(0)), ..MeasuredHarm::default() };
    let down = MeasuredHarm { all_down_since: Some(at(10)), ..short };
    for effect in [
        SymptomEffect::Nothing,
        SymptomEffect::delay(at(100)),
        SymptomEffect::Unplaced { since: at(100) },
        crashes(1, 0),
    ] {
        assert_eq!(urgency(effect, &short), due(300), "{effect:?}");
        assert_eq!(urgency(effect, &down), due(40), "{effect:?}");
    }
}

#[test]
fn crashes_are_an_error_if_they_are_quick_or_many() {
    let whole = &MeasuredHarm::default();
    assert_eq!(urgency(crashes(2, 200), whole), Urgency::Never);
    assert_eq!(urgency(crashes(2, 5), whole), Urgency::Now);
    assert_eq!(urgency(crashes(3, 1500), whole), Urgency::Now);
}

#[test]
fn one_run_is_no_error_while_others_succeed() {
    let progress = RunProgress { last_success: at(1000), longest_run: SignedDuration::from_secs(400) };
    let harm = &MeasuredHarm { other_runs: Some(progress), ..MeasuredHarm::default() };
    assert_eq!(urgency(crashes(4, 1), harm), due(1800));
    assert_eq!(urgency(SymptomEffect::Queued { since: at(2000) }, harm), due(2800));
}

#[test]
fn a_failed_launch_waits_only_for_a_launch_that_comes_soon() {
    let failed = |count, hours| SymptomEffect::FailedLaunches {
        since: at(0),
        count,
        next_launch: Some(SignedDuration::from_hours(hours)),
    };
    assert_eq!(urgency(failed(1, 1), &MeasuredHarm::default()), Urgency::Never);
    assert_eq!(urgency(failed(1, 24), &MeasuredHarm::default()), due(300));
    assert_eq!(urgency(failed(2, 1), &MeasuredHarm::default()), Urgency::Now);
}

#[test]
fn failed_dispatches_must_be_unlikely_and_outnumber_the_running_ones() {
    let failed = |running, chance: f64| SymptomEffect::FailedDispatches {
        since: at(0),
        count: 8,
        running,
        chance,
        is_usual: chance > 0.001,
    };
    assert_eq!(urgency(failed(0, 0.01), &MeasuredHarm::default()), Urgency::Never);
    assert_eq!(urgency(failed(0, 0.0001), &MeasuredHarm::default()), due(300));
    assert_eq!(urgency(failed(0, 0.000_001), &MeasuredHarm::default()), Urgency::Now);
    assert_eq!(urgency(failed(40, 0.000_001), &MeasuredHarm::default()), Urgency::Never);
}

#[test]
fn a_group_of_unknown_health_is_an_error_after_five_minutes() {
    let unknown = MeasuredHarm { unknown_since: Some(at(0)), ..MeasuredHarm::default() };
    assert_eq!(urgency(SymptomEffect::Nothing, &unknown), due(300));
    let without_replacement = MeasuredHarm { has_unplanned_loss: true, ..unknown };
    assert_eq!(urgency(SymptomEffect::Unplaced { since: at(0) }, &without_replacement), Urgency::Now);
}

#[test]
fn a_service_may_yield_to_a_batch_job_for_an_hour() {
    let short = MeasuredHarm { has_unplanned_loss: true, short_since: Some(at(0)), ..MeasuredHarm::default() };
    let down = MeasuredHarm { down_since: Some(at(0)), all_down_since: Some(at(0)), ..short };
    for (harm, yielding, expected) in [
        (short, Yielding::Now, Urgency::Never),
        (down, Yielding::Now, due(3600)),
        (down, Yielding::Until(at(1000)), due(1300)),
    ] {
        let harm = MeasuredHarm { yielding: Some(yielding), ..harm };
        assert_eq!(urgency(SymptomEffect::Unplaced { since: at(0) }, &harm), expected, "{yielding:?}");
        assert_eq!(urgency(SymptomEffect::Stuck, &harm), Urgency::Now);
    }
}

#[test]
fn two_slow_crashes_are_an_error_in_most_allocations() {
    let everywhere = MeasuredHarm { fails_in_most_allocs: true, ..MeasuredHarm::default() };
    assert_eq!(urgency(crashes(2, 200), &everywhere), Urgency::Now);
}

#[test]
fn a_page_lasts_until_a_problem_that_can_relapse_has_ended() {
    use ProblemSeverity::{Error, Warning};
    let paged = ProblemHistory { has_paged: true, has_ended: false, can_relapse: true };
    assert_eq!(of_problem(Warning, paged), Error);
    assert_eq!(of_problem(Warning, ProblemHistory { can_relapse: false, ..paged }), Warning);
    assert_eq!(of_problem(Warning, ProblemHistory { can_relapse: false, has_ended: true, ..paged }), Error);
    assert_eq!(of_problem(Warning, ProblemHistory { has_paged: false, ..paged }), Warning);
}
