//! The jobs in `tests/jobs` keep as many instances serving as the plan promises.

use serde_json::json;

use super::lab::{Lab, job_file, until};
use super::probe::keeps;
use super::web;
use crate::program::{PROGRAM, Running, has, lacks};

pub const SCENARIOS: &[fn(&Lab)] = &[
    plain,
    sidecar_down,
    readiness,
    never_ready,
    consul,
    one_task_in_consul,
    same_check,
    group_delay,
    odd_ids,
    failed_canary,
];

fn plain(lab: &Lab) {
    lab.deploy(&job_file("side-by-side"));
    keeps(lab, "ours", 5, 6, || has(&lab.restart("ours").exits(0), "keeping 5 of 6 healthy"));
}

fn sidecar_down(lab: &Lab) {
    lab.deploy(&job_file("sidecar-down"));
    for alloc in lab.list("job/sidecar-down/allocations") {
        let path = format!("client/allocation/{}/signal", alloc["ID"].as_str().unwrap());
        lab.put(&path, &json!({ "Task": "logs", "Signal": "SIGKILL" }));
    }
    until("the sidecars crash", || {
        let allocs = lab.list("job/sidecar-down/allocations");
        allocs.iter().filter(|alloc| alloc["TaskStates"]["logs"]["Restarts"] == 1).count() == 3
    });
    keeps(lab, "sidecar-down", 2, 3, || {
        let text = lab.restart("--batch-size 3 --min-running 2 sidecar-down").exits(0);
        has(&text, "task logs is pending");
        has(&text, "done: 3 of 3");
    });
}

fn readiness(lab: &Lab) {
    lab.deploy(&job_file("readiness"));
    for alloc in lab.list("job/readiness/allocations") {
        let path = format!("client/allocation/{}/checks", alloc["ID"].as_str().unwrap());
        until("the check passes", || lab.get(&path).to_string().contains("success"));
    }
    keeps(lab, "readiness", 2, 3, || has(&lab.restart("readiness").exits(0), "done: 3 of 3"));
}

fn never_ready(lab: &Lab) {
    let check = r#"check {
        name      = "primary"
        type      = "http"
        path      = "/missing"
        interval  = "2s"
        timeout   = "1s"
        on_update = "ignore"
      }
      check {"#;
    lab.deploy(&web("standby", 2).replace("check {", check));
    keeps(lab, "standby", 1, 2, || has(&lab.restart("standby").exits(0), "readiness check g/primary passes nowhere"));
}

fn with_consul(lab: &Lab, address: &str, args: &str) -> Running {
    let mut command = lab.command(PROGRAM, &format!("-yes -min-healthy-time=0 {args}"));
    command.env("CONSUL_HTTP_ADDR", address);
    Running::new(command)
}

fn consul(lab: &Lab) {
    lab.deploy(&job_file("consul"));
    let plan = lab.restart("-yes=false consul").exits(2);
    has(&plan, "keeping 2 of 3 running");
    has(&plan, "its checks in Consul cannot be seen");
    has(&with_consul(lab, &lab.dead_address(), "consul").exits(2), "cannot read checks from Consul: no answer");
    assert!(lab.get("var/nomad-restart/consul").is_null());
    keeps(lab, "consul", 2, 3, || {
        let driver = with_consul(lab, &lab.consul_address(), "consul").until(" restarting");
        lab.restart("-pause consul").exits(0);
        driver.exits(4);
        has(&lab.restart("-resume consul").exits(2), "set CONSUL_HTTP_ADDR");
        has(&with_consul(lab, &lab.consul_address(), "-resume consul").exits(0), "healthy after");
    });
}

/// The group's check keeps its registration, and with it the old process's result.
fn one_task_in_consul(lab: &Lab) {
    let file = job_file("consul").replace("job \"consul\"", "job \"stale\"").replace("= 3", "= 2");
    let file =
        file.replace("\"web\"", "\"web-${NOMAD_ALLOC_INDEX}\"").replace("interval = \"1s\"", "interval = \"8s\"");
    lab.deploy(&file.replace("sleep 6", "sleep 12"));
    keeps(lab, "stale", 1, 2, || {
        has(&with_consul(lab, &lab.consul_address(), "-task=srv stale").exits(0), "done: 2 of 2");
    });
}

fn same_check(lab: &Lab) {
    lab.deploy(&job_file("same-check"));
    keeps(lab, "same-check", 1, 2, || has(&lab.restart("same-check").exits(0), "done: 2 of 2"));
}

fn group_delay(lab: &Lab) {
    lab.deploy(&job_file("group-delay"));
    keeps(lab, "gdelay", 0, 1, || has(&lab.restart("gdelay").exits(0), "despite its shutdown_delay"));
}

fn odd_ids(lab: &Lab) {
    for name in ["long-id", "double-slash"] {
        let id = lab.deploy(&job_file(name));
        let text = lab.restart(&id).exits(0);
        has(&text, "no check gates it");
        has(&text, "running after");
        lacks(&text, "healthy");
        has(&lab.restart(&format!("-attach {id}")).exits(0), "complete, 1 of 1");
    }
}

fn failed_canary(lab: &Lab) {
    lab.deploy(&job_file("canary-v0"));
    lab.submit(&job_file("canary-v1"));
    until("the canary is placed", || lab.list("job/canary/allocations").len() == 3);
    let id = &lab.get("job/canary/deployment")["ID"];
    lab.put(&format!("deployment/fail/{}", id.as_str().unwrap()), &json!({ "DeploymentID": id }));
    keeps(lab, "canary", 1, 2, || has(&lab.restart("canary").exits(0), "keeping 1 of 2 healthy"));
}
