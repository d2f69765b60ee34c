//! What `doctor` makes of Consul's answers. `tests/live/reading/consul.rs` compares that with a real Consul.

use serde_json::{Value, json};

use super::server::{PlayedCluster, Token, recorded_answer};
use super::{diagnosis, problem};
use crate::support::run::Output;
use crate::support::shown::joined;
use crate::support::transcript::snapshot;

/// Diagnoses `front`, whose service has one passing check, after a change of that service and of Consul's results.
fn front_with(change_service: fn(&mut Value), change_results: fn(&mut Vec<Value>)) -> Output {
    let cluster = PlayedCluster::changed(Token::Recommended, move |path, answer| {
        // The recording has the rows of this job only as parts of the whole lists.
        let whole = match path.split('?').next().unwrap() {
            "jobs" => "jobs?namespace=%2A",
            "job/front/allocations" => "allocations?namespace=%2A&resources=true",
            "job/front/deployments" => "deployments?namespace=%2A",
            "job/front/evaluations" => "evaluations?namespace=%2A",
            "job/front/services" | "vars" | "volumes" => return answer.set(200, "[]"),
            _ => path,
        };
        *answer = recorded_answer(Token::Recommended, whole);
        if path.starts_with("job/front/versions") {
            answer.edit(|job| change_service(&mut job["Versions"][0]["TaskGroups"][0]["Services"][0]));
        } else if path.starts_with("health/") {
            answer.edit(|results| {
                let results = results.as_array_mut().unwrap();
                results.retain(|check| check["ServiceName"] == "front");
                change_results(results);
            });
        }
    });
    cluster.run_with(&[], "doctor --json shop/front")
}

fn of_node(id: &str, status: &str) -> Value {
    json!({"Node": "vm", "CheckID": id, "Name": id, "Status": status, "ServiceID": "", "ServiceName": ""})
}

/// Requires an exit code, and returns what the answer says of the job and of its own limits.
#[track_caller]
fn sentences(output: Output, code: i32) -> String {
    let report = diagnosis(&output.expect_code(code));
    let sentences = [&report["summary"], &problem(&report, "front")["text"], &report["coverage"]["text"]];
    joined(sentences.into_iter().filter_map(Value::as_str)) + "\n"
}

#[test]
fn a_job_passes_if_every_declared_check_does() {
    let output = front_with(|service| service["Name"] = json!("${NOMAD_JOB_NAME}"), |_| {});
    snapshot!(sentences(output, 0));
}

#[test]
fn an_ignored_check_with_a_variable_in_its_name_only_warns() {
    let output = front_with(
        |service| service["Checks"] = json!([{"Name": "${NOMAD_META_check}", "OnUpdate": "ignore"}]),
        |results| results[0]["Status"] = json!("critical"),
    );
    snapshot!(sentences(output, 0));
}

#[test]
fn the_checks_of_the_node_count_and_are_not_blamed_on_the_job() {
    let maintenance = front_with(|_| {}, |results| results.push(of_node("_node_maintenance", "critical")));
    let report = maintenance.json();
    assert!(["cause", "repair"].iter().all(|field| problem(&report, "front")[field].is_null()));
    let failing = front_with(|_| {}, |results| results.push(of_node("serfHealth", "critical")));
    let warning = front_with(|_| {}, |results| results.push(of_node("disk", "warning")));
    snapshot!(joined([sentences(maintenance, 1), sentences(failing, 1), sentences(warning, 0)]));
}

#[test]
fn a_check_that_consul_does_not_show_is_unknown() {
    let outputs = [
        front_with(|_| {}, Vec::clear),
        front_with(|service| service["Checks"] = json!([{"Name": "alive"}, {"Name": "ready"}]), |_| {}),
        front_with(|service| service["Connect"] = json!({"SidecarService": {}}), |_| {}),
    ];
    snapshot!(joined(outputs.map(|output| sentences(output, 3))));
}

#[test]
fn a_failure_that_may_be_that_of_an_ignored_check_is_unknown() {
    let output = front_with(
        |service| service["Checks"] = json!([{"Name": "alive"}, {"Name": "alive", "OnUpdate": "ignore"}]),
        |results| {
            results.push(results[0].clone());
            results[1]["CheckID"] = json!("_nomad-check-2");
            results[1]["Status"] = json!("critical");
        },
    );
    snapshot!(sentences(output, 3));
}
