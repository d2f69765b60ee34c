//! A real Docker client fails to pull an image for two reasons, and `doctor` must advise a revert for only one of them.

mod engine;
mod service;

use serde_json::{Value, json};

use crate::agent::{Agent, eventually, stdout_of};
use crate::repairs::{SETTINGS, copy_log, doctor, doctor_as_json};
use engine::{DockerEngine, PUBLISHED_TAG};
use service::{Release, Service};

const FIRST: Release = Release { tag: PUBLISHED_TAG, log_level: "info", count: 2 };

/// Docker's errors for a missing tag and for a registry that is down contain these words.
const MISSING_TAG: &str = "manifest unknown";
const REGISTRY_DOWN: &str = "connection refused";

#[test]
#[ignore = "needs Nomad 1.11.3, Docker's packages and a kernel that runs containers"]
fn missing_tag_is_reverted_and_registry_outage_is_not() {
    let mut engine = DockerEngine::start();
    let agent = &Agent::start_with("1.11.3", &format!("{SETTINGS}\n{}", engine.client_settings()));
    let web = Service { agent, id: "web" };
    let mail = Service { agent, id: "mail" };
    web.deploy(FIRST);
    mail.deploy(FIRST);
    web.wait_until_it_runs(FIRST);
    mail.wait_until_it_runs(FIRST);

    repair_of_missing_tag_keeps_the_count(&web);
    engine.stop_registry();
    innocent_deploy_gets_no_repair(&mail);
}

fn repair_of_missing_tag_keeps_the_count(service: &Service<'_>) {
    service.scale(3);
    service.wait_until_it_runs(Release { count: 3, ..FIRST });
    // No good version has this count, so `nomad job revert` would lower it.
    service.deploy(Release { tag: "1.1", count: 4, ..FIRST });
    service.wait_until_it_fails(MISSING_TAG);

    let Diagnosis { problems, printed } = diagnose(service, MISSING_TAG);
    let command = printed_repair(&printed).unwrap_or_else(|| panic!("no repair is printed:\n{printed}"));
    let is_printed = |problem: &Value| problem["repair"]["command"] == command;
    assert!(problems.iter().any(is_printed), "the JSON lacks `{command}`: {:#}", json!(problems));
    stdout_of(&mut service.agent.shell(command));
    service.wait_until_it_runs(Release { count: 4, ..FIRST });
}

fn innocent_deploy_gets_no_repair(service: &Service<'_>) {
    service.deploy(Release { log_level: "debug", ..FIRST });
    service.wait_until_it_fails(REGISTRY_DOWN);

    let Diagnosis { problems, printed } = diagnose(service, REGISTRY_DOWN);
    assert_eq!(printed_repair(&printed), None, "{printed}");
    assert!(problems.iter().all(|problem| problem["repair"].is_null()), "{:#}", json!(problems));
}

/// What `doctor` says about one copy of the log, as JSON and in the terminal.
struct Diagnosis {
    problems: Vec<Value>,
    printed: String,
}

/// Waits until a problem of the service quotes Docker's error.
fn diagnose(service: &Service<'_>, error: &str) -> Diagnosis {
    let agent = service.agent;
    let mut report = Value::Null;
    let copy = eventually(|| {
        let copy = copy_log(agent, service.id);
        report = doctor_as_json(&copy);
        let quotes_error = |problem: &Value| problem["object"] == service.id && problem.to_string().contains(error);
        report["problems"].as_array()?.iter().any(quotes_error).then_some(copy)
    });
    let copy = copy.unwrap_or_else(|| panic!("no problem of {} quotes `{error}`: {report:#}", service.id));
    let printed = doctor(&[&copy]);
    println!("{printed}");
    Diagnosis { problems: serde_json::from_value(report["problems"].take()).unwrap(), printed }
}

fn printed_repair(printed: &str) -> Option<&str> {
    printed.lines().find_map(|line| line.trim_start().strip_prefix("Repair: "))
}
