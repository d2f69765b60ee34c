//! Tests the limits of the rules for incidents with small sets of problems, in the form in which a ledger stores them.

use std::path::Path;

use jiff::Timestamp;
use raftscope::doctor::{DoctorReport, Problem};
use serde_json::{Value, json};

use crate::support::transcript::snapshot;

const EXIT_1: &str = "a task ended with exit code 1";

/// The log of these tests has one entry in each second.
fn at(second: i64) -> Value {
    json!({"index": second, "time": Timestamp::from_second(1_800_000_000 + second).unwrap()})
}

fn crash(job: &str, second: i64) -> Value {
    json!({
        "check": "crash_loop", "severity": "error", "open": true, "namespace": "default", "object": job,
        "object_kind": "job", "since": at(second), "outage": false, "text": format!("{job} crashes"), "next": "",
        "evidence": {},
        "links": {"error": {"text": EXIT_1, "pattern": EXIT_1, "is_telling": false}, "place": {"pool": "default"}},
    })
}

/// Returns the problem with other values at these JSON paths.
fn with<const N: usize>(mut problem: Value, changes: [(&str, Value); N]) -> Value {
    for (path, value) in changes {
        *path.split('.').fold(&mut problem, |parent, key| &mut parent[key]) = value;
    }
    problem
}

fn ended(problem: Value, second: i64) -> Value {
    with(problem, [("open", false.into()), ("until", at(second))])
}

fn with_error(problem: Value, text: &str) -> Value {
    with(problem, [("links.error", json!({"text": text, "pattern": text, "is_telling": true}))])
}

/// Gives the problem an update of its job as its cause. The error names the change, so no other job can acquit it.
fn deployed(problem: Value, basis: &str) -> Value {
    let job = json!({"kind": "job", "namespace": "default", "id": problem["object"]});
    let cause = json!({
        "text": "ci updated it", "by": "ci", "basis": basis, "version": 1, "links": [{"kind": "named_in_error"}],
        "act": {"object": job, "change": {"kind": "updated", "version": 1, "changes": []}},
    });
    let act = at(problem["since"]["index"].as_i64().unwrap() - 1);
    with(problem, [("cause", cause), ("cause.index", act["index"].clone()), ("cause.time", act["time"].clone())])
}

/// Makes the problem's update a part of one operation, which has reached `size` jobs.
fn in_bulk(problem: Value, basis: &str, size: i64) -> Value {
    let operation = json!({
        "kind": "job_change", "change": {"task": {"name": "proxy", "is_added": true}}, "sender": {"name": "ci"},
        "first": at(9), "last": at(100 * size), "objects": size,
    });
    with(deployed(problem, basis), [("cause.operation", operation)])
}

fn report(problems: Vec<Value>) -> DoctorReport {
    let problems: Vec<Problem> = serde_json::from_value(problems.into()).unwrap();
    DoctorReport::new(problems, &[], serde_json::from_value(at(1_000_000)).unwrap(), true, Path::new("log"))
}

/// The headlines of the open incidents, in order.
fn headlines(problems: impl IntoIterator<Item = Value>) -> Vec<String> {
    let report = report(problems.into_iter().collect::<Vec<_>>());
    report.incidents(true).iter().map(|incident| incident.text.to_owned()).collect()
}

#[test]
fn three_jobs_that_begin_to_fail_together_are_one_incident_but_two_are_a_coincidence() {
    assert_eq!(headlines([crash("a", 10), crash("b", 11)]).len(), 2);
    let listed = headlines([crash("early", 10), crash("a", 60), crash("b", 65), crash("c", 70)]);
    assert_eq!(listed[1..], ["early crashes"]);
    snapshot!(listed[0]);
}

#[test]
fn a_job_of_another_pool_or_with_its_own_deploy_does_not_make_a_third() {
    let elsewhere = with(crash("c", 12), [("links.place.pool", "edge".into())]);
    for third in [elsewhere, deployed(crash("c", 12), "suspected")] {
        assert_eq!(headlines([crash("a", 10), crash("b", 11), third]).len(), 3);
    }
}

