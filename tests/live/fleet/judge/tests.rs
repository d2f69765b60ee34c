//! The judge itself, on made-up answers.

use serde_json::{Value, json};

use super::judge;
use crate::fleet::diagnosis::Diagnosis;
use crate::fleet::evidence::Evidence;
use crate::fleet::score::{Blame, Score, Verdict};
use crate::fleet::truth::Truth;

/// `ci` breaks `web` at entry 20, and `cache` leaks after entry 30. `dev` and `ops` are innocent.
fn truth() -> Truth {
    let truth = json!({
        "faults": [
            {"kind": "BadReference", "story": "", "needs_proof": true, "hits": [{"object": "web", "after": 22}]},
            {"kind": "Leak", "story": "", "needs_proof": false, "hits": [{"object": "cache", "after": 30}]},
        ],
        "acts": [
            {"index": 10, "kind": "Deploy", "sender": "dev", "object": "web"},
            {"index": 15, "kind": "Drain", "sender": "ops", "object": "host", "displaced": ["web"]},
            {"index": 20, "kind": "Deploy", "sender": "ci", "object": "web", "fault": 0},
        ],
        "moments": [50],
        "compacted_from": 25,
    });
    serde_json::from_value(truth).unwrap()
}

fn diagnosis(problems: &[Value], incident_cause: &Value) -> Diagnosis {
    let incidents = [
        json!({"id": "a", "text": "", "problems": [], "cause": incident_cause}),
        json!({"id": "b", "text": "", "problems": []}),
    ];
    let answer = json!({"complete": true, "at": {"index": 50}, "problems": problems, "incidents": incidents});
    Diagnosis { answer: serde_json::from_value(answer).unwrap(), ..Diagnosis::default() }
}

fn verdict(problems: &[Value], incident_cause: &Value) -> Verdict {
    judge(&truth(), &[diagnosis(problems, incident_cause)])
}

fn crash_loop(job: &str, incident: &str, cause: &Value) -> Value {
    json!({
        "id": job, "incident": incident, "object": job, "object_kind": "job",
        "check": "crash_loop", "since": {"index": 22}, "text": "", "cause": cause,
        "severity": "error", "open": true, "outage": true, "evidence": {},
    })
}

fn proven(index: u64, by: &str) -> Value {
    json!({"index": index, "by": by, "text": "", "basis": "proven"})
}

#[test]
fn right_causes_pass() {
    let problems = [crash_loop("web", "a", &proven(20, "ci")), crash_loop("cache", "b", &Value::Null)];
    let verdict = verdict(&problems, &proven(20, "ci"));
    assert!(verdict.is_pass());
    assert!(verdict.faults.iter().all(|fault| fault.has_its_cause() && fault.incidents == 1));
}

#[test]
fn a_proven_innocent_act_fails_wherever_it_is_named() {
    for cause in [proven(10, "dev"), proven(11, "dev"), proven(15, "ops")] {
        let mut with_stage = crash_loop("web", "a", &Value::Null);
        assert!(!verdict(&[with_stage.clone()], &cause).is_pass(), "in an incident: {cause}");
        let stage =
            json!({"check": "task_failed", "since": {"index": 22}, "until": {"index": 25}, "text": "", "cause": cause});
        with_stage["stages"] = json!([stage]);
        assert!(!verdict(&[with_stage], &Value::Null).is_pass(), "in a stage: {cause}");
        assert!(!verdict(&[crash_loop("web", "a", &cause)], &Value::Null).is_pass(), "in a problem: {cause}");
    }
}

#[test]
fn the_act_of_another_fault_is_innocent() {
    assert!(!verdict(&[crash_loop("cache", "b", &proven(20, "ci"))], &Value::Null).is_pass());
}

#[test]
fn a_cause_without_a_basis_is_only_counted() {
    let verdict = verdict(&[crash_loop("web", "a", &json!({"index": 10, "by": "dev", "text": ""}))], &Value::Null);
    assert!(verdict.is_pass());
    assert_eq!(verdict.suspected_innocents.len(), 1);
    assert_eq!(verdict.faults[0].blames, [Blame::Innocent]);
}

#[test]
fn a_planned_drain_explains_its_own_node() {
    let mut problem = crash_loop("host", "a", &proven(15, "ops"));
    problem["object_kind"] = json!("node");
    problem["check"] = json!("node_ineligible");
    assert!(verdict(&[problem], &proven(15, "ops")).is_pass());
}

#[test]
fn an_innocent_deploy_explains_the_wait_for_its_allocations() {
    let mut problem = crash_loop("web", "a", &proven(10, "dev"));
    problem["check"] = json!("too_few_running");
    assert!(verdict(&[problem], &Value::Null).is_pass());
}

#[test]
fn two_faults_in_one_incident_fail() {
    let problems = [crash_loop("web", "a", &Value::Null), crash_loop("cache", "a", &Value::Null)];
    assert_eq!(verdict(&problems, &Value::Null).merged_faults.len(), 1);
}

#[test]
fn less_evidence_may_know_less_but_must_not_prove_an_innocent_act() {
    for evidence in [Evidence::CompactedLog, Evidence::EarlyBackup, Evidence::CollectedBackup] {
        for (cause, is_pass) in [(Value::Null, true), (proven(10, "dev"), false)] {
            let whole = diagnosis(&[crash_loop("web", "a", &proven(20, "ci"))], &Value::Null);
            let less = Diagnosis { evidence, ..diagnosis(&[crash_loop("web", "a", &cause)], &Value::Null) };
            let verdict = judge(&truth(), &[whole, less]);
            assert_eq!(verdict.is_pass(), is_pass, "{evidence}: {cause}");
            assert!(verdict.faults[0].is_proven(), "{evidence}: {cause}");
        }
    }
}

/// Scores seeds in which `web` has its proven cause, except that the first `misses` of them name `instead`.
fn score_passes(seeds: usize, misses: usize, instead: &Value, needs_proof: bool) -> bool {
    let mut truth = truth();
    truth.faults[0].needs_proof = needs_proof;
    let mut verdicts = Vec::new();
    for seed in 0..seeds {
        let cause = if seed < misses { instead.clone() } else { proven(20, "ci") };
        verdicts.push(judge(&truth, &[diagnosis(&[crash_loop("web", "a", &cause)], &Value::Null)]));
    }
    Score(&verdicts).is_pass()
}

#[test]
fn ten_seeds_need_nine_causes_in_ten() {
    assert!(score_passes(10, 1, &Value::Null, false));
    assert!(!score_passes(10, 2, &Value::Null, false));
    assert!(score_passes(9, 4, &Value::Null, false));
    assert!(!score_passes(9, 5, &Value::Null, false));
}

#[test]
fn ten_seeds_need_nine_required_proofs_in_ten() {
    let suspect = json!({"index": 20, "text": "", "basis": "suspected"});
    assert!(score_passes(10, 1, &suspect, true));
    assert!(!score_passes(10, 2, &suspect, true));
    assert!(score_passes(10, 10, &suspect, false));
}
