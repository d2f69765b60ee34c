//! Allocations fail, jobs change and nodes vanish during a restart; and the options that choose what restarts.

use serde_json::{Value, json};

use super::lab::{Lab, job_file, until};
use super::probe::{Probe, keeps};
use super::{system_job, web};
use crate::program::{Running, has, lacks, signal};

pub const SCENARIOS: &[fn(&Lab)] = &[
    resumed_after_failure,
    slow_replacement,
    crash_after_its_batch,
    failed_deployment,
    scaled,
    stopped_and_purged,
    parts,
    system,
];

fn resumed_after_failure(lab: &Lab) {
    lab.deploy(&job_file("resume-failed"));
    keeps(lab, "resume-failed", 2, 3, || {
        has(&lab.restart("resume-failed").exits(1), "its tasks failed");
        has(&lab.restart("-resume resume-failed").exits(0), "replaced by");
    });
}

/// The client calls each replacement unhealthy, because it misses the deadline of the `migrate` block.
fn slow_replacement(lab: &Lab) {
    lab.deploy(&job_file("replace-unhealthy"));
    keeps(lab, "replace-unhealthy", 1, 2, || {
        has(&lab.restart("-replace replace-unhealthy").exits(0), "done: 2 of 2");
    });
}

fn crash_after_its_batch(lab: &Lab) {
    lab.deploy(&web("crashing", 2));
    let driver = lab.restart("-batch-wait=1h crashing").until("between batches");
    let allocs = lab.list("job/crashing/allocations");
    let restarted = allocs.iter().find(|alloc| alloc["TaskStates"]["srv"]["Restarts"] == 1).unwrap();
    lab.put(
        &format!("client/allocation/{}/signal", restarted["ID"].as_str().unwrap()),
        &json!({ "Signal": "SIGKILL" }),
    );
    has(&driver.exits(1), "1 of 2 restarted, 1 untouched");
}

fn failed_deployment(lab: &Lab) {
    let file = web("abandoned", 2).replace("max_parallel     = 2", "max_parallel = 1");
    lab.deploy(&file);
    lab.submit(&file.replace("sleep 4", "sleep 900"));
    until("the update begins", || lab.list("job/abandoned/allocations").len() == 3);
    let id = &lab.get("job/abandoned/deployment")["ID"];
    lab.put(&format!("deployment/fail/{}", id.as_str().unwrap()), &json!({ "DeploymentID": id }));
    has(&lab.restart("-replace abandoned").exits(1), "nomad job revert abandoned 0");
    lab.put("job/abandoned/revert", &json!({ "JobID": "abandoned", "JobVersion": 0 }));
    keeps(lab, "abandoned", 1, 2, || has(&lab.restart("-replace abandoned").exits(0), "done: "));
}

/// A restart that stays in its first batch. No allocation is old enough to count towards a floor.
pub fn held(lab: &Lab, args: &str) -> Running {
    lab.restart(&format!("-verbose -min-healthy-time=5m -min-running=0 {args}")).until("it has to stay up")
}

fn is_gone(text: &str) {
    has(text, "(gone)");
    lacks(text, "healthy after");
    lacks(text, "unhealthy");
}

fn scaled(lab: &Lab) {
    let scale = |count: usize| {
        // Nomad refuses it during a deployment.
        let request = json!({ "Count": count, "Target": { "Group": "g" } });
        until("the job is scaled", || lab.request("PUT", "job/scaled/scale", &request).is_ok());
    };
    lab.deploy(&web("scaled", 3));
    let driver = lab.restart("-min-running=2 scaled").until(" restarting");
    signal(&driver.child, "-STOP");
    scale(2);
    signal(&driver.child, "-CONT");
    has(&driver.exits(1), "--min-running 2 of 2 leaves nothing to restart");
    keeps(lab, "scaled", 1, 2, || has(&lab.restart("-resume -min-running=1 scaled").exits(0), "done: "));
    let driver = held(lab, "-replace scaled");
    scale(0);
    is_gone(&driver.exits(0));
}

fn stopped_and_purged(lab: &Lab) {
    lab.deploy(&web("ended", 1));
    let driver = held(lab, "ended");
    lab.nomad("job stop -detach -purge ended");
    has(&driver.exits(2), "somebody purged the job");
    lab.deploy(&web("ended", 1));
    let driver = held(lab, "-replace ended");
    lab.nomad("job stop -detach ended");
    is_gone(&driver.exits(1));
}

fn parts(lab: &Lab) {
    lab.deploy(&job_file("parts"));
    let tasks = |name: &str| -> Vec<Value> {
        lab.list("job/parts/allocations").iter().filter_map(|alloc| alloc["TaskStates"].get(name).cloned()).collect()
    };
    let restarts = || ["a", "b", "c", "prepare", "slow"].map(|name| tasks(name)[0]["Restarts"].as_u64().unwrap());
    lab.restart("-yes=false -on-error=fail -task=a -task=b par").exits(0);
    assert_eq!(restarts(), [1, 1, 0, 0, 0]);
    has(&lab.restart("-task=prepare parts").exits(2), "use --all-tasks");
    lab.restart("-group=front -all-tasks parts").exits(0);
    assert_eq!(restarts(), [2, 2, 1, 1, 0]);
    lab.restart("-group=back -reschedule -no-shutdown-delay parts").exits(0);
    until("the old task ends without its delay", || tasks("slow").iter().any(|task| task["State"] == "dead"));
    assert_eq!((tasks("a").len(), tasks("slow").len()), (1, 2));
}

fn system(lab: &Lab) {
    lab.submit(&system_job());
    let nodes = lab.list("nodes").len();
    keeps(lab, "system", nodes - 1, nodes, || {
        assert_eq!(lab.restart("-reschedule system").exits(0).matches("replaced by").count(), nodes);
    });
}

#[test]
#[ignore = "needs Nomad and python3"]
fn two_nodes_of_which_one_is_lost() {
    let mut lab = Lab::new("1.7.7");
    lab.start_server("20s");
    lab.start_client(1);
    lab.start_client(2);
    lab.deploy(&job_file("lost"));
    system(&lab);
    assert_eq!(lab.list("job/lost/allocations")[0]["NodeName"], "b2");
    let mut probe = Probe::new(&lab, "lost", 1);
    let driver = held(&lab, "lost");
    signal(&lab.agents[2], "-STOP");
    signal(&driver.child, "-INT");
    driver.exits(4);
    lab.restart("-resume -healthy-deadline=1s -min-healthy-time=5m lost").exits(1);
    has(&lab.restart("-resume -healthy-deadline=5m lost").exits(0), "replaced by");
    assert_eq!(probe.recount(&lab), 1);
    signal(&lab.agents[2], "-CONT");
}
