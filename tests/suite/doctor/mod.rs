//! `doctor`, without options, on recordings of real servers.

mod checks;
mod command;
mod nights;

use serde_json::Value;

use crate::common::{check_schema, fixture, run};

const NIGHT_1: &str = "night-1/server.tar.gz";
const NIGHT_2: &str = "night-2/server.tar.gz";

/// The problems in complete evidence. The exit code must fit them.
fn problems(evidence: &str, options: &[&str]) -> Vec<Value> {
    let ran = run(&[&["doctor", "--format", "json", &fixture(evidence)], options].concat());
    let report = ran.json();
    check_schema("doctor", &report);
    assert_eq!(report["complete"], true, "{evidence}");
    let problems = report["problems"].as_array().unwrap().clone();
    ran.expect_code(problems.iter().any(|p| p["open"] == true && p["severity"] == "error").into());
    problems
}

/// `check object` of each.
fn names(problems: &[Value]) -> Vec<String> {
    problems.iter().map(|p| format!("{} {}", p["check"].as_str().unwrap(), p["object"].as_str().unwrap())).collect()
}
