use serde_json::{Value, json};

use super::*;
use crate::doctor::causes::cause::CauseBasis;

const EXIT: &str = "a task ended with exit code 1";
const MESSAGE: &str = "failed to set up the network";

/// An open problem that begins at this second, which is also its entry.
fn failure(job: &str, second: u64, node: &str, error: &str, cause: Value) -> Problem {
    let time = jiff::Timestamp::from_second(1_800_000_000 + second as i64).unwrap();
    let problem = json!({
        "check": "crash_loop", "severity": "error", "open": true, "namespace": "default", "object": job,
        "object_kind": "job", "since": {"index": second, "time": time}, "until": null, "seconds": null, "outage": false,
        "cause": cause, "next": "", "evidence": {"nodes": [node]},
        "links": {"error": {"text": error, "pattern": error, "is_telling": error != EXIT}},
    });
    serde_json::from_value(problem).unwrap()
}

/// An update that gave the job this image, and that is proven by this link.
fn update(job: &str, index: u64, image: &str, link: &str) -> Value {
    let change = json!({"value": {"within": null, "field": "image", "from": null, "to": image}});
    json!({
        "index": index, "time": null, "by": "ci", "accessor": "a", "text": "", "basis": "proven", "version": 1,
        "act": {
            "object": {"kind": "job", "namespace": "default", "id": job},
            "change": {"kind": "updated", "version": 1, "changes": [change]},
        },
        "links": [{"kind": link}],
    })
}

fn deployed(job: &str, second: u64, error: &str) -> Problem {
    failure(job, second, "birch", error, update(job, second - 1, job, "old_version_works"))
}

/// The basis of the first problem's cause after the review.
fn basis_of_first(mut problems: Vec<Problem>) -> Option<CauseBasis> {
    review(&mut problems);
    problems[0].cause.as_ref().map(|cause| cause.basis)
}

#[test]
fn one_untouched_job_with_the_same_message_clears_an_update() {
    let untouched = failure("db", 200, "alder", MESSAGE, Value::Null);
    assert_eq!(basis_of_first(vec![deployed("web", 100, MESSAGE), untouched]), None);
}

#[test]
fn an_exit_code_clears_an_update_only_with_two_jobs_beside_it() {
    let untouched = |job, node| failure(job, 110, node, EXIT, Value::Null);
    let with = |others: &[Problem]| basis_of_first([&[deployed("web", 100, EXIT)], others].concat());
    assert_eq!(with(&[untouched("db", "alder"), untouched("api", "alder")]), Some(CauseBasis::Proven));
    assert_eq!(with(&[untouched("db", "birch")]), Some(CauseBasis::Suspected));
    assert_eq!(with(&[untouched("db", "birch"), untouched("api", "birch")]), None);
}

#[test]
fn two_updates_can_both_be_bad_but_four_are_doubtful() {
    let all = |jobs: &[&str]| basis_of_first(jobs.iter().map(|job| deployed(job, 100, EXIT)).collect());
    assert_eq!(all(&["web", "db"]), Some(CauseBasis::Proven));
    assert_eq!(all(&["web", "db", "api", "cart"]), Some(CauseBasis::Suspected));
}

#[test]
fn jobs_with_the_same_new_image_do_not_clear_each_other() {
    let with_image =
        |(job, second)| failure(job, second, "birch", MESSAGE, update(job, second - 1, "otel:2", "old_version_works"));
    let problems = [("web", 100), ("db", 110), ("api", 120)].map(with_image);
    assert_eq!(basis_of_first(problems.to_vec()), Some(CauseBasis::Proven));
}

#[test]
fn an_error_that_names_the_change_proves_it_whatever_other_jobs_do() {
    let named = failure("web", 100, "birch", MESSAGE, update("web", 99, "web:2", "named_in_error"));
    let untouched = failure("db", 110, "birch", MESSAGE, Value::Null);
    assert_eq!(basis_of_first(vec![named, untouched]), Some(CauseBasis::Proven));
}
