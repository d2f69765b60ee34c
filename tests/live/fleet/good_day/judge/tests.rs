//! The judge on small days, in which each second has one entry.

use std::ops::Range;

use super::judge;
use crate::doctor_json::{Answer, Moment, Problem, Severity, Stage, Subject};
use crate::fleet::diagnosis::Diagnosis;
use crate::fleet::good_day::verdict::DayVerdict;
use crate::fleet::truth::{Act, ActKind, Capacity, DesignedShortfall, Fault, FaultKind, Hit, Sample, Truth};

/// The service `web` has only `left` allocations during `short`. A fault hits `victim` at second 50.
fn day(wanted: u32, left: u32, short: Range<u32>) -> Truth {
    let sample = |second| {
        let working = if short.contains(&second) { left } else { wanted };
        let capacity = Capacity { wanted, working, unknown: 0 };
        Sample { second, index: second.into(), services: [("web".to_owned(), capacity)].into() }
    };
    let hits = vec![Hit { object: "victim".to_owned(), allocation: None, after: 49 }];
    let faults =
        vec![Fault { kind: FaultKind::Leak, story: String::new(), needs_proof: false, chain: Vec::new(), hits }];
    Truth { faults, samples: (0..500).map(sample).collect(), first_harm: Some(50), ..Truth::default() }
}

fn moment(index: u64) -> Moment {
    Moment { index, ..Moment::default() }
}

fn warning(job: &str, since: u64) -> Problem {
    Problem {
        id: Some(format!("{job}-{since}")),
        subject: Subject::job("default", job),
        lead: Stage { since: moment(since), ..Stage::default() },
        severity: Severity::Warning,
        ..Problem::default()
    }
}

fn diagnosis(at: u64, problems: Vec<Problem>) -> Diagnosis {
    Diagnosis { answer: Answer { at: moment(at), problems, ..Answer::default() }, ..Diagnosis::default() }
}

/// Judges an answer with one error. The error is open if its `life` lasts beyond the entry `at`.
fn judge_error(truth: &Truth, object: &str, life: Range<u64>, at: u64) -> DayVerdict {
    let mut error = Problem { severity: Severity::Error, outage: true, ..warning(object, life.start) };
    error.lead.until = (life.end <= at).then_some(moment(life.end));
    judge(truth, &[diagnosis(at, vec![error])])
}

fn accepts(truth: &Truth, object: &str, life: Range<u64>, at: u64) -> bool {
    judge_error(truth, object, life, at).false_errors.is_empty()
}

#[test]
fn a_planned_shortfall_may_be_an_error_only_after_five_minutes() {
    for truth in [day(3, 2, 100..450), day(1, 0, 100..450)] {
        assert!(!accepts(&truth, "web", 100..450, 380));
        assert!(accepts(&truth, "web", 100..450, 400));
    }
    assert!(!accepts(&day(1, 0, 100..200), "web", 100..200, 499));
}

#[test]
fn several_allocations_may_be_an_error_after_thirty_seconds_without_any() {
    assert!(!accepts(&day(3, 0, 100..120), "web", 100..120, 499));
    assert!(accepts(&day(3, 0, 100..130), "web", 100..130, 499));
}

#[test]
fn a_lost_node_may_be_an_error_only_while_a_service_is_down() {
    for left in [0, 1] {
        let mut truth = day(2, left, 100..120);
        let displaced = ["web".to_owned()].into();
        let kind = ActKind::MissHeartbeat;
        truth.acts.push(Act { index: 99, kind, sender: None, object: "spot".to_owned(), displaced, fault: None });
        assert_eq!(accepts(&truth, "web", 100..120, 115), left == 0);
        assert_eq!(accepts(&truth, "spot", 99..999, 115), left == 0);
        assert!(!accepts(&truth, "spot", 99..999, 300));
    }
}

#[test]
fn the_fault_needs_an_open_error_of_its_own_in_time() {
    let truth = day(1, 1, 0..1);
    assert_eq!(judge_error(&truth, "victim", 50..999, 410).seconds_to_error, Some(360));
    assert!(judge_error(&truth, "victim", 50..999, 410).is_pass());
    assert!(!judge_error(&truth, "victim", 50..999, 411).is_pass());
    assert!(!judge_error(&truth, "victim", 50..90, 100).is_pass());
    assert_eq!(judge_error(&truth, "web", 50..999, 100).seconds_to_error, None);
    assert!(!accepts(&truth, "victim", 10..30, 100));
}

#[test]
fn an_outage_needs_a_problem_of_its_job_at_its_time() {
    let truth = day(1, 0, 100..120);
    assert!(judge_error(&truth, "web", 102..120, 499).unlisted_outages.is_empty());
    assert_eq!(judge_error(&truth, "web", 200..220, 499).unlisted_outages.len(), 1);
    assert_eq!(judge_error(&truth, "victim", 100..120, 499).unlisted_outages.len(), 1);
}

#[test]
fn a_brief_outage_and_a_first_start_need_no_problem() {
    for short in [100..109, 0..60, 2..60] {
        assert_eq!(judge_error(&day(1, 0, short), "victim", 50..999, 499).outages, 0);
    }
}

#[test]
fn a_shortfall_by_design_is_never_an_error_but_its_outage_must_be_listed() {
    let mut truth = day(3, 0, 100..450);
    truth.by_design.insert("web".to_owned(), DesignedShortfall::Preemption);
    assert!(!accepts(&truth, "web", 100..450, 440));
    assert_eq!(judge_error(&truth, "victim", 50..999, 499).unlisted_outages.len(), 1);
}

#[test]
fn unknown_time_is_not_an_outage() {
    let mut truth = day(2, 0, 100..200);
    for sample in &mut truth.samples[100..200] {
        sample.services.get_mut("web").unwrap().unknown = 2;
    }
    assert_eq!(judge_error(&truth, "victim", 50..999, 499).outages, 0);
    assert!(!accepts(&truth, "web", 100..200, 190));
}

#[test]
fn a_worker_that_exits_by_design_may_have_one_warning() {
    let mut truth = day(1, 0, 100..104);
    truth.by_design.insert("web".to_owned(), DesignedShortfall::WorkerExits);
    for count in 0..=2 {
        let problems = (0..count).map(|since| warning("web", since)).collect();
        assert_eq!(judge(&truth, &[diagnosis(499, problems)]).repeated_warnings.is_empty(), count <= 1);
    }
}
