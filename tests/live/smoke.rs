//! This is the only test of raftscope with a real server that every CI run includes, so it must stay short.

use std::process::Command;

use serde_json::Value;

use crate::agent::{Agent, stdout_of};
use crate::at::{act, submit, wait_for};

#[test]
#[ignore = "needs Nomad 1.11.3"]
fn the_log_of_a_running_server_gives_the_counts_of_its_api() {
    let agent = Agent::start("1.11.3");
    submit(&agent, "export", "");
    act(&agent, "job dispatch -detach export");
    wait_for(&agent, "jobs", 1, "/JobSummary/Children/Dead", 1);
    // A backup makes the server take a snapshot, which the replay must agree with.
    agent.save_backup("backup.snap");
    act(&agent, "job dispatch -detach export");
    wait_for(&agent, "jobs", 1, "/JobSummary/Children/Dead", 2);

    let log = agent.path("data");
    let raftscope = |arguments: &[&str]| -> Value {
        let mut command = Command::new(env!("CARGO_BIN_EXE_raftscope"));
        serde_json::from_slice(&stdout_of(command.args(arguments).arg(&log))).unwrap()
    };
    let children = raftscope(&["state", "--jq", r#".JobSummaries[] | select(.JobID == "export") | .Children"#]);
    assert_eq!(children, agent.get("job/export/summary")["Children"]);
    assert_eq!(raftscope(&["audit", "--json"])["faults"], Value::Array(Vec::new()));
}
