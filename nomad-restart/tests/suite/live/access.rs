//! A cluster with mTLS and ACLs.

use serde_json::json;

use super::lab::{CA, CERT, KEY, Lab, job_file};
use super::probe::{Probe, keeps};
use super::{LONG_GRACE, NOMAD, system_job, web};
use crate::program::{PROGRAM, Running, has};

pub const LEAST_POLICY: &str = include_str!("../../jobs/least-policy.hcl");

/// The options for connecting with a new token.
pub fn login(lab: &Lab, name: &str, policy: &str) -> String {
    lab.put(&format!("acl/policy/{name}"), &json!({ "Name": name, "Rules": policy }));
    let token = lab.put("acl/token", &json!({ "Name": name, "Type": "client", "Policies": [name] }));
    format!("-token={} -ca-cert={CA} -client-cert={CERT} -client-key={KEY}", token["SecretID"].as_str().unwrap())
}

#[test]
#[ignore = "needs Nomad and python3"]
fn mtls_and_acls() {
    let mut lab = Lab::new(NOMAD).secure();
    lab.start_server(LONG_GRACE);
    lab.start_client(1);
    lab.deploy(&job_file("web"));
    let least = login(&lab, "least", LEAST_POLICY);
    std::thread::scope(|threads| {
        threads.spawn(|| other_namespace(&lab));
        missing_capabilities(&lab, &least);
    });
    server_restart(&mut lab, &least);
    connections(&lab, &least);
}

fn missing_capabilities(lab: &Lab, least: &str) {
    let reader = login(lab, "reader", &LEAST_POLICY.replace(", \"alloc-lifecycle\"", ""));
    has(&lab.restart(&format!("{reader} web")).exits(2), "lacks a capability");
    assert_eq!(lab.get("var/nomad-restart/web")["Items"]["status"], "failed");
    has(&lab.restart(&format!("{least} we")).exits(2), "list-jobs");
    lab.submit(&system_job());
    keeps(lab, "system", 1, 1, || has(&lab.restart(&format!("{least} -reschedule system")).exits(2), "submit-job"));
}

fn server_restart(lab: &mut Lab, least: &str) {
    let lowest = Probe::new(lab, "web", 3).lowest(None, || {
        let driver = lab.restart(&format!("{least} -batch-wait=4s web")).until("between batches");
        lab.agents[0].kill().unwrap();
        lab.agents[0].wait().unwrap();
        let driver = driver.until("trying again");
        lab.start_server(LONG_GRACE);
        has(&driver.exits(0), "done: 3 of 3");
    });
    assert!(lowest >= 2, "only {lowest} served");
}

fn connections(lab: &Lab, least: &str) {
    let record = lab.get("var/nomad-restart/web");
    let prefix = &record["Items"]["id"].as_str().unwrap()[..4];
    for (options, code, text) in [
        ("", 0, "complete, 3 of 3"),
        ("-tls-server-name=server.global.nomad", 0, "complete"),
        ("-tls-server-name=other.invalid", 2, "certificate"),
        ("-tls-server-name=other.invalid -tls-skip-verify", 0, "complete"),
    ] {
        let mut command = lab.command(PROGRAM, &format!("{least} {options} -attach {prefix}"));
        command.env("HTTP_PROXY", lab.dead_address()).env("HTTPS_PROXY", lab.dead_address());
        has(&Running::new(command).exits(code), text);
    }
}

fn other_namespace(lab: &Lab) {
    lab.put("namespace/shop", &json!({ "Name": "shop" }));
    lab.deploy(&web("webshop", 1).replacen('{', "{\n  namespace = \"shop\"", 1));
    let policy = LEAST_POLICY.replace("default", "*").replace("\"read-job\"", "\"read-job\", \"list-jobs\"");
    let everywhere = login(lab, "everywhere", &policy) + " -namespace=*";
    has(&lab.restart(&format!("{everywhere} we")).exits(2), "web in namespace default, webshop in namespace shop");
    keeps(lab, "webshop", 0, 1, || has(&lab.restart(&format!("{everywhere} webs")).exits(0), "done: 1 of 1"));
    has(&lab.restart(&format!("{everywhere} -attach webshop")).exits(0), "complete, 1 of 1");
}