#[test]
fn two_proven_deploys_stay_apart_although_their_errors_match() {
    let failing = |job, second| with_error(crash(job, second), "exec format error");
    assert_eq!(headlines([failing("a", 10), failing("b", 12)]).len(), 1);
    assert_eq!(headlines([deployed(failing("a", 10), "proven"), deployed(failing("b", 12), "proven")]).len(), 2);
}

#[test]
fn a_job_that_has_never_worked_stays_apart_and_comes_last() {
    let new = |problem| with(problem, [("never_worked", true.into()), ("outage", true.into())]);
    let listed = headlines([new(crash("new", 10)), crash("a", 11), crash("b", 12), crash("c", 13)]);
    assert_eq!(listed[1..], ["new crashes"]);
    snapshot!(listed[0]);

    let short = |job, second| {
        with(with_error(crash(job, second), "memory was exhausted"), [("links.error.is_shortage", true.into())])
    };
    assert_eq!(headlines([new(short("new", 10)), short("a", 11), short("b", 500)]).len(), 2);
    let sealed = |job, second| with_error(crash(job, second), "Vault is sealed");
    assert_eq!(headlines([new(sealed("new", 10)), sealed("a", 11)]).len(), 1);
}

#[test]
fn missing_keys_are_one_error_only_if_they_are_the_same_or_many() {
    let lacking = |keys: &[&str]| {
        headlines(keys.iter().zip(1..).map(|(key, number)| {
            let problem = with_error(crash(&format!("job-{number}"), 100 * number), "a template is missing …");
            with(problem, [("links.error.subject", (*key).into())])
        }))
    };
    assert_eq!([&["a", "a"][..], &["a", "b", "c"], &["a", "b", "c", "d"]].map(|keys| lacking(keys).len()), [1, 3, 1]);
}

#[test]
fn an_operation_is_one_incident_although_its_problems_do_not_overlap() {
    // The first problem ended before there was an operation, and the second while it was still small.
    let problems = [
        ended(deployed(crash("a", 10), "proven"), 50),
        ended(in_bulk(crash("b", 300), "proven", 3), 350),
        in_bulk(crash("c", 600), "proven", 9),
        in_bulk(crash("d", 700), "proven", 9),
    ];
    snapshot!(headlines(problems).join("\n"));
}

#[test]
fn an_operation_leads_the_headline_only_if_it_explains_every_job() {
    let with_second = |second| {
        let report = report(vec![in_bulk(crash("a", 10), "proven", 3), in_bulk(second, "suspected", 3)]);
        let [incident] = &report.incidents(true)[..] else { panic!("{report:?}") };
        (incident.cause.unwrap().is_proven(), incident.text.starts_with("ci "))
    };
    assert_eq!(with_second(crash("b", 20)), (true, true));
    assert_eq!(with_second(with_error(crash("b", 20), "no space left on device")), (false, false));
}

/// Returns the bytes that are allocated to group the crashes of 30 jobs on each node into one incident for that node.
fn bytes_to_group(nodes: i64) -> u64 {
    let problems: Vec<_> = (1..=30 * nodes).map(|number| {
        let node = format!("node-{}", number % nodes);
        let traits = json!([{"text": "datacenter = dc1", "nodes": 2 * nodes}]);
        let place = json!({"node": node, "nodes": [node], "traits": traits, "works_elsewhere": true, "cluster_size": 2 * nodes});
        with(crash(&format!("job-{number}"), number), [("links.place", place)])
    }).collect();
    allocation_counter::measure(|| assert_eq!(report(problems).incidents(true).len() as i64, nodes)).bytes_total
}

/// `cargo bench --bench growth -- crashing_jobs` measures how the time grows.
#[test]
#[ignore = "slow"]
fn grouping_allocates_in_proportion_to_the_problems() {
    let small = bytes_to_group(100);
    let large = bytes_to_group(1_000);
    assert!(large < 12 * small, "ten times the problems take {large} bytes, up from {small}");
}
