//! The judge itself, on made-up answers.

use serde_json::{Value, json};

use super::judge;
use crate::fleet::score::{Blame, Verdict};

/// `ci` breaks `web` at entry 20, and `cache` leaks after entry 30. `dev` and `ops` are innocent.
fn verdict(problems: &[Value], incident_cause: &Value) -> Verdict {
    let truth = json!({
        "faults": [
            {"kind": "BadDeploy", "story": "", "hits": [{"object": "web", "after": 22}]},
            {"kind": "Leak", "story": "", "hits": [{"object": "cache", "after": 30}]},
        ],
        "acts": [
            {"index": 10, "kind": "Deploy", "sender": "dev", "object": "web"},
            {"index": 15, "kind": "Drain", "sender": "ops", "object": "host", "displaced": ["web"]},
            {"index": 20, "kind": "Deploy", "sender": "ci", "object": "web", "fault": 0},
        ],
        "moments": [50],
    });
    let incidents = [json!({"id": "a", "text": "", "cause": incident_cause}), json!({"id": "b", "text": ""})];
    let answer = json!({"at": {"index": 50}, "problems": problems, "incidents": incidents});
    judge(&serde_json::from_value(truth).unwrap(), &[serde_json::from_value(answer).unwrap()])
}

fn crash_loop(job: &str, incident: &str, cause: &Value) -> Value {
    json!({
        "id": job, "incident": incident, "object": job, "object_kind": "job",
        "check": "crash_loop", "text": "", "cause": cause,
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
        with_stage["stages"] = json!([{"check": "task_failed", "until": {"index": 25}, "text": "", "cause": cause}]);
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
