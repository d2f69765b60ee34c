//! The failed allocations of a system job are named, with a command that works.

use serde_json::json;

use super::lab::{Lab, job_file, until};
use super::{LONG_GRACE, NOMAD};
use crate::program::{has, lacks};

fn ids(lab: &Lab, status: &str) -> Vec<String> {
    let allocs = lab.list("job/agent/allocations");
    let chosen = allocs.iter().filter(|alloc| alloc["ClientStatus"] == status);
    chosen.map(|alloc| alloc["ID"].as_str().unwrap().to_owned()).collect()
}

/// Makes `count` allocations fail, and returns their IDs.
fn fail(lab: &Lab, count: usize) -> Vec<String> {
    until("the job runs on both nodes", || ids(lab, "running").len() == 2);
    // An evaluation that came after the failure would replace the allocation.
    until("the scheduler is idle", || {
        lab.get("job/agent/deployment")["Status"] == "successful"
            && lab.list("job/agent/evaluations").iter().all(|evaluation| evaluation["Status"] != "pending")
    });
    let chosen = ids(lab, "running")[..count].to_vec();
    for id in &chosen {
        lab.put(&format!("client/allocation/{id}/signal"), &json!({ "Signal": "SIGKILL" }));
        until("the failure", || ids(lab, "failed").contains(id));
    }
    chosen
}

#[test]
#[ignore = "needs Nomad and python3"]
fn a_failed_system_job() {
    let mut lab = Lab::new(NOMAD);
    lab.start_server(LONG_GRACE);
    lab.start_client(1);
    lab.start_client(2);
    lab.deploy(&job_file("failed-system"));
    for (count, args) in [(1, "agent"), (2, "agent"), (2, "--replace agent")] {
        let failed = fail(&lab, count);
        let text = lab.restart(args).exits(1);
        for id in &failed {
            has(&text, &format!("{} on b", &id[..8]));
        }
        assert_eq!(text.matches(" on b").count(), count);
        has(&text, "`nomad job eval agent`");
        lacks(&text, "waiting");
        lab.nomad("job eval -detach agent");
    }
    fail(&lab, 1);
    has(&lab.restart("--replace agent").exits(0), "done: 1 of 1");
    assert_eq!(ids(&lab, "running").len(), 2);
}
